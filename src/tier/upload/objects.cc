// How a partition's records become objects, and how its table is checked and recovered.
#include <fmt/core.h>

#include "controller/image/rewinds.h"
#include "runtime/entropy.h"
#include "storage/compaction/compacted_file.h"
#include "tier/backup/steward.h"
#include "tier/bucket/garbled.h"
#include "tier/cold/damage.h"
#include "tier/upload/job.h"

namespace taffrail::tier {
namespace {

const NoteKind kNoteTierPut("tier.put");
const NoteKind kNoteTierTrim("tier.trim");

constexpr size_t kPutsOfPartitionMax = 4;
constexpr Duration kUploadStepMax = 20_s;
/// A drop that takes longer to find its objects leaves the rest to the next one.
constexpr Duration kDropSearchTime = 5_s;
/// A PUT gets the time that it takes at this rate, too. Its first attempt may use a fifth of that.
constexpr ByteCount kSlowestPutBytesPerMs = 50;

// A smaller object gets none, and frees the idle ones, whose memory it has reserved.
Slice buffer_for_object(UploadContext& context, ByteCount size_bytes) {
  if (size_bytes < context.shard.broker().config().tier.object_bytes) {
    context.free_idle_buffers();
    return {};
  }
  const auto idle = std::ranges::find_if(context.buffers, &Slice::unique);
  if (idle != context.buffers.end()) return *idle;
  const ByteCount with_footer = size_bytes + size_bytes / 64;
  return context.buffers.emplace_back(Slice::make(with_footer, [](MutableBytes) {}));
}

}  // namespace

int64_t compacted_at_ms(const Log& log) {
  return log.compacted() ? log.compacted()->state().compacted_at_ms : 0;
}

Result<> UploadContext::pace(Task& task, ByteCount size_bytes) {
  Runtime& runtime = shard.broker().runtime();
  // The rate may be raised meanwhile.
  while (runtime.now() < sends_from)
    TRY(runtime.sleep_until(task, std::min(sends_from, runtime.now() + 1_s)));
  sends_from = runtime.now() + 1_s * static_cast<int64_t>(size_bytes) / bytes_per_second;
  return {};
}

Instant UploadContext::deadline_of_put(ByteCount size_bytes) const {
  return shard.broker().runtime().now() + kUploadStepMax +
         Duration::from_ms(static_cast<int64_t>(size_bytes / kSlowestPutBytesPerMs));
}

Instant UploadJob::deadline() const { return runtime_.now() + kUploadStepMax; }

uint64_t UploadJob::draw() {
  const std::string bytes = runtime_.entropy().bytes(8);
  return ByteReader(as_bytes(bytes)).u64() % (kTailBits - 1) + 1;
}

// The floor keeps the number above those that an unclean election has forgotten.
TierState UploadJob::next_generation(const Partition& partition) const {
  const Log& log = partition.log();
  const WallTime now = broker_.shard_clearances().agreed_time();
  TierState table = *partition.tiering().applied();
  table.generation = std::max(table.generation + 1, wide_floor(now));
  table.compacted_end = log.compacted() ? log.prefix_offset() : Offset(0);
  table.began_ms = std::max(now.ms, compacted_at_ms(log));
  table.rows.clear();
  return table;
}

Result<std::shared_ptr<s3::Bucket>> UploadJob::own_bucket(Task& task) {
  return context_.shard.buckets().own(task, runtime_.now() - 60_s, deadline());
}

Result<std::pair<std::shared_ptr<s3::Bucket>, std::string>> UploadJob::place_of(
    Task& task, const TierState& table, const ObjectId& id) {
  const bool is_borrowed = table.copied_end < id.end && id.end <= table.borrowed_end;
  const auto bucket =
      TRY(is_borrowed ? context_.shard.buckets().open(task, table.source) : own_bucket(task));
  return std::pair(bucket, is_borrowed ? table.source_folder : folder_of(archive_, key_));
}

FooterSource UploadJob::footers_of(Task& task, const TierState& table) {
  return [this, &task, &table](const ObjectId& id) -> Result<std::shared_ptr<const Footer>> {
    const auto place = place_of(task, table, id);
    // Such an error says nothing about the object.
    if (!place) return fail(Errc::kUnavailable, place.error());
    const auto read = [&] {
      return read_footer(task, *place->first, place->second, table.line, id, deadline());
    };
    return std::make_shared<const Footer>(TRY(unless_garbled(read)));
  };
}

// --- The table of a new leader.

// Each later check records it again.
void UploadJob::note_damage(Task& task, Offset at, const Error& error) {
  damaged_at_ = at;
  damage_ = error.text();
  (void)record_damage(task, broker_, {key_, at, at + 1});
}

// After an unclean election the table may be older than a removal. The copier of a restore checks
// the objects that are still borrowed.
Result<> UploadJob::check(Task& task) {
  // The job of an earlier archive may have proposed a table that is not applied yet.
  TRY(TRY(led())->tiering().change(task, term_, [](TierState&) { return Result<>(); }, deadline()));
  const Partition* partition = TRY(led());
  const auto table = partition->tiering().applied();
  const Offset start = partition->view().log_start;
  const Offset first =
      table->copied_end < table->borrowed_end ? std::max(start, table->borrowed_end) : start;
  const Offset end = std::max(table->uploaded_end(), partition->tiering().local_start());
  const FooterSource footers = footers_of(task, *table);
  Offset at;
  const auto look_up = [&](Offset offset) -> Result<> {
    at = offset;
    const bool is_final = runtime_.now() >= late_until();
    const TierRow row = TRY(find_row(table->rows, offset, footers));
    if (const Result<> held = TRY(footers(row.object))->check_holds(first); !held) {
      at = std::max(first, row.base);
      return held;
    }
    if (is_final && row.end >= doubted_end_) doubted_end_ = std::min(doubted_end_, row.base);
    return {};
  };
  // An object that was the last one stays damaged when others follow it.
  Result<> found;
  for (const Offset offset : {damaged_at_, end - 1, first})
    if (found && first <= offset && offset < end) found = look_up(offset);
  // Once the removals of a lost history have landed, each object that they may have hit is sought.
  if (const Instant now = runtime_.now(); now >= late_until()) {
    while (found && doubted_end_ > first && runtime_.now() < now + kDropSearchTime)
      found = look_up(doubted_end_ - 1);
    if (doubted_end_ <= first) doubted_end_ = Offset(0);
  }
  if (!found && (!means_damage(found.error()) || TRY(led())->view().log_start != start))
    return found;
  // Nothing is lost in a new archive, which no backup and no cold record depends on yet.
  if (!found && backup::usable_backups(broker_.controller().image()).empty() &&
      !TRY(led())->tiering().has_cold_records())
    return trim(task);
  is_checked_ = true;
  damaged_at_ = kNoOffset;
  damage_.clear();
  if (!found || may_lose_objects(*TRY(led()))) postpone_checks();
  if (!found) note_damage(task, at, found.error());
  return {};
}

// Returns an offset up to `wanted` below which the bucket still has the local records. Their upload
// may be days old.
Result<Offset> UploadJob::find_objects(Task& task, Offset wanted) {
  const auto table = TRY(led())->tiering().applied();
  Offset found = TRY(led())->tiering().local_start();
  const FooterSource footers = footers_of(task, *table);
  std::deque<TierRow> rows(table->rows.begin(), table->rows.end());
  const auto visit = [&](const TierRow& row) -> Result<> {
    if (row.level > 0) {
      const std::vector<TierRow> below = TRY(unfold_row(row, footers));
      rows.insert(rows.begin(), below.begin(), below.end());
      return {};
    }
    TRY(TRY(footers(row.object))->check_holds(found));
    found = row.end;
    return {};
  };
  const Instant end = runtime_.now() + kDropSearchTime;
  while (!rows.empty() && found < wanted) {
    if (runtime_.now() >= end && TRY(led())->tiering().droppable(found)) break;
    const TierRow row = rows.front();
    rows.pop_front();
    const Result<> seen = row.end > found ? visit(row) : Result<>();
    if (!seen && means_damage(seen.error()) && TRY(led())->view().log_start <= found)
      note_damage(task, found, seen.error());
    if (!seen) return std::unexpected(seen.error());
  }
  return std::min(wanted, found);
}

// Only the rows below the local start are sure to describe this log. The object that holds that
// offset is uploaded again without its later batches.
Result<> UploadJob::trim(Task& task) {
  const Partition* partition = TRY(led());
  const Offset end = partition->tiering().local_start();
  runtime_.note(kNoteTierTrim, [&](Note& note) {
    note.says("distrusts its table of {} from offset {} on", key_.text(), end.value)
        .about(subject::log(key_.text()));
  });
  if (!partition->tiering().has_cold_records())
    return commit(task, next_generation(*partition), /*settles=*/true);
  TierState table = *partition->tiering().applied();
  const FooterSource footers = footers_of(task, table);
  const TierRow row = TRY(find_row(table.rows, end - 1, footers));
  const std::shared_ptr<const Footer> footer = TRY(footers(row.object));
  table.rows = footer->rows;
  if (row.end == end) return commit(task, table, /*settles=*/true);
  TRY(footer->check_holds(end - 1));
  const auto memory = TRY(context_.shard.reserve(task, footer->object_bytes));
  const auto [bucket, folder] = TRY(place_of(task, table, row.object));
  ObjectWriter object(row.base, broker_.config().tier.block_bytes, footer->object_bytes,
                      WallTime{row.aged_from_ms});
  object.begin_at(footer->first());
  for (const Block& block : footer->blocks) {
    const Slice stored = TRY(read_blocks(task, *bucket, folder, table.line, row.object, block,
                                         block.size_bytes, deadline()));
    for (const Slice& bytes : TRY(split_block(block, stored)))
      if (object.end() < end) TRY(object.add(TRY(BatchView::parse(bytes))));
  }
  table.rows.pop_back();
  Slice bytes = object.finish(table, draw(), footer->aborted);
  TRY(put(task, table, std::move(bytes)));
  return commit(task, table, /*settles=*/true);
}

// --- Uploads.

Result<> UploadJob::upload(Task& task) {
  if (refusal_ && !context_.refused.admit(runtime_.now(), context_.pause(), refused_at_))
    return std::unexpected(*refusal_);
  TRY(own_bucket(task));
  // A partition that has lost its state must never touch its former objects.
  const auto draw_line = [this](TierState& state) -> Result<> {
    if (state.line == 0) state.line = draw();
    return {};
  };
  TRY(TRY(led())->tiering().change(task, term_, draw_line, deadline()));
  if (has_waiting_records(*TRY(led()))) TRY(upload_stable(task));
  return needs_tail(*TRY(led())) ? upload_tail(task) : Result<>();
}

Result<> UploadJob::upload_stable(Task& task) {
  const Partition* partition = TRY(led());
  TierState table = *partition->tiering().applied();
  Offset commits_from;
  if (needs_generation(*partition)) {
    // A new generation replaces the table only when it is complete.
    commits_from = std::max(table.uploaded_end(), partition->log().prefix_offset());
    table = next_generation(*partition);
  }
  const Log& log = partition->log();
  file_ = log.compacted();
  if (file_ && table.uploaded_end() < log.prefix_offset())
    table.compacted_end = log.prefix_offset();
  const Result<> sent = send_objects(task, std::move(table), commits_from);
  puts_.join(task);
  file_.reset();
  TRY(led())->tiering().compacts_from = {};
  return sent;
}

// After a failure the later objects are orphans, because their tables name the failed one.
Result<> UploadJob::send_objects(Task& task, TierState table, Offset commits_from) {
  const Partition* partition = TRY(led());
  const bool is_new = table.rows.empty();
  Offset from = is_new ? partition->view().log_start : table.uploaded_end();
  // The part of Tiering::waiting_bytes that is on its way, less what a new generation repeats.
  int64_t taken_bytes =
      is_new ? partition->tiering().waiting_bytes - local_bytes_from(partition->log(), from) : 0;
  int64_t uncommitted_bytes = taken_bytes;
  std::deque<std::shared_ptr<Put>> underway;
  Result<> begun;
  for (int count = 0;;) {
    partition = TRY(led());
    const int64_t waiting_bytes = partition->tiering().waiting_bytes - taken_bytes;
    if (begun && underway.size() < (refusal_ ? 1 : kPutsOfPartitionMax) && may_upload(*partition) &&
        (underway.empty() || !underway.front()->done.is_set()) &&
        (count == 0 || from < commits_from ||
         (count < kObjectsOfTurnMax && needs_object(*partition, from, waiting_bytes)))) {
      const auto next = begin_put(task, table, from, waiting_bytes);
      if (!next) {
        begun = std::unexpected(next.error());
        continue;
      }
      underway.push_back(*next);
      taken_bytes += (*next)->size_bytes;
      from = table.uploaded_end();
      ++count;
      continue;
    }
    if (underway.empty()) return begun;
    const std::shared_ptr<Put> oldest = underway.front();
    // Meanwhile another object may fill.
    if (!oldest->done.wait(task, runtime_.now() + 100_ms) && !task.cancelled()) continue;
    underway.pop_front();
    TRY(oldest->result);
    uncommitted_bytes += oldest->size_bytes;
    if (oldest->table.uploaded_end() < commits_from) continue;
    TRY(commit(task, oldest->table));
    TRY(led())->tiering().waiting_bytes -= uncommitted_bytes;
    taken_bytes -= std::exchange(uncommitted_bytes, 0);
  }
}

Result<std::shared_ptr<UploadJob::Put>> UploadJob::begin_put(Task& task, TierState& table,
                                                             Offset from, int64_t waiting_bytes,
                                                             bool is_of_tail) {
  const TierConfig& config = broker_.config().tier;
  const ByteCount max =
      std::min(config.object_bytes,
               static_cast<ByteCount>(std::max<int64_t>(waiting_bytes, 0)) + config.block_bytes);
  if (from < table.compacted_end) TRY(led())->tiering().compacts_from = runtime_.now() + 10_min;
  auto memory = TRY(context_.shard.reserve(task, max));
  const ReadView view = TRY(led())->view();
  Offset limit = is_of_tail ? view.high_watermark : view.last_stable;
  if (is_copy_stopped(*TRY(led())) && from < bundled_end_) limit = std::min(limit, bundled_end_);
  const bool ends_at_cut = from < cut_ && table.compacted_end <= cut_;
  ObjectWriter object(from, config.block_bytes, max, broker_.shard_clearances().stamp(),
                      buffer_for_object(context_, max));
  TRY(read_log(task, object, ends_at_cut ? std::min(cut_, limit) : limit, max));
  // Deletion and compaction drop aborted ranges, and another compacted file may have forgotten the
  // tombstone of an uploaded value.
  const Partition* partition = TRY(led());
  const Log& log = partition->log();
  if (from < partition->tiering().local_start() ||
      (from < log.prefix_offset() && log.compacted() != file_))
    return fail(Errc::kBusy, "retention or compaction has overtaken the upload");
  fold_rows(table.rows, config.fold_rows);
  const auto made = std::make_shared<Put>();
  made->size_bytes = static_cast<int64_t>(object.size_bytes());
  Slice bytes = object.finish(table, draw() | (is_of_tail ? kTailBits : 0),
                              partition->producer_table().aborted());
  made->table = table;
  runtime_.spawn(
      puts_, "tier/put",
      [this, made, bytes = std::move(bytes), memory = std::move(memory)](Task& t) mutable {
        const std::shared_ptr<void> reserved = std::move(memory);
        made->result = put(t, made->table, std::move(bytes));
        made->done.set();
      });
  return made;
}

Result<> UploadJob::read_log(Task& task, ObjectWriter& object, Offset end, ByteCount max) {
  const Sweep sweep(task);
  Background background(task);
  for (; object.end() < end && object.size_bytes() < max; give_way(task)) {
    Partition* partition = TRY(led());
    background.set_behind(std::cmp_greater(partition->tiering().waiting_bytes,
                                           2 * broker_.config().tier.object_bytes));
    const std::shared_ptr<void> held = partition->hold();
    const auto batches = partition->log().read_batches(
        task, object.end(), end, std::min(256_KiB, max - object.size_bytes()));
    if (!batches) return fail(batches.error(), "cannot read the local log");
    if (batches->empty()) break;
    for (const Slice& bytes : *batches) {
      if (object.size_bytes() > 0 && object.size_bytes() + bytes.size() > max) return {};
      const BatchView batch = TRY(BatchView::parse(bytes));
      if (batch.base_offset() > std::max(object.end(), partition->log().prefix_offset()))
        return fail(Errc::kCorrupt,
                    fmt::format("the local log lacks offset {}", object.end().value));
      TRY(object.add(batch));
    }
  }
  if (object.size_bytes() > 0) return {};
  cut_ = {};  // It may stem from before an unclean election.
  return fail(Errc::kBusy, fmt::format("no stable batch begins at offset {}", object.end().value));
}

Result<> UploadJob::put(Task& task, const TierState& table, Slice bytes) {
  const TierRow& row = table.rows.back();
  const ByteCount size = bytes.size();
  TRY(context_.pace(task, size));
  const std::shared_ptr<s3::Bucket> bucket = TRY(own_bucket(task));
  const std::string folder = folder_of(archive_, key_);
  const std::string name = name_of(table.line, row.object);
  TRY(led());
  runtime_.note(kNoteTierPut, [&](Note& note) {
    note.says("uploads offsets {} to {} of {} as {}", row.base.value, row.end.value - 1,
              key_.text(), name)
        .about(subject::offsets(key_.text(), row.base.value, row.end.value - 1));
  });
  const Result<> sent =
      bucket->put(task, folder + name, std::move(bytes), context_.deadline_of_put(size));
  if (sent && std::exchange(refusal_, std::nullopt)) context_.refused = {};
  if (!sent && sent.error().code == Errc::kRefused) {
    refusal_ = sent.error();
    refused_at_ = runtime_.now();
  }
  TRY(sent);
  TRY(read_footer(task, *bucket, folder, table.line, row.object, deadline()));
  context_.uploaded_bytes += size;
  return {};
}

Result<> UploadJob::commit(Task& task, const TierState& table, bool settles) {
  Tiering& tiering = TRY(led())->tiering();
  if (settles) tail_.reset();  // It may list objects that are now distrusted.
  bool is_new = false;
  const auto edit = [&](TierState& state) -> Result<> {
    // I-O1: a drop that had timed out may have been committed since `table` was made.
    const bool keeps_cold =
        state.generation == table.generation && table.uploaded_end() >= tiering.local_start();
    if (state.line != table.line || (tiering.has_cold_records() && !keeps_cold))
      return fail(Errc::kBusy, "the partition's table has changed");
    is_new = state.generation != table.generation;
    state.generation = table.generation;
    state.compacted_end = table.compacted_end;
    state.began_ms = table.began_ms;
    state.rows = table.rows;
    return {};
  };
  Result<> done = settles ? tiering.settle(task, term_, edit, deadline())
                          : tiering.change(task, term_, edit, deadline());
  if (settles) is_counted_ = false;
  if (done) bundle_cost_ = 0;
  if (done && (settles || is_new)) is_renewed_ = true;
  // I-O3: until the new table is applied, a backup would be given the damaged one.
  if (done && is_new) {
    damage_.clear();
    is_checked_ = true;
  }
  return done;
}

}  // namespace taffrail::tier
