#include "partition/producers/producers.h"

#include <fmt/core.h>

#include "partition/command.h"
#include "partition/stand_ins.h"

namespace taffrail {
namespace {

constexpr uint16_t kProducersFormat = 1;
/// With transactions: written only once a partition had one.
constexpr uint16_t kProducersFormatWithTransactions = 2;
/// Written only while the log names the start of an open transaction.
constexpr uint16_t kProducersFormatWithBegins = 3;

void write_entry(ByteWriter& out, EntryId entry) {
  out.i64(entry.index.value);
  out.i64(entry.term.value);
}

EntryId read_entry(ByteReader& in) {
  EntryId entry;
  entry.index = LogIndex(in.i64());
  entry.term = Term(in.i64());
  return entry;
}

// The marker is remembered as a batch without a first sequence, so that its time outlives it in
// every snapshot. It carries the last sequence on, and the highest one is followed by 0. Earlier
// releases therefore expect the right sequence after it too.
void add_marker(ProducerState& state, const BatchView& batch, const EndMarker& marker,
                EntryId entry) {
  state.end(marker, entry);
  const Sequence last = state.newest() == nullptr ? Sequence(INT32_MAX) : state.newest()->last;
  state.add(state.epoch, {kNoSequence, last, entry, batch.base_offset(), batch.max_timestamp()});
}

void note_loss(std::map<ProducerId, TransactionBegin>& begins, LogIndex lost) {
  for (auto& [id, begin] : begins)
    if (!begin.precedes_loss) begin = {begin.start, lost, true};
}

// What `later` tells of the producer at the entry `last`; nothing if a replay needs none of it.
std::optional<ProducerState> producer_at(const ProducerState& later, EntryId last, Offset end) {
  if (later.last_entry.index <= last.index) return later;
  ProducerState state;
  state.epoch = later.epoch;
  state.last_entry = last;
  for (size_t i = 0; i < later.count() && later.at(i).entry.index <= last.index; ++i) {
    state.add(later.epoch, later.at(i));
    if (later.at(i).first == kNoSequence) state.ended = later.at(i).entry.index;
  }
  // A marker carries on the sequence of a batch that may precede the log.
  if (state.count() == 0 && later.count() == ProducerState::kRemembered &&
      later.at(0).first == kNoSequence)
    state.add(later.epoch, {kNoSequence, later.at(0).last, last, end - 1, later.at(0).timestamp});
  if (later.open < end) state.open = later.open;
  if (later.ended <= last.index) state.ended = later.ended;
  if (state.ended != LogIndex{}) state.coordinator = later.coordinator;
  if (state.count() == 0 && state.open == kNoOffset && state.ended == LogIndex{})
    return std::nullopt;
  return state;
}

}  // namespace

void ProducerState::enter(ProducerEpoch new_epoch) {
  if (new_epoch != epoch) count_ = 0;
  epoch = new_epoch;
}

void ProducerState::add(ProducerEpoch batch_epoch, const ProducerBatch& batch) {
  enter(batch_epoch);
  if (count_ == kRemembered) {
    std::rotate(batches_.begin(), batches_.begin() + 1, batches_.end());
    --count_;
  }
  CHECK(count_ < kRemembered, "the oldest batch has made way");
  batches_[count_++] = batch;
  last_entry = batch.entry;
}

void ProducerState::add(const BatchView& batch, EntryId entry) {
  CHECK(!batch.is_control(), "a marker ends a transaction, and opens none");
  // Offsets that a coordinator of groups stages in a transaction have no sequence.
  if (batch.base_sequence().value < 0)
    enter(batch.producer_epoch());
  else
    add(batch.producer_epoch(), {batch.base_sequence(), batch.last_sequence(), entry,
                                 batch.base_offset(), batch.max_timestamp()});
  last_entry = entry;
  if (batch.is_transactional() && open == kNoOffset) open = batch.base_offset();
}

void ProducerState::end(const EndMarker& marker, EntryId entry) {
  enter(std::max(epoch, marker.epoch));
  last_entry = entry;
  open = kNoOffset;
  ended = entry.index;
  coordinator = std::max(coordinator, Term(marker.coordinator_epoch));
}

const ProducerBatch* ProducerState::find(Sequence first, Sequence last) const {
  for (size_t i = 0; i < count_; ++i)
    if (batches_[i].first == first && batches_[i].last == last) return &batches_[i];
  return nullptr;
}

const ProducerState* ProducerTable::find(ProducerId id) const {
  if (const auto it = pending_.find(id); it != pending_.end()) return &it->second;
  if (const auto it = applied_.find(id); it != applied_.end()) return &it->second;
  return nullptr;
}

int64_t ProducerTable::start_of(ProducerId id) const {
  const auto& begins = pending_begins_.contains(id) ? pending_begins_ : begins_;
  const auto it = begins.find(id);
  const ProducerState* state = find(id);
  if (it == begins.end()) return 0;
  const auto& [start, index, precedes_loss] = it->second;
  if (state == nullptr) return start;
  const bool is_over = precedes_loss ? state->last_entry.index >= index : state->ended > index;
  return is_over ? 0 : start;
}

ProducerVerdict ProducerTable::check(const BatchView& batch) const {
  using Kind = ProducerVerdict::Kind;
  CHECK(batch.has_producer(), "only a producer has sequences");
  const ProducerState* state = find(batch.producer_id());
  // An unknown producer may start anywhere: its state expired, or the log was trimmed.
  if (state == nullptr) return {};
  if (batch.producer_epoch() < state->epoch)
    return {
        Kind::kStaleEpoch,
        {},
        fmt::format("producer {} has epoch {}, but the batch has the older epoch {}",
                    batch.producer_id().value, state->epoch.value, batch.producer_epoch().value)};
  if (state->open != kNoOffset &&
      (!batch.is_transactional() || batch.producer_epoch() != state->epoch))
    return {Kind::kOtherIsOpen,
            {},
            fmt::format("producer {} has a transaction open since offset {}",
                        batch.producer_id().value, state->open.value)};
  if (batch.base_sequence().value < 0) return {};
  if (batch.producer_epoch() > state->epoch) {
    if (batch.base_sequence() == Sequence(0)) return {};
    return {Kind::kOutOfOrder,
            {},
            fmt::format("the first batch of producer {} epoch {} has sequence {}, not 0",
                        batch.producer_id().value, batch.producer_epoch().value,
                        batch.base_sequence().value)};
  }
  if (const ProducerBatch* original = state->find(batch.base_sequence(), batch.last_sequence())) {
    // The original's transaction has ended, so the sender means a new one.
    if (original->entry.index < state->ended)
      return {Kind::kOutOfOrder,
              {},
              fmt::format("producer {}: sequence {} was in a transaction that has ended",
                          batch.producer_id().value, batch.base_sequence().value)};
    return {Kind::kDuplicate, *original, {}};
  }
  const ProducerBatch* newest = state->newest();
  const Sequence expected = newest == nullptr ? Sequence(0) : increment(newest->last, 1);
  if (batch.base_sequence() == expected) return {};
  return {Kind::kOutOfOrder,
          {},
          fmt::format("producer {} epoch {}: received sequence {}, but expected {}",
                      batch.producer_id().value, state->epoch.value, batch.base_sequence().value,
                      expected.value)};
}

ProducerState& ProducerTable::speculated(ProducerId id) {
  const auto it = pending_.find(id);
  if (it != pending_.end()) return it->second;
  const auto known = applied_.find(id);
  return pending_.emplace(id, known == applied_.end() ? ProducerState{} : known->second)
      .first->second;
}

void ProducerTable::speculate(const BatchView& batch, EntryId entry) {
  if (!batch.has_producer()) return;
  if (!batch.is_control())
    speculated(batch.producer_id()).add(batch, entry);
  else if (const auto marker = read_end_marker(batch))
    add_marker(speculated(batch.producer_id()), batch, *marker, entry);
}

void ProducerTable::speculate(const Entry& entry) {
  if (may_be_stand_in(entry)) {
    pending_begins_.insert(begins_.begin(), begins_.end());
    for (auto& [id, begin] : pending_begins_) begin.start = start_of(id);  // 0 if it is over.
    note_loss(pending_begins_, entry.meta.index);
  }
  if (entry.meta.kind == EntryKind::kBatch) {
    if (const auto batch = BatchView::parse(entry.payload)) speculate(*batch, entry.meta.id());
  } else if (entry.meta.kind == EntryKind::kCommand) {
    const auto command = PartitionCommand::decode(entry.payload);
    if (command && command->kind == PartitionCommand::Kind::kBeginTransaction)
      speculate_begin(command->producer, {command->transaction, entry.meta.index});
  }
}

void ProducerTable::apply_begin(ProducerId id, TransactionBegin begin) {
  begins_[id] = begin;
  const auto it = pending_begins_.find(id);
  if (it != pending_begins_.end() && it->second.index <= begin.index) pending_begins_.erase(it);
}

void ProducerTable::apply_possible_loss(const Entry& entry) {
  if ((begins_.empty() && pending_begins_.empty()) || !may_be_stand_in(entry)) return;
  note_loss(begins_, entry.meta.index);
  std::erase_if(pending_begins_,
                [&](const auto& pending) { return pending.second.index <= entry.meta.index; });
}

void ProducerTable::apply(const BatchView& batch, EntryId entry) {
  if (!batch.has_producer()) return;
  const ProducerId id = batch.producer_id();
  const std::optional<EndMarker> marker = read_end_marker(batch);
  if (batch.is_control() && !marker) return;
  ProducerState& state = applied_[id];
  const Offset open = state.open;
  count_out(state);
  if (marker)
    add_marker(state, batch, *marker, entry);
  else
    state.add(batch, entry);
  count_in(state);
  if (marker) begins_.erase(id);
  if (state.open != open) change_open(id, open, state.open);
  if (marker && !marker->commit && open != kNoOffset)
    aborted_.add({id, open, batch.base_offset(),
                  std::min(oldest_open().value_or(batch.next_offset()), batch.next_offset())});
  // Once applied state has caught up with what was speculated, the two are the same.
  const auto it = pending_.find(id);
  if (it != pending_.end() && it->second.last_entry.index <= entry.index) pending_.erase(it);
}

void ProducerTable::change_open(ProducerId id, Offset from, Offset to) {
  if (from != kNoOffset) open_.erase(from);
  if (to != kNoOffset) open_.emplace(to, id);
}

void ProducerTable::apply_expiry(ProducerId producer, EntryId newest) {
  const auto it = applied_.find(producer);
  if (it == applied_.end() || it->second.last_entry != newest) return;
  change_open(producer, it->second.open, kNoOffset);
  count_out(it->second);
  applied_.erase(it);
  begins_.erase(producer);
}

void ProducerTable::forget_all() {
  applied_.clear();
  open_.clear();
  begins_.clear();
  batches_ = plain_ = 0;
}

void ProducerTable::cut(EntryId last, Offset end) {
  ProducerTable table;
  for (const auto& [id, later] : applied_)
    if (const auto state = producer_at(later, last, end); state && end > Offset(0))
      table.applied_.emplace(id, *state);
  for (const AbortedRange& range : aborted_.all()) {
    if (range.marker < end) {
      table.aborted_.add(range);
    } else if (range.first < end) {
      const auto [it, is_new] = table.applied_.try_emplace(range.producer);
      if (is_new) it->second.last_entry = last;
      it->second.open = range.first;
    }
  }
  for (const auto& [id, state] : table.applied_) {
    table.count_in(state);
    table.change_open(id, kNoOffset, state.open);
  }
  for (const auto& [id, begin] : begins_)
    if (begin.index <= last.index) table.begins_.emplace(id, begin);
  *this = std::move(table);
}

void ProducerTable::count_in(const ProducerState& state) {
  batches_ += state.count();
  if (state.is_plain()) ++plain_;
}

void ProducerTable::count_out(const ProducerState& state) {
  batches_ -= state.count();
  if (state.is_plain()) --plain_;
}

size_t ProducerTable::encoded_bytes() const {
  const size_t plain = 6 + 11 * applied_.size() + 40 * batches_;
  const size_t begins = begins_.empty() ? 0 : 4 + 24 * begins_.size();
  return is_plain() ? plain : plain + 40 * applied_.size() + 4 + 32 * aborted_.size() + begins;
}

void ProducerTable::encode_begins(ByteWriter& out) const {
  out.u32(static_cast<uint32_t>(begins_.size()));
  for (const auto& [id, begin] : begins_) {
    out.i64(id.value);
    out.i64(begin.precedes_loss ? ~begin.start : begin.start);
    out.i64(begin.index.value);
  }
}

void ProducerTable::decode_begins(ByteReader& in) {
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    const ProducerId id(in.i64());
    const int64_t start = in.i64();
    begins_[id] = {start < 0 ? ~start : start, LogIndex(in.i64()), start < 0};
  }
}

