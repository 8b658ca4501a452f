// A sorted set of places that is mostly on disk. Its files have no names, so they end with the
// process, and no start has to judge them. The checksums and bounds of their pages stay in memory.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "queue/parking.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail {

/// One fiber adds and flushes, while any number search. After an error it must be discarded.
class PlaceFiles {
 public:
  /// Each file has the name `path` for a moment, during which `naming` is held. The references
  /// outlive it.
  PlaceFiles(Runtime& runtime, std::string path, Mutex& naming)
      : runtime_(runtime), path_(std::move(path)), naming_(naming) {}

  void add(queue::Place place) { buffer_.push_back(place); }
  ByteCount buffered_bytes() const { return buffer_.size() * sizeof(queue::Place); }
  /// Writes the buffer as a sorted run. Every eight runs of a level are merged into one of the next
  /// level, without the offsets below `needed`. Errors: kIo, kNoSpace, kCorrupt, kCancelled.
  Result<> flush(Task& task, Offset needed);
  /// The first `most` places of `range` that lie in `offsets`, among those that were added before
  /// the call. It reads no page outside `range`. Errors: kIo, kCorrupt, kCancelled.
  Result<queue::FoundPlaces> find(Task& task, queue::Places range, queue::Span offsets,
                                  size_t most) const;

 private:
  class Run;
  using Level = std::vector<std::shared_ptr<const Run>>;

  Result<std::shared_ptr<Run>> begin_run(Task& task, size_t level);
  Result<> merge(Task& task, size_t level, Offset needed);

  Runtime& runtime_;
  const std::string path_;
  Mutex& naming_;
  std::vector<queue::Place> buffer_;
  std::vector<Level> levels_;  ///< The runs of a level share a file.
};

}  // namespace taffrail
