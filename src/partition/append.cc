#include "partition/append.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/conditional_append.h"
#include "base/internal_topics.h"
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

[[gnu::cold]] void note_refused(const PartitionState& s, const IncomingBatch& batch,
                                const Fault& fault) {
  s.runtime.note(kNoteRefuseBatch, [&](Note& note) {
    // The header of an invalid batch may hold anything.
    const std::optional<BatchView>& view = batch.view;
    const bool readable = view && fault.what != PartitionFault::kBatch && view->check_crc();
    note.says("refuses a batch for {}{}: {}", s.key.text(),
              readable ? " from " + describe_sender(note, *view) : "",
              fault.what == PartitionFault::kDeleted ? "the replica is closing" : fault.message)
        .about(subject::log(s.key.text()));
  });
}

BatchView view_of_made(const Slice& batch) {
  const std::optional<BatchView> view = BatchView::of(batch);
  CHECK(view.has_value(), "a batch that the broker has made or checked parses");
  return *view;
}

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

std::optional<Fault> Appender::refuse_all() {
  if (p_.stopping) return Fault{PartitionFault::kDeleted, {}, {}};
  if (p_.serving != p_.term || p_.role != Role::kLeader) return p_.not_leader();
  if (p_.log.disk_full()) {
    hand_over("is full");
    return Fault{PartitionFault::kStorage, "the leader's disk is full", {}};
  }
  if (p_.log.disk_slow())
    hand_over("is slow");
  else
    handed_over_.reset();
  return std::nullopt;
}

bool Appender::has_space(ByteCount queued, ByteCount size) const {
  // Without the cap, a batch that is larger than the queue would never be taken.
  const ByteCount counted = std::min(size, p_.options.uncommitted_max / 2);
  return queued + counted <= p_.options.uncommitted_max;
}

