#include "admin/mirror/site.h"

#include <fmt/core.h>

#include <algorithm>

#include "admin/inquiry.h"
#include "admin/private_request.h"
#include "admin/survey.h"
#include "base/text/strings.h"
#include "controller/image/rewinds.h"
#include "regex/regex.h"

namespace taffrail::admin {

Result<MirrorReply> ask_about_mirrors(Task& task, client::Cluster& cluster, MirrorRequest request,
                                      Instant deadline, std::optional<BrokerId> broker) {
  constexpr int64_t kReportedPartitionsMax = 1'000'000;
  constexpr PrivateRequest<MirrorRequest, MirrorReply> kAboutMirrors{
      protocol::kMirrorTag, encode_mirror_request, decode_mirror_reply, "mirrors",
      "the cluster has no mirrors; they need Taffrail 0.5 or later"};
  MirrorReply reply =
      TRY(broker ? kAboutMirrors.ask(task, cluster, std::move(request), deadline, broker)
                 : kAboutMirrors.ask_any(task, cluster, request, deadline));
  int64_t partitions = 0;
  for (const MirrorTopic& topic : reply.topics) partitions += std::max(topic.partitions, 0);
  if (partitions > kReportedPartitionsMax)
    return fail(Errc::kTooLarge, "the mirrors have more than a million partitions");
  return reply;
}

void MirrorSite::say(Task& task, const std::string& sentence) const {
  if (progress_) progress_(task, sentence);
}

Result<MirrorReply> MirrorSite::ask(Task& task, MirrorRequest request) const {
  using enum MirrorRequest::Action;
  MirrorReply reply = TRY(ask_about_mirrors(task, cluster_, request, deadline_));
  if (request.mirror.empty() || (request.action != kList && request.action != kDescribe))
    return reply;
  if (reply.mirrors.size() != 1) return client::mismatched_response("DescribeCluster");
  return reply;
}

Result<MirrorReply> MirrorSite::list(Task& task, const std::string& mirror) const {
  return ask(task, {.action = MirrorRequest::Action::kList, .mirror = mirror, .timeout_ms = 4000});
}

Result<MirrorReply> MirrorSite::describe_source(Task& task, const MirrorSpec& spec) const {
  MirrorRequest request{.action = MirrorRequest::Action::kForks};
  request.change.mirror.spec = spec;
  return ask(task, request);
}

Result<MirrorReply> MirrorSite::compare(Task& task, const std::string& mirror,
                                        const MirroredTopics& topics, Duration time,
                                        bool is_final_round) const {
  auto reply = ask(task, {.action = MirrorRequest::Action::kCompare,
                          .mirror = mirror,
                          .topics = ids_of_topics(topics),
                          .timeout_ms = static_cast<int32_t>(time.ms()),
                          .is_final_round = is_final_round});
  if (reply || client::kafka_code(reply.error()) != protocol::ErrorCode::kInvalidRequest)
    return reply;
  return fail(Errc::kUnsupported,
              "comparing the clusters needs Taffrail 0.6 or later on every node");
}

Result<std::vector<client::TopicView>> MirrorSite::list_topics(Task& task) const {
  std::vector<client::TopicView> topics;
  TRY(await(task, [&]() -> Result<std::string> {
    const auto chosen = TRY(choose_current_broker(task, cluster_, deadline_));
    topics = TRY(cluster_.list_topics(task, deadline_));
    if (chosen->is_open()) return "";
    return "no broker with current metadata has listed the topics";
  }));
  return topics;
}

Result<MirrorReply> MirrorSite::change(Task& task, MirrorChange wanted) const {
  return ask(task, {.action = MirrorRequest::Action::kChange, .change = std::move(wanted)});
}

Result<MirroredTopics> MirrorSite::change(Task& task, MirrorChange wanted,
                                          const std::string& mirror,
                                          const MirroredTopics& topics) const {
  if (topics.empty()) return topics;
  wanted.mirror.spec.name = mirror;
  wanted.topics.assign(topics.begin(), topics.end());
  return mirrored_topics(TRY(change(task, std::move(wanted))));
}

Result<> MirrorSite::follow(Task& task, const std::string& mirror,
                            const MirroredTopics& topics) const {
  const auto changed = change(task, {.kind = MirrorChange::Kind::kFollow}, mirror, topics);
  if (changed) return {};
  if (is_temporary(changed.error())) return std::unexpected(changed.error());
  auto present = topics_by_id(mirrored_topics(TRY(list(task, mirror))));
  for (const MirroredTopic& topic : topics)
    if (!present[topic.id].follows()) return std::unexpected(changed.error());
  return {};
}

Result<> MirrorSite::await(Task& task, const Probe& probe) const {
  std::string missing;
  std::string said;
  Instant quiet_until = now() + 1_s;
  for (Duration pause = 10_ms;; pause = std::min(pause * 3 / 2, 500_ms)) {
    // A probe that the deadline cuts short would blame a cluster for not responding.
    const bool has_time = now() + 1_s < deadline_;
    const Result<std::string> found = probe();
    if (!found && !is_temporary(found.error())) return std::unexpected(found.error());
    if (found && found->empty()) return {};
    if ((found && has_time) || missing.empty()) missing = found ? *found : found.error().message;
    if (now() + pause >= deadline_) return fail(Errc::kTimedOut, missing);
    if (missing != said && now() >= quiet_until) {
      said = missing;
      quiet_until = now() + 3_s;
      say(task, "waiting: " + missing);
    }
    TRY(cluster_.runtime().sleep_until(task, now() + pause));
  }
}

Result<MirrorReply> MirrorSite::await_roles(Task& task, const MirroredTopics& topics,
                                            const Condition& condition) const {
  MirrorReply reply;
  if (topics.empty()) return reply;
  const MirrorRequest request{.action = MirrorRequest::Action::kDescribe,
                              .topics = ids_of_topics(topics),
                              .timeout_ms = 5000};
  TRY(await(task, [&]() -> Result<std::string> {
    reply = TRY(ask(task, request));
    if (reply.topics.size() != topics.size())
      return fail(Errc::kNotFound, "one of the topics has been deleted");
    std::vector<std::string> missing;
    for (const MirroredTopic& topic : mirrored_topics(reply))
      for (const MirrorPartition& p : topic.reports) {
        std::string why;
        if (p.leader == kNoBroker)
          why = "has no leader";
        else if (p.state.serial < topic.mirror.serial)
          why = "has not yet taken its new role";
        else if (condition)
          why = TRY(condition(topic, p));
        if (!why.empty()) missing.push_back(topic.name_of(p) + " " + why);
      }
    return joined_up_to(3, missing);
  }));
  return reply;
}

Result<MirroredTopics> MirrorSite::await_seals(Task& task, const MirroredTopics& topics) const {
  const auto is_final = [](const MirroredTopic& topic,
                           const MirrorPartition& p) -> Result<std::string> {
    if (!topic.is_sealed() || p.state.role != MirrorRole::kSealed)
      return fail(Errc::kFenced, fmt::format("topic {} is no longer sealed", topic.name));
    if (p.open.empty()) return "";
    return fmt::format(
        "is sealed, but producer {} has an open transaction there; see `taffrail txn ls`",
        p.open[0].first);
  };
  return mirrored_topics(TRY(await_roles(task, topics, is_final)));
}

Result<MirroredTopics> select_topics(const MirrorReply& reply, const MirrorSelection& which) {
  MirroredTopics topics = mirrored_topics(reply, which.mirror);
  if (which.topics.empty()) return topics;
  for (const MirroredTopic& topic : topics)
    if (topic.name == which.topics) return MirroredTopics{topic};
  const std::optional<Regex> pattern = Regex::compile(which.topics);
  if (!pattern)
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not a regular expression", which.topics));
  topics = topics_where(topics, [&](const MirroredTopic& t) { return pattern->matches(t.name); });
  if (!topics.empty()) return topics;
  return fail(
      Errc::kNotFound,
      fmt::format("no {} matches \"{}\"",
                  which.mirror.empty() ? "sealed topic" : "topic of the mirror", which.topics));
}

MirroredTopics topics_where(MirroredTopics topics,
                            const std::function<bool(const MirroredTopic&)>& is_kept) {
  std::erase_if(topics, [&](const MirroredTopic& topic) { return !is_kept(topic); });
  return topics;
}

std::map<TopicId, MirroredTopic> topics_by_id(const MirroredTopics& topics) {
  std::map<TopicId, MirroredTopic> by_id;
  for (const MirroredTopic& topic : topics) by_id[topic.id] = topic;
  return by_id;
}

std::vector<std::string> names_of_topics(const MirroredTopics& topics) {
  std::vector<std::string> names;
  for (const MirroredTopic& topic : topics) names.push_back(topic.name);
  return names;
}

std::vector<TopicId> ids_of_topics(const MirroredTopics& topics) {
  std::vector<TopicId> ids;
  for (const MirroredTopic& topic : topics) ids.push_back(topic.id);
  return ids;
}

MirroredTopic following_from_forks(MirroredTopic sealed, const MirroredTopic& copy) {
  sealed.mirror.source_topic = copy.name;
  sealed.mirror.source_id = copy.id;
  sealed.mirror.promoted_at = copy.mirror.promoted_at;
  sealed.mirror.first_offsets.clear();
  for (const MirrorPartition& p : copy.reports)
    if (p.key.partition < sealed.partitions)
      sealed.mirror.first_offsets.push_back(p.state.fork.value);
  return sealed;
}

bool needs_own_pause(const MirroredTopic& sealed, const MirroredTopic& copy) {
  if (!is_config_true(sealed.configs, kRetentionPausedConfig)) return false;
  for (size_t i = 0; i < std::min(sealed.reports.size(), copy.reports.size()); ++i)
    if (copy.reports[i].start > sealed.reports[i].start) return true;
  return !is_config_true(copy.configs, kRetentionPausedConfig);
}

bool erase_remarks(MirrorReply& reply, MirrorRemark::Kind kind) {
  return std::erase_if(reply.remarks, [&](const MirrorRemark& r) { return r.kind == kind; }) > 0;
}

Result<> refuse_mutual_access(const MirrorReply& source, const SourceIdentity& own) {
  for (const MirrorStatus& status : source.mirrors)
    if (const MirrorRecord& other = status.record;
        other.source.cluster == own.cluster && other.spec.copies_access && !other.was_promoted)
      return fail(Errc::kRefused, fmt::format("the source's mirror {} copies this cluster's users "
                                              "and rules, so change them here, and use --no-access",
                                              other.spec.name));
  return {};
}

std::string take_removal_of_access(MirrorReply& check) {
  const auto found = std::ranges::find_if(check.remarks, [](const MirrorRemark& remark) {
    return remark.kind == MirrorRemark::Kind::kNotCopied &&
           remark.text.starts_with(kRemovalOfAccess);
  });
  if (found == check.remarks.end()) return "";
  std::string text = std::move(found->text);
  check.remarks.erase(found);
  return text;
}

std::string text_of_remarks(const std::vector<MirrorRemark>& remarks, size_t most) {
  std::string text;
  for (size_t i = 0; i < std::min(most, remarks.size()); ++i) {
    append_item(text, remarks[i].text, ". ");
    if (text.ends_with('.')) text.pop_back();
  }
  if (remarks.size() > most) text += fmt::format(" (and {} more)", remarks.size() - most);
  return text.empty() && !remarks.empty() ? "the broker gives no reason" : text;
}

}  // namespace taffrail::admin
