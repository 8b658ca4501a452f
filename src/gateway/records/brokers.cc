#include "gateway/records/brokers.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "client/offset_query.h"
#include "client/retry.h"
#include "controller/commands.h"
#include "gateway/call.h"

namespace taffrail::gateway {
namespace {

static_assert(kEarliestOffset == protocol::ListOffsetsTimestamp::kEarliest &&
              kLatestOffset == protocol::ListOffsetsTimestamp::kLatest);

constexpr size_t kTopicNameSizeMax = 249;
constexpr Duration kListOffsetsTime = 5_s;

// Adds the offsets that `broker` reports to `found`, and returns the first error.
Result<> ask_for_offsets(Task& task, client::Cluster& cluster, BrokerId broker,
                         const client::OffsetQuery& query, Instant deadline,
                         std::map<int32_t, Offset>& found) {
  deadline = std::min(deadline, cluster.runtime().now() + kListOffsetsTime);
  const auto offsets = query.offsets(cluster.call(task, broker, query.request(), deadline));
  for (size_t i = 0; i < offsets.size(); ++i) {
    if (!offsets[i]) {
      cluster.forget_leader(query.partitions()[i], INT32_MAX);
      return std::unexpected(offsets[i].error());
    }
    found[query.partitions()[i].partition] = Offset(offsets[i]->offset);
  }
  return {};
}

Outcome<std::map<int32_t, Offset>> ask_leaders(Task& task, client::Cluster& cluster,
                                               const OffsetQuestion& question, Instant deadline) {
  std::map<int32_t, Offset> found;
  bool has_leaders = false;
  const auto attempt = [&]() -> Result<> {
    has_leaders = false;
    std::map<BrokerId, client::OffsetQuery> queries;
    for (const int32_t index : question.partitions) {
      if (found.contains(index)) continue;
      const auto leader = TRY(cluster.leader(task, {question.topic, index}, deadline));
      queries.try_emplace(leader.broker, question.timestamp, question.committed_only)
          .first->second.add({question.topic, index}, leader.epoch);
    }
    has_leaders = true;
    for (const auto& [broker, query] : queries)
      TRY(ask_for_offsets(task, cluster, broker, query, deadline, found));
    return {};
  };
  // Cluster::leader() has made its own attempts, so a topic that it does not find is gone.
  TRY(from_brokers(client::retry_if(task, cluster, deadline, attempt, [&](const Error& error) {
    return has_leaders && client::is_temporary(error, client::Repeat::kWithNewMetadata);
  })));
  return found;
}

}  // namespace

Refusal refusal_of(const Error& error) {
  const std::string message = error.message.empty() ? error.text() : error.message;
  switch (error.code) {
    case Errc::kRefused:
      if (client::kafka_code(error) == protocol::ErrorCode::kTopicAuthorizationFailed)
        return {rest::kForbidden,
                message + "; reading needs Read on the topic, and writing needs Write"};
      if (client::kafka_code(error) == protocol::ErrorCode::kGroupAuthorizationFailed)
        return {rest::kForbidden, message + "; a consumer needs Read on its group"};
      return {client::lacks_right(error) ? rest::kForbidden : rest::kLoginRefused, message};
    case Errc::kNotFound:
      return {rest::kNotFound, message};
    case Errc::kCancelled:
    case Errc::kTimedOut:
    case Errc::kClosed:
    case Errc::kNotLeader:
    case Errc::kUnavailable:
    case Errc::kBusy:
      return {rest::kRetriable, message};
    default:
      return {rest::kBrokerError, message};
  }
}

Outcome<> check_topic_name(std::string_view name) {
  if (!bad_topic_name(name)) return {};
  return refuse(rest::kBadTopicName,
                fmt::format("\"{}\" is not a topic name; a name has 1 to {} letters, digits, "
                            "dots, underscores and hyphens",
                            name.substr(0, kTopicNameSizeMax + 1), kTopicNameSizeMax));
}

Outcome<client::TopicView> current_topic(Task& task, client::Cluster& cluster,
                                         const std::string& name, Instant deadline) {
  if (const auto named = check_topic_name(name); !named)
    return refuse(rest::kNotFound, named.error().message);
  TRY(from_brokers(cluster.refresh(task, {name}, deadline)));
  auto topic = cluster.topic(task, name, deadline);
  if (!topic && topic.error().code == Errc::kNotFound)
    return refuse(rest::kNotFound, fmt::format("topic {} does not exist", name));
  return from_brokers(std::move(topic));
}

Outcome<int32_t> partition_in(std::string_view topic, size_t count, int64_t index) {
  if (index >= 0 && std::cmp_less(index, count)) return static_cast<int32_t>(index);
  return refuse(rest::kPartitionNotFound,
                fmt::format("topic {} has the partitions 0 to {}, so partition {} does not exist",
                            topic, static_cast<int64_t>(count) - 1, index));
}

Outcome<int32_t> partition_in(std::string_view topic, size_t count, std::string_view index) {
  if (const auto number = parse_number(index)) return partition_in(topic, count, *number);
  return refuse(rest::kPartitionNotFound,
                fmt::format("\"{}\" is not the number of a partition", index));
}

Outcome<std::map<int32_t, Offset>> find_offsets(Task& task, client::Cluster& cluster,
                                                OffsetQuestion question, Instant deadline) {
  // The ends are asked first. A record that arrives between the two requests then lies after them.
  const int64_t timestamp = question.timestamp;
  if (timestamp >= 0) question.timestamp = kLatestOffset;
  auto found = TRY(ask_leaders(task, cluster, question, deadline));
  if (timestamp < 0) return found;
  question.timestamp = timestamp;
  const auto at_time = TRY(ask_leaders(task, cluster, question, deadline));
  for (const auto& [index, offset] : at_time)
    if (offset != kNoOffset) found[index] = offset;
  return found;
}

Outcome<Extents> find_extents(Task& task, client::Cluster& cluster, const client::TopicView& topic,
                              const OffsetQuestion& question, Instant deadline) {
  std::map<BrokerId, std::vector<int32_t>> by_leader;
  for (const int32_t index : question.partitions) {
    const client::PartitionView* view = topic.find(index);
    by_leader[view == nullptr ? kNoBroker : view->leader].push_back(index);
  }
  Extents extents;
  std::optional<Refusal> refused;
  const auto ask = [&](Task& asker, const std::vector<int32_t>& indexes) {
    OffsetQuestion part{question.topic, indexes, kEarliestOffset, question.committed_only};
    auto starts = ask_leaders(asker, cluster, part, deadline);
    part.timestamp = kLatestOffset;
    auto ends = starts ? ask_leaders(asker, cluster, part, deadline) : starts;
    if (!ends && (ends.error().status() == 401 || ends.error().status() == 403))
      refused = ends.error();
    for (const int32_t index : indexes)
      extents[index] = ends ? Extent{starts->at(index), ends->at(index)}
                            : Extent{.trouble = ends.error().message};
  };
  Scope askers;
  for (const auto& each : by_leader)
    cluster.runtime().spawn(askers, "gateway/extents", [&](Task& t) { ask(t, each.second); });
  askers.join(task);
  if (refused) return std::unexpected(*refused);
  return extents;
}

}  // namespace taffrail::gateway
