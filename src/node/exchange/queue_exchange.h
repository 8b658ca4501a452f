// Carries node/exchange/queue_messages.h between this shard and the leaders of partitions
// (node/exchange/exchange.h): the orders and questions of share groups' coordinators, and the dead
// letters, censuses and uses of queues.
#pragma once

#include <functional>
#include <set>
#include <vector>

#include "group/share/queue_orders.h"
#include "node/exchange/exchange.h"
#include "node/exchange/queue_messages.h"
#include "partition/queues/queue_host.h"

namespace taffrail {

struct QueueWaiter {
  group::QueueLinks::Source source = {};                  ///< An order has this,
  std::function<void(const QueueVerdict&)> decided = {};  ///< all but a question have this,
  std::function<void(group::QueueReport)> reported = {};  ///< and a question has this.
  std::string why = {};                                   ///< The last reason for a retry.
};

class QueueExchange final : public Exchange<QueueEnvelope, QueueWaiter>, public group::QueueLinks {
 public:
  /// `host` is not used before run().
  QueueExchange(BrokerContext& broker, PeerChannel& peers, ToShard to_shard, QueueHost& host,
                Duration repeat_after)
      : Exchange(broker, peers, std::move(to_shard),
                 {PeerKind::kQueue, kQueueMessagesMax, repeat_after}),
        host_(host) {}

  uint64_t send_order(const std::string& group, const PartitionKey& key,
                      const group::QueueOrder& order, Source source,
                      std::function<void()> done) override;
  void cancel_order(uint64_t ticket) override { take(ticket); }
  void describe_queue(const std::string& group, const PartitionKey& key, bool in_detail,
                      std::function<void(group::QueueReport)> done) override;

  /// Succeeds once the partition has committed the batch. It follows changes of the leader for a
  /// few seconds. Errors: kUnavailable, with the reason; kCancelled. The batch may be committed
  /// even so.
  Result<> send_dead_letters(Task& task, const PartitionKey& key, Slice batch);
  /// QueueHost::take_census(), among the `count` partitions of the coordinators' topic.
  Result<> take_census(Task& task, TopicId coordinators, int32_t count, PartitionKey partition,
                       const std::vector<uint64_t>& groups);
  /// QueueHost::report_use().
  Result<> report_use(Task& task, const QueueUse& use);

 private:
  using Asker = std::pair<Address, uint64_t>;  ///< With the ticket.

  // Asking.
  /// Sends the requests, and returns their verdicts in order. Errors: kCancelled; kTimedOut if the
  /// exchange has stopped.
  Result<std::vector<QueueVerdict>> await_verdicts(Task& task, std::vector<Request> asked,
                                                   Duration timeout);
  void prepare(Request& request) override;
  void on_given_up(Request request) override;
  bool is_large(const QueueMessage& message) const override {
    return std::holds_alternative<DeadLettersMessage>(message.body);
  }
  void on_reply(QueueMessage reply);

  // Answering.
  void serve(std::vector<Received> round) override;
  void serve_orders(std::vector<Asker> askers, std::vector<QueueOrderMessage> orders);
  void serve_questions(std::vector<std::pair<Asker, QueueQuestion>> questions);
  void serve_censuses(std::vector<Asker> askers, std::vector<QueueCensus> censuses);
  void answer(const Asker& asker, decltype(QueueMessage::body) body);

  QueueHost& host_;
  std::set<Asker> serving_;  ///< The requests that fibers work on. Their copies are ignored.
};

}  // namespace taffrail
