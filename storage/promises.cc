#include "storage/promises.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "storage/read_damaged.h"
#include "storage/wal/files.h"

namespace taffrail {
namespace {

const NoteKind kNoteJournal("journal.write");

std::string in_shard(const StoreOptions& options, std::string_view name) {
  return fmt::format("{}/{}", options.directory, name);
}

[[gnu::cold]] void describe_promises(Note& note, const StoreOptions& options,
                                     const PromiseBatch& batch) {
  constexpr size_t kListed = 4;
  note.says("writes to the journal of {}", options.directory);
  for (const std::string_view name : kPromiseFiles)
    note.about(subject::file(in_shard(options, name)));
  for (size_t i = 0; i < batch.records.size(); ++i) {
    const auto& [key, promise] = batch.records[i];
    note.about(subject::log(key.text()));
    if (i >= kListed) continue;
    note.text += i == 0 ? ": " : ", ";
    note.text += promise ? fmt::format("term {} of {}", promise->hard.term.value, key.text())
                         : "the deletion of " + key.text();
    if (promise && promise->hard.vote)
      note.text += fmt::format(" with a vote for n{}", promise->hard.vote->node.value);
  }
  if (batch.records.size() > kListed)
    note.text += fmt::format(", and {} more", batch.records.size() - kListed);
}

void apply_record(std::map<PartitionKey, Promise>& logs, const PromiseRecord& record) {
  if (record.promise)
    logs.insert_or_assign(record.key, *record.promise);
  else
    logs.erase(record.key);
}

// A batch goes to the second copy only when the first has it, and the next one to the first only
// when both have. So even a damaged copy may prove that the other one has lost its end.
bool is_complete(const std::array<PromiseScan, 2>& scans, size_t copy) {
  const PromiseScan& scan = scans[copy];
  return !scan.flaw && scan.last_number() + (copy == 0 ? 0 : 1) >= scans[1 - copy].highest_appended;
}

}  // namespace

Result<PromiseScan> scan_promises(Task& task, Disk& disk, const std::string& path,
                                  const std::optional<WalOwner>& owner) {
  constexpr ByteCount kSizeMax = 1_GiB;
  Result<std::unique_ptr<File>> opened = disk.open(task, path, OpenMode::kRead);
  if (!opened && opened.error().code == Errc::kNotFound)
    return PromiseScan{.batches = {}, .flaw = Damage{path, 0, 0, {}, "the file is missing"}};
  const std::unique_ptr<File> file = TRY(std::move(opened));
  const Slice bytes = TRY(read_damaged(task, *file, 0, std::min(TRY(file->size(task)), kSizeMax)));
  return parse_promises(bytes.view(), path, owner);
}

Result<FoundPromises> read_promises(Task& task, Disk& disk, const StoreOptions& options) {
  FoundPromises found;
  found.expected = TRY(disk.exists(task, in_shard(options, kJournaledFile)));
  std::array<PromiseScan, 2> scans;
  for (size_t copy = 0; copy < scans.size(); ++copy) {
    const PromiseScan& scan = scans[copy] =
        TRY(scan_promises(task, disk, in_shard(options, kPromiseFiles[copy]), options.owner));
    found.expected = found.expected || scan.highest_number > 0;
    found.next_batch = std::max(found.next_batch, scan.highest_number + 1);
    if (!scan.batches.empty())
      found.covered = std::max(found.covered, scan.batches.back().batch.covered);
    if (scan.flaw) found.flaws.push_back(*scan.flaw);
  }
  if (!found.expected) found.flaws.clear();
  const auto rank = [&](size_t copy) {
    return std::pair(is_complete(scans, copy), scans[copy].last_number());
  };
  found.best = rank(0) > rank(1) ? 0 : 1;
  found.complete = is_complete(scans, found.best);
  if (!found.complete) return found;
  for (const PromiseScan::Found& one : scans[found.best].batches)
    for (const PromiseRecord& record : one.batch.records) apply_record(found.logs, record);
  // A flawed copy may be one batch ahead. That batch was never reported, and `logs` lacks it.
  found.covered = scans[found.best].batches.back().batch.covered;
  return found;
}

Result<> Promises::start(Task& task, std::map<PartitionKey, Promise> logs,
                         const FoundPromises& found) {
  CHECK(pending_.empty() && wal_.synced() == wal_.last(), "the journal begins behind a synced log");
  Disk& disk = runtime_.disk();
  logs_ = std::move(logs);
  next_batch_ = found.next_batch;
  for (size_t copy = 0; copy < copies_.size(); ++copy)
    copies_[copy] =
        TRY(disk.open(task, in_shard(options_, kPromiseFiles[copy]), OpenMode::kOpenOrCreate));
  // The believed copy must last while the other is overwritten, and a killed process may have left
  // it in the page cache only.
  if (found.complete) TRY(copies_[found.best]->sync(task));
  // A copy that was missing must have a durable name before the other is overwritten.
  if (!found.flaws.empty()) TRY(disk.sync_directory(task, options_.directory));
  TRY(write_anew(task, wal_.synced(), 1 - found.best));
  TRY(disk.open(task, in_shard(options_, kJournaledFile), OpenMode::kOpenOrCreate));
  TRY(disk.sync_directory(task, options_.directory));
  running_ = true;
  runtime_.spawn(scope_, "storage/promises", [this](Task& t) { run(t); });
  return {};
}

void Promises::record(PromiseRecord record) {
  CHECK(wal_.last() > wal_.synced(), "I-S18 a promise belongs to a frame that is on its way");
  pending_.push_back({wal_.last(), std::move(record)});
  wal_.withhold_from(pending_.front().sequence);
}

bool Promises::has_synced_record() const {
  return !pending_.empty() && pending_.front().sequence <= wal_.synced();
}

void Promises::on_synced() {
  const bool moved = due_ == Instant::never() && wal_.synced() > covered_;
  if (moved) due_ = runtime_.now() + options_.journal_sequence_after;
  if (moved || has_synced_record()) work_.notify_one();
}

void Promises::run(Task& task) {
  while (!wal_.failed()) {
    if (!has_synced_record() && !closing_ && runtime_.now() < due_) {
      if (!work_.wait(task, due_) && task.cancelled()) return;
      continue;
    }
    const bool last = closing_;
    if (const Result<> written = catch_up(task); !written) {
      // What found no space at the end was never reported, so nothing is lost with it.
      const Errc code = written.error().code;
      if (code != Errc::kCancelled && code != Errc::kNoSpace) wal_.fail_for_good(written.error());
      return;
    }
    if (last) return;
  }
}

Result<> Promises::catch_up(Task& task) {
  due_ = Instant::never();
  PromiseBatch batch{next_batch_, wal_.synced(), {}};
  if (batch.covered == covered_) return {};
  for (const Pending& pending : pending_) {
    if (pending.sequence > batch.covered) break;
    batch.records.push_back(pending.record);
    apply_record(logs_, pending.record);
  }
  if (!batch.records.empty())
    runtime_.note(kNoteJournal, [&](Note& note) { describe_promises(note, options_, batch); });
  TRY(write_batch(task, batch));
  pending_.erase(pending_.begin(), pending_.begin() + std::ssize(batch.records));
  wal_.withhold_from(pending_.empty() ? Wal::kNothingWithheld : pending_.front().sequence);
  return {};
}

Result<> Promises::write_batch(Task& task, const PromiseBatch& batch) {
  const std::string bytes = encode_promise_batch(file_, end_, batch);
  const auto sectors = static_cast<uint32_t>(bytes.size() / kPromiseSector);
  if (sectors > file_.sectors - end_) return write_anew(task, batch.covered, 0);
  for (size_t copy = 0; copy < copies_.size(); ++copy) TRY(write_copy(task, copy, end_, bytes));
  end_ += sectors;
  ++next_batch_;
  covered_ = batch.covered;
  return {};
}

// The files are overwritten in place, so that terms and votes need no space on a full disk. A crash
// may leave the copy in flight a mixture of two uses, which reads as flawed. The other one is
// whole.
Result<> Promises::write_anew(Task& task, WalSequence covered, size_t first_copy) {
  PromiseBatch batch{next_batch_++, covered, {}};
  for (const auto& [key, promise] : logs_) batch.records.push_back({key, promise});
  file_ = {options_.owner, batch.number, 0};
  end_ = static_cast<uint32_t>(encode_promise_batch(file_, 0, batch).size() / kPromiseSector);
  file_.sectors = TRY(grow(task, end_));
  const std::string bytes =
      encode_promise_batch(file_, 0, batch) + encode_promise_blanks(file_, end_);
  for (const size_t copy : {first_copy, 1 - first_copy}) TRY(write_copy(task, copy, 0, bytes));
  covered_ = covered;
  return {};
}

// Makes both files four times as long as their first batch, or on a full disk just long enough for
// it. Returns how many sectors both have.
Result<uint32_t> Promises::grow(Task& task, uint32_t needed) {
  const auto allocate = [&](uint64_t sectors) -> Result<uint32_t> {
    for (const auto& copy : copies_) TRY(copy->allocate(task, sectors * kPromiseSector));
    return static_cast<uint32_t>(sectors);
  };
  const uint64_t least =
      std::clamp<ByteCount>(options_.wal_first_segment_bytes / 16, 4_KiB, 64_KiB) / kPromiseSector;
  const uint64_t ample = std::max(least, uint64_t{4} * needed);
  const ByteCount there = std::min(TRY(copies_[0]->size(task)), TRY(copies_[1]->size(task)));
  Result<uint32_t> grown = allocate(ample);
  while (!grown && grown.error().code == Errc::kNoSpace) {
    grown = allocate(std::clamp<uint64_t>(there / kPromiseSector, needed, ample));
    if (grown || grown.error().code != Errc::kNoSpace) break;
    // The deletions that would free space may be waiting for this very batch.
    if (!TRY(wal_.files().give_up_reserve(task, 2 * needed * kPromiseSector)))
      TRY(await_space(task, grown.error()));
  }
  return grown;
}

// A copy-on-write file system needs space even to overwrite, so the same bytes are tried again.
Result<> Promises::write_copy(Task& task, size_t copy, uint32_t at, std::string_view bytes) {
  const ByteView part = as_bytes(bytes);
  for (;;) {
    const Result<> written =
        copies_[copy]->write_and_sync(task, at * kPromiseSector, std::span(&part, 1));
    if (written) return {};
    if (written.error().code != Errc::kNoSpace)
      return fail(written.error(), in_shard(options_, kPromiseFiles[copy]));
    if (running_ || !TRY(wal_.files().give_up_reserve(task, bytes.size())))
      TRY(await_space(task, written.error()));
  }
}

// A start and a stop do not wait for space.
Result<> Promises::await_space(Task& task, const Error& full) {
  if (closing_ || !running_) return std::unexpected(full);
  wal_.files().note_disk_full(full);
  return runtime_.sleep_for(task, options_.full_disk_retry);
}

void Promises::close(Task& task) {
  closing_ = true;
  work_.notify_all();
  scope_.join(task);
}

}  // namespace taffrail
