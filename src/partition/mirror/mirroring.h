// One replica's part in a mirror: it carries out its topic's role, and takes a source's batches at
// their own offsets. It knows nothing about where they come from, and never truncates (I-F1).
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>

#include "partition/mirror/history.h"
#include "partition/partition.h"
#include "record/batch.h"

namespace taffrail {

struct PartitionCommand;
struct PartitionState;

/// The leadership and the role under which something was read from the source. Every call that
/// takes a ticket fails with kNotLeader once either has changed (I-F4).
struct MirrorTicket {
  Term term;
  int64_t serial = 0;
  bool operator==(const MirrorTicket&) const = default;
};

/// Whether records are missing before `batch`, which should begin at `expected`, or within it.
bool shows_gap(const BatchView& batch, Offset expected);
/// Compaction leaves all other batches as they are, in Kafka too.
bool was_compacted(const BatchHeader& batch);

class Mirroring {
 public:
  explicit Mirroring(PartitionState& partition) : p_(partition) {}

  /// Call it before Partition::start(), and whenever the metadata may have changed. A leader
  /// carries out a higher serial by itself.
  void set_wanted(const TopicMirror& wanted);
  const TopicMirror& wanted() const { return wanted_; }
  const MirrorState& applied() const { return applied_.state; }
  /// By the last kMirror in a leader's log, which may be uncommitted.
  const MirrorState& latest() const;
  /// The stricter of the metadata's role and the log's, unless the log has the higher serial.
  MirrorRole role() const;
  /// Set if this replica leads, follows, and has applied the wanted serial. The partition may still
  /// be stopped or paused.
  std::optional<MirrorTicket> ticket() const;

  /// Appends the whole batches of `records`, with fillers for gaps and empty batches, and ignores a
  /// cut batch at the end. Only their leader epochs change, in place. After a fault a part may be
  /// appended; the log's end is the position. Faults: kBatch for a wrong CRC; kOverloaded and those
  /// of any append; kReadOnly if the partition is stopped, which this call may have decided.
  /// `age` is the time since the source was asked for them.
  std::optional<Fault> append(MirrorTicket ticket, const Slice& records, Duration age = {});
  /// The markers in `records` that abort a transaction which has been open since before a gap.
  std::set<Offset> aborts_across_gaps(const Slice& records) const;
  /// The log has all that the source had when these were its start and its last stable offset.
  void note_level(MirrorTicket ticket, Offset start, Offset stable);
  /// The source has nothing below `to`, which begins a batch or ends its log. Fills up to there,
  /// and does what the topic's retention requires. Faults: as append(); kTimedOut.
  std::optional<Fault> skip_to(Task& task, MirrorTicket ticket, Offset to, Instant deadline);
  /// No record shows that the log's end belongs to the source's present history. The copy is
  /// incomplete until a later round has brought the records that replace its own. Faults:
  /// kNotLeader.
  std::optional<Fault> doubt_tail(MirrorTicket ticket);
  /// With MirrorStop::kNone it ends a stop. Nothing ends or replaces kDiverged.
  std::optional<Fault> stop(MirrorTicket ticket, MirrorStop why, std::string text);

  struct Round {
    Offset start;    ///< The source's log start.
    Offset end;      ///< Its high watermark.
    Offset gap_end;  ///< MirrorState::gap_end before the round began.
    WallTime began;
  };
  /// Notes a completed round. The log's start moves later, after a clearance.
  std::optional<Fault> complete(MirrorTicket ticket, const Round& round);

  struct LastBatch {
    Offset base;
    Offset end;
    uint32_t crc = 0;
  };
  /// The last batch of the log, committed or not, that is no filler. Nothing if it is deleted or
  /// has been through compaction. Faults: kStorage.
  Faulty<std::optional<LastBatch>> last_batch(Task& task, MirrorTicket ticket);

  bool may_have_fillers(Offset from) const {
    return from < newest().state.gap_end || newest().is_unsure;
  }
  /// Partition::read(), or with `aborted` read_committed(), without the fillers that a visible
  /// batch follows. Some clients stall on empty batches.
  Faulty<std::vector<Slice>> read_past_fillers(Task& task, Offset from, const ReadView& view,
                                               ByteCount max, bool at_least_one,
                                               std::vector<AbortedTransaction>* aborted);

