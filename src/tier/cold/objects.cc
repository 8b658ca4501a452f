#include "tier/cold/objects.h"

#include <fmt/core.h>

#include "record/batch.h"
#include "tier/bucket/garbled.h"

namespace taffrail::tier {
namespace {

const NoteKind kNoteColdDamage("tier.read_damage");

/// Beyond this number, a shard remembers only one damaged object of each partition.
constexpr size_t kColdDamageMax = 100;

// Consumers and queues pass over missing offsets, which only compaction may have caused (I-O2).
Result<> check_cold_offsets(const std::vector<Slice>& batches, const Block& block,
                            Offset compacted_end) {
  Offset next = block.base;
  for (const Slice& bytes : batches) {
    const BatchView batch = TRY(BatchView::parse(bytes));
    if (batch.base_offset() > std::max(next, compacted_end)) break;
    next = batch.next_offset();
  }
  if (next == block.end) return {};
  return fail(Errc::kCorrupt, fmt::format("it lacks offset {}", next.value));
}

}  // namespace

std::string cold_subject(const Partition& partition) {
  return fmt::format("{}-{}", partition.topic_name(), partition.key().partition);
}

Result<ColdObjects::Place> ColdObjects::place_of(Task& task, const ColdTable& table,
                                                 const ObjectId& id) {
  const TierState& state = *table.state;
  const bool is_borrowed = id.end > state.copied_end && id.end <= state.borrowed_end;
  const auto bucket = shard_.buckets().open(task, is_borrowed ? state.source : std::string());
  if (!bucket) return fail(Errc::kUnavailable, bucket.error());
  const auto archive = archive_of(shard_.broker().controller().image());
  if (!archive && !is_borrowed) return fail(Errc::kUnavailable, "the metadata names no archive");
  const std::string folder =
      is_borrowed ? state.source_folder : folder_of(archive->name, table.key);
  return Place{*bucket, folder, folder + name_of(state.line, id)};
}

template <class T>
Result<T> ColdObjects::read_part(Task& task, const ColdTable& table, const ObjectId& id,
                                 const std::optional<Block>& block,
                                 const std::function<Result<T>(const Place&)>& read) {
  const Place place = TRY(place_of(task, table, id));
  Result<T> got = unless_garbled([&] { return read(place); });
  const Key key{table.key, id.random};
  const auto known = damage_.find(key);
  if (got) {
    if (known != damage_.end() &&
        known->second.block.value_or(Block{}).end == block.value_or(Block{}).end)
      damage_.erase(known);
    return got;
  }
  if (got.error().code == Errc::kBusy) forget(key);
  if (!means_damage(got.error())) return got;
  const std::string text =
      got.error().code == Errc::kNotFound
          ? fmt::format("the object {} is missing", place.key)
          : fmt::format("the object {} is damaged: {}", place.key, got.error().message);
  if (!matters(table.key, id)) return fail(Errc::kCorrupt, text);
  DamageItem& found = unrecorded_[table.key];
  found = DamageItem{table.key, id.end - 1, id.end}.joined(found);
  if (known == damage_.end() && (damage_.size() < kColdDamageMax || !has_damage(table.key))) {
    damage_[key] = {id, block, text};
    Runtime& runtime = shard_.broker().runtime();
    runtime.note(kNoteColdDamage, [&](Note& note) {
      note.says("finds that {}", text).about(subject::log(table.key.text()));
    });
    runtime.log().error("tier", "{}", text);
  }
  return fail(Errc::kCorrupt, text);
}

Result<Footer> ColdObjects::footer(Task& task, const ColdTable& table, const ObjectId& id,
                                   Instant deadline) {
  return read_part<Footer>(task, table, id, std::nullopt, [&](const Place& place) {
    return read_footer(task, *place.bucket, place.folder, table.state->line, id, deadline);
  });
}

FooterSource ColdObjects::footers(Task& task, const ColdTable& table, Instant deadline) {
  return [&, deadline](const ObjectId& id) -> Result<std::shared_ptr<const Footer>> {
    const Key key{table.key, id.random};
    if (const auto found = kept_by_key_.find(key); found != kept_by_key_.end()) {
      kept_.splice(kept_.end(), kept_, found->second);
      return found->second->footer;
    }
    auto read = std::make_shared<const Footer>(TRY(footer(task, table, id, deadline)));
    if (kept_by_key_.contains(key)) return read;
    const ByteCount size = 1_KiB + read->blocks.capacity() * sizeof(Block) +
                           read->rows.capacity() * sizeof(TierRow) +
                           read->aborted.size() * sizeof(AbortedRange);
    while (!kept_.empty() && kept_bytes_ + size > footer_bytes_max()) drop_footer(kept_.begin());
    kept_by_key_[key] = kept_.insert(kept_.end(), Kept{key, read, size});
    kept_bytes_ += size;
    return read;
  };
}

void ColdObjects::drop_footer(std::list<Kept>::iterator kept) {
  kept_bytes_ -= kept->size_bytes;
  kept_by_key_.erase(kept->key);
  kept_.erase(kept);
}

void ColdObjects::forget(const Key& key) {
  damage_.erase(key);
  if (const auto found = kept_by_key_.find(key); found != kept_by_key_.end())
    drop_footer(found->second);
}

Result<std::vector<Slice>> ColdObjects::block(Task& task, const ColdTable& table,
                                              const ObjectId& id, const Block& block,
                                              Instant deadline) {
  const auto read = [&](const Place& place) -> Result<std::vector<Slice>> {
    const Slice bytes = TRY(read_blocks(task, *place.bucket, place.folder, table.state->line, id,
                                        block, block.size_bytes, deadline));
    read_bytes_ += bytes.size();
    std::vector<Slice> batches = TRY(split_block(block, bytes));
    TRY(check_cold_offsets(batches, block, table.state->compacted_end));
    // This log's terms began anew, so the source's would make clients suspect a truncation.
    if (block.end <= table.state->borrowed_end)
      for (const Slice& batch : batches) set_leader_epoch(batch.mutable_view(), 0);
    return batches;
  };
  return read_part<std::vector<Slice>>(task, table, id, block, read);
}

Result<ColdObjects::Whole> ColdObjects::whole(Task& task, const ColdTable& table,
                                              const ObjectId& id, Duration time) {
  Runtime& runtime = shard_.broker().runtime();
  const Footer known = TRY(footer(task, table, id, runtime.now() + time));
  std::shared_ptr<void> memory = TRY(shard_.reserve(task, known.object_bytes));
  const Place place = TRY(place_of(task, table, id));
  const auto part = place.bucket->get(task, place.folder + known.name(), ByteCount{0},
                                      known.object_bytes, runtime.now() + time);
  if (!part) return fail(Errc::kUnavailable, part.error());
  read_bytes_ += part->bytes.size();
  bool is_sound = false;
  runtime.compute(task, [&] {
    const Result<Footer> parsed = parse_object(part->bytes);
    is_sound = parsed && parsed->line == known.line && parsed->id == id;
  });
  if (is_sound) {
    damage_.erase({table.key, id.random});
    return Whole{std::move(memory), part->bytes, known};
  }
  for (const Block& one : known.blocks) TRY(block(task, table, id, one, runtime.now() + time));
  return fail(Errc::kUnavailable, fmt::format("the object {} was damaged on its way", place.key));
}

bool ColdObjects::matters(const PartitionKey& key, const ObjectId& id) const {
  const Partition* partition = shard_.broker().find_partition(key);
  const auto state = partition == nullptr ? nullptr : partition->tiering().applied();
  if (!state || state->generation != id.generation || id.end <= partition->view().log_start)
    return false;
  const auto row = std::ranges::lower_bound(state->rows, id.end, {}, &TierRow::end);
  return row != state->rows.end() && (row->level > 0 || row->object == id);
}

void ColdObjects::review(Task& task, Instant deadline) {
  while (!kept_.empty() && !matters(kept_.front().key.first, kept_.front().footer->id))
    drop_footer(kept_.begin());
  std::erase_if(damage_, [&](const auto& one) { return !matters(one.first.first, one.second.id); });
  if (damage_.empty()) return;
  const auto next = damage_.upper_bound(reviewed_);
  const auto [key, damage] = *(next == damage_.end() ? damage_.begin() : next);
  reviewed_ = key;
  const ColdTable table = cold_table_of(*shard_.broker().find_partition(key.first));
  // After an unclean election, another object may hold these offsets.
  const auto row = find_row(table.state->rows, damage.id.end - 1, footers(task, table, deadline));
  if (row && row->object != damage.id)
    damage_.erase(key);
  else if (damage.block)
    (void)block(task, table, damage.id, *damage.block, deadline);
  else
    (void)footer(task, table, damage.id, deadline);
}

void ColdObjects::record(Task& task) {
  for (const auto& [key, found] : std::exchange(unrecorded_, {}))
    if (!record_damage(task, shard_.broker(), found))
      unrecorded_[key] = found.joined(unrecorded_[key]);
}

bool ColdObjects::has_damage(const PartitionKey& key) const {
  return std::any_of(damage_.lower_bound({key, 0}), damage_.upper_bound({key, UINT64_MAX}),
                     [&](const auto& one) { return matters(key, one.second.id); });
}

void ColdObjects::report(TierReply& reply) const {
  for (const auto& [key, damage] : damage_)
    if (matters(key.first, damage.id))
      reply.findings.push_back(
          {"object damaged", cold_subject(*shard_.broker().find_partition(key.first)),
           fmt::format("{}. Put a good copy of it back, or delete the records below offset {}",
                       damage.text, damage.id.end.value),
           true});
}

void ColdObjects::count(TierFigures& figures) const {
  figures.cold_read_bytes += read_bytes_;
  figures.memory_bytes += static_cast<int64_t>(kept_bytes_);
  figures.damaged_objects += std::ssize(damage_);
}

}  // namespace taffrail::tier
