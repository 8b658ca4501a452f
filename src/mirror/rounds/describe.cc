// Describes both clusters by what a round has read, and keeps what their comparison finds.
#include <fmt/core.h>

#include <algorithm>

#include "controller/image/rewinds.h"
#include "mirror/rounds/access.h"
#include "mirror/rounds/round.h"
#include "regex/regex.h"

namespace taffrail::mirror::rounds {
namespace {

Unknown unknown_by(const Error& error) {
  if (client::kafka_code(error) == protocol::ErrorCode::kUnstableOffsetCommit)
    return {"it has offsets in an open transaction"};
  return {error.message.empty() ? error.text() : error.message, client::lacks_right(error)};
}

}  // namespace

SiteDescription Round::describe_source(const std::optional<Names>& only) const {
  SiteDescription site{.first_schema_id = reader_.first_schema_id(),
                       .may_allow_without_rules = is_open_at_source_};
  for (const auto& [name, listed] : listing_.topics) {
    SiteDescription::Topic& topic = site.topics[name];
    topic = {.id = listed.id, .role = listed.mirror, .is_selected = listed.is_selected};
    if (listed.error) topic.unknown = unknown_by(*listed.error);
    topic.partitions.resize(listed.leaders.size());
    for (const auto& [read, bound] : {std::pair(&starts_, &SiteDescription::Partition::start),
                                      std::pair(&ends_, &SiteDescription::Partition::end)}) {
      const auto found = read->find(name);
      if (found == read->end()) continue;
      if (!found->second) topic.unknown = unknown_by(found->second.error());
      for (size_t i = 0; found->second && i < found->second->size(); ++i)
        if (i < topic.partitions.size()) topic.partitions[i].*bound = (*found->second)[i];
    }
  }
  if (groups_error_) site.unknown_groups = unknown_by(*groups_error_);
  for (const auto& [name, read] : groups_) {
    SiteDescription::Group& group = site.groups[name];
    group = {.is_queue = read.is_queue, .has_members = read.has_members, .topics = read.topics};
    if (!only || only->contains(name))
      for (const auto& [at, committed] : read.offsets) group.positions[at] = {committed.offset};
    for (const auto& [topic, error] : read.errors) group.unknown[topic] = unknown_by(error);
  }
  if (access_)
    site.access = *access_;
  else if (client::kafka_code(access_.error()) != protocol::ErrorCode::kSecurityDisabled ||
           mirror_.spec.copies_access)
    site.unknown_access = unknown_by(access_.error());
  if (!mirror_.spec.copies_access && site.unknown_access && site.unknown_access->lasts)
    site.unknown_access.reset();
  return site;
}

SiteDescription Round::describe_here(const std::optional<Names>& only) const {
  const security::SecurityConfig& security = broker_.config().security;
  // Only a comparison that has read the source's setting has an opinion on it.
  SiteDescription site{.cluster = broker_.cluster_for_clients(),
                       .refused_topics = progress_.refused_topics,
                       .first_schema_id = image().mirror_floors().schema_id,
                       .may_allow_without_rules = only_compares_ && security.allow_without_rules,
                       .enforces_rules = security.acls == security::AclMode::kEnforce};
  if (access_ && access_->is_known) site.access = describe_access(image());
  const std::string& prefix = mirror_.spec.prefix;
  const bool withholds = withholds_deletion(image());
  for (const auto& [id, record] : image().topics()) {
    if (!record.name.starts_with(prefix)) continue;
    SiteDescription::Topic& topic = site.topics[record.name.substr(prefix.size())];
    topic = {.id = id, .role = record.mirror};
    if (record.mirror.mirror != mirror_.spec.name) continue;
    topic.keeps_deleted = withholds || record.mirror.has_own_retention ||
                          is_config_true(record.configs, kRetentionPausedConfig) ||
                          is_config_true(record.configs, "taffrail.share.retain");
    const bool follows = record.mirror.role == MirrorRole::kFollowing;
    topic.partitions.resize(record.partitions.size());
    for (int32_t index = 0; SiteDescription::Partition & partition : topic.partitions) {
      const MirrorPartition& seen = (follows ? latest_ : before_)[{id, index++}];
      if (seen.leader == kNoBroker || seen.state.since != record.mirror.since) continue;
      partition = {seen.start, seen.end, seen.state.fork, seen.state.missed_end};
      if (seen.state.stop != MirrorStop::kNone && seen.state.serial >= record.mirror.resumed)
        partition.stop = seen.state.stop_text;
    }
  }
  if (!held_) site.unknown_groups = {"a coordinator has not responded"};
  const std::optional<Regex> selected = Regex::compile(pattern_of_groups(mirror_.spec));
  for (const HeldOffset& held : held_ ? std::span(*held_) : std::span<const HeldOffset>()) {
    if (only && !only->contains(held.group)) continue;
    const TopicRecord* topic = image().find_topic(held.key.topic);
    if (topic == nullptr) continue;
    using enum SiteDescription::Position::Origin;
    const auto [group, is_new] = site.groups.try_emplace(held.group);
    group->second.is_queue = held.is_queue;
    if (is_new && !groups_.contains(held.group))
      group->second.is_selected = selected && selected->matches(held.group);
    group->second.positions[{topic->mirror.source_topic, held.key.partition}] = {
        held.offset,
        held.since != topic->mirror.since ? kEarlier
        : held.round == 0                 ? kLocal
                                          : kCopied,
        held.replaced};
  }
  for (const MirrorRemark& refusal : progress_.refusals) {
    // The group may have been deleted here since that round.
    if (only_compares_ && refusal.kind == Kind::kMovedGroup &&
        !site.groups.contains(refusal.subject))
      continue;
    SiteDescription::Group& group = site.groups[refusal.subject];
    if (refusal.kind == Kind::kMovedGroup)
      group.has_members = true;
    else
      group.refusal = refusal.text;
  }
  return site;
}

std::vector<MirrorDifference> Round::compare() const {
  std::optional<Names> only;
  if (!is_whole_) {
    only.emplace();
    for (const TopicId& id : requested_)
      if (const TopicRecord* topic = image().find_topic(id))
        only->insert(topic->mirror.source_topic);
    // Promotions that run at the same time may end the mirror together.
    Names following;
    bool are_all_promoting = true;
    for (const MirrorTopic& topic : own_topics(true)) {
      following.insert(topic.mirror.source_topic);
      are_all_promoting &= topic.mirror.is_promoting || requested_.contains(topic.id);
    }
    for (const auto& [name, listed] : listing_.topics)
      if (are_all_promoting && !following.contains(name)) only->insert(name);
  }
  // A regular round keeps only what refuses, and an unused group of a following topic never does.
  std::optional<Names> used;
  if (!is_final_ && !only_compares_) {
    used.emplace();
    for (const MirrorRemark& refusal : progress_.refusals) used->insert(refusal.subject);
    for (size_t i = 0; held_ && i < held_->size(); ++i)
      if (const HeldOffset& held = (*held_)[i];
          held.round == 0 || find_following(held.key.topic, held.since) == nullptr)
        used->insert(held.group);
  }
  std::vector<MirrorDifference> found;
  if (has_read_)
    found = compare_sites(mirror_, describe_source(used), describe_here(used), only);
  else
    found.push_back({MirrorDifference::Effect::kWaits, "",
                     remarks_.empty() ? "The source has not been read." : remarks_.back().text});
  // An earlier finding stands until the source shows that it is over.
  for (const auto& [topic, text] : progress_.stranded_in(image(), mirror_.spec.name)) {
    const MirrorDifference earlier{MirrorDifference::Effect::kRefuses, "stranded:" + topic, text};
    const auto now = std::ranges::find(found, earlier.name, &MirrorDifference::name);
    if (now != found.end() && now->effect != earlier.effect) *now = earlier;
    if ((!has_read_ || hidden_.contains(topic)) && is_whole_) found.push_back(earlier);
  }
  return found;
}

// A listing omits a topic that the login may no longer describe, just as one that is deleted.
Result<> Round::find_hidden_findings(Task& task) {
  std::map<std::string, std::string> unlisted;  // The findings, by the names at the source.
  for (const auto& [subject, text] : progress_.stranded_in(image(), mirror_.spec.name)) {
    const TopicRecord* own = image().find_topic(std::string_view(subject));
    const bool is_copy = own != nullptr && own->mirror.mirror == mirror_.spec.name;
    if (const std::string& name = is_copy ? own->mirror.source_topic : subject;
        !listing_.topics.contains(name))
      unlisted[name] = subject;
  }
  if (unlisted.empty()) return {};
  TRY(reader_.cluster().refresh(task, keys_of(unlisted), reader_.deadline()));
  for (const auto& [name, subject] : unlisted)
    if (const client::TopicView* seen = reader_.cluster().find_topic(name);
        seen != nullptr && client::is_denial(seen->error))
      hidden_.insert(subject);
  return {};
}

const ConfigMap& Progress::stranded_in(const ClusterImage& image, const std::string& name) const {
  return stranded ? *stranded : image.mirror_findings(name).stranded;
}

void Round::keep_differences(Task& task) {
  ConfigMap stranded;
  for (const MirrorDifference& one : compare()) {
    if (one.effect != MirrorDifference::Effect::kRefuses || one.name.empty()) continue;
    if (one.kind() != "stranded")
      remarks_.push_back(
          {Kind::kDiverged, one.subject(), -1,
           fmt::format("{} A planned promotion needs --accept {}.", one.text, one.name)});
    else if (!one.subject().empty())
      stranded[one.subject()] = one.text;
  }
  progress_.stranded = stranded;
  // The texts change with each record of a forgotten producer.
  if (keys_of(stranded) != keys_of(image().mirror_findings(mirror_.spec.name).stranded))
    (void)submit(task, {.stranded = std::move(stranded)});
}

void Round::add_source_offsets(MirrorReply& reply) const {
  for (const auto& [name, group] : groups_) {
    if (group.has_members) reply.groups.push_back(name);
    for (const auto& [at, committed] : group.offsets)
      if (const auto copy = copies_.find(at.topic);
          copy != copies_.end() && concerns(copy->second.topic.id))
        reply.offsets.push_back({.group = name,
                                 .is_queue = group.is_queue,
                                 .key = {copy->second.topic.id, at.partition},
                                 .offset = committed.offset});
  }
}

// It changes nothing, so it also serves a paused mirror.
Result<Listing> Round::read_settings(Task& task, const Listing& listing) {
  const Names names = names_at_source(listing, own_topics(true));
  const SourceConfigs configs =
      TRY(reader_.read_configs(task, protocol::ConfigResourceType::kTopic, names));
  for (const auto& [name, values] : configs)
    if (values && is_config_true(*values, kRetentionPausedConfig)) paused_at_source_.insert(name);
  if (mirror_.spec.prefix.empty() && !mirror_.is_finished) {
    Remarks ignored;
    access_ = read_access(task, broker_, reader_, ignored);
    is_open_at_source_ = access_ && reader_.may_allow_without_rules(task, listing);
  }
  return reader_.list_topics(task);
}

MirrorReply Round::run_comparison(Task& task, const MirrorRequest& request) {
  only_compares_ = true;
  MirrorReply reply{.mirrors = {{mirror_}}};
  const std::vector<MirrorTopic> topics = take_request(request);
  if (read_or_remark(task)) {
    reply.identity = mirror_.source;
    latest_ = survey(task, own_topics(true));
    if (has_groups()) held_ = ask_for_held_offsets(task);
  }
  reply.differences = compare();
  add_source_offsets(reply);
  for (const MirrorTopic& topic : topics) {
    const TopicRecord* record = image().find_topic(topic.id);
    if (record != nullptr && paused_at_source_.contains(topic.mirror.source_topic) &&
        !topic.mirror.has_own_retention && !is_config_true(record->configs, kRetentionPausedConfig))
      reply.topics.push_back(topic);
    add_partitions(topic, reply);
  }
  return reply;
}

}  // namespace taffrail::mirror::rounds
