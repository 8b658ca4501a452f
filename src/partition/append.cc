// Producing: checks, offsets, and when a batch counts as acknowledged.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/conditional_append.h"
#include "partition/cleanup/scan_budget.h"
#include "partition/partition_state.h"
#include "partition/schema_id_cache.h"
#include "record/builder.h"
#include "record/recompress.h"

namespace taffrail {
namespace {

const NoteKind kNoteAppend("partition.append");
const NoteKind kNoteDuplicate("partition.duplicate");
const NoteKind kNoteRefuseBatch("partition.refuse");
const NoteKind kNoteAwaitSchemas("partition.await_schemas");
const NoteKind kNoteAcknowledge("partition.acknowledge");
const NoteKind kNoteUnacknowledged("partition.unacknowledged");

/// Returns "producer 7 epoch 0, sequences 3..5", and adds the producer to the note's subjects.
std::string describe_sender(Note& note, const BatchView& batch) {
  if (!batch.has_producer()) return "a producer without an id";
  const int16_t epoch = batch.producer_epoch().value;
  note.about(subject::producer(batch.producer_id().value, epoch, epoch));
  std::string text =
      fmt::format("{}producer {} epoch {}", batch.is_transactional() ? "transactional " : "",
                  batch.producer_id().value, epoch);
  if (batch.base_sequence().value >= 0)
    text +=
        fmt::format(", sequences {}..{}", batch.base_sequence().value, batch.last_sequence().value);
  return text;
}

void note_placed(const NoteKind& kind, const PartitionState& s, const char* verb,
                 const BatchView& batch, Offset base, EntryId entry) {
  s.runtime.note(kind, [&](Note& note) {
    const std::string id = s.key.text();
    const int64_t last = base.value + batch.last_offset_delta();
    note.says("{} offsets {}..{} of {} (entry {} of term {}) from {}", verb, base.value, last, id,
              entry.index.value, entry.term.value, describe_sender(note, batch))
        .about(subject::offsets(id, base.value, last))
        .about(subject::entries(id, entry.index.value, entry.index.value))
        .value("end", s.log.next_offset().value);
  });
}

void note_refused(const PartitionState& s, const IncomingBatch& batch, const Fault& fault) {
  s.runtime.note(kNoteRefuseBatch, [&](Note& note) {
    // The header of an invalid batch may hold anything.
    const Result<BatchView> view = BatchView::parse(batch.bytes);
    const bool readable = view && fault.what != PartitionFault::kBatch && view->check_crc();
    note.says("refuses a batch for {}{}: {}", s.key.text(),
              readable ? " from " + describe_sender(note, *view) : "",
              fault.what == PartitionFault::kDeleted ? "the replica is closing" : fault.message)
        .about(subject::log(s.key.text()));
  });
}

void note_outcome(const PartitionState& s, const Appended& appended, Acks acks,
                  const std::optional<Fault>& fault) {
  s.runtime.note(fault ? kNoteUnacknowledged : kNoteAcknowledge, [&](Note& note) {
    const std::string id = s.key.text();
    const int64_t entry = appended.entry.index.value;
    std::string in_sync;
    for (const BrokerId broker : s.in_sync) in_sync += fmt::format(" n{}", broker.value);
    note.says(
            "{} the batch at offset {} of {} (entry {} of term {}), acks={}, in term {}: durable "
            "up to entry {}, committed up to {}, in sync:{}{}",
            fault ? "does not acknowledge" : "acknowledges", appended.base_offset.value, id, entry,
            appended.entry.term.value, acks == Acks::kAll ? "all" : "1", s.term.value,
            s.durable.reached().value, s.committed.reached().value,
            in_sync.empty() ? " none" : in_sync, fault ? "; " + fault->message : "")
        .about(subject::offsets(id, appended.base_offset.value, appended.base_offset.value))
        .about(subject::entries(id, entry, entry));
  });
}

}  // namespace

Result<bool> IndexGate::wait(Task& task, LogIndex index, Instant deadline) {
  if (index <= reached_) return true;
  Waiter waiter;
  struct Registration {
    std::multimap<LogIndex, Waiter*>& map;
    std::multimap<LogIndex, Waiter*>::iterator at;
    Waiter& waiter;
    ~Registration() {
      if (!waiter.done) map.erase(at);
    }
  } registration{waiters_, waiters_.emplace(index, &waiter), waiter};
  while (!waiter.done) TRY(waiter.queue.wait(task, deadline));
  return !waiter.failed;
}

void IndexGate::raise(LogIndex reached) {
  if (reached <= reached_) return;
  reached_ = reached;
  while (!waiters_.empty() && waiters_.begin()->first <= reached) {
    Waiter* waiter = waiters_.begin()->second;
    CHECK(!waiter->done, "a waiter is woken once");
    waiters_.erase(waiters_.begin());
    waiter->done = true;
    waiter->queue.notify_all();
  }
}

void IndexGate::fail_all() {
  for (auto& [index, waiter] : waiters_) {
    waiter->done = waiter->failed = true;
    waiter->queue.notify_all();
  }
  waiters_.clear();
}

Fault PartitionState::not_leader() const {
  return {PartitionFault::kNotLeader,
          leader == kNoBroker ? "this broker knows no leader of the partition"
                              : fmt::format("the leader is broker {}", leader.value),
          {}};
}

CodecLimits while_others_run(Task& task, size_t max_bytes) {
  CodecLimits limits;
  limits.max_bytes = max_bytes;
  limits.keep_going = [&task] {
    task.scheduler().yield(task);
    return !task.cancelled();
  };
  return limits;
}

std::optional<Fault> PartitionState::refuse_all() {
  if (stopping) return Fault{PartitionFault::kDeleted, {}, {}};
  if (serving != term || role != Role::kLeader) return not_leader();
  if (log.disk_full()) {
    hand_over("is full");
    return Fault{PartitionFault::kStorage, "the leader's disk is full", {}};
  }
  if (log.disk_slow())
    hand_over("is slow");
  else
    handed_over.reset();
  return std::nullopt;
}

namespace {

// The sizes come from `check`; `limits` only decides whether other fibers run meanwhile.
Faulty<Slice> recompress_to_fit(const BatchView& sent, Codec codec, const ValidateOptions& check,
                                CodecLimits limits) {
  const size_t max_bytes = check.max_size_bytes;
  limits.max_bytes = codec == Codec::kNone ? max_bytes : check.limits.max_bytes;
  Result<Slice> again = recompress(sent, codec, limits);
  // Its checksum is right, so it will not decompress the next time either.
  if (!again)
    return std::unexpected(
        Fault{PartitionFault::kBatch, again.error().message,
              BatchRefusal{again.error().code == Errc::kTooLarge ? BatchFault::kTooLarge
                                                                 : BatchFault::kInvalidRecord,
                           again.error().message,
                           {}}});
  if (again->size() > max_bytes) {
    std::string why = fmt::format(
        "the batch has {} bytes with the topic's compression.type, and max.message.bytes is {}",
        again->size(), max_bytes);
    return std::unexpected(
        Fault{PartitionFault::kBatch, why, BatchRefusal{BatchFault::kTooLarge, why, {}}});
  }
  return *std::move(again);
}

}  // namespace

bool PartitionState::has_space(ByteCount queued, ByteCount size) const {
  // Without the cap, a batch that is larger than the queue would never be taken.
  const ByteCount counted = std::min(size, options.uncommitted_max / 2);
  return queued + counted <= options.uncommitted_max;
}

// For a batch of a producer that is not known here (partition/producers/first_batches.h).
std::optional<Fault> PartitionState::refuse_first(const BatchView& batch) {
  using Verdict = FirstBatches::Verdict;
  const Verdict verdict = first_batches.judge(batch, runtime.now());
  if (verdict == Verdict::kTake) return std::nullopt;
  const bool passes = verdict == Verdict::kOutOfOrder;
  return Fault{passes ? PartitionFault::kOutOfOrderSequence : PartitionFault::kUnverified,
               fmt::format("producer {} is unknown to this partition, and sequence {} {}",
                           batch.producer_id().value, batch.base_sequence().value,
                           passes ? "must wait for an earlier batch"
                                  : "will be accepted when it is sent again"),
               {}};
}

// The conditional append. A writer that has read the committed records below offset N sends a batch
// with the base offset N. That batch commits directly after those records, or not at all:
//
// - settle() calls this function, and put() follows without a wait, so the batch gets offset N.
//   Recompression keeps the base offset. Of the other entries only markers take offsets, and a
//   reader's position passes them as it passes records.
// - `log.next_offset()` includes uncommitted entries, also those that a new leader has inherited.
//   Of two batches for offset N, a log therefore takes only the first. That holds for a retry too.
// - A deposed leader may have other entries below N than the writer has read, and accept the batch.
//   But an entry commits only with all entries before it (I-R4), so this batch never commits, and
//   is never acknowledged with acks=all.
// - A leader that lacks the config refuses every base offset but 0 (record/validate.cc), as Kafka
//   and earlier releases do. If the config is removed during a wait, the offset is still compared.
//   Only a batch for offset 0 looks like an ordinary batch, so a writer must not depend on that
//   one.
//
// A transaction would let a later marker decide whether the records count, after other writers have
// already built on the log.
std::optional<Fault> PartitionState::refuse_misplaced(const BatchView& batch) const {
  if (!config.check_offsets && batch.base_offset() == Offset(0)) return std::nullopt;
  const auto invalid = [](const std::string& why) {
    return Fault{PartitionFault::kBatch, why, BatchRefusal{BatchFault::kInvalidRecord, why, {}}};
  };
  if (batch.is_transactional())
    return invalid(
        fmt::format("a topic with {} does not accept transactions", kCheckOffsetsConfig));
  const Offset end = log.next_offset();
  if (batch.base_offset() == end) return std::nullopt;
  return invalid(fmt::format(
      "{} {}, but the batch has the base offset {}: a topic with {} accepts only a batch that "
      "names the end of its log",
      kExpectedOffsetPrefix, end.value, batch.base_offset().value, kCheckOffsetsConfig));
}

// The batch's result, if it can be decided without appending.
std::optional<Faulty<Appended>> PartitionState::settle(const BatchView& batch, Acks acks) {
  const auto fault = [](PartitionFault what, std::string why) {
    return Faulty<Appended>(std::unexpected(Fault{what, std::move(why), {}}));
  };
  if (batch.has_producer()) {
    const ProducerVerdict verdict = producers.check(batch);
    switch (verdict.kind) {
      case ProducerVerdict::Kind::kAppend:
        break;
      case ProducerVerdict::Kind::kDuplicate:
        // A duplicate is not appended. Its response waits for the original, which may be truncated
        // until it commits.
        note_placed(kNoteDuplicate, *this, "recognises a duplicate of", batch,
                    verdict.original.base_offset, verdict.original.entry);
        return Appended{verdict.original.entry,
                        verdict.original.base_offset,
                        log_start.visible(),
                        config.timestamp_type == TimestampType::kLogAppendTime
                            ? verdict.original.timestamp
                            : -1,
                        batch.is_transactional(),
                        term,
                        config.write_caching};
      case ProducerVerdict::Kind::kOutOfOrder:
        return fault(PartitionFault::kOutOfOrderSequence, verdict.message);
      case ProducerVerdict::Kind::kStaleEpoch:
        return fault(PartitionFault::kInvalidProducerEpoch, verdict.message);
      case ProducerVerdict::Kind::kOtherIsOpen:
        return fault(PartitionFault::kNoTransaction, verdict.message);
    }
  }
  if (auto refused = refuse_misplaced(batch)) return std::unexpected(*std::move(refused));
  if (auto refused = transactions.refuse(batch)) return std::unexpected(*std::move(refused));
  if (batch.has_producer() && producers.find(batch.producer_id()) == nullptr)
    if (auto refused = refuse_first(batch)) return std::unexpected(*std::move(refused));
  if (acks == Acks::kAll && has_too_few_in_sync())
    return fault(PartitionFault::kNotEnoughReplicas,
                 fmt::format("{} replicas are in sync, but min.insync.replicas requires {}",
                             in_sync.size(), copies_needed()));
  if (!has_space(log.uncommitted_bytes(), batch.size_bytes()))
    return fault(PartitionFault::kOverloaded,
                 fmt::format("{} bytes of this partition are waiting to be replicated; retry later",
                             log.uncommitted_bytes()));
  return std::nullopt;
}

ValidateOptions PartitionState::validation_of(const IncomingBatch& batch) const {
  ValidateOptions check;
  check.max_size_bytes = static_cast<size_t>(config.max_message_bytes);
  check.allow_zstd = batch.allow_zstd;
  check.require_sequence = batch.writer != Writer::kBroker;
  check.require_keys = config.compacted;
  check.allow_base_offset = config.check_offsets;
  if (config.validates_keys) check.key_ids = options.schema_ids->check_for(topic_name + "-key");
  if (config.validates_values)
    check.value_ids = options.schema_ids->check_for(topic_name + "-value");
  check.timestamp_type = config.timestamp_type;
  check.now_ms = options.clearances->stamp().ms;
  check.before_max_ms = config.timestamp_before_max_ms;
  check.after_max_ms = config.timestamp_after_max_ms;
  check.limits.max_bytes = unpacked_max();
  return check;
}

std::optional<Faulty<Appended>> PartitionState::admit(
    const IncomingBatch& batch, const std::expected<ProducedBatch, BatchRefusal>& valid) {
  if (!valid)
    return std::unexpected(Fault{PartitionFault::kBatch, valid.error().message, valid.error()});
  // Without a coordinator nobody would ever write the marker that ends the transaction.
  const BatchView& sent = valid->view;
  if (sent.is_transactional() &&
      (!transactions.has_coordinators() || batch.writer == Writer::kClient))
    return std::unexpected(
        Fault{PartitionFault::kNoTransactions,
              transactions.has_coordinators()
                  ? "the batch is transactional, but the request has no transactional id"
                  : "this broker does not serve transactions",
              {}});
  // A duplicate is recognised first, because its schema may have been deleted since.
  if (auto settled = settle(sent, batch.acks)) return settled;
  if (const std::optional<BatchRefusal>& refusal = valid->schema_refusal)
    return std::unexpected(Fault{PartitionFault::kBatch, refusal->message, *refusal});
  // Retention and lookups by time go by the header, which some clients get wrong.
  if (config.timestamp_type == TimestampType::kCreateTime &&
      valid->max_timestamp != sent.max_timestamp())
    set_max_timestamp(batch.bytes.mutable_view(), valid->max_timestamp);
  return std::nullopt;
}

std::optional<Codec> PartitionState::forced_codec(const BatchView& sent) const {
  const auto codec = static_cast<Codec>(config.compression);
  return config.compression >= 0 && sent.codec() != codec ? std::optional(codec) : std::nullopt;
}

Faulty<Appended> PartitionState::store(const Slice& batch, int64_t now_ms) {
  Appended appended;
  if (config.timestamp_type == TimestampType::kLogAppendTime) {
    appended.append_time_ms = now_ms;
    set_log_append_time(batch.mutable_view(), now_ms);
  }
  const Result<EntryId> place = put(batch);
  if (!place) return std::unexpected(not_leader());
  const BatchView stored = *BatchView::parse(batch);
  appended.entry = *place;
  appended.decided_in = term;
  appended.cacheable = config.write_caching;
  appended.base_offset = stored.base_offset();
  appended.transactional = stored.is_transactional();
  appended.log_start = log_start.visible();
  return appended;
}

Faulty<Appended> PartitionState::append(const IncomingBatch& batch) {
  if (auto refused = refuse_all()) return std::unexpected(*std::move(refused));
  ValidateOptions check = validation_of(batch);
  if (options.check_compressed) {
    check.scanner = &options.scans->scanner();
    if (batch.writer != Writer::kBroker)
      check.limits.keep_going = [this] { return options.scans->allows(0); };
  }
  const auto valid = validate_produced(batch.bytes, check);
  if (auto settled = admit(batch, valid)) return *std::move(settled);
  const std::optional<Codec> codec = forced_codec(valid->view);
  if (!codec) return store(batch.bytes, check.now_ms);
  const Faulty<Slice> recompressed = recompress_to_fit(valid->view, *codec, check, {});
  if (!recompressed) return std::unexpected(recompressed.error());
  return store(*recompressed, check.now_ms);
}

Faulty<Appended> PartitionState::append_while_others_run(Task& task, const IncomingBatch& batch) {
  if (auto refused = refuse_all()) return std::unexpected(*std::move(refused));
  ValidateOptions check = validation_of(batch);
  check.limits = while_others_run(task, unpacked_max());
  // A scan that waits cannot use the shard's scanner, which others need meanwhile.
  std::optional<RecordScanner> own_scanner;
  if (options.check_compressed) check.scanner = &own_scanner.emplace();
  const auto valid = validate_produced(batch.bytes, check);
  if (auto settled = admit(batch, valid)) return *std::move(settled);
  Faulty<Slice> stored = batch.bytes;
  if (const std::optional<Codec> codec = forced_codec(valid->view))
    stored = recompress_to_fit(valid->view, *codec, check, check.limits);
  if (!stored) return std::unexpected(std::move(stored.error()));
  // The leadership, the producer's state and the log's end may have changed during the waits.
  if (auto refused = refuse_all()) return std::unexpected(*std::move(refused));
  if (auto settled = settle(*BatchView::parse(*stored), batch.acks)) return *std::move(settled);
  return store(*stored, check.now_ms);
}

Result<EntryId> PartitionState::put(const Slice& batch) {
  CHECK(group != nullptr, "only a replica in its Raft group appends");
  set_base_offset(batch.mutable_view(), log.next_offset());
  set_leader_epoch(batch.mutable_view(), static_cast<int32_t>(group->term().value));

  const Result<BatchView> view = BatchView::parse(batch);
  CHECK(view.has_value(), "a batch that was just checked parses");
  Entry entry;
  entry.meta.kind = EntryKind::kBatch;
  entry.meta.base_offset = log.next_offset();
  entry.meta.offset_count = view->last_offset_delta() + 1;
  entry.meta.max_timestamp = view->max_timestamp();
  entry.payload = batch;
  entry.crc = view->crc_of_all();
  CHECK(entry.meta.offset_count > 0, "I-S2 a checked batch takes an offset");
  const Offset base = entry.meta.base_offset;
  // Raft refuses during a leadership transfer. Appends resume if the transfer fails.
  const EntryId place = TRY(group->propose(std::span(&entry, 1)));
  // Nothing waits in between: what is committed already is applied by a fiber that runs later.
  CHECK(
      log.term_at(place.index) == place.term && log.next_offset() == base + entry.meta.offset_count,
      "I-S2 the batch stands where its client is told");
  producers.speculate(*view, place);
  if (owner.on_append) owner.on_append(entry);
  if (!view->is_control()) note_placed(kNoteAppend, *this, "appends", *view, base, place);
  if (view->max_timestamp() < 0) retention.on_untimed_batch();
  if (view->has_producer()) first_batches.forget(view->producer_id());
  return place;
}

bool PartitionState::has_to_unpack(ByteView batch) const {
  const bool by_record =
      config.compacted || config.timestamp_before_max_ms != INT64_MAX || config.validates();
  const Result<BatchView> view = BatchView::parse(batch);
  const std::optional<Codec> codec = view ? view->codec() : std::nullopt;
  if (!codec) return false;
  if (*codec != Codec::kNone && options.check_compressed) {
    constexpr uint64_t kUsualRatio = 4;
    if (!options.scans->allows(batch.size() * kUsualRatio * RecordScanner::weight(*codec)))
      return true;
  } else if (*codec != Codec::kNone &&
             has_doubtful_time(batch, {.timestamp_type = config.timestamp_type,
                                       .now_ms = options.clearances->stamp().ms})) {
    return true;
  }
  return (by_record && *codec != Codec::kNone) ||
         (config.compression >= 0 && *codec != static_cast<Codec>(config.compression));
}

Faulty<Appended> Partition::append(Slice batch, Acks acks, bool allow_zstd) {
  const IncomingBatch incoming{std::move(batch), acks, allow_zstd, Writer::kBroker};
  Faulty<Appended> done = state_->append(incoming);
  if (!done) note_refused(*state_, incoming, done.error());
  return done;
}

std::variant<Faulty<Appended>, std::shared_ptr<PendingAppend>> Partition::begin_append(
    Slice batch, Acks acks, bool allow_zstd, const TransactionRef* transaction) {
  State& s = *state_;
  IncomingBatch incoming{std::move(batch), acks, allow_zstd,
                         transaction == nullptr ? Writer::kClient : Writer::kTransactional};
  const auto refuse = [&](Fault fault) {
    note_refused(s, incoming, fault);
    return std::unexpected(std::move(fault));
  };
  if (transaction != nullptr && !s.transactions.has_coordinators())
    return refuse(
        {PartitionFault::kNoTransactions, "transactions are not enabled in this cluster", {}});
  const Result<BatchView> sent = BatchView::parse(incoming.bytes);
  if (sent && sent->has_producer() && s.role == Role::kLeader &&
      s.producers.find(sent->producer_id()) == nullptr)
    s.first_batches.note(*sent, s.runtime.now());
  // A topic that checks offsets joins no transaction, so that it gets no marker.
  if (transaction != nullptr && !s.config.check_offsets && !s.refuse_all() && sent &&
      s.transactions.must_wait(*sent)) {
    incoming.pending = std::make_shared<PendingAppend>();
    if (auto refused = s.transactions.enqueue(
            {transaction->id, sent->producer_id(), sent->producer_epoch(), transaction->version},
            incoming))
      return refuse(*std::move(refused));
  } else if (auto done = s.append_in_turn(incoming)) {
    return *std::move(done);
  }
  return incoming.pending;
}

std::optional<Faulty<Appended>> PartitionState::append_in_turn(IncomingBatch& batch) {
  if (stopping || (waiting.empty() && !has_to_unpack(batch.bytes))) {
    Faulty<Appended> done = append(batch);
    if (done) return done;
    const BatchRefusal& refusal = done.error().batch;
    if (!refusal.interrupted && !refusal.has_unknown_id) {
      note_refused(*this, batch, done.error());
      return done;
    }
  }
  if (!has_space(waiting_bytes, batch.bytes.size())) {
    Fault fault{PartitionFault::kOverloaded,
                fmt::format("{} bytes of this partition are waiting to be checked; retry later",
                            waiting_bytes),
                {}};
    note_refused(*this, batch, fault);
    return std::unexpected(std::move(fault));
  }
  waiting_bytes += batch.bytes.size();
  if (batch.pending == nullptr) batch.pending = std::make_shared<PendingAppend>();
  if (options.schema_ids != nullptr) batch.schema_request = options.schema_ids->next_request();
  waiting.push_back(batch);
  if (waiting.size() == 1)
    runtime.spawn(scope, "partition/unpack", [this](Task& task) { run_unpacker(task); });
  return std::nullopt;
}

Faulty<Appended> PartitionState::append_queued(Task& task, const IncomingBatch& batch) {
  // The mutex is free during the catch-up: the registry's own partition may need it.
  const auto attempt = [&] {
    Result<Mutex::Lock> turn;
    if (options.heavy != nullptr) turn = options.heavy->lock(task);
    return append_while_others_run(task, batch);
  };
  SchemaIdCache* ids = options.schema_ids;
  const bool is_current = ids == nullptr || ids->has_answered(batch.schema_request);
  if (Faulty<Appended> done = attempt(); done || !done.error().batch.has_unknown_id || is_current)
    return done;
  runtime.note(kNoteAwaitSchemas, [&](Note& note) {
    note.says("holds a batch for {} with an unknown schema id until catch-up {}; {} are queued",
              key.text(), batch.schema_request, waiting.size())
        .about(subject::log(key.text()));
  });
  if (!ids->wait_for_answer(task, batch.schema_request))
    return std::unexpected(Fault{
        PartitionFault::kUnverified,
        "the batch has an unknown schema id, and the broker cannot read the schema registry's "
        "topic; its log has the reason",
        {}});
  return attempt();
}

void PartitionState::run_unpacker(Task& task) {
  const LowPriority low_priority(task);
  while (!waiting.empty()) {
    const IncomingBatch& next = waiting.front();
    CHECK(waiting_bytes >= next.bytes.size(), "every queued batch is counted");
    CHECK(!next.pending->done.is_set(), "a queued batch is answered once");
    Faulty<Appended> done = append_queued(task, next);
    // On cancellation, report any failure as kDeleted.
    if (task.cancelled() && !done) done = std::unexpected(Fault{PartitionFault::kDeleted, {}, {}});
    if (!done) note_refused(*this, next, done.error());
    next.finish(std::move(done));
    waiting_bytes -= next.bytes.size();
    waiting.pop_front();
  }
  CHECK(waiting_bytes == 0, "an empty queue holds no bytes");
}

// Transfers leadership once each time the disk becomes full or slow: if all disks are, it would
// otherwise circle for ever. Retries if no replica took over.
void PartitionState::hand_over(std::string_view why) {
  CHECK(role == Role::kLeader, "only a leader hands over");
  if (handed_over && *handed_over != term) return;
  const auto to = group->hand_over([this](BrokerId node) {
    return std::find(in_sync.begin(), in_sync.end(), node) != in_sync.end();
  });
  if (!to) return;
  handed_over = term;
  runtime.log().warn("partition", "{}: the disk {}; transferring the leadership to broker {}",
                     name(), why, to->node.value);
}

// As in Kafka a topic with fewer replicas than min.insync.replicas has to have them all in sync.
size_t PartitionState::copies_needed() const {
  const size_t replicas = group->configuration().voters.size();
  return std::clamp<size_t>(static_cast<size_t>(config.min_insync_replicas), 1,
                            std::max<size_t>(replicas, 1));
}

size_t PartitionState::copies_of(LogIndex index) const {
  size_t copies = 0;
  for (const RaftGroup::MemberView& member : group->members())
    if (member.voter && member.match >= index) ++copies;
  return copies;
}

// I-D1: since the append, another leader's entry may have taken the index. Only the terms show
// this.
bool PartitionState::is_still_ours(const Appended& appended) const {
  if (appended.entry.index >= log.first_index())
    return !stopping && log.term_at(appended.entry.index) == appended.entry.term;
  // The entry is deleted. It was ours if no other replica has led since, or if the last deleted
  // entry has the same term.
  return term == appended.decided_in || log.prefix().term == appended.entry.term;
}

std::optional<Fault> Partition::wait_acknowledged(Task& task, const Appended& appended, Acks acks,
                                                  Instant deadline) {
  if (acks == Acks::kNone) return std::nullopt;
  const State::Use use(*state_);
  const bool held = appended.cacheable && state_->wait_until_held(task, appended, acks, deadline);
  std::optional<Fault> fault;
  if (!held) fault = state_->wait_for_copies(task, appended, acks, deadline);
  note_outcome(*state_, appended, acks, fault);
  if (!fault && on_acknowledge) on_acknowledge(appended, acks, held);
  return fault;
}

std::optional<Fault> PartitionState::wait_for_copies(Task& task, const Appended& appended,
                                                     Acks acks, Instant deadline) {
  CHECK(appended.decided_in > Term{}, "only what a leader has taken is waited for");
  if (appended.transactional) acks = Acks::kAll;
  const auto lost = [&](const Error& error) {
    if (error.code == Errc::kTimedOut)
      return Fault{
          PartitionFault::kTimedOut, "the batch was not replicated within the timeout", {}};
    return not_leader();
  };
  // I-D10: a TimeoutNow that is still on its way may cost this leader whatever is not committed.
  const bool may_be_deposed =
      group != nullptr && group->raft().timeout_now_term() >= appended.decided_in;
  IndexGate& gate = acks == Acks::kAll || may_be_deposed ? committed : durable;
  // The end of a leadership fails only the fibers that are already waiting.
  if (appended.entry.index > gate.reached() &&
      (role != Role::kLeader || term != appended.decided_in))
    return not_leader();
  const Result<bool> reached = gate.wait(task, appended.entry.index, deadline);
  if (!reached) return lost(reached.error());
  if (!*reached || !is_still_ours(appended)) return not_leader();
  if (acks == Acks::kLeader || appended.entry.index < log.first_index()) return std::nullopt;

  // Committed is on a majority; min.insync.replicas may ask for more.
  const auto asks_for_more = [&] {
    return copies_needed() > group->configuration().voters.size() / 2 + 1;
  };
  // The members may change meanwhile, and the config.
  while (role == Role::kLeader && asks_for_more() &&
         copies_of(appended.entry.index) < copies_needed()) {
    if (Result<> moved = progress.wait(task, deadline); !moved) {
      if (moved.error().code == Errc::kTimedOut && in_sync.size() < copies_needed())
        return Fault{PartitionFault::kNotEnoughAfterAppend,
                     "the batch was appended, but fewer than min.insync.replicas replicas have it",
                     {}};
      return lost(moved.error());
    }
  }
  if (role != Role::kLeader && asks_for_more()) return not_leader();
  return std::nullopt;
}

}  // namespace taffrail
