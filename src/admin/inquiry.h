// The requests of one report. Brokers are asked at the same time, and a
// broker that does not respond is not asked again, so that it delays the report only once.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "client/offset_query.h"
#include "client/retry.h"
#include "protocol/enums.h"

namespace taffrail::admin {

/// The offsets of a partition, as its leader reports them.
struct LogRange {
  TopicId topic_id;
  BrokerId leader = kNoBroker;
  Offset begin;
  Offset stable;  ///< Below `end` only if a transaction is open. It then began here.
  Offset end;
};
using LogRanges = std::map<client::TopicPartition, Result<LogRange>>;
/// The partitions whose ranges are known, in order.
std::map<BrokerId, std::vector<client::TopicPartition>> partitions_by_leader(
    const LogRanges& ranges);

using client::FoundOffset;
using client::is_temporary;

class Inquiry {
 public:
  /// `cluster` outlives it. A broker has `request_time` for each response.
  explicit Inquiry(client::Cluster& cluster, Instant deadline = Instant::never(),
                   Duration request_time = 2_s)
      : cluster_(cluster), deadline_(deadline), request_time_(request_time) {}

  client::Cluster& cluster() { return cluster_; }
  /// The deadline for a request that is sent now.
  Instant request_deadline() const;

  /// Sends `request` to `broker`. Connecting and responding each have a deadline of their own.
  template <class Request>
  Result<typename Request::Response> call(Task& task, BrokerId broker, const Request& request,
                                          int16_t version_max = INT16_MAX) {
    const auto connection = TRY(cluster_.connect(task, broker, request_deadline()));
    return connection->call(task, request, request_deadline(), version_max);
  }

  using Question = std::function<Result<>(Task&, BrokerId)>;
  /// Runs `question` for each broker in a fiber of its own, and returns the errors.
  std::map<BrokerId, Error> ask(Task& task, const std::set<BrokerId>& brokers,
                                const Question& question);
  /// The same, with a connection to the broker, and a deadline that is `extra` later than usual.
  std::map<BrokerId, Error> ask_each(
      Task& task, const std::vector<BrokerId>& brokers,
      const std::function<Result<>(Task&, BrokerId, client::KafkaConnection&, Instant)>& question,
      Duration extra = {});
  bool is_silent(BrokerId broker) const { return unresponsive_.contains(broker); }
  /// Makes up to three attempts at a request that the client may send to any broker.
  Result<> retry(Task& task, const std::function<Result<>(Instant)>& attempt);
  /// Tries the brokers in turn until one responds.
  Result<> ask_any(Task& task, const Question& question);

  /// Asks for the metadata of those `names` that this inquiry has not seen yet.
  Result<> load_topics(Task& task, const std::set<std::string>& names);
  /// A topic that was loaded. Errors: kNotFound, kRefused, kUnavailable.
  Result<const client::TopicView*> topic(const std::string& name) const;
  /// The brokers that lead the internal topic `name`, or all brokers if this client may not
  /// describe the topic. Partitions without a leader are reported in `missing`.
  Result<std::set<BrokerId>> coordinators(Task& task, std::string_view name,
                                          std::string_view items);

  /// Sends one ListOffsets. The partitions of a topic must be adjacent, and keep their order.
  Result<std::vector<Result<FoundOffset>>> list_offsets(
      Task& task, BrokerId leader, const std::vector<client::TopicPartition>& partitions,
      int64_t timestamp,
      protocol::IsolationLevel isolation = protocol::IsolationLevel::kReadUncommitted);
  /// Sends three requests to each leader. Errors of a partition: kNotLeader or kUnavailable if no
  /// leader responds, and those of topic().
  Result<LogRanges> ranges(Task& task, const std::set<client::TopicPartition>& partitions);
  /// For each partition of `ranges`, the first offset whose record is not older than `time`, or
  /// kNoOffset. Fails if any partition does.
  Result<std::map<client::TopicPartition, Offset>> offsets_at(Task& task, const LogRanges& ranges,
                                                              WallTime time);

  /// Sentences that say what is missing from the report, and why.
  std::set<std::string> missing;

 private:
  client::Cluster& cluster_;
  Instant deadline_;
  Duration request_time_;
  std::map<BrokerId, Error> unresponsive_;
  std::map<std::string, client::TopicView> topics_;
};

/// Gives every broker a second to learn of a topic that has just been created, so that the next
/// request may go to any of them. Errors: as Cluster::topic().
Result<> await_topic(Task& task, client::Cluster& cluster, const std::string& name,
                     Instant deadline);

/// The greatest number of partitions that a broker reports for the topic within a second, or 0.
int64_t most_partitions(Task& task, client::Cluster& cluster, const std::string& topic,
                        Instant deadline);

template <class T>
std::set<BrokerId> brokers_in(const std::map<BrokerId, T>& by_broker) {
  std::set<BrokerId> brokers;
  for (const auto& each : by_broker) brokers.insert(each.first);
  return brokers;
}

}  // namespace taffrail::admin
