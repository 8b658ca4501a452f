#include "consensus/driver/repair.h"

#include <fmt/core.h>

#include <algorithm>

#include "consensus/driver/notes.h"
#include "consensus/driver/state.h"
#include "runtime/limit.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteRepair("raft.repair");
const NoteKind kNoteRepairLeader("raft.repair_leader");

constexpr ByteCount kPieceBytes = 1_MiB;
constexpr size_t kPieceEntries = 1000;
constexpr size_t kMetaBytes =
    8 + 8 + 1 + 8 + 4 + 8 + 4;  // Bytes of an entry in an answer, without its payload.

// Whether replication has shown that this log and that of `other` agree up to `index`.
bool is_matched_with(const RaftGroupState& g, const ReplicaId& other, LogIndex index) {
  if (g.raft.leader() == other) return g.raft.log().last().term == g.raft.term();
  return std::ranges::any_of(g.raft.progress(), [&](const Progress& progress) {
    return progress.replica == other && progress.match >= index;
  });
}

// A hole is a whole chunk, but each of its entries has a checksum of its own. This moves the start
// of the first hole to its first damaged entry, and returns whether it has moved.
bool narrow_first_hole(Task& task, RaftGroupState& g) {
  if (g.log.holes().empty() || g.giving_up) return false;
  const GroupUse use(g.uses);
  const auto [first, end] = g.log.holes().front();
  std::vector<Entry> intact;
  ByteCount bytes = 0;
  for (LogIndex at = first; at < end && bytes < kPieceBytes && intact.size() < kPieceEntries;
       ++at) {
    Result<std::vector<Entry>> own = g.log.read_entries(task, at, 1, 1);
    if (!own || own->empty()) break;
    bytes += own->front().payload.size();
    intact.push_back(std::move(own->front()));
  }
  return !intact.empty() && g.log.fill_hole(task, intact).has_value();
}

}  // namespace

Result<Slice> call_for_entries(Task& task, DriverState& driver, BrokerId node,
                               const PartitionKey& key, LogIndex first, LogIndex end) {
  ByteWriter question;
  write_key(question, key);
  question.i64(first.value);
  question.i64(end.value);
  return driver.peers.call(task, node, "entries", {Slice(question.view())},
                           driver.runtime.now() + 10_s);
}

// A replica that an unclean election left out may return with other committed entries. Two logs are
// equal up to an entry that both hold (I-R3). They are also equal up to an entry of the other log
// if this log has a later entry of the same term, because one leader wrote both entries.
//
// The replacement of a given-up entry may have another term than this replica remembers for its
// damaged entry. Only a replica with the same later entries is believed in that case.
Result<> check_same_history(const RaftGroupState& g, const ReplicaId& source, EntryId last,
                            bool vouched) {
  const LogView& view = g.raft.log();
  std::optional<Term> own = g.log.term_at(last.index);
  if (!own && is_matched_with(g, source, last.index)) return {};
  if (!own) own = view.term_at(last.index);
  if (own && *own != last.term)
    return fail(Errc::kInvalid,
                fmt::format("entry {} has a different term on this replica", last.index.value));
  if (own || vouched || view.term_at(view.known_from()) == last.term) return {};
  // Raft's view also hides the terms between two holes.
  for (const auto& [first, end] : g.log.holes())
    if (first <= last.index && last.index < end && g.log.term_at(end) == last.term) return {};
  return fail(Errc::kUnavailable,
              fmt::format("that replica has not confirmed entry {}, so its earlier entries may "
                          "differ from the damaged ones",
                          view.known_from().value));
}

// The replica has to hold the first entry after the hidden terms. Call this before fetching from
// it, because a leader's snapshot may replace another history in between.
bool LogRepairs::vouches(Task& task, const RaftGroupState& g, const ReplicaId& member) {
  const LogView& view = g.raft.log();
  if (g.raft.leader() == member) return true;
  if (view.known_from() == view.prefix().index) return false;  // No term is hidden.
  const PartitionKey key = g.key;
  const EntryId known = view.at(view.known_from());
  const auto run = std::ranges::find(g.log.term_runs(), known.index, &Log::TermRun::first);
  const Offset known_offset = run == g.log.term_runs().end() ? kNoOffset : run->start;
  const auto ask = [&](LogIndex index) -> Result<EntryMeta> {
    const Slice answer = TRY(call_for_entries(task, driver_, member.node, key, index, index + 1));
    const std::vector<Entry> entries = TRY(decode_entries(answer));
    if (entries.empty()) return fail(Errc::kCorrupt, "the response is truncated");
    return entries.front().meta;
  };
  const Result<EntryMeta> theirs = ask(known.index);
  if (theirs) return theirs->id() == known;
  if (theirs.error().code != Errc::kUnavailable) return false;
  // A replica that ends directly before that entry may have the only copy, and this replica cannot
  // send it the entry before the repair. It is trusted if it also ends at the right offset.
  const Result<EntryMeta> before = ask(known.index - 1);
  return before && (before->term == known.term || before->next_offset() == known_offset);
}

