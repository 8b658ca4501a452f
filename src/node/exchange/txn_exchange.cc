#include "node/exchange/txn_exchange.h"

#include <tuple>

#include "api/routing/transactions.h"
#include "controller/configs/features.h"
#include "runtime/limit.h"
#include "txn/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteSendJoin("txn.send_join");
const NoteKind kNoteSendMarker("txn.send_marker");
const NoteKind kNoteDropMarker("txn.drop_marker");

/// Long enough for the election of a coordinator. After it the producer sends its batch again.
constexpr Duration kJoinTimeout = 3_s;
/// One Produce request can name many producers, and each join holds a copy of its transactional id.
/// The limit also keeps joins from filling the queue of a link.
constexpr ByteCount kJoinBytesMax = 8_MiB;

ByteCount bytes_of_join(const TransactionRef& transaction) { return 512 + transaction.id.size(); }

void note_sending(Runtime& runtime, const txn::Message& message, BrokerId to) {
  if (const auto* join = std::get_if<txn::JoinMessage>(&message.body))
    runtime.note(kNoteSendJoin, [&](Note& note) {
      const txn::Identity producer{join->transaction.producer, join->transaction.epoch};
      txn::about_transaction(note, join->transaction.id, producer)
          .says("asks n{} to add {} to the transaction of {} ({})", to.value,
                join->partition.text(), join->transaction.id, txn::text_of(producer))
          .value("to", to.value);
    });
  if (const auto* order = std::get_if<txn::MarkMessage>(&message.body))
    runtime.note(kNoteSendMarker, [&](Note& note) {
      const TransactionMark& mark = order->mark;
      note.says(
              "sends n{} the {} marker of producer {}, epoch {} for {}, from coordinator term {} "
              "to leader term {}",
              to.value, mark.commit ? "commit" : "abort", mark.producer.value, mark.epoch.value,
              order->partition.text(), mark.coordinator.value, mark.leader.value)
          .about(subject::producer(mark.producer.value, mark.epoch.value, mark.epoch.value))
          .value("to", to.value);
    });
}

}  // namespace

// --- Asking.

void TxnExchange::join(const PartitionKey& key, const std::string& topic,
                       const TransactionRef& transaction, std::function<void(Joined)> done) {
  const auto coordinator = handlers::transaction_partition(broker_, transaction.id);
  // Nothing is sent while the cluster has no coordinators: an older broker would close the link.
  if (!coordinator || join_bytes_ > drawn_limit(broker_.runtime(), "txn.joins", kJoinBytesMax, 0))
    return done({JoinVerdict::kNoCoordinator, 0, {}});
  join_bytes_ += bytes_of_join(transaction);
  add({.to = *coordinator,
       .message = {0, txn::JoinMessage{*coordinator, key, topic, transaction}},
       .waiter = {.joined = std::move(done)},
       .give_up = broker_.runtime().now() + kJoinTimeout});
}

bool TxnExchange::may_log_starts() {
  return feature_level(broker_.controller().image(), kFormatVersion) >= kOperationsFormatLevel;
}

uint64_t TxnExchange::write_marker(const PartitionKey& partition, const TransactionMark& mark,
                                   std::function<void()> done) {
  return add({.to = partition,
              .message = {0, txn::MarkMessage{partition, mark}},
              .waiter = {.marked = std::move(done)}});
}

ProducerId TxnExchange::first_producer_after_restore() {
  return ProducerId(broker_.controller().image().rewound().first_restored_id);
}

void TxnExchange::finish_join(const Request& request, Joined joined) {
  join_bytes_ -= bytes_of_join(std::get<txn::JoinMessage>(request.message.body).transaction);
  request.waiter.joined(joined);
}

void TxnExchange::prepare(Request& request) {
  if (auto* order = std::get_if<txn::MarkMessage>(&request.message.body)) {
    if (request.sent) order->mark.leader = request.sent->second;
    const bool unknown = broker_.controller().image().find_partition(request.to) == nullptr;
    if (unknown && !std::exchange(checks_topics_, true))
      broker_.run("txn/deleted-topics", [this](Task& t) { drop_marks_of_deleted_topics(t); });
  }
  if (request.sent) note_sending(broker_.runtime(), request.message, request.sent->first.first);
}

