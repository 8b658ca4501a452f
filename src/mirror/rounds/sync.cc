// The step of a round that changes the metadata: topics, partitions, configs and access.
#include <fmt/core.h>

#include <algorithm>

#include "api/quorum.h"
#include "controller/configs/features.h"
#include "controller/configs/group_configs.h"
#include "controller/tier/configs.h"
#include "mirror/rounds/access.h"
#include "mirror/rounds/configs.h"
#include "mirror/rounds/round.h"
#include "runtime/entropy.h"
#include "runtime/limit.h"
#include "security/identity.h"

namespace taffrail::mirror::rounds {
namespace {

const NoteKind kNoteRoundSync("mirror.round_sync");

constexpr Duration kSyncTimeout = 10_s;

/// A rejoin leaves a topic of the source sealed, or stopped while it follows this cluster.
bool awaits_rescue(BrokerContext& broker, const TopicMirror& source) {
  return source.role == MirrorRole::kSealed ||
         (source.role == MirrorRole::kFollowing &&
          source.source_cluster == broker.cluster_for_clients());
}

/// Rescued records may be older than their retention, and their tombstones are yet to be applied.
void keep_rescued_records(const MirrorSpec& spec, const TopicRecord* copy, ConfigMap& changes) {
  if (copy == nullptr) changes["retention.ms"] = changes["retention.bytes"] = "-1";
  if (spec.prefix.empty()) return;
  if (copy == nullptr) {
    changes["cleanup.policy"] = "delete";
    return;
  }
  ConfigMap present = copy->configs;
  if (present["cleanup.policy"] == "delete" && present["retention.ms"] == "-1")
    changes.erase("cleanup.policy");
}

/// A source that was restored since a promotion may have new records below the fork.
bool is_fork_valid(const ClusterImage& image, const TopicMirror& copy, const SourceIdentity& now) {
  const MirrorRecord* then = image.find_mirror(copy.mirror);
  return now.generation.is_zero() ||
         (then != nullptr && then->was_promoted && is_same_source(then->source, now));
}

MirrorRemark refused_here(const std::string& subject, std::string_view what, std::string_view why) {
  return {MirrorRemark::Kind::kNotCopied, subject, -1,
          fmt::format("This cluster has refused {} ({}).", what, why)};
}

}  // namespace

Result<std::vector<ItemReply>> Round::submit(Task& task, MirrorChange change) {
  if (!is_current()) return fail(Errc::kFenced, "the mirror or the metadata's leader has changed");
  change.kind = MirrorChange::Kind::kSync;
  change.mirror = *image().find_mirror(mirror_.spec.name);
  change.round = number_;
  runtime_.note(kNoteRoundSync, [&](Note& note) {
    note.says("copies {} topics, {} groups' configs and {} rules for mirror {}",
              change.topics.size(), change.groups.size(), change.access.rules.size(),
              mirror_.spec.name);
    for (const MirrorTopic& topic : change.topics) note.about(subject::topic(topic.name));
  });
  ControllerReply reply = TRY(
      broker_.controller().submit(task, make_mirror_command(change), deadline_in(kSyncTimeout)));
  if (reply.items.empty()) return fail(Errc::kCorrupt, "the controller's reply is empty");
  TRY(client::check_code(reply.items.front().error, "", reply.items.front().message));
  reply.items.erase(reply.items.begin());
  return std::move(reply.items);
}

Names Round::names_to_sync(const Listing& listing) {
  sync_remarks_.clear();
  Names names;
  for (const auto& [name, source] : listing.topics) {
    const std::string local = mirror_.spec.prefix + name;
    const TopicRecord* copy = image().find_topic(std::string_view(local));
    if (copy != nullptr && copy->mirror.mirror == mirror_.spec.name &&
        copy->mirror.source_id == source.id) {
      if (copy->mirror.role == MirrorRole::kFollowing && !copy->mirror.is_paused)
        names.insert(name);
    } else if (!source.is_selected || mirror_.is_finished) {
      continue;
    } else if (copy != nullptr) {
      sync_remarks_.push_back(
          {Kind::kNameTaken, local, -1,
           fmt::format("Topic {} is not copied, because {} has its name here.", local,
                       copy->mirror.mirror == mirror_.spec.name ? "the copy of an earlier topic"
                                                                : "another topic")});
    } else if (!source.error) {
      names.insert(name);
    } else if (is_whole_) {
      sync_remarks_.push_back(unread(local, "Topic " + name, *source.error));
    }
  }
  return names;
}

Result<Listing> Round::sync(Task& task, const Listing& listing) {
  using Type = protocol::ConfigResourceType;
  const Mutex::Lock alone = TRY(progress_.syncing.lock(task, limit_));
  // An earlier change may have timed out. After this wait, it is in the image or is lost.
  TRY(handlers::await_current_image(task, broker_, deadline_in(kSyncTimeout)));
  const Names names = names_to_sync(listing);
  // The configs of groups name topics, and belong to no topic, so a prefix cannot keep them apart.
  Names groups;
  const auto is_copied = [&](const std::string& topic) { return names.contains(topic); };
  for (const auto& [name, group] : groups_)
    if (group.has_configs && mirror_.spec.prefix.empty() &&
        std::ranges::any_of(group.topics, is_copied))
      groups.insert(name);
  TRY(reader_.catch_up(task));
  SourceConfigs of_topics = TRY(reader_.read_configs(task, Type::kTopic, names));
  const SourceConfigs of_groups = TRY(reader_.read_configs(task, Type::kGroup, groups));
  if (mirror_.spec.copies_access && !mirror_.is_finished)
    access_ = read_access(task, broker_, reader_, sync_remarks_);
  // After a promotion they are only compared.
  Result<MirrorAccess> access = mirror_.was_promoted ? MirrorAccess() : access_;
  // This also proves that the identified broker has given all these answers.
  Listing last = TRY(reader_.list_topics(task));
  std::erase_if(of_topics, [&](const auto& topic) {
    const SourceTopic* same = last.find(topic.first, listing.topics.at(topic.first).id);
    return same == nullptr || same->error;
  });
  // Rules come first, because they may protect a new topic.
  const size_t remarks_before = sync_remarks_.size();
  if (!access) {
    sync_remarks_.push_back(unread("", "The users and rules", access.error()));
  } else if (access->is_known && compare_access(image(), *access).exists) {
    access->salt_key = runtime_.entropy().bytes(32);
    const auto refused = TRY(submit(task, {.access = *std::move(access)}));
    for (const ItemReply& item : refused)
      sync_remarks_.push_back(refused_here(item.name, "the users and rules", item.message));
  }
  if (sync_remarks_.size() > remarks_before) {
    if (!mirror_.has_begun) return fail(Errc::kUnavailable, "the topics wait for their rules");
    std::erase_if(of_topics, [&](const auto& topic) {
      if (image().find_topic(std::string_view(topic.first)) != nullptr) return false;
      sync_remarks_.push_back({Kind::kNotCopied, topic.first, -1,
                               fmt::format("Topic {} waits for the rules.", topic.first)});
      return true;
    });
  }
  TRY(sync_topics(task, last, of_topics));
  TRY(sync_groups(task, of_groups));
  return last;
}

Result<> Round::sync_topics(Task& task, const Listing& listing, const SourceConfigs& configs) {
  const auto remark = [&](MirrorRemark made) {
    const TopicRecord* copy = image().find_topic(std::string_view(made.subject));
    if (concerns(copy == nullptr ? TopicId{} : copy->id)) sync_remarks_.push_back(std::move(made));
  };
  std::vector<MirrorTopic> changed;
  std::map<std::string, std::string> stored;  // The names here, and at the source.
  for (const auto& [name, values] : configs) {
    const SourceTopic& source = listing.topics.at(name);
    MirrorTopic topic{mirror_.spec.prefix + name,
                      {},
                      static_cast<int32_t>(source.leaders.size()),
                      {.source_topic = name, .source_id = source.id}};
    if (!values) {
      remark(unread(topic.name, "The configs of topic " + name, values.error()));
      continue;
    }
    const TopicRecord* copy = image().find_topic(std::string_view(topic.name));
    // An excluded topic may have been deleted here since its name was chosen.
    if (copy != nullptr ? copy->mirror.source_id != source.id : !source.is_selected) continue;
    topic.configs = configs_to_set(mirror_, name, *values, copy);
    // The cluster would refuse the whole change. The first round after its upgrade sets this limit.
    if (feature_level(image(), kFormatVersion) < kDeliveryFormatLevel)
      topic.configs.erase(std::string(kRecordBytesConfig));
    if (const auto text = remark_on_segments(topic.name, *values); text && copy && !is_final_)
      remark({Kind::kNotCopied, topic.name, -1, *text});
    if (copy != nullptr) delay_raise(*copy, topic.configs);
    if (mirror_.spec.has_own_retention &&
        (mirror_.spec.from == MirrorFrom::kFork || awaits_rescue(broker_, source.mirror)))
      keep_rescued_records(mirror_.spec, copy, topic.configs);
    if (copy != nullptr &&
        with_fitting_local_retention(image(), copy->configs, topic.configs) != topic.configs)
      progress_.lowered[copy->id] = {
          Kind::kNotCopied, topic.name, -1,
          fmt::format("The local retention of topic {} was lowered to the source's retention.",
                      topic.name)};
    stored[topic.name] = name;
    if (copy != nullptr) {
      if (topic.configs.empty() && topic.partitions <= std::ssize(copy->partitions)) continue;
      topic.id = copy->id;
      topic.mirror = copy->mirror;
    }
    changed.push_back(std::move(topic));
  }
  const MirrorRecord* record = image().find_mirror(mirror_.spec.name);
  const bool begins = record != nullptr && !record->has_begun;
  if (begins) TRY(choose_first_offsets(task, listing, changed));
  if (configs.contains(std::string(security::kSchemasTopic)) &&
      reader_.first_schema_id() > image().mirror_floors().schema_id)
    TRY(submit(task, {.first_schema_id = reader_.first_schema_id()}));
  std::map<std::string, std::string> refused_topics;
  const int64_t most = drawn_limit(runtime_, "mirror.pieces", kNewPartitionsMax / 10, 1);
  for (auto next = changed.begin(); next != changed.end();) {
    MirrorChange piece;
    int64_t partitions = 0;
    do {
      partitions += next->partitions;
      piece.topics.push_back(std::move(*next++));
    } while (next != changed.end() && partitions + next->partitions <= most);
    const auto refused = TRY(submit(task, std::move(piece)));
    for (const ItemReply& item : refused) {
      const MirrorRemark refusal =
          refused_here(item.name, "the source's topic " + item.name, item.message);
      if (const auto gone = stored.extract(item.name)) refused_topics[gone.mapped()] = refusal.text;
      remark(refusal);
    }
  }
  progress_.refused_topics = std::move(refused_topics);
  if (begins) TRY(submit(task, {.ends_start = true}));
  configured_topics_.clear();
  for (const auto& [local, name] : stored) configured_topics_.insert(name);
  return {};
}

// I-F2: partitions judge gaps by this config, and a higher value brings no tombstone back. So the
// lower one stays until the copy has the records that were written under it.
void Round::delay_raise(const TopicRecord& copy, ConfigMap& changes) {
  const auto change = changes.find("delete.retention.ms");
  if (change == changes.end()) return;
  const auto now =
      TopicConfig::from(with_cluster_defaults(copy.configs, image().cluster_configs()));
  if (config_number(change->second) <= now.delete_retention_ms) return;
  const std::string& name = copy.mirror.source_topic;
  if (copies_.empty()) raises_[name] = change->second;
  const bool is_due = raises_.contains(name) && raises_.at(name) == change->second &&
                      copies_.contains(name) && copies_.at(name).has_arrived;
  if (!is_due) changes.erase(change);
}

Result<> Round::store_raises(Task& task) {
  const auto is_due = [&](const auto& copy) {
    return copy.second.has_arrived && raises_.contains(copy.first);
  };
  if (std::ranges::none_of(copies_, is_due)) return {};
  TRY(reader_.begin(task, mirror_, limit_));
  const Listing listing = TRY(reader_.list_topics(task));
  TRY(sync(task, listing));
  return {};
}

Result<> Round::choose_first_offsets(Task& task, const Listing& listing,
                                     std::vector<MirrorTopic>& topics) {
  if (mirror_.spec.from == MirrorFrom::kStart) return {};
  std::map<TopicId, MirrorTopic*> fresh;
  Names names;
  for (MirrorTopic& topic : topics) {
    // A registry that lacks the older schemas would give their ids out again (I-F6).
    if (!topic.id.is_zero() || topic.name == security::kSchemasTopic) continue;
    fresh[topic.mirror.source_id] = &topic;
    names.insert(topic.mirror.source_topic);
  }
  if (mirror_.spec.from == MirrorFrom::kEnd) {
    TopicOffsets ends = reader_.read_offsets(task, listing, names, Reader::Bound::kLastStable);
    for (const auto& [id, topic] : fresh) {
      const std::vector<Offset> offsets = TRY(std::move(ends.at(topic->mirror.source_topic)));
      for (const Offset offset : offsets) topic->mirror.first_offsets.push_back(offset.value);
    }
    return {};
  }
  std::vector<MirrorTopic> forked;
  for (const auto& [id, topic] : image().topics())
    if (topic.mirror.role != MirrorRole::kFollowing && fresh.contains(topic.mirror.source_id) &&
        is_fork_valid(image(), topic.mirror, mirror_.source))
      forked.push_back(
          {topic.name, id, static_cast<int32_t>(topic.partitions.size()), topic.mirror});
  Survey forks = survey(task, forked);
  // If a topic was copied more than once, its earliest fork counts.
  for (const MirrorTopic& copy : forked) {
    MirrorTopic& topic = *fresh.at(copy.mirror.source_id);
    topic.mirror.first_offsets.resize(static_cast<size_t>(topic.partitions), INT64_MAX);
    for (int32_t index = 0; index < topic.partitions; ++index) {
      const MirrorState& state = forks[{copy.id, index}].state;
      if (index < copy.partitions && state.serial < copy.mirror.serial)
        return fail(Errc::kUnavailable,
                    fmt::format("the fork of {}-{} is unknown", copy.name, index));
      int64_t& first = topic.mirror.first_offsets[index];
      first = std::clamp<int64_t>(state.fork_stable.value, 0, first);
    }
  }
  return {};
}

Result<> Round::sync_groups(Task& task, const SourceConfigs& configs) {
  std::vector<SetGroupConfigs> changed;
  for (const auto& [name, values] : configs) {
    if (!values) {
      sync_remarks_.push_back(unread(name, "The configs of group " + name, values.error()));
      continue;
    }
    ConfigMap known;
    for (const auto& [key, value] : *values) {
      if (find_setting(group_config_keys(), key) != nullptr)
        known[key] = value;
      else if (!is_final_)
        sync_remarks_.push_back(
            refused_here(name, key + " of group " + name, "it has no such config"));
    }
    if (known != image().settings().configs_of_group(name))
      changed.push_back({name, std::move(known)});
  }
  spare_local_queues(task, changed);
  for (auto& piece : in_pieces(changed, kFiltersPerRequestMax)) {
    const auto refused = TRY(submit(task, {.groups = std::move(piece)}));
    for (const ItemReply& item : refused) {
      sync_remarks_.push_back(
          refused_here(item.name, "the configs of group " + item.name, item.message));
    }
  }
  return {};
}

}  // namespace taffrail::mirror::rounds
