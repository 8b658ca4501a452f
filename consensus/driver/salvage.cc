#include "consensus/driver/salvage.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "base/key_bytes.h"
#include "consensus/driver/state.h"
#include "consensus/driver/unclean.h"
#include "consensus/raft/quorum.h"
#include "record/batch.h"

namespace taffrail {
namespace {

constexpr size_t kSalvagedEntriesMax = 65'536;
constexpr size_t kUnconfirmedBytesMax = 64_MiB;
constexpr Duration kSalvageTimeout = 5_s;

auto may_repair(const ReplicaId& other) {
  return fail(Errc::kBusy,
              fmt::format("broker {} may still repair the damage, so nothing more is given up",
                          other.node.value));
}

auto must_run(const ReplicaId& other) {
  return fail(Errc::kBusy,
              fmt::format("broker {} may hold the damaged data; it must be running and reachable "
                          "from the leader, or be replaced by a node with an empty disk",
                          other.node.value));
}

auto must_upgrade(const ReplicaId& other) {
  return fail(Errc::kBusy, fmt::format("broker {} must be upgraded first", other.node.value));
}

// A committed entry follows none of a higher term.
bool is_overruled(EntryId entry, EntryId committed) {
  return entry.index <= committed.index && entry.term > committed.term;
}

bool is_gone_or_damaged(const Error& error) {
  return error.code == Errc::kOutOfRange || error.code == Errc::kFenced ||
         error.code == Errc::kCorrupt;
}

Result<PeerSnapshot> snapshot_of(Task& task, RaftGroupState& g, const ReplicaId& other) {
  return g.driver.snapshots.call_for_snapshot(task, other.node, g.key, kSalvageTimeout,
                                              LogIndex(0));
}

// A replica that is in quarantine, or not open yet, refuses with the same code.
bool has_damaged_snapshot(const Result<PeerSnapshot>& answer) {
  return !answer && answer.error().cause == Cause::kDamagedSnapshot;
}

bool has_damaged_compacted_file(Task& task, RaftGroupState& g, const Result<PeerSnapshot>& theirs) {
  if (!theirs || !theirs->compacted) return false;
  const Result<Slice> chunk = call_for_chunk(task, g.driver, g.key, *theirs, LogIndex(0));
  return !chunk && chunk.error().code == Errc::kCorrupt;
}

bool has_damaged_entries(Task& task, RaftGroupState& g, const ReplicaId& other, LogIndex first,
                         LogIndex end) {
  while (first < end) {
    const Result<Slice> answer = call_for_entries(task, g.driver, other.node, g.key, first, end);
    if (!answer) return answer.error().code == Errc::kCorrupt;
    const Result<std::vector<Entry>> entries = decode_entries(*answer);
    if (!entries || entries->empty()) return false;
    first = first + static_cast<int64_t>(entries->size());
  }
  return false;
}

// Versions before 0.5 may refuse intact entries because a later one is damaged.
Result<Slice> read_committed(Task& task, RaftGroupState& g, const ReplicaId& other, LogIndex first,
                             LogIndex end) {
  Result<Slice> answer = call_for_entries(task, g.driver, other.node, g.key, first, end);
  if (answer || answer.error().code != Errc::kCorrupt || end - first == 1) return answer;
  return call_for_entries(task, g.driver, other.node, g.key, first, first + 1);
}

// A replica that ends among the terms which a hole hides cannot be told what is committed. Its
// entries count only if their term proves them to be this log's (check_same_history).
Result<Slice> call_for_held_entries(Task& task, RaftGroupState& g, const ReplicaId& other,
                                    LogIndex first, LogIndex end) {
  ByteWriter question;
  write_key(question, g.key);
  question.i64(first.value);
  question.i64(end.value);
  question.u8(1);
  return g.driver.peers.call(task, other.node, "entries", {Slice(question.view())},
                             g.driver.runtime.now() + kSalvageTimeout);
}

// The batches from `first` on that are intact in the damaged compacted file of `other`. Compaction
// keeps a batch's index, offsets and producer. An empty batch may stand for a marker, and ends the
// result.
Result<std::vector<Entry>> read_compacted_copies(Task& task, RaftGroupState& g,
                                                 const ReplicaId& other, LogIndex first,
                                                 LogIndex end) {
  Offset from = g.log.prefix_offset();
  LogIndex hole = first;
  for (const auto& [begin, after] : g.log.holes())
    if (begin <= first && first < after) hole = begin;
  if (const Result<EntryMeta> before = g.log.read_meta(task, hole - 1))
    from = before->next_offset();
  // A no-op at the end of the file has no offset of its own, and comes with the last batch.
  from = std::max(from - 1, g.log.start_offset());
  for (std::vector<Entry> copies;;) {
    Result<IntactRun> run = call_for_intact_run(task, g.driver, other.node, g.key, from);
    // Versions before 0.5 have no such service.
    if (!run && run.error().code == Errc::kNotFound) return copies;
    if (!run) return may_repair(other);
    for (Entry& entry : run->entries) {
      if (entry.meta.index < first) continue;
      const Result<BatchView> batch = BatchView::parse(entry.payload);
      const bool is_copy =
          entry.meta.kind == EntryKind::kNoop || (batch && batch->record_count() > 0);
      if (entry.meta.index != first + std::ssize(copies) || entry.meta.index >= end || !is_copy)
        return copies;
      copies.push_back(std::move(entry));
    }
    if (!copies.empty() || run->first == run->end) return copies;
    from = run->end;
  }
}

// How many of `entries` can follow `before` at the beginning of the gap. The log knows all of its
// memberships, so a membership in the gap belongs to another history.
size_t count_fitting(const RaftGroupState& g, const LogGap& gap, EntryMeta before,
                     std::span<const Entry> entries) {
  size_t count = 0;
  for (const Entry& entry : entries) {
    const EntryMeta& meta = entry.meta;
    if (meta.index != before.index + 1 || meta.index >= gap.end ||
        meta.base_offset != before.next_offset() || meta.offset_count < 0 ||
        meta.offset_count > gap.next_offset - meta.base_offset ||
        (meta.index + 1 == gap.end && meta.next_offset() != gap.next_offset) ||
        meta.term < before.term || meta.term > gap.term || meta.kind == EntryKind::kConfig ||
        g.raft.log().term_at(meta.index).value_or(meta.term) != meta.term)
      break;
    before = meta;
    ++count;
  }
  return count;
}

// A no-op from before the damage may precede the entries of a run.
EntryId first_entry_or(const IntactRun& run, EntryId otherwise) {
  for (const Entry& entry : run.entries)
    if (entry.meta.base_offset >= run.first) return entry.meta.id();
  return otherwise;
}

// Ends a run of uncompacted entries where it no longer fits between two entries, or before the
// offset `end`. It may be of another history, and must not displace an intact batch.
void keep_fitting(IntactRun& run, const CompactedFile& file, EntryId before, EntryId next,
                  Offset end) {
  const auto fits = [&](const Entry& entry) {
    const EntryMeta& meta = entry.meta;
    const auto replaces = [&](const auto& start) {
      return start.first <= meta.index && start.term > meta.term;
    };
    // If offsets remain, the file may need an index for an empty last batch.
    const int64_t spare = meta.next_offset() < end ? 1 : 0;
    return before.index < meta.index && meta.index + spare < next.index &&
           before.term <= meta.term && meta.term <= next.term && meta.next_offset() <= end &&
           (!file.segment() || std::ranges::none_of(file.segment()->terms(), replaces));
  };
  run.entries.erase(std::ranges::find_if_not(run.entries, fits), run.entries.end());
  run.end = run.entries.empty() ? run.first : run.entries.back().meta.next_offset();
}

// The earliest of these runs, up to where one that reaches a later term begins.
IntactRun choose_unconfirmed(std::vector<IntactRun> runs) {
  std::ranges::stable_sort(runs, std::greater(),
                           [](const IntactRun& run) { return run.entries.back().meta.term; });
  IntactRun best = runs.front();
  for (IntactRun& run : runs) {
    std::erase_if(run.entries, [&](const Entry& entry) {
      return entry.meta.next_offset() > best.first ||
             entry.meta.index >= best.entries[0].meta.index ||
             entry.meta.term > best.entries[0].meta.term;
    });
    if (run.entries.empty()) continue;
    run.end = run.entries.back().meta.next_offset();
    best = std::move(run);
  }
  return best;
}

}  // namespace

Salvage::Salvage(RaftGroupState& group, std::vector<ReplicaId> others)
    : g_(group), term_(group.raft.term()), others_(std::move(others)) {}

Result<> Salvage::check_leads() const {
  if (g_.driver.find(g_.key, g_.incarnation) == nullptr || g_.raft.role() != Role::kLeader ||
      g_.raft.term() != term_)
    return fail(Errc::kBusy, "the leader has changed; order the election again");
  for (const ReplicaId& other : others_)
    if (!g_.driver.peers.connected(other.node)) return must_run(other);
  return {};
}

bool Salvage::has_stored(const ReplicaId& other, LogIndex index) const {
  return std::ranges::any_of(g_.raft.progress(), [&](const Progress& progress) {
    return progress.replica == other && progress.match >= index;
  });
}

// Each replica waits for the other. That one has the entries, and so gives up less. A transfer
// needs the whole log there and on a majority. This leader can send nothing to a replica that ends
// before its prefix, and nothing past a hole. One that lags for another reason is waited for, like
// one that is stopped.
Result<> Salvage::hand_over_if_possible(const ReplicaId& other) {
  TRY(check_leads());
  const Configuration& members = g_.raft.configuration();
  const auto have_stored = [&](LogIndex index) {
    const auto has_it = [&](const ReplicaId& voter) {
      return voter == g_.driver.self || has_stored(voter, index);
    };
    return has_it(other) && quorum_of(members, has_it);
  };
  if (!members.is_voter(other) || !have_stored(g_.log.prefix().index)) return {};
  if (!g_.log.holes().empty() && !have_stored(g_.log.holes().back().second - 1)) {
    holes_delay_hand_over_ = true;
    return {};
  }
  g_.driver.owner.find(g_.key)->transfer_leadership(other);
  return fail(Errc::kBusy,
              fmt::format("broker {} is damaged too, and takes over as the leader once it and a "
                          "majority have caught up; give them free disk space or empty disks if "
                          "they need it, and order the election again",
                          other.node.value));
}

// A replica that an earlier unclean election left out may have other committed entries. It does not
// count if it differs before the hole, or if its offsets reach beyond the hole.
Result<std::vector<Salvage::CommittedEnd>> Salvage::committed_ends(Task& task) {
  std::vector<CommittedEnd> ends;
  if (g_.log.holes().empty()) return ends;
  const auto [first, end] = g_.log.holes().front();
  if (committed_ends_.contains(end)) return committed_ends_.at(end);
  const std::optional<Term> before = g_.log.term_at(first - 1);
  const Result<EntryMeta> after = g_.log.read_meta(task, end);
  const Offset limit = after ? after->base_offset : g_.log.next_offset();
  for (const ReplicaId& other : others_) {
    const auto answer = call_for_log_end(task, g_.driver, other.node, g_.key, LogEdge::kCommitted);
    TRY(check_leads());
    if (!answer && answer.error().code != Errc::kCorrupt) return may_repair(other);
    if (!answer || !*answer || !(*answer)->committed_end) continue;
    CommittedEnd theirs{other.node, (*answer)->last, *(*answer)->committed_end};
    const LogIndex index = theirs.last.index;
    if (index < first || index >= end) continue;
    for (const LogIndex at : {index, index + 1}) {
      if (theirs.next_offset != kNoOffset) break;
      if (const std::vector<Entry> held = TRY(read_held(task, other, at, at + 1)); !held.empty())
        theirs.next_offset = at == index ? held[0].meta.next_offset() : held[0].meta.base_offset;
    }
    const bool differs = before && TRY(contradicts(task, other, {first - 1, *before}));
    if (!differs && theirs.next_offset <= limit) ends.push_back(theirs);
  }
  return committed_ends_[end] = ends;
}

// The leader that wrote a committed entry also wrote the earlier entries of that term (I-R3).
Result<bool> Salvage::is_proven(Task& task, const ReplicaId& other, EntryId entry, bool is_stored) {
  const Result<> same = check_same_history(g_, other, entry, is_stored);
  if (same || same.error().code != Errc::kUnavailable) return same.has_value();
  const auto proves = [&](EntryId later) {
    return entry.term == later.term && entry.index <= later.index;
  };
  if (proves(after_gap_)) return true;
  const std::vector<CommittedEnd> ends = TRY(committed_ends(task));
  const auto proof = std::ranges::find_if(ends, proves, &CommittedEnd::last);
  if (proof == ends.end()) return false;
  witnesses_.insert(proof->of.value);
  return true;
}

// The result has the batch at `first`, or nothing. Those up to `end` are kept for the next calls.
Result<std::vector<Entry>> Salvage::read_copy(Task& task, const ReplicaId& other, LogIndex first,
                                              LogIndex end) {
  std::vector<Entry>& run = copies_[other];
  if (run.empty() || first < run.front().meta.index || first > run.back().meta.index)
    run = TRY(read_compacted_copies(task, g_, other, first, end));
  if (run.empty()) return run;
  return std::vector{run[static_cast<size_t>(first - run.front().meta.index)]};
}

// A hole is a whole chunk, but each of its entries has a checksum of its own.
Result<std::vector<Entry>> Salvage::read_anywhere(Task& task, LogIndex first, LogIndex end) {
  TRY(check_leads());
  Result<std::vector<Entry>> own =
      g_.log.read_entries(task, first, 1_MiB, static_cast<size_t>(end - first));
  if (own || own.error().code != Errc::kCorrupt) return own;
  for (const Entry& config : g_.log.configs())
    if (config.meta.index == first) return std::vector{config};
  // A compacted batch differs from its original, so it is taken only if no replica has that.
  std::vector<Entry> compacted;
  for (const ReplicaId& other : others_) {
    Result<Slice> answer = read_committed(task, g_, other, first, end);
    TRY(check_leads());
    const bool stored = has_stored(other, first);
    if (!answer && answer.error().code == Errc::kUnavailable && !stored) {
      // A broker that is stopping gives the same error, so only the end of its log is proof.
      const auto theirs = call_for_log_end(task, g_.driver, other.node, g_.key);
      TRY(check_leads());
      if (!theirs) return may_repair(other);
      if (!*theirs || (*theirs)->last.index < first) continue;
      answer = call_for_held_entries(task, g_, other, first, end);
      TRY(check_leads());
      // Versions before 0.5 refuse this request with the code that otherwise means damage.
      if (!answer && answer.error().cause == Cause::kUnknownRequest) return must_upgrade(other);
    }
    // A replica that has dropped these entries would repair the damage with its snapshot. If that
    // is damaged, the replica waits for this leader's state in turn.
    const bool is_dropped = !answer && (answer.error().code == Errc::kFenced ||
                                        answer.error().code == Errc::kOutOfRange);
    bool is_stuck = false, is_compacted = false;
    if (is_dropped) {
      const auto theirs = snapshot_of(task, g_, other);
      is_stuck = has_damaged_snapshot(theirs);
      is_compacted = answer.error().code == Errc::kFenced &&
                     (is_stuck || has_damaged_compacted_file(task, g_, theirs));
    }
    if (answer || is_compacted) {
      std::vector<Entry> entries =
          TRY(answer ? decode_entries(*answer) : read_copy(task, other, first, end));
      TRY(check_leads());
      // A later leader may have replaced only the last of its uncommitted entries.
      while (!entries.empty() && !TRY(is_proven(task, other, entries.back().meta.id(), stored)))
        entries.pop_back();
      if (entries.empty()) continue;
      if (answer) return entries;
      if (compacted.empty() || compacted[0].payload.size() < entries[0].payload.size())
        compacted = std::move(entries);
      continue;
    }
    TRY(check_leads());
    if (answer.error().code != Errc::kCorrupt && !is_stuck) return may_repair(other);
  }
  return compacted;
}

Result<std::vector<Entry>> Salvage::read_intact(Task& task, LogIndex first, LogIndex end) {
  std::vector<Entry> all;
  witnesses_.clear();
  for (ByteCount bytes = 0; first < end && bytes < 1_MiB && all.size() < kSalvagedEntriesMax;) {
    std::vector<Entry> entries = TRY(read_anywhere(task, first, end));
    // The first intact header from here on may prove another replica's entries.
    if (const EntryId known = after_gap_;
        entries.empty() && all.empty() && find_whole_gap(task, first) && after_gap_ != known)
      entries = TRY(read_anywhere(task, first, end));
    if (entries.empty()) break;
    first = entries.back().meta.index + 1;
    for (Entry& entry : entries) {
      bytes += entry.payload.size();
      all.push_back(std::move(entry));
    }
  }
  return all;
}

// An election that leaves a replica out writes nothing into the log, so a hole can hide it.
std::optional<std::string> Salvage::doubt_about_intact() const {
  if (witnesses_.empty()) return std::nullopt;
  return fmt::format(
      "only broker {} confirms them, so they are wrong if it has missed an earlier unclean "
      "election",
      fmt::join(witnesses_, " or "));
}

// Unknown terms count as that of the next entry. With a lower one, a follower's uncommitted entry
// of that term could pass for the replacement (I-R3).
Result<LogGap> Salvage::find_whole_gap(Task& task, LogIndex first) {
  Log& log = g_.log;
  Result<EntryMeta> meta = log.read_meta(task, first);
  if (meta) after_gap_ = meta->id();
  if (meta)
    return LogGap{first,      first + 1,          meta->base_offset, meta->next_offset(),
                  meta->term, meta->max_timestamp};
  Offset base = log.prefix_offset();
  if (first > log.first_index()) base = TRY(log.read_meta(task, first - 1)).next_offset();
  for (LogIndex end = first + 1; !meta && meta.error().code == Errc::kCorrupt; ++end) {
    if (end > log.last_index()) return LogGap{first, end, base, log.next_offset(), log.last().term};
    const std::vector<Entry> entries = TRY(read_anywhere(task, end, end + 1));
    meta = entries.empty() ? log.read_meta(task, end) : entries.front().meta;
    if ((end - first) % 1024 == 0) task.scheduler().yield(task);
  }
  const EntryMeta next = TRY(std::move(meta));
  after_gap_ = next.id();
  // A replica whose log ends with the gap recognises it by that term.
  const Term term = g_.raft.log().term_at(next.index - 1).value_or(next.term);
  return LogGap{first, next.index, base, next.base_offset, term, next.max_timestamp};
}

// A replica accepts no other term for its last committed entry, so the gap ends with that entry.
// If nobody knows the offset there, the later stand-ins take all offsets.
Result<LogGap> Salvage::find_gap(Task& task, LogIndex first) {
  LogGap gap = TRY(find_whole_gap(task, first));
  const std::vector<CommittedEnd> ends = TRY(committed_ends(task));
  for (const auto& [of, last, next_offset] : ends) {
    if (last.index < first || last.index >= gap.end || last.term > gap.term) continue;
    if (last.index + 1 < gap.end)
      gap.next_offset = std::max(gap.base_offset, std::min(next_offset, gap.next_offset));
    gap.end = last.index + 1;
    gap.term = last.term;
  }
  return gap;
}

// The result is empty only if that replica certainly lacks the first entry, or has it damaged.
Result<std::vector<Entry>> Salvage::read_held(Task& task, const ReplicaId& replica, LogIndex first,
                                              LogIndex end) {
  if (replica == g_.driver.self) {
    auto own = g_.log.read_entries(task, first, 1_MiB, static_cast<size_t>(end - first));
    TRY(check_leads());
    if (own || !is_gone_or_damaged(own.error())) return own;
    return std::vector<Entry>{};
  }
  Result<Slice> answer = call_for_held_entries(task, g_, replica, first, end);
  TRY(check_leads());
  // Versions before 0.5 give only committed entries.
  if (!answer && answer.error().cause == Cause::kUnknownRequest) {
    answer = read_committed(task, g_, replica, first, end);
    TRY(check_leads());
  }
  if (answer) return decode_entries(*answer);
  if (is_gone_or_damaged(answer.error())) return std::vector<Entry>{};
  const auto theirs = call_for_log_end(task, g_.driver, replica.node, g_.key);
  TRY(check_leads());
  if (!theirs || (*theirs && (*theirs)->last.index >= first)) return may_repair(replica);
  return std::vector<Entry>{};
}

// Whether that replica is known to have another entry at this index.
Result<bool> Salvage::contradicts(Task& task, const ReplicaId& replica, EntryId entry) {
  if (replica == g_.driver.self) {
    if (const std::optional<Term> term = g_.raft.log().term_at(entry.index))
      return *term != entry.term;
    const Result<EntryMeta> header = g_.log.read_meta(task, entry.index);
    TRY(check_leads());
    return header && header->term != entry.term;
  }
  const std::vector<Entry> held = TRY(read_held(task, replica, entry.index, entry.index + 1));
  return !held.empty() && held.front().meta.id() != entry;
}

// Nothing proves that these entries were committed: a later leader may have replaced the last few.
// They are taken as a survivor's are when a majority is lost, unless that log differs before them.
Result<std::vector<Entry>> Salvage::read_unconfirmed(Task& task, const LogGap& gap) {
  Log& log = g_.log;
  const bool has_header = log.read_meta(task, gap.first).has_value();
  EntryMeta before{log.prefix().index, log.prefix().term, EntryKind::kNoop, gap.base_offset};
  if (gap.first > log.first_index()) {
    const Result<EntryMeta> meta = log.read_meta(task, gap.first - 1);
    // That is an earlier hole, which is filled first.
    if (!meta && meta.error().code == Errc::kCorrupt) return std::vector<Entry>{};
    before = TRY(meta);
  }
  std::vector<Entry> best;
  for (const ReplicaId& other : others_) {
    // A transaction is taken only whole, and an answer may end within one.
    std::vector<Entry> entries;
    for (size_t bytes = 0; bytes < kUnconfirmedBytesMax;) {
      const LogIndex next = gap.first + std::ssize(entries);
      if (next >= gap.end) break;
      const std::vector<Entry> more = TRY(read_held(task, other, next, gap.end));
      if (more.empty()) break;
      for (const Entry& entry : more) bytes += sizeof(Entry) + entry.payload.size();
      entries.insert(entries.end(), more.begin(), more.end());
    }
    entries.resize(count_fitting(g_, gap, before, entries));
    if (entries.empty() || (has_header && entries.front().meta.term != gap.term)) continue;
    if (TRY(contradicts(task, other, before.id()))) continue;
    if (best.empty() || !reaches(best.back().meta.id(), entries.back().meta.id()))
      best = std::move(entries);
  }
  return best;
}

Result<> Salvage::fill(Task& task, std::span<const Entry> entries) {
  while (!entries.empty()) {
    TRY(check_leads());
    const auto holes = g_.log.holes();
    const auto hole =
        std::ranges::find(holes, entries.front().meta.index, &std::pair<LogIndex, LogIndex>::first);
    if (hole == holes.end()) return fail(Errc::kBusy, "the damage is being repaired");
    const size_t count = std::min(
        {entries.size(), static_cast<size_t>(hole->second - hole->first), kSalvagedEntriesMax});
    TRY(g_.log.fill_hole(task, entries.first(count)));
    entries = entries.subspan(count);
  }
  if (g_.driver.find(g_.key, g_.incarnation) != nullptr) g_.driver.repairs.resume(g_);
  return {};
}

Result<std::vector<Slice>> Salvage::read_states(Task& task) {
  std::vector<Slice> states;
  for (const ReplicaId& other : others_) {
    const auto theirs = snapshot_of(task, g_, other);
    TRY(check_leads());
    if (theirs)
      states.push_back(theirs->state);
    else if (theirs.error().code != Errc::kNotLeader)
      return may_repair(other);
  }
  return states;
}

Result<std::optional<OlderSnapshot>> Salvage::check_no_snapshot(Task& task) {
  std::optional<OlderSnapshot> older;
  for (const ReplicaId& other : others_) {
    const auto theirs = snapshot_of(task, g_, other);
    TRY(check_leads());
    const LogIndex prefix = g_.log.prefix().index;
    if (has_damaged_snapshot(theirs)) continue;
    const bool cannot_apply =
        theirs && has_stored(other, prefix) &&
        has_damaged_entries(task, g_, other, theirs->last.index + 1, prefix + 1);
    TRY(check_leads());
    if (cannot_apply) TRY(hand_over_if_possible(other));
    if (theirs ? theirs->last.index >= prefix || (has_stored(other, prefix) && !cannot_apply)
               : theirs.error().code != Errc::kNotLeader)
      return may_repair(other);
    const auto end = call_for_log_end(task, g_.driver, other.node, g_.key);
    TRY(check_leads());
    // Its snapshot is too old only until it has applied its log.
    if (theirs && !cannot_apply && (!end || (*end && g_.raft.log().contains((*end)->last))))
      return may_repair(other);
    if (theirs) {
      if (!older || !reaches(older->last, theirs->last))
        older = {other.node, theirs->last, theirs->state};
      continue;
    }
    // Old metadata is better than none.
    const LogIndex useful = g_.key == kMetadataPartition ? LogIndex(1) : prefix;
    if (!end || (*end && (*end)->last.index >= useful))
      return fail(Errc::kBusy,
                  fmt::format("broker {} may hold the state, but its replica has stopped; restart "
                              "it, or replace it by a node with an empty disk",
                              other.node.value));
  }
  TRY(check_leads());
  return older;
}

// This replica, and then the others that have a log. Those that are known to be of its history
// (I-R3) come first, and otherwise the more up to date.
Result<std::vector<Salvage::LogSpan>> Salvage::rank_logs(Task& task) {
  std::vector<LogSpan> logs{{g_.driver.self, g_.log.prefix(), g_.log.last()}};
  for (const ReplicaId& other : others_) {
    const auto end = call_for_log_end(task, g_.driver, other.node, g_.key);
    TRY(check_leads());
    if (end && !*end) continue;
    const auto front = call_for_log_end(task, g_.driver, other.node, g_.key, LogEdge::kPrefix);
    TRY(check_leads());
    if (!front && front.error().code == Errc::kCorrupt) return must_upgrade(other);
    if (!end || !front) return may_repair(other);
    if (*front) logs.push_back({other, (*front)->last, (*end)->last});
  }
  const EntryId prefix = g_.log.prefix();
  std::ranges::stable_sort(std::span(logs).subspan(1), std::greater(), [&](const LogSpan& log) {
    const bool is_proven = log.last.index <= prefix.index ? log.last.term == prefix.term
                                                          : g_.raft.log().contains(log.last);
    return std::tuple(is_proven, !is_overruled(log.last, prefix), log.last.term, log.last.index);
  });
  return logs;
}

// A restarted replica knows of no commit after its snapshot, and the leader can no longer tell it.
// Its entries are taken as a survivor's are when a majority is lost: without proof, unless a log
// of a better rank has replaced them.
Result<std::vector<Entry>> Salvage::read_after(Task& task, EntryId last) {
  const std::vector<LogSpan> logs = TRY(rank_logs(task));
  const auto differs = [&](const LogSpan& log, EntryId entry) -> Result<bool> {
    if (entry.index == log.prefix.index) return entry != log.prefix;
    return contradicts(task, log.replica, entry);
  };
  const LogIndex first = last.index + 1;
  LogIndex end = logs.front().last.index + 1;
  for (size_t rank = 0; rank < logs.size() && first < end; ++rank) {
    const LogSpan& log = logs[rank];
    if (log.last.index < first) continue;
    std::vector<Entry> entries = TRY(read_held(task, log.replica, first, end));
    const auto is_stale = [&](const Entry& entry) {
      return is_overruled(entry.meta.id(), logs.front().prefix);
    };
    entries.erase(std::ranges::find_if(entries, is_stale), entries.end());
    // A later candidate overlaps this log by its last entry at most.
    end = std::min(end, std::max(first, log.prefix.index) + 1);
    if (entries.empty() || entries.front().meta.term < last.term) continue;
    if (entries.front().meta.index != first) return may_repair(log.replica);
    if (TRY(differs(log, last))) continue;
    bool is_replaced = false;
    for (const LogSpan& better : std::span(logs).first(rank))
      is_replaced |= TRY(differs(better, entries.back().meta.id()));
    if (is_replaced) entries.pop_back();
    if (!entries.empty()) return entries;
  }
  return std::vector<Entry>{};
}

Result<IntactRun> Salvage::read_run(Task& task, const ReplicaId& other, Offset from,
                                    std::optional<Term> term) {
  Result<IntactRun> run = call_for_intact_run(task, g_.driver, other.node, g_.key, from, term);
  TRY(check_leads());
  // Versions before 0.5 have no such service, and would take a merged file's keys for unique.
  if (!run && run.error().code == Errc::kNotFound) return must_upgrade(other);
  if (!run) return may_repair(other);
  return run;
}

Result<> Salvage::check_no_compacted_file(Task& task) {
  for (const ReplicaId& other : others_) {
    const IntactRun at_end = TRY(read_run(task, other, g_.log.next_offset(), std::nullopt));
    forgotten_below_ = std::max(forgotten_below_, at_end.forgotten_below);
    const auto theirs = snapshot_of(task, g_, other);
    TRY(check_leads());
    const LogIndex prefix = g_.log.prefix().index;
    // A replica without a snapshot gives no file, unless it can first take the snapshot of this
    // one. A hole may keep that snapshot too old.
    const bool has_state = !g_.events.lacks_state() && g_.log.holes().empty();
    if (has_damaged_snapshot(theirs) && (!has_state || !has_stored(other, prefix))) continue;
    if (!theirs) return may_repair(other);
    if (theirs->last.index < prefix && !has_stored(other, prefix)) continue;
    if (has_damaged_compacted_file(task, g_, theirs)) {
      // Only the replica with the shortest file can also keep the transactions after it.
      if (!theirs->compacted || theirs->compacted->next_offset >= g_.log.prefix_offset()) continue;
    } else if (!has_damaged_entries(task, g_, other, theirs->last.index + 1, prefix + 1)) {
      return may_repair(other);
    }
    TRY(hand_over_if_possible(other));
  }
  return check_leads();
}

Offset Salvage::forgotten_below(const CompactedFile& file) const {
  return std::clamp(forgotten_below_, file.state().forgotten_below, file.state().next_offset);
}

// A replica that lags may have the records as entries. Those up to one of the prefix's term are
// committed, because one leader held them and wrote the prefix (I-R3). The others are the last
// resort, as in read_unconfirmed().
Result<IntactRun> Salvage::read_compacted(Task& task, const CompactedFile& file, EntryId before,
                                          Offset from) {
  IntactRun best = TRY(read_intact_run(task, file, from));
  const Offset damage_ends = best.first;
  EntryId next = first_entry_or(best, {g_.log.prefix().index + 1, g_.log.prefix().term});
  const auto take_file = [&](const ReplicaId& other) -> Result<> {
    if (best.first <= from) return {};
    IntactRun theirs = TRY(read_run(task, other, from, std::nullopt));
    // That replica has compacted since the check.
    if (theirs.forgotten_below > forgotten_below_) return may_repair(other);
    // A file that is compacted less far may hold values whose tombstones another has forgotten.
    if (theirs.first == theirs.end || theirs.first >= best.first ||
        theirs.clean_point < forgotten_below(file))
      return {};
    best = std::move(theirs);
    best.end = std::min(best.end, damage_ends);
    std::erase_if(best.entries, [&](const Entry& entry) {
      return entry.meta.next_offset() > damage_ends || entry.meta.base_offset == damage_ends;
    });
    next = first_entry_or(best, next);
    return {};
  };
  const auto read_entries = [&](const ReplicaId& other, Term term) -> Result<IntactRun> {
    IntactRun run;
    for (Offset at = std::max(from, forgotten_below(file)); at < best.first; at = run.end) {
      run = TRY(read_run(task, other, at, term));
      if (!run.entries.empty() || run.end <= at) break;
    }
    keep_fitting(run, file, before, next, best.first);
    return run;
  };
  for (const ReplicaId& other : others_) TRY(take_file(other));
  for (const ReplicaId& other : others_) {
    IntactRun run = TRY(read_entries(other, g_.log.prefix().term));
    next = first_entry_or(run, next);
    if (!run.entries.empty()) best = std::move(run);
    TRY(take_file(other));  // It may have compacted those entries just now.
  }
  std::vector<IntactRun> unconfirmed;
  for (const ReplicaId& other : others_) {
    IntactRun run = TRY(read_entries(other, kWithoutProof));
    if (!run.entries.empty()) unconfirmed.push_back(std::move(run));
  }
  if (unconfirmed.empty()) return best;
  return choose_unconfirmed(std::move(unconfirmed));
}

// A voter that needs the damaged part can store nothing after it, so a majority may never hold
// `last`. Such a voter lacks a committed entry, and cannot be elected (I-R4). If all other voters
// hold `last`, every later leader does too, which is all that a commit guarantees.
Result<> Salvage::check_final(Task& task, EntryId last) {
  TRY(check_leads());
  // A node that is still opening its logs cannot be told from one that is gone.
  for (const ReplicaId& member : g_.raft.configuration().members())
    if (member.node != g_.driver.self.node && !holds(others_, member) &&
        !holds(g_.raft.assignment().lost, member))
      return must_run(member);
  if (last.term != term_ || g_.raft.durable() < last.index)
    return fail(Errc::kBusy, "the end of the log is being written");
  if (g_.raft.commit() >= last.index) return {};
  const LogView& view = g_.raft.log();
  LogIndex damaged = view.known_from();
  for (const auto& [first, end] : g_.log.holes())
    damaged = std::max(damaged, std::min(end - 1, g_.raft.commit()));
  const EntryId needed = view.at(damaged);
  std::set<ReplicaId> voters;
  for (const LogView::Membership& membership : view.memberships())
    for (const ReplicaId& voter : membership.value.all_voters())
      if (view.is_voter_since(g_.raft.commit(), voter)) voters.insert(voter);
  for (const ReplicaId& voter : voters) {
    if (voter.node == g_.driver.self.node || g_.driver.contacts.is_replaced(voter) ||
        has_stored(voter, last.index))
      continue;
    const auto theirs = call_for_log_end(task, g_.driver, voter.node, g_.key);
    TRY(check_leads());
    if (!theirs || (*theirs && reaches((*theirs)->last, needed)))
      return fail(Errc::kBusy, fmt::format("broker {} must be running and catch up, or be replaced "
                                           "by a node with an empty disk",
                                           voter.node.value));
  }
  return {};
}

void Salvage::commit_snapshot(EntryId last, const Configuration& members) {
  if (g_.driver.find(g_.key, g_.incarnation) == nullptr) return;
  Effects effects;
  if (g_.raft.on_snapshot_installed(last, members, g_.driver.runtime.now(), effects))
    g_.driver.carry_out(g_, effects);
}

}  // namespace taffrail