// For a batch of a producer that is not known here (partition/producers/first_batches.h).
std::optional<Fault> Appender::refuse_first(const BatchView& batch) {
  using Verdict = FirstBatches::Verdict;
  const Verdict verdict = first_batches_.judge(batch, p_.runtime.now());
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
std::optional<Fault> Appender::refuse_misplaced(const BatchView& batch) const {
  if (!p_.config.check_offsets && batch.base_offset() == Offset(0)) return std::nullopt;
  const auto invalid = [](const std::string& why) {
    return Fault{PartitionFault::kBatch, why, BatchRefusal{BatchFault::kInvalidRecord, why, {}}};
  };
  if (batch.is_transactional())
    return invalid(
        fmt::format("a topic with {} {}", kCheckOffsetsConfig, wire_phrase::kTransactionsRefused));
  const Offset end = p_.log.next_offset();
  if (batch.base_offset() == end) return std::nullopt;
  return invalid(fmt::format(
      "{} {}, but the batch has the base offset {}: a topic with {} accepts only a batch that "
      "names the end of its log",
      kExpectedOffsetPrefix, end.value, batch.base_offset().value, kCheckOffsetsConfig));
}

// The batch's result, if it can be decided without appending.
std::optional<Faulty<Appended>> Appender::settle(const BatchView& batch, Acks acks) {
  const auto fault = [](PartitionFault what, std::string why) {
    return Faulty<Appended>(std::unexpected(Fault{what, std::move(why), {}}));
  };
  if (p_.mirroring.is_used())
    if (auto refused = p_.mirroring.refuse_batch(batch))
      return std::unexpected(*std::move(refused));
  if (batch.has_producer()) {
    const ProducerVerdict verdict = p_.producers.check(batch);
    switch (verdict.kind) {
      case ProducerVerdict::Kind::kAppend:
        break;
      case ProducerVerdict::Kind::kDuplicate:
        // A duplicate is not appended. Its response waits for the original, which may be truncated
        // until it commits.
        note_placed(kNoteDuplicate, p_, "recognises a duplicate of", batch,
                    verdict.original.base_offset, verdict.original.entry);
        return Appended{verdict.original.entry,
                        verdict.original.base_offset,
                        p_.log_start.visible(),
                        p_.config.timestamp_type == TimestampType::kLogAppendTime
                            ? verdict.original.timestamp
                            : -1,
                        batch.is_transactional(),
                        p_.term,
                        p_.config.write_caching};
      case ProducerVerdict::Kind::kOutOfOrder:
        return fault(PartitionFault::kOutOfOrderSequence, verdict.message);
      case ProducerVerdict::Kind::kStaleEpoch:
        return fault(PartitionFault::kInvalidProducerEpoch, verdict.message);
      case ProducerVerdict::Kind::kOtherIsOpen:
        return fault(PartitionFault::kNoTransaction, verdict.message);
    }
  }
  if (auto refused = refuse_misplaced(batch)) return std::unexpected(*std::move(refused));
  if (auto refused = p_.transactions.refuse(batch)) return std::unexpected(*std::move(refused));
  if (batch.has_producer() && p_.producers.find(batch.producer_id()) == nullptr)
    if (auto refused = refuse_first(batch)) return std::unexpected(*std::move(refused));
  if (acks == Acks::kAll && p_.has_too_few_in_sync())
    return fault(PartitionFault::kNotEnoughReplicas,
                 fmt::format("{} replicas are in sync, but min.insync.replicas requires {}",
                             p_.in_sync.size(), p_.copies_needed()));
  if (!has_space(p_.log.uncommitted_bytes(), batch.size_bytes()))
    return fault(PartitionFault::kOverloaded,
                 fmt::format("{} bytes of this partition are waiting to be replicated; retry later",
                             p_.log.uncommitted_bytes()));
  return std::nullopt;
}

ValidateOptions Appender::validation_of(const IncomingBatch& batch) const {
  ValidateOptions check;
  // A coordinator applies max.message.bytes to each record, and keeps a decision in one batch.
  const bool is_decision = batch.writer == Writer::kBroker && is_internal_topic(p_.topic_name);
  check.max_size_bytes = static_cast<size_t>(is_decision ? INT32_MAX : p_.config.max_message_bytes);
  if (p_.config.max_record_bytes != kAnyRecordBytes && !is_decision)
    check.max_record_bytes = p_.config.max_record_bytes;
  check.allow_zstd = batch.allow_zstd;
  check.require_sequence = batch.writer != Writer::kBroker;
  check.require_keys = p_.config.compacted;
  check.allow_base_offset = p_.config.check_offsets;
  if (p_.config.validates_keys)
    check.key_ids = p_.options.schema_ids->check_for(p_.topic_name + "-key");
  if (p_.config.validates_values)
    check.value_ids = p_.options.schema_ids->check_for(p_.topic_name + "-value");
  check.timestamp_type = p_.config.timestamp_type;
  check.now_ms = p_.options.clearances->stamp().ms;
  check.before_max_ms = p_.config.timestamp_before_max_ms;
  check.after_max_ms = p_.config.timestamp_after_max_ms;
  check.limits.max_bytes = p_.unpacked_max();
  return check;
}

std::optional<Faulty<Appended>> Appender::admit(
    const IncomingBatch& batch, const std::expected<ProducedBatch, BatchRefusal>& valid) {
  if (!valid)
    return std::unexpected(Fault{PartitionFault::kBatch, valid.error().message, valid.error()});
  // Without a coordinator nobody would ever write the marker that ends the transaction.
  const BatchView& sent = valid->view;
  if (sent.is_transactional() &&
      (!p_.transactions.has_coordinators() || batch.writer == Writer::kClient))
    return std::unexpected(
        Fault{PartitionFault::kNoTransactions,
              p_.transactions.has_coordinators()
                  ? "the batch is transactional, but the request has no transactional id"
                  : "this broker does not serve transactions",
              {}});
  // A duplicate is recognised first, because its schema may have been deleted since.
  if (auto settled = settle(sent, batch.acks)) return settled;
  if (const std::optional<BatchRefusal>& refusal = valid->schema_refusal)
    return std::unexpected(Fault{PartitionFault::kBatch, refusal->message, *refusal});
  // Retention and lookups by time go by the header, which some clients get wrong.
  if (p_.config.timestamp_type == TimestampType::kCreateTime &&
      valid->max_timestamp != sent.max_timestamp())
    set_max_timestamp(batch.bytes.mutable_view(), valid->max_timestamp);
  return std::nullopt;
}

std::optional<Codec> Appender::forced_codec(const BatchView& sent) const {
  const auto codec = static_cast<Codec>(p_.config.compression);
  return p_.config.compression >= 0 && sent.codec() != codec ? std::optional(codec) : std::nullopt;
}

Faulty<Appended> Appender::store(const Slice& batch, const BatchView& view, int64_t now_ms) {
  Appended appended;
  if (p_.config.timestamp_type == TimestampType::kLogAppendTime) {
    appended.append_time_ms = now_ms;
    set_log_append_time(batch.mutable_view(), now_ms);
  }
  const Result<EntryId> place = put(batch, view);
  if (!place) return std::unexpected(p_.not_leader());
  appended.entry = *place;
  appended.decided_in = p_.term;
  appended.cacheable = p_.config.write_caching;
  appended.base_offset = view.base_offset();
  appended.transactional = view.is_transactional();
  appended.log_start = p_.log_start.visible();
  return appended;
}

Faulty<Appended> Appender::append(const IncomingBatch& batch) {
  if (auto refused = refuse_all()) return std::unexpected(*std::move(refused));
  ValidateOptions check = validation_of(batch);
  if (p_.options.check_compressed) {
    check.scanner = &p_.options.scans->scanner();
    if (batch.writer != Writer::kBroker)
      check.limits.keep_going = [this] { return p_.options.scans->allows(0); };
  }
  const auto valid = validate_produced(batch.bytes, batch.view, check);
  if (auto settled = admit(batch, valid)) return *std::move(settled);
  const std::optional<Codec> codec = forced_codec(valid->view);
  if (!codec) return store(batch.bytes, valid->view, check.now_ms);
  const Faulty<Slice> recompressed = recompress_to_fit(valid->view, *codec, check, {});
  if (!recompressed) return std::unexpected(recompressed.error());
  return store(*recompressed, view_of_made(*recompressed), check.now_ms);
}

Faulty<Appended> Appender::append_while_others_run(const IncomingBatch& batch,
                                                   const CodecLimits& limits) {
  if (auto refused = refuse_all()) return std::unexpected(*std::move(refused));
  ValidateOptions check = validation_of(batch);
  check.limits = limits;
  // A scan that waits cannot use the shard's scanner, which others need meanwhile.
  std::optional<RecordScanner> own_scanner;
  if (p_.options.check_compressed) check.scanner = &own_scanner.emplace();
  const auto valid = validate_produced(batch.bytes, batch.view, check);
  if (auto settled = admit(batch, valid)) return *std::move(settled);
  Faulty<Slice> stored = batch.bytes;
  if (const std::optional<Codec> codec = forced_codec(valid->view))
    stored = recompress_to_fit(valid->view, *codec, check, check.limits);
  if (!stored) return std::unexpected(std::move(stored.error()));
  // The leadership, the producer's state and the log's end may have changed during the waits.
  if (auto refused = refuse_all()) return std::unexpected(*std::move(refused));
  const BatchView view = view_of_made(*stored);
  if (auto settled = settle(view, batch.acks)) return *std::move(settled);
  return store(*stored, view, check.now_ms);
}

Result<EntryId> Appender::put(const Slice& batch) { return put(batch, view_of_made(batch)); }

Result<EntryId> Appender::put(const Slice& batch, const BatchView& view) {
  CHECK(p_.group != nullptr, "only a replica in its Raft group appends");
  set_base_offset(batch.mutable_view(), p_.log.next_offset());
  set_leader_epoch(batch.mutable_view(), static_cast<int32_t>(p_.group->term().value));

  Entry entry{{.index = {},
               .term = {},
               .kind = EntryKind::kBatch,
               .base_offset = p_.log.next_offset(),
               .offset_count = view.last_offset_delta() + 1,
               .max_timestamp = view.max_timestamp()},
              batch,
              view.crc_of_all()};
  CHECK(entry.meta.offset_count > 0, "I-S2 a checked batch takes an offset");
  const Offset base = entry.meta.base_offset;
  // Raft refuses during a leadership transfer. Appends resume if the transfer fails.
  const EntryId place = TRY(p_.group->propose(std::span(&entry, 1)));
  // Nothing waits in between: what is committed already is applied by a fiber that runs later.
  CHECK(p_.log.last() == place && p_.log.next_offset() == base + entry.meta.offset_count,
        "I-S2 the batch stands where its client is told");
  p_.producers.speculate(view, place);
  if (p_.owner.on_append) p_.owner.on_append(entry);
  if (!view.is_control()) note_placed(kNoteAppend, p_, "appends", view, base, place);
  if (view.max_timestamp() < 0) p_.retention.on_untimed_batch();
  if (view.has_producer()) first_batches_.forget(view.producer_id());
  return place;
}

bool Appender::has_to_unpack(const BatchView& batch) const {
  const std::optional<Codec> codec = batch.codec();
  if (!codec) return false;
  if (*codec == Codec::kNone) return forced_codec(batch).has_value();
  if (p_.options.check_compressed) {
    constexpr uint64_t kUsualRatio = 4;
    if (!p_.options.scans->allows(batch.size_bytes() * kUsualRatio * RecordScanner::weight(*codec)))
      return true;
  } else if (has_doubtful_time(batch.bytes(), {.timestamp_type = p_.config.timestamp_type,
                                               .now_ms = p_.options.clearances->stamp().ms})) {
    return true;
  }
  return p_.config.compacted || p_.config.timestamp_before_max_ms != INT64_MAX ||
         p_.config.max_record_bytes != kAnyRecordBytes || p_.config.validates() ||
         forced_codec(batch).has_value();
}

Faulty<Appended> Partition::append(Slice batch, Acks acks, bool allow_zstd) {
  const IncomingBatch incoming{std::move(batch), acks, allow_zstd, Writer::kBroker};
  Faulty<Appended> done = state_->appender.append(incoming);
  if (!done) note_refused(*state_, incoming, done.error());
  return done;
}

std::variant<Faulty<Appended>, std::shared_ptr<PendingAppend>> Partition::begin_append(
    Slice batch, Acks acks, bool allow_zstd, const TransactionRef* transaction,
    std::string_view principal) {
  IncomingBatch incoming{std::move(batch), acks, allow_zstd,
                         transaction == nullptr ? Writer::kClient : Writer::kTransactional,
                         principal};
  return state_->appender.begin_append(incoming, transaction);
}

void Partition::expect_no_successor() { state_->log.expect_no_successor(); }

std::variant<Faulty<Appended>, std::shared_ptr<PendingAppend>> Appender::begin_append(
    IncomingBatch& incoming, const TransactionRef* transaction) {
  const auto refuse = [&](Fault fault) {
    note_refused(p_, incoming, fault);
    return std::unexpected(std::move(fault));
  };
  if (transaction != nullptr && !p_.transactions.has_coordinators())
    return refuse(
        {PartitionFault::kNoTransactions, "transactions are not enabled in this cluster", {}});
  const std::optional<BatchView>& sent = incoming.view;
  if (sent && sent->has_producer() && p_.role == Role::kLeader &&
      p_.producers.find(sent->producer_id()) == nullptr)
    first_batches_.note(*sent, p_.runtime.now());
  const bool transacts =
      transaction != nullptr && sent && sent->is_transactional() && sent->has_producer();
  const bool must_wait = transacts && p_.transactions.must_wait_on_arrival(*sent);
  // A topic that checks offsets joins no transaction, so that it gets no marker.
  if (must_wait && !p_.config.check_offsets && !refuse_all() && !p_.mirroring.refuse_batch(*sent)) {
    incoming.make_pending();
    if (auto refused = p_.transactions.enqueue(
            {transaction->id, sent->producer_id(), sent->producer_epoch(), transaction->version},
            incoming))
      return refuse(*std::move(refused));
  } else if (auto done = append_in_turn(incoming)) {
    return *std::move(done);
  }
  return incoming.pending;
}

std::optional<Faulty<Appended>> Appender::append_in_turn(IncomingBatch& batch) {
  if (p_.stopping || (waiting_.empty() && !(batch.view && has_to_unpack(*batch.view)))) {
    Faulty<Appended> done = append(batch);
    if (done) return done;
    const BatchRefusal& refusal = done.error().batch;
    if (!refusal.interrupted && !refusal.has_unknown_id) {
      note_refused(p_, batch, done.error());
      return done;
    }
  }
  if (!has_space(waiting_bytes_, batch.bytes.size())) {
    Fault fault{PartitionFault::kOverloaded,
                fmt::format("{} bytes of this partition are waiting to be checked; retry later",
                            waiting_bytes_),
                {}};
    note_refused(p_, batch, fault);
    return std::unexpected(std::move(fault));
  }
  waiting_bytes_ += batch.bytes.size();
  if (batch.pending == nullptr) batch.make_pending();
  if (p_.options.schema_ids != nullptr)
    batch.schema_request = p_.options.schema_ids->next_request();
  waiting_.push_back(batch);
  if (waiting_.size() == 1)
    p_.runtime.spawn(p_.scope, "partition/unpack", [this](Task& task) { run_unpacker(task); });
  return std::nullopt;
}

Faulty<Appended> Appender::append_queued(Task& task, const IncomingBatch& batch) {
  // No turn is held during the catch-up: the registry's own partition may need it.
  const auto attempt = [&] {
    if (p_.options.heavy == nullptr)
      return append_while_others_run(batch, while_others_run(task, p_.codec_limits()));
    Faulty<Appended> done = std::unexpected(Fault{PartitionFault::kDeleted, {}, {}});
    // A batch is stored after its last pause, so an attempt that is cancelled has stored nothing.
    (void)p_.options.heavy->run(
        task, batch.principal, p_.codec_limits(),
        [&](const CodecLimits& limits) { done = append_while_others_run(batch, limits); });
    return done;
  };
  SchemaIdCache* ids = p_.options.schema_ids;
  const bool is_current = ids == nullptr || ids->has_answered(batch.schema_request);
  if (Faulty<Appended> done = attempt(); done || !done.error().batch.has_unknown_id || is_current)
    return done;
  p_.runtime.note(kNoteAwaitSchemas, [&](Note& note) {
    note.says("holds a batch for {} with an unknown schema id until catch-up {}; {} are queued",
              p_.key.text(), batch.schema_request, waiting_.size())
        .about(subject::log(p_.key.text()));
  });
  if (!ids->wait_for_answer(task, batch.schema_request))
    return std::unexpected(Fault{
        PartitionFault::kUnverified,
        "the batch has an unknown schema id, and the broker cannot read the schema registry's "
        "topic; its log has the reason",
        {}});
  return attempt();
}

void Appender::run_unpacker(Task& task) {
  const LowPriority low_priority(task);
  while (!waiting_.empty()) {
    const IncomingBatch& next = waiting_.front();
    CHECK(waiting_bytes_ >= next.bytes.size(), "every queued batch is counted");
    CHECK(!next.pending->done.is_set(), "a queued batch is answered once");
    Faulty<Appended> done = append_queued(task, next);
    // On cancellation, report any failure as kDeleted.
    if (task.cancelled() && !done) done = std::unexpected(Fault{PartitionFault::kDeleted, {}, {}});
    CHECK(done || !done.error().batch.interrupted, "an interrupted check is run again");
    if (!done) note_refused(p_, next, done.error());
    next.finish(std::move(done));
    waiting_bytes_ -= next.bytes.size();
    waiting_.pop_front();
  }
  CHECK(waiting_bytes_ == 0, "an empty queue holds no bytes");
}

void Appender::begin_leadership() {
  if (!p_.log.disk_slow() && !p_.log.disk_full()) handed_over_.reset();
}

// Transfers leadership once each time the disk becomes full or slow: if all disks are, it would
// otherwise circle for ever. Retries if no replica took over.
void Appender::hand_over(std::string_view why) {
  CHECK(p_.role == Role::kLeader, "only a leader hands over");
  if (handed_over_ && *handed_over_ != p_.term) return;
  const auto is_in_sync = [this](BrokerId node) {
    return std::find(p_.in_sync.begin(), p_.in_sync.end(), node) != p_.in_sync.end();
  };
  const auto to = p_.group->hand_over(is_in_sync, Urgency::kForced);
  if (!to) return;
  handed_over_ = p_.term;
  p_.runtime.log().warn("partition", "{}: the disk {}; transferring the leadership to broker {}",
                        p_.name(), why, to->node.value);
}

}  // namespace taffrail
