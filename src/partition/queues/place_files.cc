#include "partition/queues/place_files.h"

#include <algorithm>

#include "base/crc32c.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

constexpr size_t kPlacesPerPage = 512;
constexpr size_t kRunsPerLevel = 8;

// Only this process reads the bytes, so their order does not matter.
MutableBytes bytes_of_places(std::span<queue::Place> places) {
  static_assert(std::has_unique_object_representations_v<queue::Place>);
  return {reinterpret_cast<MutableBytes::pointer>(places.data()), places.size_bytes()};
}

// Keeps the first `most` places, in order.
void keep_first(queue::FoundPlaces& found, size_t most) {
  std::ranges::sort(found.places);
  if (found.places.size() <= most) return;
  found.rest = std::min(found.rest, found.places[most]);
  found.places.resize(most);
}

}  // namespace

/// Ascending places in a part of a file.
class PlaceFiles::Run {
 public:
  Run(std::shared_ptr<File> file, uint64_t position) : file_(std::move(file)), end_(position) {}
  Run successor() const { return {file_, end_}; }
  size_t pages() const { return pages_.size(); }

  Result<> append(Task& task, std::span<queue::Place> places, size_t per_page) {
    if (places.empty()) return {};
    TRY(file_->write_at(task, end_, ByteView(bytes_of_places(places))));
    while (!places.empty()) {
      const std::span page = places.first(std::min(places.size(), per_page));
      pages_.push_back({page.front(), page.back(), end_, static_cast<uint32_t>(page.size()),
                        crc32c(bytes_of_places(page))});
      end_ += page.size_bytes();
      places = places.subspan(page.size());
    }
    return {};
  }

  Result<std::vector<queue::Place>> read(Task& task, size_t number) const {
    task.scheduler().yield(task);
    if (task.cancelled()) return fail(Errc::kCancelled);
    const Page& page = pages_[number];
    std::vector<queue::Place> places(page.count);
    const MutableBytes bytes = bytes_of_places(places);
    if (TRY(file_->read_at(task, page.position, bytes)) != bytes.size() ||
        crc32c(bytes) != page.crc)
      return fail(Errc::kCorrupt, "a page of the index is damaged");
    return places;
  }

  /// The pages before the returned one end before `place`.
  size_t page_of(queue::Place place) const {
    return static_cast<size_t>(std::ranges::lower_bound(pages_, place, {}, &Page::last) -
                               pages_.begin());
  }
  queue::Place first_of(size_t number) const { return pages_[number].first; }

 private:
  struct Page {
    queue::Place first;
    queue::Place last;
    uint64_t position;
    uint32_t count;
    uint32_t crc;
  };

  std::shared_ptr<File> file_;
  uint64_t end_;
  std::vector<Page> pages_;
};

// A crash may leave the name behind, and the next file then takes its place.
Result<std::shared_ptr<PlaceFiles::Run>> PlaceFiles::begin_run(Task& task, size_t level) {
  levels_.resize(std::max(levels_.size(), level + 1));
  if (!levels_[level].empty()) return std::make_shared<Run>(levels_[level].back()->successor());
  const Mutex::Lock turn = TRY(naming_.lock(task));
  std::unique_ptr<File> file = TRY(runtime_.disk().open(task, path_, OpenMode::kOpenOrCreate));
  TRY(runtime_.disk().remove(task, path_));
  return std::make_shared<Run>(std::move(file), 0);
}

Result<> PlaceFiles::flush(Task& task, Offset needed) {
  const std::shared_ptr<Run> run = TRY(begin_run(task, 0));
  std::ranges::sort(buffer_);
  TRY(run->append(task, buffer_, drawn_limit(runtime_, "queue.index", kPlacesPerPage, 2)));
  levels_[0].push_back(run);
  buffer_ = std::vector<queue::Place>();
  for (size_t level = 0;
       levels_[level].size() >= drawn_limit(runtime_, "queue.index", kRunsPerLevel, 2); ++level)
    TRY(merge(task, level, needed));
  return {};
}

Result<> PlaceFiles::merge(Task& task, size_t level, Offset needed) {
  struct Source {
    const Run* run;
    size_t next_page = 0;
    std::vector<queue::Place> left = {};  ///< Descending.
  };
  const std::shared_ptr<Run> merged = TRY(begin_run(task, level + 1));
  const size_t per_page = drawn_limit(runtime_, "queue.index", kPlacesPerPage, 2);
  std::vector<Source> sources;
  for (const auto& run : levels_[level]) sources.push_back({run.get()});
  std::vector<queue::Place> out;
  for (;;) {
    Source* least = nullptr;
    for (Source& source : sources) {
      if (source.left.empty() && source.next_page < source.run->pages()) {
        source.left = TRY(source.run->read(task, source.next_page++));
        std::ranges::reverse(source.left);
      }
      if (!source.left.empty() && (least == nullptr || source.left.back() < least->left.back()))
        least = &source;
    }
    if (least == nullptr) break;
    if (least->left.back().offset >= needed) out.push_back(least->left.back());
    least->left.pop_back();
    if (out.size() < per_page * kRunsPerLevel) continue;
    TRY(merged->append(task, out, per_page));
    out.clear();
  }
  TRY(merged->append(task, out, per_page));
  levels_[level + 1].push_back(merged);
  levels_[level].clear();
  return {};
}

Result<queue::FoundPlaces> PlaceFiles::find(Task& task, queue::Places range, queue::Span offsets,
                                            size_t most) const {
  queue::FoundPlaces found;
  const auto take = [&](std::span<const queue::Place> places) {
    for (const queue::Place& place : places) {
      if (place < range.first || place >= found.rest || place.offset < offsets.first ||
          place.offset >= offsets.end)
        continue;
      if (place < range.end)
        found.places.push_back(place);
      else
        found.rest = place;
      if (found.places.size() > 2 * most) keep_first(found, most);
    }
    keep_first(found, most);
  };
  take(buffer_);
  // The copy keeps the runs that a merge replaces meanwhile.
  for (const Level& level : auto(levels_))
    for (const auto& run : level)
      for (size_t page = run->page_of(range.first);
           page < run->pages() && run->first_of(page) < found.rest; ++page) {
        if (run->first_of(page) >= std::max(range.first, range.end))
          found.rest = run->first_of(page);
        else
          take(TRY(run->read(task, page)));
      }
  return found;
}

}  // namespace taffrail