  // --- What the role allows. ---

  /// False if the topic has never been sealed or mirrored. Then everything is allowed.
  bool is_used() const { return wanted_.serial != 0 || newest().state.serial != 0; }
  /// Faults: kReadOnly; kOverloaded while the partition is becoming writable.
  std::optional<Fault> refuse_write() const;
  /// The same, but a sealed partition lets a duplicate pass.
  std::optional<Fault> refuse_batch(const BatchView& batch) const;
  /// Nothing may be decided by the producer table now.
  bool is_changing() const;
  /// The producers and their transactions are the source's.
  bool has_foreign_producers() const;
  bool allows_marker(ProducerId producer) const;
  bool follows_with_own_retention() const;
  bool allows_retention() const;
  /// Compaction stays below this offset, which must be taken before a clearance.
  Offset compactable_end() const;

  // --- For the other parts of the replica. ---

  void apply(const PartitionCommand& command, LogIndex index);
  /// The entry at `index` is unreadable, and may have been a kMirror.
  void lose(LogIndex index);
  const MirrorHistory& history() const { return history_; }
  void restore(MirrorHistory history);
  /// A new leader shows each entry that it has not applied, and then calls wake().
  void speculate(const Entry& entry);
  void wake();
  void end_leadership();
  /// Appends an entry that takes no offset and changes nothing. Errors: kNotLeader.
  Result<EntryId> restate();
  void restate_soon();
  /// Appends empty batches until the log ends at `to`. Errors: kNotLeader.
  Result<> fill(Offset to, int64_t timestamp_ms);
  /// Proposes the log start that a completed round has reported, if there is one.
  void follow_source_start(Task& task);
  /// Ends the transactions whose markers note_level() has shown to be missing.
  void forget_unmarked();
  /// Call it before proposing `start`. If that empties a copy, this stores the CRC of its last
  /// batch for the divergence check (I-F1). Only then does it wait.
  void remember_tail(Task& task, Offset start);

 private:
  const MirrorHistory::Period& newest() const { return unapplied_ ? *unapplied_ : applied_; }

  // roles.cc
  void take(LogIndex index, const MirrorState& state, bool is_unsure);
  void expect(LogIndex index, const MirrorState& state, bool is_unsure);
  void report_change() const;
  /// Appends a kMirror, which invalidates references to latest(). Errors: kNotLeader.
  Result<> write(const MirrorState& state, std::string_view why, bool forgets_producers = false);
  bool has_step() const;
  bool has_applied_batches() const;
  /// After an error it is called again later.
  Result<> step();
  Result<> replace_unsure_state();
  Result<> begin_following();
  Result<> promote();
  Result<> abort_at_fork(ProducerId id, const ProducerState& producer);

  // copying.cc
  std::optional<Fault> refuse_ticket(MirrorTicket given) const;
  std::optional<Fault> refuse_copy(MirrorTicket given);
  std::optional<Fault> refuse_late_gap(Duration fetch_age);
  std::optional<Fault> refuse_unless_accepted(MirrorStop why, const std::string& text);
  Fault halt(MirrorStop why, const std::string& text);
  bool has_records() const;
  Result<> put(const Slice& bytes, const BatchView& batch);
  std::optional<Fault> begin_skipping(Offset to, bool has_census);
  Result<> finish_skipping();
  Result<> propose_start(Offset start, LogIndex first);

  PartitionState& p_;
  TopicMirror wanted_;
  MirrorHistory history_;
  MirrorHistory::Period applied_;  ///< The newest of `history_`.
  bool is_stepping_ = false;
  bool must_restate_ = false;

  // These end with a leadership.
  std::unique_ptr<MirrorHistory::Period> unapplied_;
  LogIndex forgotten_at_;  ///< Until it is applied, the table has producers that the log forgets.
  WallTime current_at_;    ///< No tombstone from before this time remains to be copied.
  Offset skipped_to_;      ///< A log start that may not be applied yet.
  std::optional<std::pair<MirrorTicket, Offset>> source_start_;
  /// No further marker will come for a transaction between these offsets.
  std::optional<std::tuple<MirrorTicket, Offset, Offset>> marked_;
};

}  // namespace taffrail
