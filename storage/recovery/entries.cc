// How a start restores the entries that are not in segments, and what it does about damaged ones.
//
// Such an entry may be uncommitted, and a leader could neither send nor drop it. So a log normally
// ends before it, and is refilled by the other replicas. A sole voter has no such source. Its
// damaged entries go to a segment as holes instead, and the later entries stay.
//
// Only committed entries may go to a segment. A sole voter is its own quorum, so an entry that it
// has stored is committed in all but name: every later leader needs its vote, and so holds the
// entry. Figure 8 of the Raft paper needs a rival with a later term, and may_keep_holes() rules
// that out. A torn write never comes here, because the scan drops it with all that follows.
#include <algorithm>

#include "storage/recovery/recovery.h"

namespace taffrail {
namespace {

// I-R3: frames that are lost between two entries may have cut the first and put another in its
// place. Index and offset fit then, and only an equal term proves that the two belong together.
bool may_have_been_replaced(const WalFrame& entry, const WalFrame& next, const WalScan& scan) {
  if (entry.meta.term == next.meta.term) return false;
  const auto find = [&](WalSequence sequence) {
    return std::ranges::lower_bound(scan.frames, sequence, {},
                                    [](const ScannedFrame& f) { return f.frame.sequence; });
  };
  const auto between = static_cast<int64_t>(next.original.value - entry.sequence.value);
  return between > 0 && find(next.original) - find(entry.sequence) < between;
}

bool continues_log(const Log& log, const EntryMeta& meta) {
  return meta.index == log.last_index() + 1 && meta.base_offset == log.next_offset() &&
         meta.term >= log.last().term && (meta.kind == EntryKind::kBatch || meta.offset_count == 0);
}

}  // namespace

// Whether the entries after the present end of `log` were written under a final membership in which
// this replica is the only voter. The metadata never qualifies: its later entries depend on the
// damaged one, so a hole would keep nothing.
bool Recovery::may_keep_holes(const Log& log, const Replay& r) const {
  const auto listed = journal_.logs.find(log.key());
  if (log.key() == kMetadataPartition || r.damaged || !journal_.complete ||
      listed == journal_.logs.end() || !listed->second.config || !options_.is_sole_voter)
    return false;
  const Entry& config = *listed->second.config;
  const EntryId in_force = log.configs().empty() ? EntryId{} : log.configs().back().meta.id();
  // A rival was elected under an earlier membership, and in a later term than the log's last.
  const bool has_no_rival = in_force.index <= log.committed() ||
                            r.entries.back()->frame.meta.term >= listed->second.hard.term;
  return config.meta.id() == in_force && has_no_rival &&
         options_.is_sole_voter(config.payload.view());
}

// Entries whose frames are lost become a hole if their neighbours have the same term. The journal
// must cover them, or one of them could be a membership that it does not know.
Result<> Recovery::restore_gap_before(Task& task, Log& log, const WalFrame& next, bool& in_hole) {
  const EntryMeta& meta = next.meta;
  if (meta.term != log.last().term || meta.base_offset < log.next_offset() ||
      next.original > journal_.covered)
    return {};
  LogParts& parts = store_.parts_of(log);
  TRY(parts.tail.restore_to_segments(task, std::exchange(in_hole, false)));
  const LogIndex first_lost = log.last_index() + 1;
  parts.outline.append_gap(meta);
  parts.segments.append_gap(first_lost);
  return {};
}

// Returns the last entry that is on the disk but does not connect to the log, if there is one.
Result<std::optional<EntryId>> Recovery::restore_entries(Task& task, Log& log, const Replay& r,
                                                         bool damaged, bool salvaged) {
  LogTail& tail = store_.parts_of(log).tail;
  const WalFrame* before = nullptr;
  bool in_hole = false;  // The entries after the segments are damaged ones.
  auto next = r.entries.begin();
  for (; next != r.entries.end(); ++next) {
    ScannedFrame& entry = **next;
    const EntryMeta& meta = entry.frame.meta;
    if (salvaged && meta.id() == log.last()) before = &entry.frame;
    if (meta.index <= log.last_index()) continue;
    if (meta.index > log.last_index() + 1 && may_keep_holes(log, r))
      TRY(restore_gap_before(task, log, entry.frame, in_hole));
    // Salvaged chunks may be of a later history than the frames that are left (I-R3).
    const bool unproven = before != nullptr
                              ? damaged && may_have_been_replaced(*before, entry.frame, scan_)
                              : salvaged && meta.term != log.last().term;
    if (unproven || !continues_log(log, meta)) break;
    TRY(verify_placed(task, log, entry));
    if (entry.damaged && (meta.kind == EntryKind::kConfig || !may_keep_holes(log, r))) break;
    if (entry.damaged != in_hole)
      TRY(tail.restore_to_segments(task, std::exchange(in_hole, entry.damaged)));
    TRY(restore_entry(task, tail, entry));
    before = &entry.frame;
  }
  if (in_hole) TRY(tail.restore_to_segments(task, /*damaged=*/true));
  if (next == r.entries.end()) return std::nullopt;
  for (; next != r.entries.end(); ++next)
    if (const WalFrame& frame = (*next)->frame; frame.kind == FrameKind::kPlacedEntry)
      cut_off_data_.insert(PlacedBatch::decode(frame.payload).value_or(PlacedBatch{}).place.file);
  return r.entries.back()->frame.meta.id();
}

}  // namespace taffrail
