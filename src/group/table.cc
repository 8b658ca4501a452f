#include "group/table.h"

#include <fmt/core.h>

#include <algorithm>

#include "record/control.h"
#include "record/records.h"

namespace taffrail::group {
namespace {
constexpr uint16_t kFormat = 1;
/// Written only while offsets are staged.
constexpr uint16_t kFormatWithStaged = 2;
/// A type of key that Kafka does not have.
constexpr int16_t kEvictionType = 10'000;
}  // namespace

std::pair<Slice, Slice> Table::encode_eviction(const ClusterId& generation) {
  ByteWriter key;
  key.i16(kEvictionType);
  ByteWriter value;
  value.i16(0);
  value.u64(generation.high);
  value.u64(generation.low);
  return {Slice(key.view()), Slice(value.view())};
}

Result<> Table::apply(ByteView key, const std::optional<ByteView>& value,
                      std::optional<ProducerId> producer) {
  if (ByteReader(key).i16() == kEvictionType && value) {
    ByteReader in(*value);
    const int16_t version = in.i16();
    const ClusterId generation{in.u64(), in.u64()};
    if (version == 0 && in.done()) evicted_for_ = generation;
    return {};
  }
  const auto record = TRY(decode(key, value));
  if (record && producer) return stage(*producer, *record);
  if (record) apply(*record);
  return {};
}

void Table::set_offset(const std::string& id, StoredGroup& group, const TopicPartition& at,
                       const std::optional<protocol::OffsetCommitValue>& value) {
  if (const auto old = group.offsets.find(at); old != group.offsets.end()) {
    const TopicId topic = old->second.topic_id;
    if (value && value->topic_id == topic) {
      old->second = *value;
      return;
    }
    group.offsets.erase(old);
    Readers& readers = readers_.at(topic);
    auto& names = readers.at(id);
    if (--names.at(at.topic) == 0) names.erase(at.topic);
    if (names.empty()) readers.erase(id);
    if (readers.empty()) readers_.erase(topic);
  }
  if (!value) return;
  group.offsets.emplace(at, *value);
  ++readers_[value->topic_id][id][at.topic];
}

void Table::apply(const Record& record) {
  if (is_share_record(record)) {
    ShareState& share = shares_[group_of(record)];
    share.apply(record);
    if (share.empty()) shares_.erase(group_of(record));
    return;
  }
  StoredGroup& group = groups_[group_of(record)];
  if (const auto* offset = std::get_if<OffsetRecord>(&record)) {
    // A plain commit supersedes the offsets that were staged before it.
    group.staged.erase(offset->at);
    set_offset(offset->group, group, offset->at, offset->value);
  } else if (const auto* state = std::get_if<StateRecord>(&record)) {
    group.state = state->value;
  } else {
    group.consumers.apply(record);
    group.streams.apply(record);
  }
  if (group.empty()) groups_.erase(group_of(record));
}

Result<> Table::stage(ProducerId producer, const Record& record) {
  const auto* offset = std::get_if<OffsetRecord>(&record);
  if (offset == nullptr || !offset->value)
    return fail(
        Errc::kCorrupt,
        fmt::format("the transaction of producer {} contains a record that is not an offset commit",
                    producer.value));
  std::vector<StagedOffset>& staged = groups_[offset->group].staged[offset->at];
  std::erase_if(staged, [&](const StagedOffset& older) { return older.producer == producer; });
  staged.push_back({producer, *offset->value});
  staged_by_[producer].emplace(offset->group, offset->at);
  return {};
}

void Table::end_transaction(ProducerId producer, bool commit) {
  const auto places = staged_by_.extract(producer);
  if (places.empty()) return;
  for (const auto& [id, at] : places.mapped()) {
    StoredGroup& group = groups_[id];
    std::vector<StagedOffset>& staged = group.staged[at];
    const auto own = std::ranges::find(staged, producer, &StagedOffset::producer);
    if (own != staged.end()) {
      if (commit) set_offset(id, group, at, own->value);
      const auto first = commit ? staged.begin() : own;
      staged.erase(first, own + 1);
    }
    if (staged.empty()) group.staged.erase(at);
    if (group.empty()) groups_.erase(id);
  }
}

Result<> Table::apply(const BatchView& batch) {
  if (batch.is_control()) {
    if (const auto marker = read_end_marker(batch))
      end_transaction(marker->producer, marker->commit);
    return {};
  }
  RecordWalk walk = TRY(RecordWalk::open(batch));
  while (const auto stored = TRY(walk.next())) {
    if (!stored->key)
      return fail(Errc::kCorrupt,
                  fmt::format("the record at offset {} has no key", stored->offset.value));
    TRY(apply(*stored->key, stored->value,
              batch.is_transactional() ? std::optional(batch.producer_id()) : std::nullopt));
  }
  return {};
}

const StoredGroup* Table::find(std::string_view group) const {
  const auto it = groups_.find(group);
  return it == groups_.end() ? nullptr : &it->second;
}

std::vector<Record> Table::records() const {
  std::vector<Record> out;
  for (const auto& [id, group] : groups_) {
    if (group.state) out.push_back(StateRecord{id, group.state});
    for (Record& record : group.consumers.records(id)) out.push_back(std::move(record));
    for (Record& record : group.streams.records(id)) out.push_back(std::move(record));
    for (const auto& [at, value] : group.offsets) out.push_back(OffsetRecord{id, at, value});
  }
  for (const auto& [id, share] : shares_)
    for (Record& record : share.records(id)) out.push_back(std::move(record));
  return out;
}

Slice Table::save() const {
  std::vector<std::pair<ProducerId, Record>> all;
  for (Record& record : records()) all.emplace_back(kNoProducer, std::move(record));
  const size_t final_count = all.size();
  for (const auto& [id, group] : groups_)
    for (const auto& [at, staged] : group.staged)
      for (const StagedOffset& one : staged)
        all.emplace_back(one.producer, OffsetRecord{id, at, one.value});
  const bool with_staged = all.size() > final_count;
  ByteWriter out;
  out.u16(with_staged ? kFormatWithStaged : kFormat);
  out.u32(static_cast<uint32_t>(all.size() + (evicted_for_.is_zero() ? 0 : 1)));
  const auto write = [&](const Slice& key, const Slice& value, ProducerId producer) {
    out.sized(key.view());
    out.sized(value.view());
    if (with_staged) out.i64(producer.value);
  };
  for (const auto& [producer, record] : all) {
    const auto [key, value] = encode(record);
    write(key, *value, producer);
  }
  if (!evicted_for_.is_zero()) {
    const auto [key, value] = encode_eviction(evicted_for_);
    write(key, value, kNoProducer);
  }
  return Slice(out.view());
}

Result<Table> Table::load(ByteView bytes) {
  ByteReader in(bytes);
  const uint16_t format = in.u16();
  if (format != kFormat && format != kFormatWithStaged)
    return fail(
        Errc::kUnsupported,
        fmt::format(
            "the snapshot of the groups has format {}, and this version reads formats up to {}",
            format, kFormatWithStaged));
  Table table;
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    const ByteView key = in.sized();
    const ByteView value = in.sized();
    const ProducerId producer = format == kFormatWithStaged ? ProducerId(in.i64()) : kNoProducer;
    if (!in.ok()) break;
    TRY(table.apply(key, value, producer == kNoProducer ? std::nullopt : std::optional(producer)));
  }
  if (!in.done())
    return fail(Errc::kCorrupt, "the snapshot of the groups is truncated or has trailing bytes");
  return table;
}

}  // namespace taffrail::group
