// Retention on a partition's leader: when the log is checked, and which new log start is proposed.
// The rule itself is in retention_scan.h.
#pragma once

#include <optional>
#include <utility>

#include "partition/cleanup/clearance.h"
#include "partition/cleanup/retention_scan.h"

namespace taffrail {

struct PartitionState;

class Retention {
 public:
  explicit Retention(PartitionState& partition) : p_(partition) {}

  /// On the leader, proposes a new log start if records are too old or too many. Sets due_at().
  void check(Task& task);
  /// On the leader, proposes to delete the entries before the first record if they are many.
  void drop_leading_commands();
  /// The time of the next check. Each round of housekeeping also makes one due.
  Instant due_at() const { return due_at_; }
  void check_soon();
  /// Counts an applied entry, and brings the check forward if the log outgrows retention.bytes.
  void count_growth(ByteCount bytes);

  /// The leader has appended a batch without a timestamp.
  void on_untimed_batch() { untimed_came_ = true; }
  /// When entries without a timestamp arrived; nothing before read_arrivals() in this term.
  const std::optional<Arrivals>& arrivals() const { return arrivals_; }
  void read_arrivals(Task& task);
  void end_leadership() { arrivals_.reset(); }
  /// If the log has records without a timestamp, keeps the starting replica from campaigning until
  /// the cluster's time is known, for a few seconds at most.
  void stand_by_for_time();

 private:
  /// Returns nothing if the leadership has ended, or if the config deletes nothing. Unless the
  /// partition `has_all_queues`, taffrail.share.retain keeps all records.
  std::optional<RetentionScan> scan_log(Task& task, WallTime time, bool has_all_queues);
  /// Shows `rows`, and then the local pieces that they do not cover.
  void for_pieces(const std::vector<LogPiece>& rows,
                  const std::function<bool(const LogPiece&)>& visit) const;
  ByteCount committed_record_bytes(const std::vector<LogPiece>& rows) const;
  void propose_cut(const RetentionScan& scan, WallTime cleared);

  PartitionState& p_;
  Instant due_at_ = Instant::never();
  Instant checked_at_;
  ByteCount space_bytes_ = UINT64_MAX;  ///< Bytes that may arrive before retention by size is due.
  std::pair<Term, Offset> proposed_;    ///< The last start that this replica proposed.
  std::optional<Arrivals> arrivals_;
  bool untimed_came_ = false;  ///< A batch without a timestamp is not in `arrivals_` yet.
};

}  // namespace taffrail
