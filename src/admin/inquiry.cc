#include "admin/inquiry.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/messages/metadata.h"

namespace taffrail::admin {
namespace {

using client::TopicPartition;
using protocol::IsolationLevel;
using protocol::ListOffsetsTimestamp;

Result<LogRange> leader_in(const Result<const client::TopicView*>& found, const TopicPartition& at,
                           const client::Cluster& cluster) {
  if (!found) return std::unexpected(found.error());
  const client::TopicView& topic = **found;
  if (at.partition < 0 || std::cmp_greater_equal(at.partition, topic.partitions.size()))
    return fail(Errc::kNotFound, Cause::kUnknownPartition,
                fmt::format("topic {} has no partition {}", at.topic, at.partition));
  const BrokerId leader = topic.partitions[static_cast<size_t>(at.partition)].leader;
  if (!cluster.brokers().contains(leader))
    return fail(Errc::kNotLeader, fmt::format("partition {} has no leader", at.text()));
  return LogRange{topic.id, leader, {}, {}, {}};
}

}  // namespace

std::map<BrokerId, std::vector<TopicPartition>> partitions_by_leader(const LogRanges& ranges) {
  std::map<BrokerId, std::vector<TopicPartition>> led;
  for (const auto& [at, range] : ranges)
    if (range) led[range->leader].push_back(at);
  return led;
}

Result<> await_topic(Task& task, client::Cluster& cluster, const std::string& name,
                     Instant deadline) {
  protocol::MetadataRequest request;
  request.allow_auto_topic_creation = false;
  request.topics.emplace().emplace_back().name = name;
  Inquiry inquiry(cluster, deadline, 1_s);
  const auto await = [&](Task& inner, BrokerId broker) -> Result<> {
    const Instant give_up = inquiry.request_deadline();
    for (;;) {
      const auto response = TRY(inquiry.call(inner, broker, request));
      if (response.topics.empty() || cluster.runtime().now() >= give_up ||
          response.topics[0].error_code != protocol::ErrorCode::kUnknownTopicOrPartition)
        return {};
      TRY(cluster.runtime().sleep_for(inner, 20_ms));
    }
  };
  inquiry.ask(task, brokers_in(cluster.brokers()), await);
  TRY(cluster.topic(task, name, deadline));
  return {};
}

int64_t most_partitions(Task& task, client::Cluster& cluster, const std::string& topic,
                        Instant deadline) {
  protocol::MetadataRequest request;
  request.allow_auto_topic_creation = false;
  request.topics.emplace().emplace_back().name = topic;
  Inquiry inquiry(cluster, deadline, 1_s);
  int64_t most = 0;
  inquiry.ask(task, brokers_in(cluster.brokers()), [&](Task& inner, BrokerId broker) -> Result<> {
    const auto response = TRY(inquiry.call(inner, broker, request));
    for (const auto& told : response.topics)
      most = std::max<int64_t>(most, std::ssize(told.partitions));
    return {};
  });
  return most;
}

Instant Inquiry::request_deadline() const {
  return std::min(deadline_, cluster_.runtime().now() + request_time_);
}

std::map<BrokerId, Error> Inquiry::ask(Task& task, const std::set<BrokerId>& brokers,
                                       const Question& question) {
  Runtime& runtime = cluster_.runtime();
  std::map<BrokerId, Error> errors;
  const auto ask_one = [&](Task& inner, BrokerId broker) -> Result<> {
    if (const auto known = unresponsive_.find(broker); known != unresponsive_.end())
      return std::unexpected(known->second);
    if (task.cancelled()) return fail(Errc::kCancelled, "the report was cancelled");
    if (runtime.now() >= deadline_) return fail(Errc::kTimedOut, "the report took too long");
    const Instant due = request_deadline();
    const Result<> asked = question(inner, broker);
    if (asked) return {};
    const Errc why = asked.error().code;
    if (why != Errc::kTimedOut && why != Errc::kClosed && cluster_.brokers().contains(broker) &&
        (why != Errc::kUnavailable || runtime.now() < due))
      return asked;
    const Error silent{Errc::kUnavailable, fmt::format("broker {} does not respond", broker.value)};
    unresponsive_.emplace(broker, silent);
    return std::unexpected(silent);
  };
  Scope asking;
  for (const BrokerId broker : brokers)
    runtime.spawn(asking, "admin/inquiry", [&, broker](Task& inner) {
      if (const Result<> asked = ask_one(inner, broker); !asked)
        errors.emplace(broker, asked.error());
    });
  asking.join(task);
  return errors;
}

std::map<BrokerId, Error> Inquiry::ask_each(
    Task& task, const std::vector<BrokerId>& brokers,
    const std::function<Result<>(Task&, BrokerId, client::KafkaConnection&, Instant)>& question,
    Duration extra) {
  const Instant due = request_deadline() + extra;
  return ask(task, {brokers.begin(), brokers.end()}, [&](Task& inner, BrokerId id) -> Result<> {
    const auto connection = TRY(cluster_.connect(inner, id, due));
    return question(inner, id, *connection, due);
  });
}

// A silent broker loses its connection, so the next attempt goes to another broker.
Result<> Inquiry::retry(Task& task, const std::function<Result<>(Instant)>& attempt) {
  Result<> result;
  for (const int quarters : {3, 5, 8}) {
    result = attempt(std::min(deadline_, cluster_.runtime().now() + request_time_ * quarters / 4));
    if (result || task.cancelled() || !is_temporary(result.error())) break;
  }
  return result;
}

Result<> Inquiry::ask_any(Task& task, const Question& question) {
  if (cluster_.brokers().empty()) TRY(cluster_.refresh(task, {}, request_deadline()));
  // The broker of an open connection comes first, because the list may name dead brokers.
  const Endpoint connected = TRY(cluster_.connect_any(task, request_deadline()))->peer();
  std::vector<BrokerId> order;
  for (const auto& [id, broker] : cluster_.brokers())
    order.insert(broker.at == connected ? order.begin() : order.end(), id);
  Error last{Errc::kUnavailable, "no broker is known"};
  for (const BrokerId broker : order) {
    const std::map<BrokerId, Error> errors = ask(task, {broker}, question);
    if (errors.empty()) return {};
    last = errors.begin()->second;
    if (!is_temporary(last)) break;
  }
  return std::unexpected(last);
}

Result<> Inquiry::load_topics(Task& task, const std::set<std::string>& names) {
  std::vector<std::string> unseen;
  for (const std::string& name : names)
    if (!topics_.contains(name)) unseen.push_back(name);
  if (unseen.empty()) return {};
  TRY(retry(task, [&](Instant due) { return cluster_.refresh(task, unseen, due); }));
  for (const std::string& name : unseen)
    if (const client::TopicView* view = cluster_.find_topic(name)) topics_[name] = *view;
  return {};
}

Result<const client::TopicView*> Inquiry::topic(const std::string& name) const {
  const auto found = topics_.find(name);
  if (found == topics_.end())
    return fail(Errc::kNotFound, Cause::kUnknownTopic,
                fmt::format("topic {} does not exist", name));
  const protocol::ErrorCode error = found->second.error;
  if (error == protocol::ErrorCode::kNone) return &found->second;
  return std::unexpected(client::kafka_error(error, "topic " + name));
}

Result<std::set<BrokerId>> Inquiry::coordinators(Task& task, std::string_view name,
                                                 std::string_view items) {
  TRY(load_topics(task, {std::string(name)}));
  const auto internal = topic(std::string(name));
  std::set<BrokerId> brokers;
  if (!internal)
    return internal.error().code == Errc::kNotFound ? brokers : brokers_in(cluster_.brokers());
  size_t leaderless = 0;
  for (const client::PartitionView& p : (*internal)->partitions) {
    if (cluster_.brokers().contains(p.leader))
      brokers.insert(p.leader);
    else
      ++leaderless;
  }
  if (leaderless > 0)
    missing.insert(fmt::format(
        "Some {} may be missing, because {} of the {} partitions of {} {} no leader.", items,
        leaderless, (*internal)->partitions.size(), name, leaderless == 1 ? "has" : "have"));
  return brokers;
}

Result<std::vector<Result<FoundOffset>>> Inquiry::list_offsets(
    Task& task, BrokerId leader, const std::vector<TopicPartition>& partitions, int64_t timestamp,
    IsolationLevel isolation) {
  client::OffsetQuery query(timestamp, isolation == IsolationLevel::kReadCommitted);
  for (const TopicPartition& at : partitions) query.add(at);
  std::vector<Result<FoundOffset>> found = query.offsets(TRY(call(task, leader, query.request())));
  for (Result<FoundOffset>& one : found)
    if (!one) one = client::as_retriable(one.error());
  return found;
}

Result<LogRanges> Inquiry::ranges(Task& task, const std::set<TopicPartition>& partitions) {
  std::set<std::string> names;
  for (const TopicPartition& at : partitions) names.insert(at.topic);
  TRY(load_topics(task, names));
  LogRanges ranges;
  for (const TopicPartition& at : partitions)
    ranges.emplace_hint(ranges.end(), at, leader_in(topic(at.topic), at, cluster_));
  const auto led = partitions_by_leader(ranges);
  const auto errors = ask(task, brokers_in(led), [&](Task& inner, BrokerId leader) -> Result<> {
    const std::vector<TopicPartition>& own = led.at(leader);
    const auto begins = TRY(list_offsets(inner, leader, own, ListOffsetsTimestamp::kEarliest));
    // The end is asked first. Otherwise a new record would look like an open transaction.
    const auto ends = TRY(list_offsets(inner, leader, own, ListOffsetsTimestamp::kLatest));
    const auto stables = TRY(list_offsets(inner, leader, own, ListOffsetsTimestamp::kLatest,
                                          IsolationLevel::kReadCommitted));
    for (size_t i = 0; i < own.size(); ++i) {
      Result<LogRange>& range = ranges.at(own[i]);
      for (const auto* offset : {&begins[i], &ends[i], &stables[i]})
        if (!*offset) range = std::unexpected(offset->error());
      if (!range) continue;
      range->begin = Offset(begins[i]->offset);
      range->end = std::max(Offset(ends[i]->offset), range->begin);
      range->stable = std::clamp(Offset(stables[i]->offset), range->begin, range->end);
    }
    return {};
  });
  for (const auto& [leader, error] : errors)
    for (const TopicPartition& at : led.at(leader))
      ranges.at(at) =
          fail(error, fmt::format("the leader of partition {} cannot be asked", at.text()));
  return ranges;
}

Result<std::map<TopicPartition, Offset>> Inquiry::offsets_at(Task& task, const LogRanges& ranges,
                                                             WallTime time) {
  // Each partition costs its leader a read.
  constexpr size_t kPartitionsPerRequest = 1000;
  std::map<TopicPartition, Offset> found;
  const auto led = partitions_by_leader(ranges);
  const auto errors = ask(task, brokers_in(led), [&](Task& inner, BrokerId leader) -> Result<> {
    for (std::span<const TopicPartition> left = led.at(leader); !left.empty();) {
      const auto some = left.first(std::min(left.size(), kPartitionsPerRequest));
      left = left.subspan(some.size());
      auto offsets = TRY(
          list_offsets(inner, leader, {some.begin(), some.end()}, std::max<int64_t>(time.ms, 0)));
      for (size_t i = 0; i < some.size(); ++i) found[some[i]] = Offset(TRY(offsets[i]).offset);
    }
    return {};
  });
  if (!errors.empty()) return std::unexpected(errors.begin()->second);
  return found;
}

}  // namespace taffrail::admin
