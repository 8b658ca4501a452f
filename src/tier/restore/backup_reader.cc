#include "tier/restore/backup_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "mirror/fill/partition_filler.h"
#include "record/builder.h"
#include "record/control.h"
#include "runtime/limit.h"
#include "tier/bucket/garbled.h"
#include "tier/cold/damage.h"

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

// A gap may have swallowed a marker, and a later one would then decide the transaction. So the
// transactions before a gap get the outcomes that their footer knows.
Result<Slice> without_transactions(const Slice& batches, const Footer& footer) {
  ByteWriter out;
  for (BatchWalk walk(batches.view()); const std::optional<BatchView> batch = TRY(walk.next());) {
    const auto aborts_it = [&](const AbortedRange& range) {
      return range.producer == batch->producer_id() && range.first < batch->next_offset() &&
             batch->base_offset() <= range.marker;
    };
    if (!batch->is_transactional())
      out.bytes(batch->bytes());
    else if (batch->is_control() || std::ranges::any_of(footer.aborted.all(), aborts_it))
      out.bytes(empty_batch_before(batch->next_offset(), batch->max_timestamp()).view());
    else
      out.bytes(without_transaction(*batch).view());
  }
  return Slice(out.view());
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

/// Finds the objects of one partition, for one reader.
class BackupReader::Finder {
 public:
  /// From `next` on, find() gives another result. Without a footer, no object holds the offsets
  /// before that.
  struct Found {
    std::shared_ptr<const Footer> footer;
    Offset next = {};
    Error why = {};
    Slice bytes = {};  ///< The whole object, if it is a part of a bundle.
  };

  Finder(Task& task, const BackupReader& backup, const TierPartition& of, bool may_search)
      : task_(task), backup_(backup), of_(of), may_search_(may_search) {}

  Result<Found> find(Offset at) {
    if (at >= of_.unbundled_end()) return find_part();
    Found found = TRY(find_object(at));
    // A part begins with a whole batch, so no other object is read beyond its base.
    found.next = std::min(found.next, of_.unbundled_end());
    return found;
  }

  /// Visits up to `most` blocks of the object, from `from` on and below `end`. Returns their end.
  Result<Offset> read(const Found& object, Offset from, Offset end, size_t most,
                      const Visit& visit) const;

  std::optional<Error> table_loss;

 private:
  Result<Found> find_part() const {
    const auto bucket = TRY(backup_.shard_.buckets().open(task_, backup_.source_));
    const std::string key = bundle_key(backup_.archive_, of_.part.bundle);
    const auto read = [&]() -> Result<Found> {
      const s3::Part got = TRY(bucket->get(task_, key, static_cast<ByteCount>(of_.part.position),
                                           static_cast<ByteCount>(of_.part.size_bytes), soon()));
      const Result<Footer> footer = parse_object(got.bytes);
      if (!footer) return fail(footer.error(), key);
      if (footer->line != of_.line || footer->first() != of_.part.base || footer->id.end != of_.end)
        return fail(Errc::kCorrupt, key + " holds other records");
      return Found{std::make_shared<const Footer>(*footer), of_.end, {}, got.bytes};
    };
    Result<Found> found = unless_garbled(read);
    if (found || !means_damage(found.error())) return found;
    return Found{nullptr, of_.end, found.error()};
  }

  Result<Found> find_object(Offset at) {
    const Result<TierRow> row = row_of(at);
    if (!row && may_search_ && means_damage(row.error())) {
      table_loss = row.error();
      return search(at);
    }
    if (!row) return std::unexpected(row.error());
    const auto footer = footers_(row->object);
    if (footer) return found_in(*footer, at, of_.end);
    if (!means_damage(footer.error())) return std::unexpected(footer.error());
    return Found{nullptr, row->end, footer.error()};
  }

  static Found found_in(const std::shared_ptr<const Footer>& footer, Offset at, Offset next) {
    const Result<> held = footer->check_holds(at);
    return held ? Found{footer, next}
                : Found{nullptr, std::min(footer->first(), next), held.error()};
  }

  Instant soon() const { return backup_.shard_.broker().runtime().now() + kStepTime; }

  Result<TierRow> row_of(Offset at) {
    if (!newest_) newest_ = footers_(of_.newest);
    if (!*newest_) return std::unexpected(newest_->error());
    return find_row(newest_->value()->rows, at, footers_);
  }

  // The footer of a tail does not know the outcomes of its transactions. An interrupted upload
  // leaves objects that overlap those of the next, so one that ends later may begin earlier.
  Result<Found> search(Offset at) {
    constexpr size_t kOverlappingMax = 64;
    if (!listed_) TRY(list());
    Offset next = of_.end;
    size_t passed = 0;
    for (auto id = std::ranges::upper_bound(*listed_, at, {}, &ObjectId::end);
         id != listed_->end() && passed < kOverlappingMax; ++id) {
      const auto footer = footers_(*id);
      if (!footer && means_damage(footer.error())) continue;
      const Offset base = TRY(footer)->rows.back().base;
      if (base <= at) return found_in(*footer, at, next);
      next = std::min(next, base);
      ++passed;
    }
    return Found{nullptr, next, *table_loss};
  }

  Result<> list() {
    const auto bucket = TRY(backup_.shard_.buckets().open(task_, backup_.source_));
    std::string prefix = folder_of(backup_.archive_, of_.key) + name_of(of_.line, of_.newest);
    prefix.resize(prefix.find('-', prefix.rfind('/')));
    std::vector<ObjectId> ids;
    for (const std::string& name : TRY(bucket->keys(task_, prefix, [this] { return soon(); })))
      if (const auto key = parse_key(name); key && !is_tail(key->id)) ids.push_back(key->id);
    std::ranges::stable_sort(ids, {}, &ObjectId::end);
    listed_ = std::move(ids);
    return {};
  }

  Task& task_;
  const BackupReader& backup_;
  const TierPartition& of_;
  const bool may_search_;  ///< Objects may be found by their names if the table is lost.
  const FooterSource footers_ = backup_.footers(task_, of_);
  std::optional<Result<std::shared_ptr<const Footer>>> newest_;
  std::optional<std::vector<ObjectId>> listed_;
};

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
  for (const SkippedRange& one : skipped_ranges(what))
    gaps_[{one.topic, one.partition}].push_back({one.from, one.end});
}

