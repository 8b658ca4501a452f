// What is known of a log without reading it: its ends, its terms and its memberships.
//
//     prefix().index <= committed() <= last().index
//
// It holds no other entry and does no I/O. Log documents the accessors.
#pragma once

#include <algorithm>
#include <vector>

#include "base/entry.h"

namespace taffrail {

class Segment;
struct LogState;
struct RecoveredFiles;

class LogOutline {
 public:
  struct TermRun {
    LogIndex first;
    Term term;
    Offset start;  ///< The Kafka offset at which the term begins: Kafka's leader epoch cache.
    bool operator==(const TermRun&) const = default;
  };

  EntryId prefix() const { return prefix_; }
  Offset prefix_offset() const { return prefix_offset_; }
  LogIndex first_index() const { return prefix_.index + 1; }
  EntryId last() const { return last_; }
  Offset start_offset() const { return start_offset_; }
  Offset next_offset() const { return next_offset_; }
  LogIndex committed() const { return committed_; }
  const std::vector<TermRun>& terms() const { return terms_; }
  const std::vector<Entry>& configs() const { return configs_; }
  /// Counts truncations and resets. Readers compare it after a wait.
  uint64_t cuts() const { return cuts_; }

  void append(const EntryMeta& meta, const Slice& payload);
  /// Cuts the entry `from`, which is not committed, and all later ones.
  void truncate_from(const EntryMeta& from);
  void commit_next();
  void raise_start(Offset start) { start_offset_ = std::max(start_offset_, start); }
  /// The log begins after the committed entry `before`, at `offset`.
  void move_prefix(EntryId before, Offset offset);
  /// Drops the terms and memberships, and invalidates the reads that are waiting.
  void forget_entries();
  /// The log is empty, and begins after `before`, at `offset`.
  void reset(EntryId before, Offset offset, Offset start, const std::vector<Entry>& configs);
  /// These two add what a hole was hiding.
  void add_config(const Entry& config);
  void add_patch(const Segment& patch);

  /// Recovery calls restore(), then appends entries and gaps, and then calls end_restore().
  void restore(const LogState& state, const RecoveredFiles& files);
  /// Appends and commits lost entries of the last term, up to `next`.
  void append_gap(const EntryMeta& next);
  void end_restore();

 private:
  void prune_below_prefix();

  EntryId prefix_;
  Offset prefix_offset_;
  EntryId last_;
  Offset start_offset_;
  Offset next_offset_;
  LogIndex committed_;
  std::vector<TermRun> terms_;
  std::vector<Entry> configs_;
  uint64_t cuts_ = 0;
};

}  // namespace taffrail
