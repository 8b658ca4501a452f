// Carries txn/messages.h between this shard's partitions and coordinators and those of all other
// shards, on this broker and on others.
//
// Requests are sent, not called: a call holds one of a link's limited places, and a partition
// without a majority would take them all. A request is repeated until it is answered. One fiber
// does all the work, so what one round of the loop has for a shard travels together.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "api/context.h"
#include "net/peer_channel.h"
#include "runtime/sync.h"
#include "txn/messages.h"
#include "txn/service.h"

namespace taffrail {

class TxnExchange final : public TransactionCoordinators, public txn::Links {
 public:
  /// `to_shard` hands an envelope to receive() of another shard of this broker.
  TxnExchange(BrokerContext& broker, PeerChannel& peers,
              std::function<void(txn::Envelope)> to_shard)
      : broker_(broker), peers_(peers), to_shard_(std::move(to_shard)) {}

  /// Works until it is cancelled. Envelopes that come before or after are dropped.
  void run(Task& task);
  void receive(BrokerId from, txn::Envelope envelope);
  /// A leader or a link has changed: requests that have a new way go at once.
  void on_routes_changed();

  /// Calls `done` at once if the cluster has no coordinators, or too many joins wait.
  void join(const PartitionKey& key, const std::string& topic, const TransactionRef& transaction,
            std::function<void(Joined)> done) override;
  uint64_t write_marker(const PartitionKey& partition, const TransactionMark& mark,
                        std::function<void()> done) override;
  void cancel(uint64_t ticket) override { take(ticket); }
  Result<ProducerId> new_producer_id(Task& task, Instant deadline) override {
    return broker_.new_producer_id(task, deadline);
  }

 private:
  using Address = std::pair<BrokerId, ShardId>;
  /// The leader of a partition, and its term.
  using Route = std::pair<Address, Term>;
  struct Request {
    PartitionKey to;  ///< Its leader is asked.
    txn::Message message;
    std::function<void(Joined)> joined = {};  ///< A join has this callback,
    std::function<void()> marked = {};        ///< and a mark has this one.
    Instant give_up = Instant::never();
    Instant due = {};
    Duration pause = {};  ///< After the last refusal.
    std::optional<Route> sent = {};
  };

  // Asking.
  uint64_t add(Request request);
  std::optional<Request> take(uint64_t ticket);
  void schedule(Request& request, Instant due);
  std::optional<Route> find_route(const PartitionKey& key) const;
  void reroute();
  void send_due();
  void on_refused(Request& request);
  void on_reply(const txn::Message& reply);
  void drop_marks_of_deleted_topics(Task& task);

  // Answering.
  using Received = std::pair<Address, txn::Message>;
  void serve_inbox();
  void serve_joins(const std::vector<const Received*>& joins);
  void serve_mark(const Address& from, uint64_t ticket, const txn::MarkMessage& order);

  void queue(const Address& to, txn::Message message);
  void flush();

  BrokerContext& broker_;
  PeerChannel& peers_;
  const std::function<void(txn::Envelope)> to_shard_;
  std::map<uint64_t, Request> requests_;  ///< By ticket.
  std::set<std::pair<Instant, uint64_t>> due_;
  uint64_t next_ticket_ = 0;
  ByteCount join_bytes_ = 0;  ///< The memory of the joins among them, roughly.
  std::vector<Received> inbox_;
  std::map<Address, std::vector<txn::Envelope>> outbox_;
  bool running_ = false;
  bool routes_changed_ = false;
  bool checks_topics_ = false;
  WaitQueue wake_;
};

}  // namespace taffrail