std::vector<Gap> BackupReader::gaps(const PartitionKey& key) const {
  const auto found = gaps_.empty() ? gaps_.end() : gaps_.find({key.topic.text(), key.partition});
  return found == gaps_.end() ? std::vector<Gap>() : found->second;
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
    const auto get = [&](s3::Bucket& bucket, const std::string& folder) {
      return read_footer(task, bucket, folder, of.line, id,
                         shard_.broker().runtime().now() + kStepTime);
    };
    Footer found = TRY(unless_garbled([&] { return fetch<Footer>(task, of, get); }));
    if (kept.size() == kKeptFootersMax) kept.clear();
    return kept.emplace_back(std::make_shared<const Footer>(std::move(found)));
  };
}

Result<Offset> BackupReader::Finder::read(const Found& object, Offset from, Offset end, size_t most,
                                          const Visit& visit) const {
  const Footer& footer = *object.footer;
  end = std::min(end, object.next);
  const std::string key = folder_of(backup_.archive_, of_.key) + footer.name();
  std::vector<Block> blocks;
  for (const Block& block : footer.blocks)
    if (block.end > from && block.base < end && blocks.size() < most) blocks.push_back(block);
  if (blocks.empty())
    return fail(Errc::kCorrupt, fmt::format("{} lacks offset {}", key, from.value));
  const ByteCount first = blocks.front().position;
  const ByteCount size = blocks.back().position + blocks.back().size_bytes - first;
  const std::shared_ptr<void> memory = TRY(backup_.shard_.reserve(task_, size));
  const auto get = [&](s3::Bucket& bucket, const std::string& folder) {
    return read_blocks(task_, bucket, folder, of_.line, footer.id, blocks.front(), size, soon());
  };
  const Slice got = object.bytes.empty() ? TRY(backup_.fetch<Slice>(task_, of_, get))
                                         : object.bytes.sub(first, size);
  if (got.size() != size) return fail(Errc::kCorrupt, key + " is too short");
  for (const Block& block : blocks) {
    const Slice bytes = got.sub(block.position - first, block.size_bytes);
    const Result<Offset> next = visit_block(block, bytes, from, end, visit);
    if (!next) return fail(next.error(), key);
    from = *next;
  }
  return from;
}

