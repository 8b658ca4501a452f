// Resetting and deleting the offsets of a group.
#include <fmt/core.h>

#include <algorithm>

#include "admin/offset_reset.h"
#include "base/subject.h"
#include "base/text/times.h"
#include "gateway/console/group_handlers.h"
#include "gateway/console/paging.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::group_api {
namespace {

const NoteKind kNoteReset("gateway.reset");

constexpr Duration kGroupChangeTime = 8_s;
constexpr size_t kResetPartitionsMax = 20'000;

Instant change_deadline(Call& call) {
  return std::min(call.deadline, call.services.runtime.now() + kGroupChangeTime);
}

std::unexpected<Refusal> too_many_partitions() {
  return refuse(422, fmt::format("A reset can change at most {} partitions. Choose fewer topics.",
                                 kResetPartitionsMax));
}

Outcome<> read_reset_target(const json::Value& body, admin::ResetRequest& request) {
  const std::string& to = *body.find("to")->string();
  if (to != "start" && to != "end" && to != "time" && to != "offset" && to != "shift")
    return refuse(400, "\"to\" must be start, end, time, offset or shift.");
  for (const std::string_view name : {"time", "offset", "shift"})
    if ((body.find(name) != nullptr) != (to == name))
      return refuse(400,
                    fmt::format("\"{0}\" must be given if, and only if, \"to\" is {0}.", name));
  if (to == "end") request.to = {admin::Place::kEnd};
  if (to == "offset") request.to = {admin::Place::kOffset, TRY(count_in(body, "offset"))};
  if (to == "shift") request.shift = body.find("shift")->integer();
  if (to != "time") return {};
  const std::optional<WallTime> time = parse_rfc3339(*body.find("time")->string());
  if (!time) return refuse(400, "\"time\" must be a time such as 2026-12-18T10:30:00Z.");
  request.to = {admin::Place::kTime, time->ms};
  return {};
}

Outcome<> read_reset_topics(const json::Value& body, admin::ResetRequest& request) {
  const json::Value* topics = body.find("topics");
  if (topics == nullptr) return {};
  if (topics->array()->empty()) return refuse(400, "\"topics\" must not be empty.");
  if (topics->array()->size() > kResetPartitionsMax) return too_many_partitions();
  for (const json::Value& topic : *topics->array()) {
    const std::string& name = *topic.find("topic")->string();
    TRY(check_topic_name(name));
    const auto [chosen, is_new] = request.topics.try_emplace(name);
    if (!is_new) return refuse(400, fmt::format("The topic {} is named twice.", name));
    const json::Value* partitions = topic.find("partitions");
    if (partitions == nullptr) continue;
    if (partitions->array()->empty()) return refuse(400, "\"partitions\" must not be empty.");
    for (const json::Value& partition : *partitions->array()) {
      const int64_t index = partition.integer().value_or(-1);
      if (index < 0 || index > INT32_MAX)
        return refuse(400, "\"partitions\" must hold the numbers of partitions.");
      chosen->second.insert(static_cast<int32_t>(index));
    }
  }
  return {};
}

json::Object change_as_json(const admin::OffsetChange& change, const admin::FirstRecord& next) {
  // Offsets outside the log hold no records to skip or to read again.
  std::optional<int64_t> skipped;
  std::optional<int64_t> repeated;
  if (change.from) {
    const int64_t moved = change.to - std::clamp(*change.from, change.log.begin, change.log.end);
    skipped = std::max<int64_t>(moved, 0);
    repeated = std::max<int64_t>(-moved, 0);
  }
  const bool has_time = next.state == admin::FirstRecord::kFound && next.timestamp_ms >= 0;
  return {{"topic", change.at.topic},
          {"topic_id", change.log.topic_id.text()},
          {"partition", change.at.partition},
          {"old_offset", offset_or_null(change.from)},
          {"new_offset", change.to.value},
          {"requested_offset", offset_or_null(change.asked)},
          {"start_offset", change.log.begin.value},
          {"end_offset", change.log.end.value},
          {"skipped", number_or_null(skipped)},
          {"repeated", number_or_null(repeated)},
          {"next_timestamp", has_time ? next.timestamp_ms : json::Value()}};
}

Outcome<std::vector<admin::OffsetChange>> changes_in(const json::Array& items) {
  if (items.empty()) return refuse(400, "\"offsets\" must not be empty.");
  if (items.size() > kResetPartitionsMax) return too_many_partitions();
  std::vector<admin::OffsetChange> changes;
  std::set<client::TopicPartition> seen;
  for (const json::Value& item : items) {
    admin::OffsetChange& change = changes.emplace_back();
    change.at = {*item.find("topic")->string(),
                 static_cast<int32_t>(TRY(count_in(item, "partition", INT32_MAX)))};
    TRY(check_topic_name(change.at.topic));
    if (!seen.insert(change.at).second)
      return refuse(400, fmt::format("The partition {} is named twice.", change.at.text()));
    change.log.topic_id = TopicId::parse(*item.find("topic_id")->string());
    if (change.log.topic_id.is_zero())
      return refuse(400, "\"topic_id\" must be the id that the preview reported.");
    if (const json::Value* old = item.find("old_offset")) change.from = Offset(*old->integer());
    change.to = Offset(TRY(count_in(item, "new_offset")));
  }
  return changes;
}

// A broker would store the offsets of the permitted topics, and refuse only the others.
Outcome<> require_read_on_all(Task& task, Call& call,
                              const std::vector<admin::OffsetChange>& changes) {
  std::set<std::string> subjects;
  for (const admin::OffsetChange& change : changes) subjects.insert(change.at.topic + "-value");
  constexpr auto kRead = security::Operation::kRead;
  for (const auto& allowed :
       TRY(call.caller->allowed(task, kRead, {subjects.begin(), subjects.end()})))
    subjects.erase(allowed);
  for (const std::string& subject : subjects) TRY(call.caller->require(task, kRead, subject));
  return {};
}

// The partitions of `topic`, or of all topics, in which the group has an offset. Errors: 409 if the
// parameter offsets_digest does not match them.
Outcome<std::vector<client::TopicPartition>> offsets_as_shown(Task& task, Call& call,
                                                              const std::string* topic) {
  const std::string& group = call.part("group");
  client::GroupAdmin groups(call.caller->cluster());
  std::vector<client::TopicPartition> partitions;
  OffsetsDigest digest;
  for (const auto& [at, committed] : TRY(needing(
           "Describe on group " + group, groups.committed(task, group, change_deadline(call))))) {
    if (topic != nullptr && at.topic != *topic) continue;
    partitions.push_back(at);
    digest.add(at, committed.offset);
  }
  if (call.text("offsets_digest").value_or(digest.text()) != digest.text())
    return refuse(409, fmt::format("Nothing was deleted, because the offsets of group {} have "
                                   "changed since they were shown.",
                                   group));
  return partitions;
}

}  // namespace