// A topic that this shard does not know may be deleted, or newer than its image. Only a record that
// group 0 commits now proves that the image is current, and a block of producer ids is the one
// record without consequences. A mere question could be answered by a replaced leader.
void TxnExchange::drop_marks_of_deleted_topics(Task& task) {
  const uint64_t asked_before = next_ticket();
  ClusterView& cluster = broker_.controller();
  const auto catch_up = [&] {
    const Instant deadline = broker_.runtime().now() + 5_s;
    const auto reply = cluster.submit(task, AllocateProducerIdsCommand{broker_.id()}, deadline);
    return reply && reply->producer_id_count > 0;
  };
  const bool current = catch_up();
  checks_topics_ = false;
  if (!current) return;
  std::vector<uint64_t> deleted;
  for (const auto& [ticket, request] : requests())
    if (ticket < asked_before && request.waiter.marked &&
        cluster.image().find_partition(request.to) == nullptr)
      deleted.push_back(ticket);
  for (const uint64_t ticket : deleted) {
    const std::optional<Request> request = take(ticket);
    if (!request) continue;
    broker_.runtime().note(kNoteDropMarker, [&](Note& note) {
      const TransactionMark& mark = std::get<txn::MarkMessage>(request->message.body).mark;
      note.says(
              "drops the marker of producer {}, epoch {} for {}, because its metadata has no such "
              "partition",
              mark.producer.value, mark.epoch.value, request->to.text())
          .about(subject::producer(mark.producer.value, mark.epoch.value, mark.epoch.value));
    });
    request->waiter.marked();
  }
}

void TxnExchange::on_reply(const txn::Message& reply) {
  Request* found = find(reply.ticket);
  if (found == nullptr) return;
  Request& request = *found;
  const auto* joined = std::get_if<Joined>(&reply.body);
  const auto* marked = std::get_if<Marked>(&reply.body);
  if (request.waiter.joined && joined != nullptr && joined->verdict != JoinVerdict::kNoCoordinator)
    return finish_join(*take(reply.ticket), *joined);
  if (request.waiter.marked && marked != nullptr && *marked == Marked::kWritten)
    return take(reply.ticket)->waiter.marked();
  // That includes kReplaced: such a coordinator soon steps down, and cancels its orders.
  on_refused(request);
}

// --- Answering.

void TxnExchange::serve(std::vector<Received> round) {
  // Partitions that join one transaction in one round share a record. With version 1 nothing is
  // written, and each partition has a verdict of its own.
  using Transaction = std::tuple<PartitionKey, std::string_view, ProducerId, ProducerEpoch>;
  std::map<Transaction, std::vector<const Received*>> joins;
  for (const Received& received : round) {
    const auto& [from, message] = received;
    if (const auto* join = std::get_if<txn::JoinMessage>(&message.body)) {
      const TransactionRef& named = join->transaction;
      if (named.version < 2)
        serve_joins({&received});
      else
        joins[{join->coordinator, named.id, named.producer, named.epoch}].push_back(&received);
    } else if (const auto* order = std::get_if<txn::MarkMessage>(&message.body)) {
      serve_mark(from, message.ticket, *order);
    } else {
      on_reply(message);
    }
  }
  for (const auto& [transaction, together] : joins) serve_joins(together);
}

void TxnExchange::serve_joins(const std::vector<const Received*>& joins) {
  txn::Partitions partitions;
  std::vector<std::pair<Address, uint64_t>> askers;
  for (const Received* received : joins) {
    const auto& join = std::get<txn::JoinMessage>(received->second.body);
    partitions.emplace(join.partition, join.topic);
    askers.emplace_back(received->first, received->second.ticket);
  }
  auto reply = [this, askers = std::move(askers)](Joined joined) {
    for (const auto& [address, ticket] : askers) post(address, {ticket, joined});
  };
  const auto& first = std::get<txn::JoinMessage>(joins.front()->second.body);
  txn::Service* coordinator = broker_.coordinators().find<txn::Service>(first.coordinator);
  if (coordinator == nullptr) return reply({JoinVerdict::kNoCoordinator, 0, {}});
  coordinator->join(first.transaction, std::move(partitions), std::move(reply));
}

void TxnExchange::serve_mark(const Address& from, uint64_t ticket, const txn::MarkMessage& order) {
  const auto reply = [this, from, ticket](Marked marked) { post(from, {ticket, marked}); };
  Partition* partition = broker_.find_partition(order.partition);
  if (partition == nullptr) return reply(Marked::kNotHere);
  partition->mark(order.mark, reply);
}

}  // namespace taffrail
