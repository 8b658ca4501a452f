#include "storage/segment/data_files.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/random.h"
#include "runtime/limit.h"
#include "storage/read_damaged.h"

namespace taffrail {

Result<> DataFiles::load(Task& task, uint64_t start) {
  // Files move between shards, so each start of each shard counts on from a number of its own.
  const auto time = static_cast<uint64_t>(runtime_.wall_now().ms);
  next_number_ = (mix64(mix64(start, options_.owner.shard), time) >> 1) + 1;
  const Result<std::vector<std::string>> names = runtime_.disk().list(task, directory_);
  if (!names && names.error().code == Errc::kNotFound) return {};
  for (const std::string& name : TRY(names))
    if (const auto number = parse_data_file_name(name)) {
      files_[*number] = {};
      suspects_.insert(*number);
    }
  return {};
}

std::vector<uint64_t> DataFiles::numbers() const {
  std::vector<uint64_t> all;
  for (const auto& [number, file] : files_) all.push_back(number);
  return all;
}

// --- Writing. ---

Result<> DataFiles::write(Task& task, std::span<Run> runs) {
  CHECK(!writing_, "one write at a time");
  writing_ = true;
  const Result<> written = append(task, runs);
  writing_ = false;
  if (!written || current_end_ >= options_.data_file_bytes) seal();
  if (written) return {};
  rests_until_ = runtime_.now() + options_.full_disk_retry;
  if (written.error().code == Errc::kUnsupported) {
    rests_until_ = Instant::never();
    runtime_.log().info("storage",
                        "data files cannot be used, so large batches are written to the "
                        "write-ahead log and again to segments: {}",
                        written.error().message);
  }
  return written;
}

Result<> DataFiles::append(Task& task, std::span<Run> runs) {
  static constexpr uint8_t kZeros[kDataPage] = {};
  if (current_ == 0) TRY(begin_file(task));
  const std::shared_ptr<File> file = TRY(open(task, current_));
  CHECK(current_end_ % kDataPage == 0, "I-S14 a write shares no page with a durable one");
  ByteWriter headers;
  headers.reserve(runs.size() * kRunHeaderSize);  // `parts` points into it.
  std::vector<ByteView> parts;
  uint64_t end = current_end_;
  const auto pad_to = [&](uint64_t unit) {
    if (end % unit != 0) parts.emplace_back(kZeros, unit - end % unit);
    end = round_up_to(unit, end);
  };
  for (Run& run : runs) {
    DataPlace& place = run.header.batches;
    place = {current_, static_cast<uint32_t>(end + kRunHeaderSize), 0};
    for (const ByteView batch : run.batches) place.size += static_cast<uint32_t>(batch.size());
    encode_run_header(headers, run.header);
    parts.push_back(headers.view().last(kRunHeaderSize));
    parts.insert(parts.end(), run.batches.begin(), run.batches.end());
    end = place.end();
    pad_to(kRunHeaderSize);
  }
  pad_to(kDataPage);  // The next write touches no page that holds durable bytes.
  CHECK(end <= UINT32_MAX, "a file and one more group fit in a place");
  TRY(file->write_and_sync(task, current_end_, parts));
  written_bytes_ += end - current_end_;
  current_end_ = end;
  return {};
}

// Blocks that were written before need no journal entry, so a spare is preferred.
Result<> DataFiles::begin_file(Task& task) {
  Disk& disk = runtime_.disk();
  const uint64_t number = next_number_++;
  std::unique_ptr<File> file;
  if (const auto found = std::ranges::find(spares_, true, &Spare::reusable);
      found != spares_.end()) {
    const uint64_t old = found->number;
    CHECK(!contains(old), "I-S14 only a file that nothing names is written again");
    spares_.erase(found);
    // A backup may have made a link to it.
    auto opened = disk.open(task, path_of(old), OpenMode::kWrite);
    if (opened && (*opened)->link_count(task).value_or(0) == 1 &&
        disk.rename(task, path_of(old), path_of(number)))
      file = TRY(disk.open(task, path_of(number), OpenMode::kWrite));
    else
      spares_.push_front({old, /*reusable=*/false, runtime_.now()});
  }
  if (!file) file = TRY(create(task, number));
  TRY(disk.sync_directory(task, directory_));
  file->cache_writes();
  files_[number] = {.handle = nullptr, .inherited = false, .reusable = true};
  keep_open(number, std::move(file));
  current_ = number;
  current_end_ = 0;
  current_since_ = runtime_.now();
  changed_.notify_one();
  return {};
}

Result<std::unique_ptr<File>> DataFiles::create(Task& task, uint64_t number) {
  Disk& disk = runtime_.disk();
  // The last space is the write-ahead log's, which knows when to refuse records.
  const Result<DiskSpace> space = disk.space(task);
  if (space && space->free < 2 * (options_.data_file_bytes + options_.wal_segment_bytes))
    return fail(Errc::kNoSpace, "no space for a data file");
  if (!directory_made_) {
    TRY(disk.make_directory(task, directory_));
    TRY(disk.sync_directory(task, options_.directory));
    directory_made_ = true;
  }
  std::unique_ptr<File> file = TRY(disk.open(task, path_of(number), OpenMode::kCreate));
  // Without holes, one partition that is kept for long would keep the bytes of all others.
  const Result<bool> tried = file->punch(task, 0, kDataPage);
  const Result<> made = !tried && tried.error().code == Errc::kUnsupported
                            ? std::unexpected(tried.error())
                            : file->allocate(task, options_.data_file_bytes);
  if (made) return file;
  file.reset();
  (void)disk.remove(task, path_of(number));  // Or the next start does.
  return std::unexpected(made.error());
}

// The logs hear of the last places only when their frames are written.
void DataFiles::seal() { release_after_checkpoint(std::exchange(current_, 0)); }

void DataFiles::release(uint64_t number) {
  if (number != current_ && contains(number) && suspects_.insert(number).second)
    changed_.notify_one();
}

void DataFiles::release_after_checkpoint(uint64_t number) {
  if (!contains(number)) return;
  files_[number].awaited_checkpoint = checkpoint_;
  release(number);
}

// --- Reading. ---

Result<std::shared_ptr<File>> DataFiles::open(Task& task, uint64_t number) {
  std::unique_ptr<File> opened;
  if (contains(number) && !files_[number].handle)
    opened = TRY(runtime_.disk().open(task, path_of(number), OpenMode::kWrite));
  // The file may have died during the wait, or another fiber may have opened it.
  if (!contains(number)) return fail(Errc::kNotFound, path_of(number));
  if (!files_[number].handle) keep_open(number, std::move(opened));
  return files_[number].handle;
}

// A terabyte is 15,000 files, so only the last ones stay open.
void DataFiles::keep_open(uint64_t number, std::unique_ptr<File> file) {
  constexpr size_t kOpenMax = 32;
  for (size_t left = opened_.size();
       left > 0 && opened_.size() >= drawn_limit(runtime_, "storage.open_files", kOpenMax, 1);
       --left) {
    const auto oldest = files_.find(opened_.front());
    opened_.pop_front();
    if (oldest == files_.end()) continue;
    if (oldest->second.is_held() || oldest->first == current_)
      opened_.push_back(oldest->first);
    else
      oldest->second.handle.reset();
  }
  files_[number].handle = std::move(file);
  opened_.push_back(number);
}

Result<Slice> DataFiles::read(Task& task, const DataPlace& place) {
  const Result<std::shared_ptr<File>> opened = open(task, place.file);
  if (!opened && opened.error().code == Errc::kNotFound) return Slice();
  if (!opened) return std::unexpected(opened.error());
  File& file = **opened;
  // Memory follows what is there, not what a place claims.
  const uint64_t end =
      place.size > 1_MiB ? std::min(place.end(), TRY(file.size(task))) : place.end();
  return end > place.position ? read_damaged(task, file, place.position, end - place.position)
                              : Slice();
}

Result<Slice> DataFiles::read_verified(Task& task, const PlacedBatch& batch) {
  Slice bytes = TRY(read(task, batch.place));
  if (bytes.size() == batch.place.size && crc32c(bytes) == batch.crc) return bytes;
  return fail(Errc::kCorrupt, fmt::format("{} at {}: a batch is missing or damaged",
                                          path_of(batch.place.file), batch.place.position));
}

Result<std::shared_ptr<File>> DataFiles::lend(Task& task, uint64_t number) {
  std::shared_ptr<File> file = TRY(open(task, number));
  files_[number].reusable = false;
  return file;
}

Result<> DataFiles::share(Task& task, uint64_t number, const std::string& directory) {
  Disk& disk = runtime_.disk();
  const std::string path = directory + "/" + data_file_name(number);
  const Result<> linked = disk.link(task, path_of(number), path);
  if (linked || linked.error().code == Errc::kNotFound || linked.error().code == Errc::kExists)
    return {};
  if (linked.error().code != Errc::kUnsupported) return linked;
  if (TRY(disk.exists(task, path))) return {};
  return replace_file(task, disk, path, TRY(read(task, {number, 0, UINT32_MAX})));
}

}  // namespace taffrail
