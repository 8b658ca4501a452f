#include "storage/segment/reclaimer.h"

#include <algorithm>

#include "base/check.h"
#include "storage/checkpointer.h"
#include "storage/log/parts.h"
#include "storage/shrink.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteDataReclaim("data.reclaim");
const NoteKind kNoteDataPunch("data.punch");
const NoteKind kNoteDataDelete("data.delete");

}  // namespace

Reclaimer::Reclaimer(Store& store, Runtime& runtime)
    : store_(store), data_(store.data_files()), runtime_(runtime), options_(store.options()) {}

void Reclaimer::start() {
  runtime_.spawn(scope_, "storage/reclaim", [this](Task& task) { run(task); });
}

void Reclaimer::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

void Reclaimer::run(Task& task) {
  const Sweep sweep(task);
  while (!task.cancelled() && !store_.failed()) {
    const Result<bool> worked = round(task);
    if (!worked && worked.error().code == Errc::kIo)
      return store_.wal().fail_for_good(worked.error());
    if (worked && *worked) continue;
    // A store without data files sleeps until it has one.
    const bool idle = data_.current_ == 0 && data_.suspects_.empty() && data_.spares_.empty() &&
                      punch_at_.empty();
    if (idle) (void)data_.changed_.wait(task);
    (void)runtime_.sleep_for(task, options_.spare_kept / 10);
  }
}

// Removes and punches one file each at most, so that new spares are found in between. Returns
// whether it did.
Result<bool> Reclaimer::round(Task& task) {
  const Instant now = runtime_.now();
  const bool full = store_.wal().disk_full();
  if (!data_.writing_ && (full || now >= data_.current_since_ + options_.holes_after)) data_.seal();
  for (const uint64_t number : std::set(data_.suspects_)) TRY(judge(task, number));

  bool worked = false;
  if (!data_.spares_.empty()) {
    const DataFiles::Spare spare = data_.spares_.front();
    worked = full || !spare.reusable || now >= spare.since + options_.spare_kept;
    if (worked) {
      data_.spares_.pop_front();
      TRY(remove(task, spare.number));
    }
  }
  if (!punch_at_.empty() && now >= space_seen_at_ + options_.spare_kept) {
    space_seen_at_ = now;
    const Result<DiskSpace> space = runtime_.disk().space(task);
    short_of_space_ = full || (space && space->free < space->total / 8);
    if (short_of_space_)
      for (auto& [number, at] : punch_at_) at = now;
  }
  const auto due = std::ranges::find_if(
      punch_at_, [&](const auto& one) { return one.second <= now && is_settled(one.first); });
  if (due != punch_at_.end()) {
    due->second = now + options_.holes_after;
    if (TRY(punch(task, due->first))) punch_at_.erase(due);
    worked = true;
  }

  // Under load, checkpoints come by themselves.
  if (std::ranges::all_of(data_.suspects_, [this](uint64_t one) { return is_settled(one); }))
    return worked;
  if (std::exchange(awaited_checkpoint_, data_.checkpoint_) != data_.checkpoint_)
    awaited_since_ = now;
  else if (now >= awaited_since_ + options_.spare_kept / 5 && !(full && worked))
    TRY(store_.checkpointer().save_states(task));
  return worked;
}

// Whether the logs name in memory every place of this file that a start could find.
bool Reclaimer::is_settled(uint64_t number) const {
  return data_.files_.at(number).awaited_checkpoint <= data_.checkpoint_done_;
}

std::vector<DataPlace> Reclaimer::live_places(uint64_t number, size_t enough) const {
  std::vector<DataPlace> places;
  for (const LogParts* log : store_.slots()) {
    if (log != nullptr) log->tail.add_places_in(number, places);
    if (places.size() >= enough) break;
  }
  return places;
}

// A chunk header that did not read at this start may read at the next, and name places here.
Result<bool> Reclaimer::may_hold_missing_entries(Task& task, uint64_t number) {
  const auto has_holes = [](const LogParts* log) {
    return log != nullptr && !log->segments.holes().empty();
  };
  if (!data_.files_.at(number).inherited || store_.recovery().damage.empty() ||
      std::ranges::none_of(store_.slots(), has_holes))
    return false;
  const auto is_missed = [this](const RunHeader& run) {
    const Log* log = store_.find_log(run.key);
    return log != nullptr && std::ranges::any_of(log->holes(), [&](const auto& hole) {
             return hole.first <= run.highest && run.lowest < hole.second;
           });
  };
  if (kept_for_.contains(number) && is_missed(kept_for_[number])) return true;
  constexpr uint32_t kAtOnce = 256_KiB;
  for (uint32_t at = 0; !task.cancelled(); at += kAtOnce) {
    const Slice bytes = TRY(data_.read(task, {number, at, kAtOnce}));
    for (const RunHeader& run : find_runs(number, at, bytes))
      if (is_missed(run)) {
        kept_for_[number] = run;
        return true;
      }
    if (bytes.size() < kAtOnce || at > UINT32_MAX - kAtOnce) return false;
    task.scheduler().yield(task);
  }
  return fail(Errc::kCancelled);
}

