// Carries txn/messages.h between this shard's partitions and coordinators and those of all other
// shards (node/exchange/exchange.h).
#pragma once

#include <functional>
#include <vector>

#include "api/producer_ids.h"
#include "node/exchange/exchange.h"
#include "txn/messages.h"
#include "txn/service.h"

namespace taffrail {

struct TxnWaiter {
  std::function<void(Joined)> joined = {};  ///< A join has this callback,
  std::function<void()> marked = {};        ///< and a mark has this one.
};

class TxnExchange final : public Exchange<txn::Envelope, TxnWaiter>,
                          public TransactionCoordinators,
                          public txn::Links {
 public:
  TxnExchange(BrokerContext& broker, PeerChannel& peers, ToShard to_shard)
      : Exchange(broker, peers, std::move(to_shard),
                 {PeerKind::kTxn, txn::kEnvelopeMessagesMax, 250_ms}) {}

  /// Calls `done` at once if the cluster has no coordinators, or too many joins wait.
  void join(const PartitionKey& key, const std::string& topic, const TransactionRef& transaction,
            std::function<void(Joined)> done) override;
  bool may_log_starts() override;
  uint64_t write_marker(const PartitionKey& partition, const TransactionMark& mark,
                        std::function<void()> done) override;
  void cancel(uint64_t ticket) override { take(ticket); }
  Result<ProducerId> new_producer_id(Task& task, Instant deadline) override {
    return broker_.producer_ids().next(task, deadline);
  }
  ProducerId first_producer_after_restore() override;

 private:
  // Asking.
  void prepare(Request& request) override;
  void on_given_up(Request request) override {
    finish_join(request, {JoinVerdict::kNoCoordinator, 0, {}});
  }
  void finish_join(const Request& request, Joined joined);
  void on_reply(const txn::Message& reply);
  void drop_marks_of_deleted_topics(Task& task);

  // Answering.
  void serve(std::vector<Received> round) override;
  void serve_joins(const std::vector<const Received*>& joins);
  void serve_mark(const Address& from, uint64_t ticket, const txn::MarkMessage& order);

  ByteCount join_bytes_ = 0;  ///< The memory of the waiting joins, roughly.
  bool checks_topics_ = false;
};

}  // namespace taffrail
