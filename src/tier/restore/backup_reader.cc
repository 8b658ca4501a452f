#include "tier/restore/backup_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "mirror/fill/partition_filler.h"
#include "record/builder.h"
#include "runtime/limit.h"

namespace taffrail::tier::restore {
namespace {

const NoteKind kNoteRestoreBorrow("tier.restore_borrow");

constexpr size_t kReadBlocksMax = 4;
constexpr size_t kKeptFootersMax = 8;

Slice empty_batch_before(Offset end, int64_t timestamp_ms) {
  BatchBuilder empty({.max_timestamp_ms = timestamp_ms,
                      .base_offset = Offset(end.value - 1),
                      .last_offset_delta = 0});
  return empty.finish();
}

/// Returns the offset behind what it has visited.
Result<Offset> visit_block(const Block& block, const Slice& bytes, Offset from, Offset cut,
                           const BackupReader::Visit& visit) {
  // I-O3: Mirroring::append() would fill the place of a missing block.
  if (block.base > from)
    return fail(Errc::kCorrupt, fmt::format("no object holds offset {}", from.value));
  size_t skipped = 0;
  size_t taken = 0;
  Offset reached = from;
  const std::vector<Slice> batches = TRY(split_block(block, bytes));
  for (const Slice& one : batches) {
    const BatchView batch = TRY(BatchView::parse(one.view()));
    if (batch.next_offset() > cut) {
      if (batch.base_offset() >= cut || batch.record_count() == 0) break;
      return fail(Errc::kCorrupt, fmt::format("a batch spans the cut at offset {}", cut.value));
    }
    (batch.next_offset() <= from ? skipped : taken) += one.size();
    reached = std::max(reached, batch.next_offset());
  }
  if (taken > 0) TRY(visit(bytes.sub(skipped, taken)));
  const Offset end = std::min(block.end, cut);
  if (reached < end) TRY(visit(empty_batch_before(end, block.newest_ms)));
  return end;
}

/// Another turn may pass a fault that becomes kBusy.
template <class T>
Result<T> unless_fault(Faulty<T> done) {
  if (done) {
    if constexpr (std::is_void_v<T>)
      return {};
    else
      return *std::move(done);
  }
  const PartitionFault what = done.error().what;
  const bool passes = what == PartitionFault::kNotLeader || what == PartitionFault::kOverloaded ||
                      what == PartitionFault::kOffsetNotAvailable;
  return fail(passes ? Errc::kBusy : Errc::kIo, done.error().message);
}

}  // namespace

Result<std::shared_ptr<const BackupReader>> BackupReader::open(Task& task, Shard& shard,
                                                               const RestoreRecord& what) {
  const auto bucket = TRY(shard.buckets().open(task, what.source));
  const Instant deadline = shard.broker().runtime().now() + kStepTime;
  Manifest found = TRY(read_manifest(task, *bucket, what.archive, what.backup, deadline));
  leave_out_purged(found, what.purged);
  return std::make_shared<const BackupReader>(shard, what, std::move(found));
}

BackupReader::BackupReader(Shard& shard, const RestoreRecord& what, Manifest manifest)
    : shard_(shard), source_(what.source), archive_(what.archive), manifest_(std::move(manifest)) {
  std::set<TopicId> uploaded;
  for (const TierTopic& topic : manifest_.topics)
    if (topic.is_uploaded) uploaded.insert(topic.id);
  for (size_t i = 0; i < manifest_.partitions.size(); ++i)
    if (const PartitionKey& key = manifest_.partitions[i].key; uploaded.contains(key.topic))
      entries_[key] = i;
}

const TierPartition& BackupReader::entry(const PartitionKey& key) const {
  return has(key) ? manifest_.partitions[entries_.at(key)] : none_;
}

// A borrower goes on copying after the cut, and its lender may be gone by now.
template <class T>
Result<T> BackupReader::fetch(
    Task& task, const TierPartition& of,
    const std::function<Result<T>(s3::Bucket&, const std::string&)>& get) const {
  const auto bucket = TRY(shard_.buckets().open(task, source_));
  Result<T> own = get(*bucket, folder_of(archive_, of.key));
  if (own || own.error().code != Errc::kNotFound || !of.is_borrowing) return own;
  const auto lender = TRY(shard_.buckets().open(task, of.source.empty() ? source_ : of.source));
  return get(*lender, of.source_folder);
}

FooterSource BackupReader::footers(Task& task, const TierPartition& of) const {
  using Shared = std::shared_ptr<const Footer>;
  return [&, this, kept = std::vector<Shared>()](const ObjectId& id) mutable -> Result<Shared> {
    for (const Shared& footer : kept)
      if (footer->id == id) return footer;
    const Instant deadline = shard_.broker().runtime().now() + kStepTime;
    Footer found = TRY(fetch<Footer>(task, of, [&](s3::Bucket& bucket, const std::string& folder) {
      return read_footer(task, bucket, folder, of.line, id, deadline);
    }));
    if (kept.size() == kKeptFootersMax) kept.clear();
    return kept.emplace_back(std::make_shared<const Footer>(std::move(found)));
  };
}

Result<> BackupReader::read(Task& task, const TierPartition& of, Offset from,
                            const Visit& visit) const {
  if (from >= of.end) return {};
  if (of.start >= of.end) return visit(empty_batch_before(of.end, 0));
  const FooterSource footer_of = footers(task, of);
  const auto newest = TRY(footer_of(of.newest));
  for (Offset at = std::max(from, of.start); at < of.end;) {
    const TierRow row = TRY(find_row(newest->rows, at, footer_of));
    const auto footer = TRY(footer_of(row.object));
    const std::string key = folder_of(archive_, of.key) + name_of(of.line, row.object);
    std::vector<Block> blocks;
    for (const Block& block : footer->blocks)
      if (block.end > at && block.base < of.end && blocks.size() < kReadBlocksMax)
        blocks.push_back(block);
    if (blocks.empty())
      return fail(Errc::kCorrupt, fmt::format("{} lacks offset {}", key, at.value));
    const ByteCount first = blocks.front().position;
    const ByteCount size = blocks.back().position + blocks.back().size_bytes - first;
    const std::shared_ptr<void> memory = TRY(shard_.reserve(task, size));
    const s3::Part got =
        TRY(fetch<s3::Part>(task, of, [&](s3::Bucket& bucket, const std::string& folder) {
          return bucket.get(task, folder + name_of(of.line, row.object), first, size,
                            shard_.broker().runtime().now() + kStepTime);
        }));
    if (got.bytes.size() != size) return fail(Errc::kCorrupt, key + " is too short");
    for (const Block& block : blocks) {
      const Slice bytes = got.bytes.sub(block.position - first, block.size_bytes);
      const Result<Offset> next = visit_block(block, bytes, at, of.end, visit);
      if (!next) return fail(next.error(), key);
      at = *next;
    }
  }
  return {};
}

// A later object would show a transaction as committed that the promotion has to abort (I-O3).
Result<TierState> BackupReader::borrowable(Task& task, const TierPartition& of) const {
  Offset end = std::min(of.last_stable, of.end);
  // A table can borrow from only one folder.
  if (end <= of.start || of.is_borrowing) return TierState{};
  const FooterSource footer_of = footers(task, of);
  const auto newest = TRY(footer_of(of.newest));
  if (end < of.newest.end) end = TRY(find_row(newest->rows, end, footer_of)).base;
  if (end <= of.start) return TierState{};
  const TierRow last = TRY(find_row(newest->rows, Offset(end.value - 1), footer_of));
  const auto footer = TRY(footer_of(last.object));
  return TierState{.line = of.line,
                   .generation = of.generation,
                   .compacted_end = std::min(of.compacted_end, end),
                   .began_ms = manifest_.backup.time.ms,
                   .rows = footer->rows,
                   .local_start = end,
                   .borrowed_end = end,
                   .source = source_,
                   .source_folder = folder_of(archive_, of.key)};
}

Result<> fill_partition(Task& task, BrokerContext& broker, const BackupReader& backup,
                        const TierPartition& of, const PartitionKey& key) {
  Runtime& runtime = broker.runtime();
  const auto filler = mirror::PartitionFiller::open(broker, key, CopyOrigin::kBackup);
  if (!filler) return fail(Errc::kBusy);
  Partition* partition = TRY(unless_fault(filler->partition()));
  TierState table;
  if (const auto begun = partition->tiering().applied())
    table = *begun;
  else if (partition->config().is_tiered && partition->view().log_end <= of.start)
    table = TRY(backup.borrowable(task, of));
  partition = TRY(unless_fault(filler->partition()));
  if (table.borrowed_end > Offset(0) && partition->view().log_end <= table.borrowed_end) {
    runtime.note(kNoteRestoreBorrow, [&](Note& note) {
      note.says("borrows the objects of {} below offset {}", key.text(), table.borrowed_end.value)
          .about(subject::offsets(key.text(), of.start.value, table.borrowed_end.value - 1));
    });
    TRY(partition->tiering().borrow(task, filler->term(), table, of.start,
                                    runtime.now() + kStepTime));
    partition = TRY(unless_fault(filler->partition()));
  }
  // Other partitions get their turn meanwhile.
  const Instant until = runtime.now() + drawn_limit(runtime, "tier.restore_turn", 5_s, 10_ms);
  TRY(backup.read(task, of, partition->view().log_end, [&](const Slice& batches) -> Result<> {
    TRY(unless_fault(filler->append(task, batches, until)));
    if (runtime.now() >= until) return fail(Errc::kBusy);
    return {};
  }));
  TRY(unless_fault(filler->set_start(task, of.start, runtime.now() + kStepTime)));
  return {};
}

}  // namespace taffrail::tier::restore
