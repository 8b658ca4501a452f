#include "query/topic_source.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/offset_query.h"
#include "client/retry.h"
#include "query/hidden_records.h"

namespace taffrail::query {
namespace {

constexpr int64_t kFirstOffset = protocol::ListOffsetsTimestamp::kEarliest;
constexpr int64_t kEndOffset = protocol::ListOffsetsTimestamp::kLatest;
/// A silent broker delays a query by this much, even if none of its partitions is needed.
constexpr Duration kFirstRoundTime = 2_s;
/// After this time another broker may lead.
constexpr Duration kAttemptTime = 5_s;
constexpr Duration kRecoveryPause = 100_ms;

std::vector<int32_t> partitions_in(std::span<const TopicSource::Stretch> stretches) {
  std::vector<int32_t> partitions;
  for (const auto& stretch : stretches) partitions.push_back(stretch.partition);
  return partitions;
}

}  // namespace

TopicSource::TopicSource(client::Cluster& cluster, Guard& guard, const client::TopicView& topic)
    : cluster_(cluster), guard_(guard), name_(topic.name), id_(topic.id) {
  for (size_t i = 0; i < topic.partitions.size(); ++i) ranges_.push_back({static_cast<int32_t>(i)});
}

int64_t TopicSource::record_count() const {
  int64_t count = 0;
  for (const Stretch& range : ranges_)
    if (range.end > range.begin) count += std::min<int64_t>(range.end - range.begin, INT32_MAX);
  return count;
}

std::unique_ptr<Feed> TopicSource::open(const Narrowing& narrowing) {
  return make_topic_scan(*this, narrowing);
}

int64_t TopicSource::row_id(int32_t partition, Offset offset) const {
  const int64_t share = INT64_MAX / partition_count();
  return share * (partition % partition_count()) + offset.value % share;
}

Instant TopicSource::broker_deadline() const {
  return std::min(guard_.runtime().now() + guard_.limits().broker_time_max, guard_.deadline());
}

Result<> TopicSource::check_identity() const {
  const client::TopicView* now = cluster_.find_topic(name_);
  if (now == nullptr || now->error != protocol::ErrorCode::kNone || now->id == id_) return {};
  return fail(Errc::kNotFound,
              fmt::format("topic {} was deleted and created again during the query", name_));
}

Result<client::LeaderView> TopicSource::leader_of(int32_t partition) const {
  const client::TopicView* topic = cluster_.find_topic(name_);
  if (topic == nullptr || topic->error == protocol::ErrorCode::kUnknownTopicOrPartition ||
      (topic->error == protocol::ErrorCode::kNone && topic->id != id_))
    return fail(Errc::kNotFound, "its topic was deleted during the query");
  if (topic->error != protocol::ErrorCode::kNone)
    return std::unexpected(client::kafka_error(topic->error, "topic " + name_));
  const auto index = static_cast<size_t>(partition);
  if (index >= topic->partitions.size() ||
      !cluster_.brokers().contains(topic->partitions[index].leader))
    return fail(Errc::kNotLeader, "it has no leader");
  return client::LeaderView{topic->partitions[index].leader, topic->partitions[index].leader_epoch,
                            id_};
}

Result<std::shared_ptr<client::KafkaConnection>> TopicSource::connect(Task& task, BrokerId broker,
                                                                      Instant deadline) {
  return cluster_.connect(task, broker, std::min(deadline, guard_.runtime().now() + kAttemptTime));
}

Result<> TopicSource::await(Task& task, client::KafkaConnection& connection,
                            client::PendingAnswer& pending, Instant deadline) {
  const Instant given_up_at =
      guard_.runtime().now() + std::max(kAttemptTime, guard_.limits().broker_time_max / 2);
  const Result<> done = pending.done.wait(task, std::min(deadline, given_up_at));
  if (done || done.error().code == Errc::kCancelled) return done;
  const Error silent{Errc::kTimedOut, connection.peer().text() + " does not respond"};
  if (deadline >= given_up_at) connection.shut(silent);
  return std::unexpected(silent);
}

TopicSource::Offsets TopicSource::ask_once(Task& task, const std::vector<int32_t>& partitions,
                                           int64_t what, Instant deadline, bool committed_only) {
  struct Exchange {
    client::OffsetQuery query;
    std::shared_ptr<client::KafkaConnection> connection = nullptr;
    Result<std::shared_ptr<client::PendingAnswer>> pending = {};
  };
  Offsets found;
  std::map<BrokerId, Exchange> exchanges;
  for (const int32_t partition : partitions) {
    const Result<client::LeaderView> leader = leader_of(partition);
    if (!leader) {
      found[partition] = std::unexpected(leader.error());
      continue;
    }
    const Exchange blank{client::OffsetQuery(what, what == kEndOffset && committed_only)};
    exchanges.try_emplace(leader->broker, blank)
        .first->second.query.add({name_, partition}, leader->epoch);
  }
  const auto send = [&](BrokerId broker, Exchange& exchange) -> decltype(Exchange::pending) {
    exchange.connection = TRY(connect(task, broker, deadline));
    return exchange.connection->submit(
        exchange.query.request(),
        TRY(exchange.connection->version_of(protocol::ApiKey::kListOffsets)));
  };
  const auto receive = [&](Exchange& exchange) -> Result<protocol::ListOffsetsResponse> {
    if (!exchange.pending) return std::unexpected(exchange.pending.error());
    TRY(await(task, *exchange.connection, **exchange.pending, deadline));
    return exchange.connection->receive<protocol::ListOffsetsResponse>(task, **exchange.pending,
                                                                       deadline);
  };
  for (auto& [broker, exchange] : exchanges) exchange.pending = send(broker, exchange);
  for (auto& [broker, exchange] : exchanges) {
    const auto offsets = exchange.query.offsets(receive(exchange));
    for (size_t i = 0; i < offsets.size(); ++i)
      found[exchange.query.partitions()[i].partition] =
          offsets[i] ? Result<Offset>(Offset(offsets[i]->offset))
                     : std::unexpected(offsets[i].error());
  }
  return found;
}

Result<> TopicSource::recover(Task& task, int32_t partition, const Error& error, Instant deadline) {
  Runtime& runtime = guard_.runtime();
  if (error.code == Errc::kCancelled) return std::unexpected(error);
  const std::string context = fmt::format("partition {}-{} cannot be read", name_, partition);
  if (!client::is_temporary(error, client::Repeat::kWithNewMetadata)) return fail(error, context);
  TRY(runtime.sleep_until(task, std::min(runtime.now() + kRecoveryPause, deadline)));
  // The last reason is more useful than a refresh that runs out of time.
  if (runtime.now() + kRecoveryPause >= deadline) {
    TRY(runtime.sleep_until(task, deadline));
    return fail(
        fail(error.code == Errc::kNotFound ? error.code : Errc::kUnavailable, error).error(),
        context);
  }
  const Result<> refreshed =
      cluster_.refresh(task, {name_}, std::min(deadline, runtime.now() + kFirstRoundTime));
  if (!refreshed && !client::is_temporary(refreshed.error(), client::Repeat::kWithNewMetadata))
    return refreshed;
  return check_identity();
}

Result<std::map<int32_t, Offset>> TopicSource::ask(Task& task, std::vector<int32_t> partitions,
                                                   int64_t what) {
  const Instant deadline = broker_deadline();
  std::map<int32_t, Offset> found;
  while (!partitions.empty()) {
    const Offsets answers = ask_once(task, std::exchange(partitions, {}), what, deadline);
    for (const auto& [partition, offset] : answers) {
      if (offset)
        found[partition] = *offset;
      else
        partitions.push_back(partition);
    }
    if (!partitions.empty())
      TRY(recover(task, partitions[0], answers.at(partitions[0]).error(), deadline));
  }
  return found;
}

Result<> TopicSource::begin(Task& task) {
  const Instant deadline = std::min(broker_deadline(), guard_.runtime().now() + kFirstRoundTime);
  std::vector<int32_t> known;
  const Offsets ends = ask_once(task, partitions_in(ranges_), kEndOffset, deadline);
  for (const auto& [partition, end] : ends) {
    if (!end && (end.error().code == Errc::kRefused || end.error().code == Errc::kCancelled))
      return std::unexpected(end.error());
    if (end) known.push_back(partition);
  }
  for (const auto& [partition, first] : ask_once(task, known, kFirstOffset, broker_deadline()))
    if (first) ranges_[static_cast<size_t>(partition)] = {partition, *first, *ends.at(partition)};
  return {};
}

Result<> TopicSource::check_not_deleted(Task& task, std::span<const Stretch> needed) {
  const auto firsts = TRY(ask(task, partitions_in(needed), kFirstOffset));
  for (const Stretch& stretch : needed)
    if (const Offset first = firsts.at(stretch.partition); first > stretch.begin)
      return fail(
          Errc::kOutOfRange,
          fmt::format("the offsets {} to {} of {}-{} were deleted before the query had read "
                      "them; run it again, or leave out the oldest records with a condition "
                      "on timestamp",
                      stretch.begin.value, std::min(first, stretch.end).value - 1, name_,
                      stretch.partition));
  return {};
}

// ListOffsets names a topic only by its name, and searches only the records that still exist. So a
// search that finds nothing counts only if neither the topic nor its first offsets have changed.
Result<> TopicSource::skip_to_time(Task& task, std::vector<Stretch>& stretches, int64_t since_ms) {
  const auto found = TRY(ask(task, partitions_in(stretches), since_ms));
  TRY(check_not_deleted(task, stretches));
  TRY(cluster_.refresh(task, {name_}, broker_deadline()));
  TRY(check_identity());
  for (Stretch& stretch : stretches) {
    const Offset first = found.at(stretch.partition);
    stretch.begin = first == kNoOffset ? stretch.end : std::max(stretch.begin, first);
  }
  return {};
}

void TopicSource::report_hidden(Task& task, const Narrowing& narrowing) {
  std::vector<int32_t> needed;
  for (const Stretch& range : ranges_)
    if (narrowing.partitions.contains(range.partition) &&
        narrowing.offsets.next_from(range.end.value) &&
        checked_for_hidden_.insert(range.partition).second)
      needed.push_back(range.partition);
  const Instant deadline = std::min(broker_deadline(), guard_.runtime().now() + kFirstRoundTime);
  std::vector<Unread> unread;
  for (const auto& [partition, end] : ask_once(task, needed, kEndOffset, deadline, false))
    if (end && *end > end_of(partition))
      unread.push_back({{name_, partition}, end_of(partition), *end});
  if (const std::string text = describe_hidden(task, cluster_, unread, deadline); !text.empty())
    on_hidden(text);
}

Result<std::vector<TopicSource::Stretch>> TopicSource::stretches(Task& task,
                                                                 const Narrowing& narrowing) {
  std::vector<int32_t> unknown;
  for (const Stretch& range : ranges_) {
    if (range.end == kNoOffset && narrowing.partitions.contains(range.partition))
      unknown.push_back(range.partition);
  }
  const auto ends = TRY(ask(task, unknown, kEndOffset));
  for (const auto& [partition, first] : TRY(ask(task, unknown, kFirstOffset)))
    ranges_[static_cast<size_t>(partition)] = {partition, first, ends.at(partition)};
  if (on_hidden) report_hidden(task, narrowing);
  std::vector<Stretch> wanted;
  for (const Stretch& range : ranges_) {
    if (!narrowing.partitions.contains(range.partition)) continue;
    const auto first = narrowing.offsets.next_from(range.begin.value);
    if (first && first->begin < range.end.value)
      wanted.push_back({range.partition, Offset(first->begin), range.end});
  }
  if (narrowing.since_ms > 0 && !wanted.empty())
    TRY(skip_to_time(task, wanted, narrowing.since_ms));
  return wanted;
}

}  // namespace taffrail::query