// Gives Raft the terms and memberships that a hole had hidden. A log that a snapshot is replacing
// differs from Raft's view, and Raft learns of it when the snapshot is installed.
void LogRepairs::refresh_view(RaftGroupState& g) {
  if (!g.log.holes().empty() || !g.quarantine.empty()) return;
  Result<LogView> view = view_of(g.log, g.bootstrap);
  if (view && view->last() == g.raft.log().last() && *view != g.raft.log())
    g.raft.on_repaired(*std::move(view), driver_.runtime.now());
}

void LogRepairs::want(const PartitionKey& key) {
  holed_.insert(key);
  wake_.notify_all();
}

void LogRepairs::run(Task& task) {
  while (!task.cancelled()) {
    if (holed_.empty()) {
      if (!wake_.wait(task)) return;
      continue;
    }
    bool any = false;
    const std::set<PartitionKey> round = holed_;
    for (const PartitionKey& key : round) {
      if (task.cancelled()) return;
      any = repair(task, key) || any;
    }
    // No peer had the entries: they may be down or behind.
    if (!any && !driver_.runtime.sleep_for(task, driver_.options.election_timeout_min)) return;
  }
}

// The compacted file, or one piece of the first hole; true if it was repaired, or nothing is left.
bool LogRepairs::repair(Task& task, const PartitionKey& key) {
  RaftGroupState* g = driver_.find(key);
  if (g == nullptr || !g->needs_repair()) {
    if (g != nullptr) {
      refresh_view(*g);
      driver_.runtime.log().info("raft", "{}: the repair is complete", g->log.name());
    }
    holed_.erase(key);
    return true;
  }
  if (g->giving_up) return false;
  const uint64_t incarnation = g->incarnation;
  for (const ReplicaId& member : g->raft.configuration().members()) {
    if (member == driver_.self || !driver_.peers.connected(member.node) || task.cancelled())
      continue;
    if (!g->log.holes().empty() && fill_first_hole(task, *g, member)) return true;
    if (driver_.find(key, incarnation) == nullptr) return true;
    if (g->compacted_is_damaged() &&
        driver_.snapshots.skip_to_start(task, *g, member, g->log.prefix().index))
      return true;
  }
  g = driver_.find(key, incarnation);
  if (g == nullptr) return true;
  const auto was_asked = [&](const ReplicaId& member) {
    return member == driver_.self || driver_.peers.connected(member.node);
  };
  // A leader may need what this replica has applied, and cannot wait for a member that is down.
  if (driver_.options.unclean || g->raft.leader() ||
      std::ranges::all_of(g->raft.configuration().members(), was_asked)) {
    const GroupUse use(g->uses);
    g->events.on_unrepaired(task);
  }
  return false;
}

bool LogRepairs::fill_first_hole(Task& task, RaftGroupState& asked, const ReplicaId& member) {
  const GroupRef group{asked.key, asked.incarnation};
  const auto [first, end] = asked.log.holes().front();
  const bool vouched = vouches(task, asked, member);
  const Result<Slice> answer = call_for_entries(task, driver_, member.node, group.key, first, end);
  RaftGroupState* g = driver_.find(group.key, group.incarnation);
  if (g == nullptr) return false;
  if (!answer) {
    if (answer.error().code == Errc::kFenced) {
      if (driver_.snapshots.skip_to_start(task, *g, member, first)) return true;
      // Its compacted file may be damaged and wait for this replica, while it has the later
      // entries.
      g = driver_.find(group.key, group.incarnation);
      if (g == nullptr || !narrow_first_hole(task, *g)) return false;
      if (driver_.find(group.key, group.incarnation) != nullptr) resume(*g);
      return true;
    }
    if (answer.error().code != Errc::kOutOfRange) return false;
    if (g->raft.leader() == member) return driver_.snapshots.skip_to_start(task, *g, member);
    // A leader that cannot apply the entries never deletes them itself, while its followers apply
    // what it commits and delete them. A follower deletes only committed entries that its snapshot
    // covers, so that snapshot is as good as a leader's.
    if (g->raft.role() != Role::kLeader) return false;
    driver_.runtime.note(kNoteRepairLeader, [&, index = first.value](Note& note) {
      note.says("leads {} without entry {}, and asks {}, which has deleted it, for its snapshot",
                group.key.text(), index, node_text(member))
          .about(subject::entries(group.key.text(), index, index));
    });
    return driver_.snapshots.skip_to_start(task, *g, member, first);
  }
  const Result<std::vector<Entry>> entries = decode_entries(*answer);
  Result<> filled = fail(Errc::kCorrupt, "the response is truncated");
  if (entries && !entries->empty())
    filled = check_same_history(*g, member, entries->back().meta.id(), vouched);
  if (filled) {
    driver_.runtime.note(kNoteRepair, [&](Note& note) {
      const EntryMeta& front = entries->front().meta;
      note.says("fills a hole in {} with {} from {}", group.key.text(),
                entries_text(front, entries->back().meta), node_text(member))
          .value("from", member.node.value);
      about_entries(note, group.key, front, entries->back().meta);
    });
    const GroupUse use(g->uses);
    filled = g->log.fill_hole(task, *entries);
  }
  if (driver_.find(group.key, group.incarnation) == nullptr) return false;
  if (!filled) {
    driver_.runtime.log().warn(
        "raft", "{}: cannot repair entry {} and later entries from broker {}: {}", g->log.name(),
        first.value, member.node.value, filled.error().text());
    return false;
  }
  ++repaired_;
  resume(*g);
  driver_.runtime.log().info("raft", "{}: entries {} to {} were repaired from broker {}",
                             g->log.name(), first.value, entries->back().meta.index.value,
                             member.node.value);
  return true;
}