// Fresh memory costs more than the encoding does, so the bytes pass through one small buffer.
Slice ProducerTable::encode() const {
  constexpr size_t kBufferBytes = 16 << 10;
  const bool plain = is_plain();
  Slice encoded = Slice::make(encoded_bytes(), [](MutableBytes) {});
  MutableBytes rest = encoded.mutable_view();
  ByteWriter out;
  const auto flush = [&] {
    CHECK(out.size() <= rest.size(), "the table knows its size");
    std::ranges::copy(out.view(), rest.begin());
    rest = rest.subspan(out.size());
    out.clear();
  };
  if (begins_.empty())
    out.u16(plain ? kProducersFormat : kProducersFormatWithTransactions);
  else
    out.u16(kProducersFormatWithBegins);
  out.u32(static_cast<uint32_t>(applied_.size()));
  for (const auto& [id, state] : applied_) {
    if (out.size() >= kBufferBytes) flush();
    out.i64(id.value);
    out.i16(state.epoch.value);
    out.u8(static_cast<uint8_t>(state.count()));
    for (size_t i = 0; i < state.count(); ++i) {
      const ProducerBatch& b = state.at(i);
      out.i32(b.first.value);
      out.i32(b.last.value);
      write_entry(out, b.entry);
      out.i64(b.base_offset.value);
      out.i64(b.timestamp);
    }
    if (plain) continue;
    write_entry(out, state.last_entry);
    out.i64(state.open.value);
    out.i64(state.ended.value);
    out.i64(state.coordinator.value);
  }
  if (!plain) aborted_.encode(out);
  if (!begins_.empty()) encode_begins(out);
  flush();
  CHECK(rest.empty(), "the table knows its size");
  return encoded;
}