// A suspect becomes a spare, or waits for its holes.
Result<> Reclaimer::judge(Task& task, uint64_t number) {
  task.scheduler().yield(task);
  bool live = false;
  {
    // Places move from a log's tail to its segments under this lock.
    const auto lock = TRY(store_.checkpointer().lock_files(task));
    if (!is_settled(number)) return {};
    live = !live_places(number, 1).empty();
  }
  if (live) {
    data_.suspects_.erase(number);
    punch_at_.try_emplace(number, runtime_.now() + options_.holes_after);
    return {};
  }
  const DataFiles::State& file = data_.files_.at(number);
  if (TRY(may_hold_missing_entries(task, number)) || file.is_held()) return {};
  CHECK(number != data_.current_, "I-S14 the file that is being written stays");
  runtime_.note(kNoteDataReclaim, [&](Note& note) {
    note.says("reclaims {}, to which no log refers; {} holds it", data_.path_of(number),
              file.is_held() ? "a reader" : "no reader")
        .about(subject::file(data_.path_of(number)));
  });
  data_.spares_.push_back({number, file.reusable, runtime_.now()});
  data_.files_.erase(number);
  data_.suspects_.erase(number);
  punch_at_.erase(number);
  kept_for_.erase(number);
  return {};
}

// False if it has to be tried again.
Result<bool> Reclaimer::punch(Task& task, uint64_t number) {
  if (TRY(may_hold_missing_entries(task, number))) return false;
  std::vector<DataPlace> live;
  {
    const auto lock = TRY(store_.checkpointer().lock_files(task));
    // An answer that holds the file may be older than the death of its batches.
    if (!is_settled(number) || data_.files_.at(number).is_held()) return false;
    live = live_places(number, SIZE_MAX);
  }
  const std::shared_ptr<File> file = TRY(data_.open(task, number));
  if (TRY(file->link_count(task)) > 1) return false;
  CHECK(number != data_.current_, "I-S14 the file that is being written gets no holes");
  const uint64_t size = TRY(file->size(task));
  std::ranges::sort(live);
  uint64_t from = 0;
  const auto punch_to = [&](uint64_t end) -> Result<> {
    for (end = std::min(end, size) / kDataPage * kDataPage; from < end; from += 2_MiB) {
      data_.files_.at(number).reusable = false;
      runtime_.note(kNoteDataPunch, [&](Note& note) {
        const auto first = static_cast<int64_t>(from);
        const auto last = static_cast<int64_t>(std::min(end, from + 2_MiB)) - 1;
        note.says("frees bytes {}..{} of {}, to which no log refers", first, last,
                  data_.path_of(number))
            .about(subject::file(data_.path_of(number), first, last));
      });
      if (TRY(file->punch(task, from, std::min(end - from, 2_MiB))) && !short_of_space_)
        TRY(runtime_.sleep_for(task, 2_ms));
    }
    return {};
  };
  for (const DataPlace& place : live) {
    TRY(punch_to(place.position - std::min<uint64_t>(place.position, kRunHeaderSize)));
    from = round_up_to(kDataPage, place.end());
  }
  TRY(punch_to(size));
  return true;
}

Result<> Reclaimer::remove(Task& task, uint64_t number) {
  CHECK(!data_.contains(number), "I-S14 only a file that nothing names is removed");
  Disk& disk = runtime_.disk();
  const auto file = TRY(disk.open(task, data_.path_of(number), OpenMode::kWrite));
  runtime_.note(kNoteDataDelete, [&](Note& note) {
    note.says("deletes {}, which was reclaimed", data_.path_of(number))
        .about(subject::file(data_.path_of(number)));
  });
  TRY(disk.remove(task, data_.path_of(number)));
  TRY(disk.sync_directory(task, data_.directory_));
  return shrink_away(task, runtime_, *file, data_.spares_.size() * options_.data_file_bytes);
}

}  // namespace taffrail