void LogRepairs::resume(RaftGroupState& g) {
  refresh_view(g);
  // A follower that could not be sent what was missing here was given up until now.
  if (g.raft.role() == Role::kLeader)
    for (const Progress& p : g.raft.progress()) driver_.senders.want(g.key, p.replica);
  // Wake readers now: the next damaged piece is found only when somebody reads it.
  g.events.on_commit(g.raft.commit(), g.commit_offset);
}

// Serves uncommitted entries only on request, because they may be truncated. Errors: kOutOfRange if
// the log begins after them; kFenced if they were compacted.
Result<Chain> LogRepairs::serve_entries(Task& task, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const LogIndex first(in.i64());
  const LogIndex end(in.i64());
  const bool with_uncommitted = in.left() == 1 && in.u8() != 0;
  if (!in.done() || end <= first)
    return fail(Errc::kCorrupt, std::string(wire_phrase::kUnknownRequest));
  RaftGroupState* g = driver_.find(key);
  if (g == nullptr || !g->quarantine.empty()) return fail(Errc::kNotFound, key.text());
  if (first < g->log.first_index())
    return fail(g->log.compacted() ? Errc::kFenced : Errc::kOutOfRange,
                "the requested entries were deleted or compacted");
  const LogIndex last =
      std::min(with_uncommitted ? g->log.last_index() : g->raft.commit(), end - 1);
  if (last < first)
    return fail(Errc::kUnavailable, "the requested entries are not committed on this replica");
  const size_t most = std::min(drawn_limit(driver_.runtime, "log.reads", kPieceEntries, 1),
                               static_cast<size_t>(last - first) + 1);
  const GroupUse use(g->uses);
  const std::vector<Entry> entries = TRY(g->log.read_entries(task, first, kPieceBytes, most));
  if (entries.empty())
    return fail(Errc::kUnavailable, "this replica does not hold the requested entries");
  return encode_entries(entries);
}

Result<std::vector<Entry>> decode_entries(const Slice& answer) {
  ByteReader in(answer);
  std::vector<Entry> entries;
  while (in.ok() && in.left() >= kMetaBytes) {
    Entry entry;
    entry.meta.index = LogIndex(in.i64());
    entry.meta.term = Term(in.i64());
    entry.meta.kind = static_cast<EntryKind>(in.u8());
    entry.meta.base_offset = Offset(in.i64());
    entry.meta.offset_count = in.i32();
    entry.meta.max_timestamp = in.i64();
    const ByteView payload = in.sized();
    if (!in.ok()) break;
    entry.payload = Slice(payload);
    entries.push_back(std::move(entry));
  }
  if (!in.done()) return fail(Errc::kCorrupt, "the response is truncated");
  return entries;
}

Chain encode_entries(const std::vector<Entry>& entries) {
  Chain parts;
  parts.reserve(2 * entries.size());
  for (const Entry& entry : entries) {
    ByteWriter head;
    head.i64(entry.meta.index.value);
    head.i64(entry.meta.term.value);
    head.u8(static_cast<uint8_t>(entry.meta.kind));
    head.i64(entry.meta.base_offset.value);
    head.i32(entry.meta.offset_count);
    head.i64(entry.meta.max_timestamp);
    head.u32(static_cast<uint32_t>(entry.payload.size()));
    parts.push_back(Slice(head.view()));
    if (!entry.payload.empty()) parts.push_back(entry.payload);
  }
  return parts;
}

}  // namespace taffrail