Outcome<http::Response> preview_reset(Task& task, Call& call) {
  admin::ResetRequest request{call.part("group")};
  TRY(read_reset_target(call.body, request));
  TRY(read_reset_topics(call.body, request));
  const std::vector<admin::OffsetChange> changes =
      TRY(needing(fmt::format("Describe on group {} and on its topics", request.group),
                  admin::plan_reset(task, call.caller->cluster(), request, change_deadline(call))));
  if (changes.empty())
    return refuse(
        422, fmt::format("The group {} has no committed offsets. Name the topics.", request.group));
  if (changes.size() > kResetPartitionsMax) return too_many_partitions();
  std::vector<admin::FirstRecord> next(changes.size());
  std::vector<admin::RecordSearch> searches;
  for (size_t i = 0; i < changes.size(); ++i)
    searches.push_back({changes[i].at, changes[i].log, changes[i].to, &next[i]});
  admin::Inquiry inquiry = inquiry_for(call);
  admin::find_first_records(task, inquiry, searches);
  json::Array items;
  for (size_t i = 0; i < changes.size(); ++i)
    items.emplace_back(change_as_json(changes[i], next[i]));
  return call.reply(page_of(std::move(items), changes.size()));
}

Outcome<http::Response> set_offsets(Task& task, Call& call) {
  const std::string& group = call.part("group");
  const auto changes = TRY(changes_in(*call.body.find("offsets")->array()));
  TRY(require_read_on_all(task, call, changes));
  const Result<> applied =
      admin::apply_reset(task, call.caller->cluster(), group, changes, change_deadline(call));
  call.services.runtime.note(kNoteReset, [&](Note& note) {
    note.says("resets {} offsets of group {}: {}", changes.size(), group,
              applied ? "done" : applied.error().message)
        .about(subject::group(group));
  });
  TRY(needing(fmt::format("Read on group {} and on its topics", group), applied));
  return call.reply(json::Object{{"partitions", changes.size()}});
}

Outcome<http::Response> delete_group(Task& task, Call& call) {
  const std::string& group = call.part("group");
  if (call.text("offsets_digest")) TRY(offsets_as_shown(task, call, nullptr));
  client::GroupAdmin groups(call.caller->cluster());
  TRY(needing("Delete on group " + group, groups.remove(task, group, change_deadline(call))));
  return call.reply(json::Object{{"name", group}});
}

Outcome<http::Response> delete_offsets(Task& task, Call& call) {
  const std::string& group = call.part("group");
  const std::string& topic = call.part("topic");
  const auto partitions = TRY(offsets_as_shown(task, call, &topic));
  if (partitions.empty())
    return refuse(rest::kNotFound,
                  fmt::format("The group {} has no offsets in topic {}.", group, topic));
  client::GroupAdmin groups(call.caller->cluster());
  const auto outcomes =
      TRY(needing("Delete on group " + group,
                  groups.forget_offsets(task, group, partitions, change_deadline(call))));
  for (const auto& [at, error] : outcomes) {
    if (!error) continue;
    if (client::kafka_code(*error) == protocol::ErrorCode::kGroupSubscribedToTopic)
      return refuse(409, fmt::format("Nothing was deleted, because members of group {} subscribe "
                                     "to topic {}. Stop them first.",
                                     group, topic));
    return std::unexpected(refusal_needing(*error, "Read on topic " + topic));
  }
  return call.reply(json::Object{{"partitions", outcomes.size()}});
}

}  // namespace taffrail::gateway::console::group_api
