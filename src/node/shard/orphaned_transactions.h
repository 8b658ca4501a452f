// Aborts transactions that no coordinator will ever end, because __transaction_state was deleted
// or lost entries while they were open. They would hold back readers and retention for ever.
//
// A partition knows only the producer id of a transaction, so it asks every coordinator. A batch is
// appended only after its coordinator has committed the transaction (I-T4), and that stays
// unfinished until its marker is committed here. So a transaction that is open before and after all
// coordinators, each confirmed as leader, have denied it has none. Time alone never proves this: a
// coordinator that is away may have decided to commit.
#pragma once

#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "api/context.h"
#include "net/peer_channel.h"
#include "partition/cleanup/clearance.h"

namespace taffrail {

class OrphanedTransactions {
 public:
  static constexpr std::string_view kService = "unfinished";
  /// Answers kService for any shard of this broker.
  static Result<Chain> serve(Task& task, BrokerContext& broker, const Slice& body);

  OrphanedTransactions(BrokerContext& broker, PeerChannel& peers, Clearances& clearances)
      : broker_(broker), peers_(peers), clearances_(clearances) {}
  /// Checks the partitions that this shard leads, until it is cancelled.
  void run(Task& task);

 private:
  /// A transaction in a partition, by its first offset.
  using Open = std::pair<PartitionKey, Offset>;
  Result<> check(Task& task);
  /// The id of __transaction_state; zero if there is no such topic.
  TopicId state_topic() const;
  Result<std::set<ProducerId>> find_unfinished(Task& task, const TopicId& topic,
                                               const std::set<ProducerId>& producers);
  void abort(const Open& open, ProducerId producer);

  BrokerContext& broker_;
  PeerChannel& peers_;
  Clearances& clearances_;
  struct Seen {
    Instant since;
    std::optional<TopicId> vouched = {};  ///< The topic whose coordinator knew it.
    Instant vouched_until = {};
  };
  std::map<Open, Seen> seen_;  ///< The transactions that were open at the last check.
};

}  // namespace taffrail