Result<> BackupReader::read(Task& task, const TierPartition& of, Offset from,
                            const Visit& visit) const {
  if (from >= of.end) return {};
  if (of.start >= of.end) return visit(empty_batch_before(of.end, 0));
  const std::vector<Gap> skipped = gaps(of.key);
  Finder finder(task, *this, of, /*may_search=*/!skipped.empty());
  for (Offset at = std::max(from, of.start); at < of.end;) {
    Offset gap_end = at;
    Offset next_gap = of.end;
    for (const Gap& gap : skipped)
      if (gap.from <= at)
        gap_end = std::max(gap_end, std::min(gap.end, of.end));
      else if (gap.from < gap.end)
        next_gap = std::min(next_gap, gap.from);
    if (gap_end > at) {
      TRY(visit(empty_batch_before(at = gap_end, manifest_.backup.time.ms)));
      continue;
    }
    const Finder::Found found = TRY(finder.find(at));
    if (found.footer == nullptr) return std::unexpected(found.why);
    const Visit resolving = [&](const Slice& batches) -> Result<> {
      return visit(TRY(without_transactions(batches, *found.footer)));
    };
    at = TRY(
        finder.read(found, at, next_gap, kReadBlocksMax, next_gap < of.end ? resolving : visit));
  }
  return {};
}

Result<> BackupReader::verify(Task& task, const TierPartition& of, Offset& at,
                              const std::function<bool()>& goes_on, std::vector<Gap>& found) const {
  Finder finder(task, *this, of, /*may_search=*/true);
  Offset torn_end;
  // Objects that are found by their names may stem from two histories, whose batches overlap.
  const Visit check = [&](const Slice& batches) -> Result<> {
    const BatchView first = *BatchView::of(batches);
    if (!finder.table_loss || at == of.start || first.base_offset() >= at) return {};
    torn_end = first.next_offset();
    return fail(Errc::kCorrupt, "a batch overlaps the last one of the object before it");
  };
  at = std::max(at, of.start);
  for (bool has_table = true; at < of.end && goes_on();) {
    Finder::Found object = TRY(finder.find(at));
    if (finder.table_loss && std::exchange(has_table, false))
      found.insert(found.begin(), {of.start, of.start, finder.table_loss->message});
    if (const auto footer = object.footer) {
      Result<Offset> next = finder.read(object, at, of.end, kReadBlocksMax, check);
      if (!next && means_damage(next.error()))
        next = unless_garbled([&] { return finder.read(object, at, of.end, 1, check); });
      if (next || !means_damage(next.error())) {
        at = TRY(next);
        continue;
      }
      const auto block = std::ranges::upper_bound(footer->blocks, at, {}, &Block::end);
      const Offset end = torn_end > at                   ? torn_end
                         : block == footer->blocks.end() ? of.end
                                                         : block->end;
      object = {nullptr, std::min(end, object.next), next.error()};
    }
    Gap gap{at, std::min(object.next, of.end), object.why.message};
    // No footer tells which transactions were open at the cut, so those from there on need all
    // their markers.
    if (gap.end > of.last_stable) gap = {std::min(at, of.last_stable), of.end, gap.why};
    at = gap.end;
    if (!found.empty() && found.back().from < found.back().end && found.back().end >= gap.from)
      found.back() = {std::min(found.back().from, gap.from), gap.end, found.back().why};
    else
      found.push_back(std::move(gap));
  }
  return {};
}

// A later object would show a transaction as committed that the promotion has to abort (I-O3).
Result<TierState> BackupReader::borrowable(Task& task, const TierPartition& of) const {
  Offset end = std::min(of.last_stable, of.unbundled_end());
  // A table can borrow from only one folder, and has no gaps.
  if (end <= of.start || of.is_borrowing || !gaps(of.key).empty()) return TierState{};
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
