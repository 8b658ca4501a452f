// What a note or a violation is about. An explanation finds the notes that share a subject with the
// violation (the manual's "Notes").
#pragma once

#include <cstdint>
#include <string>

namespace taffrail {

struct Subject {
  std::string kind;  ///< "entries", "producer", "file".
  std::string name;
  /// A range within the named thing, both ends included. By default it is the whole thing.
  int64_t first = INT64_MIN;
  int64_t last = INT64_MAX;

  bool is_whole() const { return first == INT64_MIN && last == INT64_MAX; }
  /// True if both name the same thing, and their ranges overlap.
  bool meets(const Subject& other) const {
    return first <= other.last && other.first <= last && kind == other.kind && name == other.name;
  }
  /// "entries orders-0 4..7", "group billing".
  std::string text() const;
  auto operator<=>(const Subject&) const = default;
};

/// The subjects of a broker. A partition is named by PartitionKey::text() or as "orders-0": a
/// recording replaces the first form by the second (Note::names).
namespace subject {

/// A partition or Raft group as a whole: its leaders, members and configuration.
Subject log(std::string partition);
/// Entries by their index in the Raft log.
Subject entries(std::string partition, int64_t first, int64_t last);
/// Records by their offset.
Subject offsets(std::string partition, int64_t first, int64_t last);
/// A range of a producer's epochs.
Subject producer(int64_t id, int64_t first_epoch = INT64_MIN, int64_t last_epoch = INT64_MAX);
Subject transactional_id(std::string id);
Subject group(std::string id);
Subject topic(std::string name);
/// A range of bytes. The path is relative to the data directory of the node that makes the note.
Subject file(std::string path, int64_t first = INT64_MIN, int64_t last = INT64_MAX);

}  // namespace subject
}  // namespace taffrail