Result<> ProducerTable::decode(ByteView bytes) {
  ByteReader in(bytes);
  const uint16_t format = in.u16();
  if (in.ok() && (format == 0 || format > kProducersFormatWithBegins))
    return fail(
        Errc::kUnsupported,
        fmt::format(
            "the producer snapshot has format {}, but this version reads only formats up to {}",
            format, kProducersFormatWithBegins));
  const bool plain = format == kProducersFormat;
  ProducerTable table;
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    const ProducerId id(in.i64());
    const ProducerEpoch epoch(in.i16());
    const uint8_t count = in.u8();
    if ((count == 0 && plain) || count > ProducerState::kRemembered)
      return fail(Errc::kCorrupt, "producer snapshot: invalid number of batches");
    const auto [known, fresh] = table.applied_.try_emplace(id);
    if (!fresh) return fail(Errc::kCorrupt, "producer snapshot: duplicate producer id");
    ProducerState& state = known->second;
    state.epoch = epoch;
    for (uint8_t i = 0; i < count; ++i) {
      ProducerBatch b;
      b.first = Sequence(in.i32());
      b.last = Sequence(in.i32());
      b.entry = read_entry(in);
      b.base_offset = Offset(in.i64());
      b.timestamp = in.i64();
      state.add(epoch, b);
    }
    if (plain) continue;
    state.last_entry = read_entry(in);
    state.open = Offset(in.i64());
    state.ended = LogIndex(in.i64());
    state.coordinator = Term(in.i64());
    if (state.open < kNoOffset)
      return fail(Errc::kCorrupt, "producer snapshot: invalid offset of an open transaction");
    table.change_open(id, kNoOffset, state.open);
  }
  if (!plain && !table.aborted_.decode(in))
    return fail(Errc::kCorrupt, "producer snapshot: invalid list of aborted transactions");
  if (format == kProducersFormatWithBegins) table.decode_begins(in);
  if (!in.done()) return fail(Errc::kCorrupt, "producer snapshot: truncated or too long");
  for (const auto& [id, state] : table.applied_) table.count_in(state);
  *this = std::move(table);
  return {};
}

}  // namespace taffrail
