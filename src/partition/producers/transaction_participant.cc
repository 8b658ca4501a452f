#include "partition/producers/transaction_participant.h"

#include <fmt/core.h>

#include <utility>

#include "base/check.h"
#include "partition/partition_state.h"
#include "partition/stand_ins.h"
#include "record/control.h"

namespace taffrail {
namespace {

const NoteKind kNoteAskToJoin("partition.ask_to_join");
const NoteKind kNoteJoined("partition.joined");
const NoteKind kNoteMarker("partition.marker");
const NoteKind kNoteRepeatedMarker("partition.repeated_marker");
const NoteKind kNoteRefuseMarker("partition.refuse_marker");
const NoteKind kNoteLostMarker("partition.lost_marker");

}  // namespace

void TransactionParticipant::JoiningItem::refuse(const Fault& fault) const {
  if (then != nullptr) return then(fault);
  batch.finish(std::unexpected(fault));
}

// A permission that no batch has used may be that of the epoch's earlier owner.
bool TransactionParticipant::must_wait_on_arrival(const BatchView& batch) {
  const ProducerVerdict::Kind kind = p_.producers.check(batch).kind;
  if (kind == ProducerVerdict::Kind::kDuplicate) doubted_.insert(batch.producer_id());
  return joining_.contains(batch.producer_id()) ||
         has_to_ask(batch, kind, is_under_way(batch.producer_id(), batch.producer_epoch()));
}

std::optional<Fault> TransactionParticipant::enqueue(TransactionRef transaction,
                                                     IncomingBatch batch) {
  CHECK(batch.pending != nullptr, "a queued batch has a place for its result");
  CHECK(batch.view.has_value(), "a queued batch has been parsed");
  if (!p_.appender.has_space(joining_bytes_, batch.bytes.size()))
    return Fault{
        PartitionFault::kOverloaded,
        fmt::format(
            "{} bytes of this partition are waiting for transaction coordinators; retry later",
            joining_bytes_),
        {}};
  ask_coordinator({std::move(transaction), std::move(batch), nullptr});
  return std::nullopt;
}

void TransactionParticipant::join(const TransactionRef& transaction,
                                  std::function<void(std::optional<Fault>)> then) {
  if (coordinators_ == nullptr)
    return then(
        Fault{PartitionFault::kNoTransactions, "this broker does not serve transactions", {}});
  if (auto refused = p_.appender.refuse_all()) return then(std::move(refused));
  if (auto refused = p_.mirroring.refuse_write()) return then(std::move(refused));
  const ProducerState* state = p_.producers.find(transaction.producer);
  if (state != nullptr && transaction.epoch < state->epoch)
    return then(Fault{PartitionFault::kInvalidProducerEpoch,
                      fmt::format("producer {} has the newer epoch {}", transaction.producer.value,
                                  state->epoch.value),
                      {}});
  ask_coordinator({transaction, {}, std::move(then)});
}

bool TransactionParticipant::is_under_way(ProducerId producer, ProducerEpoch epoch) const {
  const ProducerState* state = p_.producers.find(producer);
  return state != nullptr && state->has_open(epoch) && inherited_start(producer) == 0;
}

/// Whether this transaction may append: it already has, or its coordinator has allowed it.
bool TransactionParticipant::takes_part(ProducerId producer, ProducerEpoch epoch) const {
  if (is_under_way(producer, epoch)) return true;
  const auto permission = permitted_.find(producer);
  return permission != permitted_.end() && permission->second.epoch == epoch;
}

int64_t TransactionParticipant::known_start(ProducerId producer) const {
  const auto permission = permitted_.find(producer);
  return permission == permitted_.end() ? p_.producers.start_of(producer)
                                        : permission->second.start;
}

int64_t TransactionParticipant::inherited_start(ProducerId producer) const {
  const ProducerState* state = p_.producers.find(producer);
  if (state == nullptr || state->open == kNoOffset || permitted_.contains(producer)) return 0;
  return p_.producers.start_of(producer);
}

// A sequence error is reported without asking the coordinator. A corrupt batch does not reliably
// name its producer.
bool TransactionParticipant::has_to_ask(const BatchView& batch, ProducerVerdict::Kind kind,
                                        bool is_permitted) const {
  using Kind = ProducerVerdict::Kind;
  // While its producer's last transaction is being ended here, the coordinator makes it wait.
  const bool is_new = kind == Kind::kAppend || kind == Kind::kOtherIsOpen;
  const bool is_unproven = is_new && (!is_permitted || doubted_.contains(batch.producer_id()));
  return (is_unproven || kind == Kind::kDuplicate) && batch.check_crc();
}

bool TransactionParticipant::is_duplicate(const JoiningItem& item) const {
  return item.then == nullptr &&
         p_.producers.check(*item.batch.view).kind == ProducerVerdict::Kind::kDuplicate;
}

bool TransactionParticipant::needs_confirmation(const JoiningItem& item) const {
  const TransactionRef& transaction = item.transaction;
  if (item.then != nullptr) return is_under_way(transaction.producer, transaction.epoch);
  const ProducerState* state = p_.producers.find(transaction.producer);
  return is_duplicate(item) || (doubted_.contains(transaction.producer) && state != nullptr &&
                                state->has_open(transaction.epoch));
}

std::optional<Fault> TransactionParticipant::refuse(const BatchView& batch) const {
  if (!batch.is_transactional()) return std::nullopt;
  const ProducerId producer = batch.producer_id();
  // A marker was appended after the coordinator was asked.
  if (!takes_part(producer, batch.producer_epoch()))
    return Fault{PartitionFault::kUnverified,
                 "the transaction must be verified with its coordinator again; retry",
                 {}};
  // Version 2 transactions start at sequence 0, so this batch overtook the first one.
  const auto permission = permitted_.find(producer);
  if (permission != permitted_.end() && permission->second.version >= 2 &&
      p_.producers.find(producer) == nullptr && batch.base_sequence().value > 0)
    return Fault{PartitionFault::kOutOfOrderSequence,
                 fmt::format("the first batch of a transaction of producer {} has sequence {}",
                             producer.value, batch.base_sequence().value),
                 {}};
  return std::nullopt;
}

void TransactionParticipant::proceed(JoiningItem item) {
  const TransactionRef& transaction = item.transaction;
  const std::optional<BatchView>& batch = item.batch.view;
  const bool is_permitted = takes_part(transaction.producer, transaction.epoch);
  const bool asks = item.then != nullptr
                        ? !is_permitted || needs_confirmation(item)
                        : has_to_ask(*batch, p_.producers.check(*batch).kind, is_permitted);
  if (asks || joining_.contains(transaction.producer)) return ask_coordinator(std::move(item));
  carry_out(std::move(item));
}

void TransactionParticipant::carry_out(JoiningItem item) {
  if (item.then != nullptr) return item.then(std::nullopt);
  if (auto done = p_.appender.append_in_turn(item.batch)) item.batch.finish(*std::move(done));
}

void TransactionParticipant::ask_coordinator(JoiningItem item) {
  TransactionRef asked = item.transaction;
  CHECK(coordinators_ != nullptr, "I-T4 a transaction is joined only where somebody will end it");
  Joining& queue = joining_[asked.producer];
  joining_bytes_ += item.size_bytes();
  queue.items.push_back(std::move(item));
  if (queue.items.size() > 1) return;
  const uint64_t question = queue.question = ++questions_;
  queue.confirms = needs_confirmation(queue.items.front());
  p_.runtime.note(kNoteAskToJoin, [&](Note& note) {
    note.says("asks the coordinator {} {} to the transaction of producer {} epoch {} (version {})",
              queue.confirms ? "whether it has added" : "to add", p_.key.text(),
              asked.producer.value, asked.epoch.value, asked.version)
        .about(subject::producer(asked.producer.value, asked.epoch.value, asked.epoch.value))
        .about(subject::transactional_id(asked.id));
  });
  // A question of version 1 adds nothing.
  if (queue.confirms) asked.version = 1;
  coordinators_->join(p_.key, p_.topic_name, asked,
                      [this, still = std::weak_ptr<char>(alive_), producer = asked.producer,
                       question](const Joined& answer) {
                        if (!still.expired()) on_joined(producer, question, answer);
                      });
}

std::optional<Fault> TransactionParticipant::fault_of(const Joining& asked,
                                                      const Joined& answer) const {
  const TransactionRef& transaction = asked.items.front().transaction;
  const auto fault = [&](PartitionFault what, const char* why) {
    return Fault{what, fmt::format("transactional id {} {}", escaped(transaction.id), why), {}};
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
      return fault(PartitionFault::kUnverified, "has no reachable coordinator");
  }
  if (auto refused = p_.mirroring.refuse_write(); refused && !asked.confirms) return refused;
  if (asked.is_void) return fault(PartitionFault::kUnverified, "has ended a transaction; retry");
  // With version 2 the epoch identifies the transaction. With version 1 a marker written meanwhile
  // may have ended the one we asked about.
  const ProducerState* state = p_.producers.find(transaction.producer);
  if ((transaction.version < 2 && asked.overtaken) ||
      (state != nullptr && answer.coordinator < state->coordinator))
    return fault(PartitionFault::kUnverified, "ended a transaction during the verification; retry");
  // With version 1 the producer adds partitions itself, so only the start proves anything.
  const int64_t start = known_start(transaction.producer);
  const bool has_start = start != 0 || (transaction.version < 2 && coordinators_->may_log_starts());
  if (asked.confirms ? has_start && start != answer.start
                     : inherited_start(transaction.producer) > answer.start)
    return fault(PartitionFault::kNoTransaction, "has an earlier transaction open here");
  return std::nullopt;
}

// A coordinator begins a transaction only when all markers of the last one are committed.
std::optional<Fault> TransactionParticipant::begin(const TransactionRef& transaction,
                                                   const Joined& answer) {
  const ProducerId producer = transaction.producer;
  const ProducerState* state = p_.producers.find(producer);
  const int64_t inherited = inherited_start(producer);
  const bool was_open = state != nullptr && state->open != kNoOffset;
  const bool lost_marker =
      (inherited != 0 && inherited < answer.start) ||
      (was_open && transaction.version < 2 && state->epoch < transaction.epoch);
  const bool is_open = was_open && !lost_marker;
  const bool logs_start = transaction.version < 2 && !is_open &&
                          (lost_marker || p_.producers.start_of(producer) != answer.start) &&
                          coordinators_->may_log_starts();
  if (lost_marker || logs_start)
    if (auto refused = p_.appender.refuse_all()) return refused;
  if (lost_marker) {
    const EndMarker marker{producer, state->epoch, false,
                           static_cast<int32_t>(answer.coordinator.value)};
    note_lost_marker(producer);
    if (!p_.appender.put(make_end_marker(marker, p_.options.clearances->stamp().ms)))
      return p_.not_leader();
  }
  if (logs_start) {
    PartitionCommand command;
    command.kind = PartitionCommand::Kind::kBeginTransaction;
    command.producer = producer;
    command.transaction = answer.start;
    if (!p_.propose(command)) return p_.not_leader();
    p_.producers.speculate_begin(producer, {answer.start, p_.log.last_index()});
  }
  permitted_[producer] = {transaction.epoch, transaction.version, answer.start};
  return std::nullopt;
}

void TransactionParticipant::on_joined(ProducerId producer, uint64_t question,
                                       const Joined& answer) {
  const auto it = joining_.find(producer);
  if (it == joining_.end() || it->second.question != question) return;
  Joining asked = std::move(it->second);
  joining_.erase(it);
  CHECK(!asked.items.empty(), "a question is asked for somebody");
  const TransactionRef transaction = asked.items.front().transaction;
  // All items are subtracted first, because an append may end the leadership, which resets
  // the count.
  for (const JoiningItem& item : asked.items) {
    CHECK(joining_bytes_ >= item.size_bytes(), "every waiting item is counted");
    joining_bytes_ -= item.size_bytes();
  }
  std::optional<Fault> fault = fault_of(asked, answer);
  if (!fault && !asked.confirms) fault = begin(transaction, answer);
  p_.runtime.note(kNoteJoined, [&](Note& note) {
    if (fault)
      note.says("refuses {} waiting writes of producer {} epoch {} to {}: {}", asked.items.size(),
                producer.value, transaction.epoch.value, p_.key.text(), fault->message);
    else
      note.says("lets producer {} epoch {} write to {}, as the coordinator of term {} permits",
                producer.value, transaction.epoch.value, p_.key.text(), answer.coordinator.value);
    note.about(subject::producer(producer.value, transaction.epoch.value, transaction.epoch.value))
        .about(subject::transactional_id(transaction.id));
  });
  if (!fault) doubted_.erase(producer);
  for (JoiningItem& item : asked.items) {
    const bool is_first = &item == &asked.items.front();
    // A late duplicate says nothing about the writes behind it, nor a refused join about a stored
    // batch. An item from another epoch needs its own request too.
    const auto shares_fault = [&] {
      return item.transaction.epoch == transaction.epoch &&
             (fault->what == PartitionFault::kUnverified ||
              !(asked.confirms || is_duplicate(item)));
    };
    if (fault && (is_first || shares_fault()))
      item.refuse(*fault);
    else if (is_first && asked.confirms && (item.then != nullptr || is_duplicate(item)))
      carry_out(std::move(item));
    else
      proceed(std::move(item));
  }
}

void TransactionParticipant::end_leadership(const Fault& fault) {
  permitted_.clear();
  doubted_.clear();
  ended_.clear();
  joining_bytes_ = 0;
  for (auto& [producer, asked] : std::exchange(joining_, {}))
    for (const JoiningItem& item : asked.items) item.refuse(fault);
  for (auto& [producer, order] : std::exchange(marking_, {})) order.done(Marked::kNotHere);
}

void TransactionParticipant::on_producers_forgotten() {
  permitted_.clear();
  doubted_.clear();
  ended_.clear();
}

// --- Markers.

// A marker would take an offset that belongs to another cluster (I-F1), and the transaction has no
// record here to decide. Another entry proves by its commit that this replica still leads.
void TransactionParticipant::end_without_marker(const TransactionMark& order,
                                                std::function<void(Marked)> done) {
  const Result<EntryId> placed = p_.mirroring.restate();
  if (!placed) return done(Marked::kNotHere);
  note_order(kNoteRepeatedMarker, order, "omits, because the partition is read-only,", *placed);
  permitted_.erase(order.producer);
  if (const auto asked = joining_.find(order.producer); asked != joining_.end())
    asked->second.is_void = true;
  marking_[order.producer] = {*placed, std::move(done)};
}

// An earlier transaction is still open only if the log has lost its marker. Its outcome is unknown,
// and the ordered transaction has no batch here.
bool TransactionParticipant::would_commit_earlier_transaction(const TransactionMark& order) const {
  const ProducerState* state = p_.producers.find(order.producer);
  if (!order.commit || state == nullptr || state->open == kNoOffset) return false;
  if (order.version >= 2) return state->epoch.value < order.epoch.value - 1;
  const int64_t inherited = inherited_start(order.producer);
  return state->epoch < order.epoch || (inherited != 0 && inherited < order.start);
}

void TransactionParticipant::note_lost_marker(ProducerId producer) const {
  const ProducerState& state = *p_.producers.find(producer);
  const std::string what = fmt::format(
      "the transaction of producer {} that began at offset {} has lost its marker, and is aborted",
      producer.value, state.open.value);
  p_.runtime.log().warn("partition", "{}: {}", p_.name(), what);
  p_.runtime.note(kNoteLostMarker, [&](Note& note) {
    note.says("finds in {} that {}", p_.key.text(), what)
        .about(subject::producer(producer.value, state.epoch.value, state.epoch.value));
  });
}

std::optional<EntryId> TransactionParticipant::find_marker(const TransactionMark& order) const {
  const ProducerState* state = p_.producers.find(order.producer);
  if (state == nullptr) return std::nullopt;
  // Only the marker, or a later entry, can have raised the epoch this far.
  if (order.version >= 2 ? state->epoch >= order.epoch : state->epoch > order.epoch)
    return state->last_entry;
  if (order.version >= 2) return std::nullopt;
  // With version 1 the next transaction has the same epoch. This order is not about it (I-T1).
  const auto permission = permitted_.find(order.producer);
  if (permission != permitted_.end() && permission->second.epoch == order.epoch &&
      permission->second.start > order.start && order.start != 0)
    return state->last_entry;
  // A new coordinator gets a marker of its own. Only its term in the log keeps the old one's order
  // from ending the next transaction under a later leader of this partition.
  if (order.coordinator > state->coordinator) return std::nullopt;
  const auto last = ended_.find(order.producer);
  if (last != ended_.end() && last->second.epoch == order.epoch &&
      last->second.start == order.start && order.start != 0)
    return last->second.marker;
  return std::nullopt;
}

void TransactionParticipant::mark(const TransactionMark& order, std::function<void(Marked)> done) {
  if (p_.appender.refuse_all() || (order.leader != Term{} && order.leader != p_.term)) {
    note_order(kNoteRefuseMarker, order, "refuses, because it cannot append in that term,", {});
    return done(Marked::kNotHere);
  }
  if (p_.mirroring.is_changing()) return done(Marked::kNotHere);
  if (!p_.mirroring.allows_marker(order.producer))
    return end_without_marker(order, std::move(done));
  const ProducerState* state = p_.producers.find(order.producer);
  if (state != nullptr && order.coordinator < state->coordinator) {
    note_order(kNoteRefuseMarker, order, "refuses, because it knows a newer coordinator,", {});
    return done(Marked::kReplaced);
  }
  if (would_commit_earlier_transaction(order)) {
    note_lost_marker(order.producer);
    TransactionMark instead = order;
    instead.commit = false;
    return mark(instead, std::move(done));
  }
  std::optional<EntryId> marker = find_marker(order);
  if (marker) {
    note_order(kNoteRepeatedMarker, order, "finds no need for", marker);
  } else {
    // Write the marker even if no transaction is open: only a commit proves that we still lead.
    // Neither min.insync.replicas nor any queue of batches holds it up.
    const Result<EntryId> placed = p_.appender.put(make_end_marker(
        {order.producer, order.epoch, order.commit, epoch_in_marker(order.coordinator)},
        p_.options.clearances->stamp().ms));
    if (!placed) return done(Marked::kNotHere);
    marker = *placed;
    note_order(kNoteMarker, order, "appends", marker);
    permitted_.erase(order.producer);
    doubted_.erase(order.producer);
    // A verification that is under way may concern the transaction that this marker ends.
    if (const auto asked = joining_.find(order.producer); asked != joining_.end())
      asked->second.overtaken = true;
    if (order.version < 2) ended_[order.producer] = {order.epoch, order.start, *marker};
  }
  if (marker->index <= p_.applier.last().index) return done(Marked::kWritten);
  marking_[order.producer] = {*marker, std::move(done)};
}

void TransactionParticipant::note_order(const NoteKind& kind, const TransactionMark& order,
                                        const char* outcome, std::optional<EntryId> marker) const {
  p_.runtime.note(kind, [&](Note& note) {
    note.says(
            "{} the {} marker of producer {} epoch {} in {}{}, ordered by the coordinator of term "
            "{} for leader term {}",
            outcome, order.commit ? "commit" : "abort", order.producer.value, order.epoch.value,
            p_.key.text(), marker ? fmt::format(" at entry {}", marker->index.value) : "",
            order.coordinator.value, order.leader.value)
        .about(subject::producer(order.producer.value, order.epoch.value - 1, order.epoch.value));
    if (marker)
      note.about(subject::entries(p_.key.text(), marker->index.value, marker->index.value));
  });
}

void TransactionParticipant::report_applied_markers() {
  for (auto it = marking_.begin(); it != marking_.end();) {
    if (it->second.marker.index > p_.applier.last().index) {
      ++it;
      continue;
    }
    const std::function<void(Marked)> done = std::move(it->second.done);
    it = marking_.erase(it);
    done(Marked::kWritten);
  }
}

}  // namespace taffrail
