#include "client/admin/txn_admin.h"

#include <set>

#include "base/internal_topics.h"
#include "client/admin/admin_calls.h"
#include "client/coordinator_link.h"
#include "protocol/messages/describe_producers.h"
#include "protocol/messages/describe_transactions.h"
#include "protocol/messages/hidden_transactions.h"
#include "protocol/messages/list_transactions.h"
#include "protocol/messages/write_txn_markers.h"

namespace taffrail::client {

using protocol::ErrorCode;

namespace {

Result<> accepted(ErrorCode code, std::string_view about) {
  if (code == ErrorCode::kNone) return {};
  return retriable_error(code, about);
}

template <class Request>
Result<typename Request::Response> ask_broker(Task& task, Cluster& cluster, BrokerId broker,
                                              const Request& request, Instant deadline) {
  auto answer = cluster.call(task, broker, request, deadline);
  if (!answer) return as_retriable(answer.error());
  return answer;
}

struct TxnCoordinators {
  /// The leader and its epoch for each partition of the coordinators' topic. If that topic is
  /// hidden from the client, all brokers.
  std::vector<std::pair<BrokerId, int32_t>> leaders;
  bool is_hidden = false;
  bool operator==(const TxnCoordinators&) const = default;
};

Result<TxnCoordinators> coordinators(Task& task, Cluster& cluster, Instant deadline) {
  const std::string name(kTransactionsTopic);
  TRY(cluster.refresh(task, {name}, deadline));
  TxnCoordinators found;
  const TopicView* topic = cluster.find_topic(name);
  if (topic == nullptr || topic->error == ErrorCode::kUnknownTopicOrPartition) return found;
  found.is_hidden = topic->error == ErrorCode::kTopicAuthorizationFailed;
  if (found.is_hidden) {
    for (const auto& [id, broker] : cluster.brokers()) found.leaders.emplace_back(id, -1);
    return found;
  }
  TRY(accepted(topic->error, name));
  for (const PartitionView& p : topic->partitions) {
    if (!cluster.brokers().contains(p.leader))
      return fail(Errc::kUnavailable, fmt::format("{}-{} has no leader", name, p.index));
    found.leaders.emplace_back(p.leader, p.leader_epoch);
  }
  return found;
}

struct ListedTxns {
  std::vector<TxnDescription> all;
  std::optional<Error> gap;  ///< Set if the client's rights may have hidden some transactions.
};

Result<> add_txns_of_broker(Task& task, Cluster& cluster, BrokerId broker, bool only_open,
                            Instant deadline, ListedTxns& to) {
  protocol::ListTransactionsRequest request;
  if (only_open) request.state_filters = {"Ongoing", "PrepareCommit", "PrepareAbort"};
  request.unknown_tags.add(protocol::kHiddenTransactionsTag, "");
  const auto listed = TRY(ask_broker(task, cluster, broker, request, deadline));
  TRY(accepted(listed.error_code, "ListTransactions"));
  if (listed.unknown_tags.contains(protocol::kHiddenTransactionsTag))
    to.gap = kafka_error(ErrorCode::kTransactionalIdAuthorizationFailed,
                         "some transactional ids are hidden from this client, so it cannot "
                         "find out whether a transaction hangs");
  std::vector<std::string> ids;
  for (const auto& one : listed.transaction_states) ids.push_back(one.transactional_id);
  if (ids.empty()) return {};
  for (TxnDescription& one :
       TRY(TxnAdmin(cluster).describe_at(task, broker, std::move(ids), deadline)))
    if (!only_open || one.open_for) to.all.push_back(std::move(one));
  return {};
}

Result<ListedTxns> list_all_txns(Task& task, Cluster& cluster, bool only_open, Instant deadline) {
  return retry(task, cluster, Repeat::kAtLeastOnce, deadline, [&]() -> Result<ListedTxns> {
    const TxnCoordinators before = TRY(coordinators(task, cluster, deadline));
    std::set<BrokerId> asked;
    ListedTxns listed;
    // The client then cannot see whether a partition of that topic lacks a leader.
    if (before.is_hidden)
      listed.gap = kafka_error(ErrorCode::kTopicAuthorizationFailed,
                               fmt::format("without Describe on topic {}, this client cannot find "
                                           "out whether a transaction hangs",
                                           kTransactionsTopic));
    for (const auto& [broker, epoch] : before.leaders)
      if (asked.insert(broker).second)
        TRY(add_txns_of_broker(task, cluster, broker, only_open, deadline, listed));
    // A broker says nothing about ids that have just left it.
    if (TRY(coordinators(task, cluster, deadline)) != before)
      return fail(Errc::kUnavailable, "transaction coordinators are moving between brokers");
    std::ranges::sort(listed.all, {}, &TxnDescription::id);
    return listed;
  });
}

}  // namespace

Result<std::vector<TxnDescription>> TxnAdmin::describe_at(Task& task, BrokerId broker,
                                                          std::vector<std::string> ids,
                                                          Instant deadline) {
  const protocol::DescribeTransactionsRequest request{std::move(ids)};
  const auto answer = TRY(ask_broker(task, cluster_, broker, request, deadline));
  std::vector<TxnDescription> all;
  for (const auto& told : answer.transaction_states) {
    if (told.error_code == ErrorCode::kTransactionalIdNotFound) continue;
    TRY(accepted(told.error_code, told.transactional_id));
    TxnDescription& one = all.emplace_back();
    one.id = told.transactional_id;
    one.state = told.transaction_state;
    one.coordinator = broker;
    one.producer = told.producer_id;
    one.epoch = told.producer_epoch;
    one.timeout = Duration::from_ms(told.transaction_timeout_ms);
    const int64_t now = std::max<int64_t>(cluster_.runtime().wall_now().ms, 0);
    if (one.state == "Ongoing" || one.state.starts_with("Prepare")) {
      one.started = WallTime{told.transaction_start_time_ms};
      one.open_for = Duration::from_ms(now - std::clamp<int64_t>(one.started->ms, 0, now));
    }
    for (const auto& topic : told.topics)
      for (const int32_t p : topic.partitions) one.partitions.push_back({topic.topic, p});
  }
  return all;
}

Result<std::vector<TxnDescription>> TxnAdmin::list_at(Task& task, BrokerId broker, bool only_open,
                                                      Instant deadline) {
  ListedTxns listed;
  TRY(add_txns_of_broker(task, cluster_, broker, only_open, deadline, listed));
  return std::move(listed.all);
}

Result<std::vector<OpenTxn>> TxnAdmin::open_at(Task& task, BrokerId leader,
                                               const std::vector<TopicPartition>& partitions,
                                               Instant deadline) {
  protocol::DescribeProducersRequest request;
  for (const TopicPartition& at : partitions) {
    if (request.topics.empty() || request.topics.back().name != at.topic)
      request.topics.push_back({at.topic});
    request.topics.back().partition_indexes.push_back(at.partition);
  }
  const auto answer = TRY(ask_broker(task, cluster_, leader, request, deadline));
  std::vector<OpenTxn> all;
  for (const auto& topic : answer.topics)
    for (const auto& p : topic.partitions) {
      const TopicPartition in{topic.name, p.partition_index};
      TRY(accepted(p.error_code, in.text()));
      for (const auto& one : p.active_producers)
        if (one.current_txn_start_offset != kNoOffset)
          all.push_back({in, one.producer_id,
                         ProducerEpoch(static_cast<int16_t>(one.producer_epoch)),
                         one.coordinator_epoch, one.current_txn_start_offset});
    }
  return all;
}

Result<std::vector<TxnDescription>> TxnAdmin::list(Task& task, bool only_open, Instant deadline) {
  ListedTxns listed = TRY(list_all_txns(task, cluster_, only_open, deadline));
  return std::move(listed.all);
}

Result<TxnDescription> TxnAdmin::describe(Task& task, const std::string& id, Instant deadline) {
  return retry(task, cluster_, Repeat::kAtLeastOnce, deadline, [&]() -> Result<TxnDescription> {
    const FoundCoordinator found = TRY(
        find_coordinator(task, cluster_, id, deadline, protocol::CoordinatorType::kTransaction));
    TRY(accepted(found.error, id));
    cluster_.learn_broker(found.node, found.at, std::nullopt);
    const auto all = TRY(describe_at(task, found.node, {id}, deadline));
    if (all.empty()) return fail(Errc::kNotFound, "there is no transactional id " + id);
    return all.front();
  });
}

Result<std::vector<OpenTxn>> TxnAdmin::open_in_partitions(Task& task, Instant deadline) {
  return retry(task, cluster_, Repeat::kAtLeastOnce, deadline,
               [&]() -> Result<std::vector<OpenTxn>> {
                 std::vector<OpenTxn> all;
                 const std::vector<TopicView> topics = TRY(cluster_.list_topics(task, deadline));
                 std::map<BrokerId, std::vector<TopicPartition>> led;
                 for (const TopicView& topic : topics)
                   for (const PartitionView& p : topic.partitions)
                     if (topic.name != kTransactionsTopic && cluster_.brokers().contains(p.leader))
                       led[p.leader].push_back({topic.name, p.index});
                 for (const auto& [broker, partitions] : led)
                   std::ranges::move(TRY(open_at(task, broker, partitions, deadline)),
                                     std::back_inserter(all));
                 return all;
               });
}

// A coordinator lists a partition from before the first record until after the marker. So a
// transaction hangs if it is open before and after a moment at which no coordinator lists it.
// A transaction that is hidden from the client looks the same, and an abort would tear it.
Result<std::vector<OpenTxn>> TxnAdmin::hanging(Task& task, Instant deadline) {
  // The second round covers what this client hears late: an election, or a marker being applied.
  constexpr int kRounds = 2;
  std::vector<OpenTxn> suspects = TRY(open_in_partitions(task, deadline));
  std::optional<Error> gap;
  for (int round = 0; round < kRounds && !suspects.empty(); ++round) {
    if (round > 0) TRY(cluster_.runtime().sleep_for(task, 500_ms));
    const ListedTxns listed = TRY(list_all_txns(task, cluster_, true, deadline));
    if (listed.gap) gap = listed.gap;
    for (const TxnDescription& known : listed.all)
      std::erase_if(suspects, [&](const OpenTxn& open) {
        return open.producer == known.producer && std::ranges::count(known.partitions, open.in) > 0;
      });
    if (suspects.empty()) break;
    const std::vector<OpenTxn> still = TRY(open_in_partitions(task, deadline));
    std::erase_if(suspects, [&](const OpenTxn& o) { return std::ranges::count(still, o) == 0; });
  }
  if (gap && !suspects.empty()) return std::unexpected(*gap);
  return suspects;
}

Result<> TxnAdmin::abort_hanging(Task& task, const OpenTxn& open, Instant deadline) {
  protocol::WriteTxnMarkersRequest request;
  auto& marker = request.markers.emplace_back();
  marker.producer_id = open.producer;
  marker.producer_epoch = open.epoch;
  marker.coordinator_epoch = std::max(open.coordinator_epoch, 0);
  marker.topics.push_back({open.in.topic, {open.in.partition}});
  // One attempt only: a repeated marker could end the producer's next transaction.
  const LeaderView leader = TRY(cluster_.leader(task, open.in, deadline));
  const auto answer = TRY(ask_broker(task, cluster_, leader.broker, request, deadline));
  if (answer.markers.size() != 1 || answer.markers[0].topics.size() != 1 ||
      answer.markers[0].topics[0].partitions.size() != 1)
    return mismatched_response("WriteTxnMarkers");
  return accepted(answer.markers[0].topics[0].partitions[0].error_code, open.in.text());
}

}  // namespace taffrail::client
