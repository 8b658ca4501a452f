// A partition's side of transactions: no batch of one is appended before its coordinator has
// committed that this partition participates, so that whatever is open here will be ended (I-T4).
#include "partition/transactions.h"

#include <fmt/core.h>

#include <utility>

#include "base/check.h"
#include "base/plant.h"
#include "partition/partition_state.h"
#include "record/control.h"

namespace taffrail {

std::variant<Faulty<Appended>, std::shared_ptr<PendingAppend>> Partition::begin_append(
    Slice batch, Acks acks, bool allow_zstd, const TransactionRef* transaction) {
  return state_->begin_append(std::move(batch), acks, allow_zstd, transaction);
}

void Partition::join(const TransactionRef& transaction,
                     std::function<void(std::optional<Fault>)> then) {
  state_->join(transaction, std::move(then));
}

void Partition::mark(const TransactionMark& mark, std::function<void(Marked)> done) {
  state_->mark(mark, std::move(done));
}

// --- Joining a transaction.

std::variant<Faulty<Appended>, std::shared_ptr<PendingAppend>> Partition::State::begin_append(
    Slice batch, Acks acks, bool allow_zstd, const TransactionRef* transaction) {
  const Writer writer = transaction == nullptr ? Writer::kClient : Writer::kTransactional;
  if (transaction != nullptr && coordinators == nullptr)
    return std::unexpected(
        Fault{PartitionFault::kNoTransactions, "this cluster has no transactions", {}});
  if (const Result<BatchView> sent = BatchView::parse(batch);
      sent && sent->has_producer() && role == Role::kLeader &&
      producers.find(sent->producer_id()) == nullptr)
    first_batches.note(*sent, runtime.now());
  std::shared_ptr<PendingAppend> pending;
  if (transaction != nullptr && !refuse_all()) {
    const Result<BatchView> view = BatchView::parse(batch);
    if (view && view->is_transactional() && view->has_producer() &&
        (joining.contains(view->producer_id()) || has_to_join(*view))) {
      if (!has_space(joining_bytes, batch.size()))
        return std::unexpected(
            Fault{PartitionFault::kOverloaded,
                  fmt::format("{} bytes wait for coordinators here", joining_bytes),
                  {}});
      pending = std::make_shared<PendingAppend>();
      TransactionRef named{transaction->id, view->producer_id(), view->producer_epoch(),
                           transaction->version};
      wait_for_coordinator(
          {std::move(named), {std::move(batch), acks, allow_zstd, writer, pending}, nullptr});
      return pending;
    }
  }
  if (auto done = append_in_turn(std::move(batch), acks, allow_zstd, writer, pending))
    return *std::move(done);
  return pending;
}

void Partition::State::join(const TransactionRef& transaction,
                            std::function<void(std::optional<Fault>)> then) {
  if (coordinators == nullptr)
    return then(
        Fault{PartitionFault::kNoTransactions, "this broker does not serve transactions", {}});
  if (auto refused = refuse_all()) return then(std::move(refused));
  const ProducerState* state = producers.find(transaction.producer);
  if (state != nullptr && transaction.epoch < state->epoch)
    return then(Fault{PartitionFault::kInvalidProducerEpoch,
                      fmt::format("producer {} has epoch {} by now", transaction.producer.value,
                                  state->epoch.value),
                      {}});
  go_on({transaction, {}, std::move(then)});
}

/// Whether this transaction may append: it already has, or its coordinator has allowed it.
bool Partition::State::takes_part(ProducerId producer, ProducerEpoch epoch) const {
  const ProducerState* state = producers.find(producer);
  if (state != nullptr && state->has_open(epoch)) return true;
  const auto said = permitted.find(producer);
  const bool bug_t01 = PLANT("T01 a batch is appended before its coordinator permits it");
  return (said != permitted.end() && said->second.epoch == epoch) || bug_t01;
}

// A sequence error is reported without asking the coordinator. A corrupt batch does not reliably
// name its producer.
bool Partition::State::has_to_join(const BatchView& batch) const {
  using Kind = ProducerVerdict::Kind;
  if (takes_part(batch.producer_id(), batch.producer_epoch())) return false;
  const Kind kind = producers.check(batch).kind;
  // While its producer's last transaction is being ended here, the coordinator makes it wait.
  return (kind == Kind::kAppend || kind == Kind::kOtherIsOpen) && batch.check_crc();
}

std::optional<Fault> Partition::State::refuse_transactional(const BatchView& batch) const {
  if (!batch.is_transactional()) return std::nullopt;
  const ProducerId producer = batch.producer_id();
  // A marker came since its coordinator was asked.
  if (!takes_part(producer, batch.producer_epoch()))
    return Fault{PartitionFault::kUnverified, "the transaction has to be looked up again", {}};
  // Version 2 transactions start at sequence 0, so this batch overtook the first one.
  const auto said = permitted.find(producer);
  if (said != permitted.end() && said->second.version >= 2 && producers.find(producer) == nullptr &&
      batch.base_sequence().value > 0)
    return Fault{PartitionFault::kOutOfOrderSequence,
                 fmt::format("the first batch of a transaction of producer {} has sequence {}",
                             producer.value, batch.base_sequence().value),
                 {}};
  return std::nullopt;
}

void Partition::State::go_on(JoiningItem item) {
  const TransactionRef& transaction = item.transaction;
  if (joining.contains(transaction.producer) ||
      (item.then != nullptr && !takes_part(transaction.producer, transaction.epoch)))
    return wait_for_coordinator(std::move(item));
  if (item.then != nullptr) return item.then(std::nullopt);
  const Result<BatchView> batch = BatchView::parse(item.batch.batch);
  if (batch && has_to_join(*batch)) return wait_for_coordinator(std::move(item));
  const std::shared_ptr<PendingAppend> pending = item.batch.pending;
  auto done = append_in_turn(std::move(item.batch.batch), item.batch.acks, item.batch.allow_zstd,
                             item.batch.writer, item.batch.pending);
  if (!done) return;
  pending->result = *std::move(done);
  pending->done.set();
}

void Partition::State::wait_for_coordinator(JoiningItem item) {
  const TransactionRef asked = item.transaction;
  CHECK(coordinators != nullptr, "I-T4 a transaction is joined only where somebody will end it");
  Joining& queue = joining[asked.producer];
  joining_bytes += item.size_bytes();
  queue.items.push_back(std::move(item));
  if (queue.items.size() > 1) return;
  const uint64_t question = queue.question = ++questions;
  coordinators->join(key, topic_name, asked,
                     [this, still = std::weak_ptr<char>(alive), producer = asked.producer,
                      question](const Joined& answer) {
                       if (!still.expired()) on_joined(producer, question, answer);
                     });
}

std::optional<Fault> Partition::State::fault_of(const Joining& asked, const Joined& answer) const {
  const TransactionRef& transaction = asked.items.front().transaction;
  const auto fault = [&](PartitionFault what, const char* why) {
    return Fault{what, fmt::format("{} {}", escaped(transaction.id), why), {}};
  };
  switch (answer.verdict) {
    case JoinVerdict::kJoined:
      break;
    case JoinVerdict::kNotJoined:
      return fault(PartitionFault::kNoTransaction, "has not added this partition");
    case JoinVerdict::kFenced:
      return fault(PartitionFault::kInvalidProducerEpoch, "has a newer epoch");
    case JoinVerdict::kUnknownProducer:
      return fault(PartitionFault::kUnknownProducer, "has another producer id");
    case JoinVerdict::kConcurrent:
      return fault(PartitionFault::kConcurrent, "is still ending its last transaction");
    case JoinVerdict::kNoCoordinator:
      return fault(PartitionFault::kUnverified, "has no coordinator that answers");
  }
  // With version 2 the epoch identifies the transaction. With version 1 a marker written meanwhile
  // may have ended the one we asked about.
  const ProducerState* state = producers.find(transaction.producer);
  if ((transaction.version < 2 && asked.overtaken) ||
      (state != nullptr && answer.coordinator < state->coordinator))
    return fault(PartitionFault::kUnverified, "has ended a transaction meanwhile");
  return std::nullopt;
}

void Partition::State::on_joined(ProducerId producer, uint64_t question, const Joined& answer) {
  const auto it = joining.find(producer);
  if (it == joining.end() || it->second.question != question) return;
  Joining asked = std::move(it->second);
  joining.erase(it);
  CHECK(!asked.items.empty(), "a question is asked for somebody");
  const TransactionRef transaction = asked.items.front().transaction;
  const std::optional<Fault> fault = fault_of(asked, answer);
  if (!fault) permitted[producer] = {transaction.epoch, transaction.version, answer.start};
  // First for all: an item that goes on may end the leadership, which resets the count.
  for (const JoiningItem& item : asked.items) {
    CHECK(joining_bytes >= item.size_bytes(), "every waiting item is counted");
    joining_bytes -= item.size_bytes();
  }
  for (JoiningItem& item : asked.items) {
    // An item from another epoch needs its own request.
    if (!fault || item.transaction.epoch != transaction.epoch) {
      go_on(std::move(item));
    } else if (item.then != nullptr) {
      item.then(fault);
    } else {
      item.batch.pending->result = std::unexpected(*fault);
      item.batch.pending->done.set();
    }
  }
}

void Partition::State::drop_transactions(const Fault& fault) {
  permitted.clear();
  ended.clear();
  joining_bytes = 0;
  for (auto& [producer, asked] : std::exchange(joining, {}))
    for (JoiningItem& item : asked.items) {
      if (item.then != nullptr) {
        item.then(fault);
        continue;
      }
      item.batch.pending->result = std::unexpected(fault);
      item.batch.pending->done.set();
    }
  for (auto& [producer, order] : std::exchange(marking, {})) order.done(Marked::kNotHere);
}

// --- Markers.

std::optional<EntryId> Partition::State::find_marker(const TransactionMark& order) const {
  const ProducerState* state = producers.find(order.producer);
  if (state == nullptr) return std::nullopt;
  // Only the marker, or a later entry, can have raised the epoch this far.
  if (order.version >= 2 ? state->epoch >= order.epoch : state->epoch > order.epoch)
    return state->last_entry;
  if (order.version >= 2) return std::nullopt;
  // With version 1 the next transaction has the same epoch. This order is not about it (I-T1).
  const auto said = permitted.find(order.producer);
  const bool bug_t09 = PLANT("T09 a late order for a marker ends the next transaction");
  if (said != permitted.end() && said->second.epoch == order.epoch &&
      said->second.start > order.start && order.start != 0 && !bug_t09)
    return state->last_entry;
  // A new coordinator gets a marker of its own. Only its term in the log keeps the old one's order
  // from ending the next transaction under a later leader of this partition.
  bool is_new_coordinator = order.coordinator > state->coordinator;
  if (PLANT("T66 a new coordinator's term does not reach the log")) is_new_coordinator = false;
  if (is_new_coordinator) return std::nullopt;
  const auto last = ended.find(order.producer);
  if (last != ended.end() && last->second.epoch == order.epoch &&
      last->second.start == order.start && order.start != 0)
    return last->second.marker;
  return std::nullopt;
}

void Partition::State::mark(const TransactionMark& order, std::function<void(Marked)> done) {
  if (refuse_all() || (order.leader != Term{} && order.leader != term))
    return done(Marked::kNotHere);
  const ProducerState* state = producers.find(order.producer);
  if (state != nullptr && order.coordinator < state->coordinator) return done(Marked::kReplaced);
  std::optional<EntryId> marker = find_marker(order);
  const bool bug_t62 = PLANT("T62 an order for a marker that already exists is refused");
  if (marker && bug_t62) return done(Marked::kNotHere);
  if (!marker) {
    // Write the marker even if no transaction is open: only a commit proves that we still lead.
    // Neither min.insync.replicas nor any queue of batches holds it up.
    const Result<EntryId> placed = put(make_end_marker(
        {order.producer, order.epoch, order.commit, static_cast<int32_t>(order.coordinator.value)},
        options.clearances->stamp().ms));
    if (!placed) return done(Marked::kNotHere);
    marker = *placed;
    permitted.erase(order.producer);
    if (const auto asked = joining.find(order.producer); asked != joining.end())
      asked->second.overtaken = true;
    if (order.version < 2) ended[order.producer] = {order.epoch, order.start, *marker};
  }
  if (marker->index <= applied.index) return done(Marked::kWritten);
  marking[order.producer] = {*marker, std::move(done)};
}

void Partition::State::tell_marked() {
  for (auto it = marking.begin(); it != marking.end();) {
    if (it->second.marker.index > applied.index) {
      ++it;
      continue;
    }
    const std::function<void(Marked)> done = std::move(it->second.done);
    it = marking.erase(it);
    done(Marked::kWritten);
  }
}

// --- Reading what is committed.

Offset Partition::State::last_stable(Offset high_watermark) const {
  Offset stable = high_watermark;
  const bool bug_t07 = PLANT("T07 committed entries are stable before they are applied");
  // A committed but unapplied entry may open a transaction (I-T2).
  if (group != nullptr && applied.index < group->commit() && !bug_t07)
    stable = std::min(stable, applied_offset);
  if (const std::optional<Offset> open = producers.oldest_open()) stable = std::min(stable, *open);
  CHECK(reading_starts() <= high_watermark, "I-D3 reading starts at what is committed");
  return std::max(stable, reading_starts());
}

Faulty<std::vector<Slice>> Partition::read_committed(Task& task, Offset from, const ReadView& view,
                                                     ByteCount max, bool at_least_one,
                                                     std::vector<AbortedTransaction>& aborted,
                                                     LocatedBatches* in_files) {
  ReadView stable = view;
  stable.high_watermark = view.last_stable;
  // Compaction drops aborted records and their ranges together: both are taken at one clean point.
  Faulty<std::vector<Slice>> batches;
  Offset clean_point = kNoOffset;
  while (batches && std::max(from, log().prefix_offset()) != clean_point) {
    clean_point = std::max(from, log().prefix_offset());
    batches = read(task, from, stable, max, at_least_one, in_files);
  }
  const bool located = in_files != nullptr && !in_files->ranges.empty();
  if (!batches || (batches->empty() && !located)) return batches;
  // Aborted ranges below the log start are dropped, and the start may have moved during the read.
  const State& s = *state_;
  const bool bug_t22 = PLANT("T22 aborted ranges are looked up below the log start");
  if (const Offset start = s.reading_starts(); from < start && !bug_t22)
    return std::unexpected(Fault{
        PartitionFault::kOutOfRange, fmt::format("the log starts at {} by now", start.value), {}});
  if (s.lacks_aborted_ranges() && from < s.compaction.aborted_from)
    return std::unexpected(
        Fault{PartitionFault::kStorage, "aborted transactions are being looked up", {}});
  if (located)
    aborted = s.producers.aborted().within(clean_point, in_files->next_offset);
  else if (const Result<BatchView> last = BatchView::parse(batches->back()); last)
    aborted = s.producers.aborted().within(clean_point, last->next_offset());
  return batches;
}

}  // namespace taffrail
