// Repair: fetches committed entries that are unreadable here from other replicas.
#include <fmt/core.h>

#include "base/check.h"
#include "base/plant.h"
#include "consensus/driver_state.h"

namespace taffrail {
namespace {

constexpr ByteCount kPieceBytes = 1_MiB;
constexpr size_t kPieceEntries = 1000;
constexpr size_t kMetaBytes =
    8 + 8 + 1 + 8 + 4 + 8 + 4;  // Bytes of an entry in an answer, without its payload.

}  // namespace

Result<LogView> view_of(const Log& log, const Configuration& bootstrap) {
  Configuration at_prefix = bootstrap;
  std::map<LogIndex, Configuration> later;
  for (const Entry& entry : log.configs()) {
    Configuration configuration = TRY(decode_configuration(entry.payload));
    if (entry.meta.index <= log.prefix().index) {
      at_prefix = std::move(configuration);
    } else {
      later.emplace(entry.meta.index, std::move(configuration));
    }
  }
  LogView view(log.prefix(), std::move(at_prefix));
  const auto& runs = log.term_runs();
  for (size_t i = 0; i < runs.size(); ++i) {
    const LogIndex end = i + 1 < runs.size() ? runs[i + 1].first : log.last_index() + 1;
    // Where a hole hides the beginning, its entries count to the first term that is known.
    const LogIndex from = i == 0 ? log.first_index() : std::max(runs[i].first, log.first_index());
    for (LogIndex index = from; index < end; ++index) {
      const auto it = later.find(index);
      if (it == later.end()) {
        view.append({index, runs[i].term});
      } else {
        view.append({index, runs[i].term}, it->second);
      }
    }
  }
  // A run that is first seen in a hole, or behind it, began somewhere in there. The last entry's
  // term is known.
  LogIndex known;
  for (const auto& [first, end] : log.holes())
    for (const auto& run : runs)
      if (first <= run.first && run.first <= end && log.term_at(first - 1) != run.term)
        known = std::max(known, std::min(run.first, log.committed()));
  if (known > log.prefix().index) view.hide_terms_below(known);
  return view;
}

// Terms and memberships that were hidden are known again. A log that a snapshot is just replacing
// is not Raft's: it will be told of that.
void DriverState::learn_what_was_hidden(RaftGroup::State& g) {
  if (!g.log.holes().empty() || !g.quarantine.empty()) return;
  Result<LogView> view = view_of(g.log, g.bootstrap);
  if (view && view->last() == g.raft.log().last() && *view != g.raft.log())
    g.raft.on_repaired(*std::move(view), runtime.now());
}

void DriverState::run_repairs(Task& task) {
  while (!task.cancelled()) {
    if (holed.empty()) {
      if (!repair_wake.wait(task)) return;
      continue;
    }
    bool any = false;
    const std::set<PartitionKey> round = holed;
    for (const PartitionKey& key : round) {
      if (task.cancelled()) return;
      any = repair(task, key) || any;
    }
    // No peer had the entries: they may be down or behind.
    if (!any && !runtime.sleep_for(task, options.election_timeout_min)) return;
  }
}

// The compacted file, or one piece of the first hole; true if it was repaired, or nothing is left.
bool DriverState::repair(Task& task, const PartitionKey& key) {
  RaftGroup::State* g = find(key);
  if (g == nullptr || !g->needs_repair()) {
    if (g != nullptr) {
      learn_what_was_hidden(*g);
      runtime.log().info("raft", "{}: nothing is missing here any more", key.text());
    }
    holed.erase(key);
    return true;
  }
  const uint64_t incarnation = g->incarnation;
  for (const ReplicaId& member : g->raft.configuration().members()) {
    if (member == self || !peers.connected(member.node) || task.cancelled()) continue;
    if (!g->log.holes().empty() && fill_first_hole(task, *g, member)) return true;
    if (find(key, incarnation) == nullptr) return true;
    if (g->compacted_is_damaged() && skip_to_start(task, *g, member, g->log.prefix().index))
      return true;
  }
  return false;
}

bool DriverState::fill_first_hole(Task& task, RaftGroup::State& asked, const ReplicaId& member) {
  const GroupRef group{asked.key, asked.incarnation};
  const auto [first, end] = asked.log.holes().front();
  ByteWriter question;
  write_key(question, group.key);
  question.i64(first.value);
  question.i64(end.value);
  const Result<Slice> answer =
      peers.call(task, member.node, "entries", {Slice(question.view())}, runtime.now() + 10_s);
  RaftGroup::State* g = find(group.key, group.incarnation);
  if (g == nullptr) return false;
  if (!answer) {
    if (answer.error().code == Errc::kFenced) return skip_to_start(task, *g, member, first);
    if (PLANT("R66 a hole below the leader's log start is asked for without end")) return false;
    return answer.error().code == Errc::kOutOfRange && g->raft.leader() == member &&
           skip_to_start(task, *g, member);
  }
  const Result<std::vector<Entry>> entries = decode_entries(*answer);
  Result<> filled = fail(Errc::kCorrupt, "the answer is cut short");
  if (entries && !entries->empty()) {
    const GroupUse use(g->uses);
    filled = g->log.fill_hole(task, *entries);
  }
  if (find(group.key, group.incarnation) == nullptr) return false;
  if (!filled) {
    runtime.log().warn("raft", "{}: entries from {} on could not be repaired from broker {}: {}",
                       group.key.text(), first.value, member.node.value, filled.error().text());
    return false;
  }
  ++repaired;
  resume_after_repair(*g);
  runtime.log().info("raft", "{}: entries {} to {} were repaired from broker {}", group.key.text(),
                     first.value, entries->back().meta.index.value, member.node.value);
  return true;
}

void DriverState::resume_after_repair(RaftGroup::State& g) {
  learn_what_was_hidden(g);
  // A follower that could not be sent what was missing here was given up until now.
  if (g.raft.role() == Role::kLeader)
    for (const Progress& p : g.raft.progress()) want_append(g.key, p.replica);
  if (PLANT("R74 readers are not woken after a repair")) return;
  // Wake readers now: the next damaged piece is found only when somebody reads it.
  g.events.on_commit(g.raft.commit(), g.commit_offset);
}

// Committed entries only: of others nobody knows yet that they stay. Errors: kOutOfRange if the log
// begins behind them; kFenced if it does so behind a compacted file.
Result<Chain> DriverState::serve_entries(Task& task, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const LogIndex first(in.i64());
  const LogIndex end(in.i64());
  if (!in.done() || end <= first) return fail(Errc::kCorrupt, "a question for entries");
  RaftGroup::State* g = find(key);
  if (g == nullptr || !g->quarantine.empty()) return fail(Errc::kNotFound, key.text());
  if (first < g->log.first_index())
    return fail(g->log.compacted() ? Errc::kFenced : Errc::kOutOfRange, "the log begins later");
  const LogIndex last = std::min(g->raft.commit(), end - 1);
  if (last < first) return fail(Errc::kUnavailable, "not committed here");
  const size_t most = std::min(kPieceEntries, static_cast<size_t>(last - first) + 1);
  const GroupUse use(g->uses);
  const std::vector<Entry> entries = TRY(g->log.read_entries(task, first, kPieceBytes, most));
  if (entries.empty()) return fail(Errc::kUnavailable, "not here");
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
  if (!in.done()) return fail(Errc::kCorrupt, "the answer is cut short");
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
