#include "consensus/driver/histories.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/key_bytes.h"
#include "consensus/driver/state.h"
#include "consensus/raft/quorum.h"

namespace taffrail {
namespace {

const NoteKind kNoteDispute("raft.dispute");

// A step reads one chunk's header on each replica at most, so these limit a shard's whole cost.
constexpr Duration kHistoryRound = 500_ms;
constexpr size_t kUrgentSteps = 256;
constexpr uint64_t kRoundsPerSweep = 4;
constexpr size_t kSweepSteps = 64;
constexpr int64_t kSumsMax = 1024;

constexpr size_t kSuspectTerms = 8;
constexpr int64_t kSuspectEntries = 16;
// Suspects that nobody has confirmed in so many rounds are left to the sweep.
constexpr uint8_t kUrgentRounds = 10;
constexpr Duration kSumsTimeout = 2_s;
constexpr Duration kReportLasts = 5_s;

enum class AskerState : uint8_t { kAgrees, kDisputes, kHasLost, kVerifies };

bool has_history(const RaftGroupState& g) {
  return g.key == kMetadataPartition || g.log.next_offset() > Offset(0);
}

// The range is empty if everything that is committed has been compared.
HistoryProgress::Range next_to_compare(const RaftGroupState& g) {
  const HistoryProgress& history = g.history;
  if (history.dispute) return {history.dispute->index, history.dispute->index + 1};
  const LogIndex end = g.log.committed() + 1;
  if (!history.suspects.empty() && history.suspects.front().first < end)
    return {history.suspects.front().first, std::min(history.suspects.front().end, end)};
  const LogIndex first = std::max(history.swept, g.log.first_index());
  return {first, std::min(first + kSumsMax, end)};
}

void mark_compared(RaftGroupState& g, LogIndex first, LogIndex end) {
  HistoryProgress& history = g.history;
  if (first <= std::max(history.swept, g.log.first_index()))
    history.swept = std::max(history.swept, end);
  for (HistoryProgress::Range& range : history.suspects)
    if (first <= range.first) range.first = std::max(range.first, end);
  std::erase_if(history.suspects, [](const auto& range) { return range.first >= range.end; });
  history.dispute.reset();
}

// An unclean election replaces an entry that no replica can read, and a damaged copy still has the
// old checksum. A difference therefore counts only after both sides have read the entry itself.
Result<EntrySums> read_own_sums(Task& task, RaftGroupState& g, LogIndex first, LogIndex end,
                                bool verifies) {
  const GroupUse use(g.uses);
  Log& log = g.log;
  if (verifies && first >= log.first_index() && first <= log.committed())
    TRY(log.read_entries(task, first, 1, 1));
  return log.read_sums(task, first, end);
}

Slice sums_question(const RaftGroupState& g, LogIndex first, size_t count, bool verifies) {
  AskerState state = verifies ? AskerState::kVerifies : AskerState::kAgrees;
  if (g.history.dispute)
    state = g.history.dispute->is_lost ? AskerState::kHasLost : AskerState::kDisputes;
  ByteWriter out;
  write_key(out, g.key);
  out.i64(first.value);
  out.u32(static_cast<uint32_t>(count));
  out.i32(g.driver.self.node.value);
  out.u8(static_cast<uint8_t>(state));
  return Slice(out.view());
}

std::string remedy_for_dispute(BrokerId node, bool is_lost) {
  if (!is_lost)
    return "No majority has confirmed either history. Start the absent replicas, or choose the "
           "history to keep and replace the disks of the brokers that hold the other";
  return fmt::format(
      "That replica has stopped, and nothing was deleted. Stop broker {}, keep a copy of its data "
      "directories, and start it with empty ones",
      node.value);
}

std::string difference_at(const RaftGroupState& g, LogIndex index,
                          const std::optional<BrokerId>& other) {
  return fmt::format("committed entry {} on broker {} differs from that on {}", index.value,
                     g.driver.self.node.value,
                     other ? fmt::format("broker {}", other->value) : "a majority of the replicas");
}

// Without `other`, a majority holds the other entry.
void report_dispute(RaftGroupState& g, LogIndex index, const std::optional<BrokerId>& other) {
  const std::string difference = difference_at(g, index, other);
  g.history.dispute = std::make_unique<HistoryProgress::Dispute>(
      index, !other,
      fmt::format("{}: {}. {}", wire_phrase::kTwoHistories, difference,
                  remedy_for_dispute(g.driver.self.node, !other)));
  g.driver.runtime.note(kNoteDispute, [&](Note& note) {
    note.says("finds two histories of {}: {}", g.key.text(), difference)
        .about(subject::entries(g.key.text(), index.value, index.value));
  });
  g.driver.runtime.log().error("raft", "{}: {}", g.log.name(), g.history.dispute->text);
}

// After an error, such as a full disk, the next step tries again.
Result<> store_quarantine(Task& task, RaftGroupState& g) {
  if (!g.history.dispute || !g.history.dispute->is_lost || g.log.quarantined_at()) return {};
  const GroupUse use(g.uses);
  return g.log.save_quarantine(task, g.history.dispute->index);
}

}  // namespace

// What the voters hold at the first entry of a range.
struct HistoryChecks::Tally {
  std::vector<ReplicaId> same;
  std::vector<ReplicaId> without;  ///< They have deleted it, or cannot read it.
  std::map<uint32_t, std::vector<ReplicaId>> others;
  LogIndex end;  ///< `same` and `without` are true of all entries below this one.

  void add(const ReplicaId& voter, const EntrySums& own, const EntrySums& theirs) {
    if (theirs.first > own.first) {
      without.push_back(voter);
      end = std::min(end, theirs.first);
    }
    if (theirs.first != own.first || theirs.sums.empty() || own.sums.empty()) return;
    const int64_t equal = std::ranges::mismatch(own.sums, theirs.sums).in1 - own.sums.begin();
    if (equal == 0) return others[theirs.sums.front()].push_back(voter);
    same.push_back(voter);
    end = std::min(end, own.first + equal);
  }

  static bool is_quorum(const RaftGroupState& g, const std::vector<ReplicaId>& some,
                        const std::vector<ReplicaId>& more = {}) {
    return quorum_of(g.raft.configuration(), [&](const ReplicaId& voter) {
      return holds(some, voter) || holds(more, voter);
    });
  }
};

// The group has no role yet, so its owner needs no event.
void HistoryChecks::restore_quarantine(RaftGroupState& g) {
  const std::optional<LogIndex> index = g.log.quarantined_at();
  if (!index) return;
  report_dispute(g, *index, std::nullopt);
  g.quarantine = kOneHistory;
  if (driver_.owner.on_quarantine) driver_.owner.on_quarantine(g.key, g.quarantine);
}

void HistoryChecks::suspect(RaftGroupState& g) {
  if (!has_history(g)) return;
  std::vector<HistoryProgress::Range>& suspects = g.history.suspects;
  suspects.clear();
  const LogIndex log_end = g.log.last_index() + 1;
  const auto add = [&](LogIndex first) {
    first = std::max(first, g.log.first_index());
    const LogIndex end = std::min(first + kSuspectEntries, log_end);
    if (!suspects.empty() && first <= suspects.back().end) {
      suspects.back() = {std::min(first, suspects.back().first), end};
    } else if (first < end) {
      suspects.push_back({first, end});
    }
  };
  const std::span terms(g.log.term_runs());
  for (const Log::TermRun& term : terms.last(std::min(terms.size(), kSuspectTerms)))
    add(term.first);
  add(log_end - kSuspectEntries);
  compare_soon(g, kUrgentRounds);
}

// The node may have been restored while this one kept running.
void HistoryChecks::on_link_up(RaftGroupState& g, BrokerId node) {
  if (std::ranges::count(g.raft.configuration().voters, node, &ReplicaId::node) > 0) suspect(g);
}

void HistoryChecks::compare_soon(RaftGroupState& g, uint8_t rounds) {
  if (std::exchange(g.history.urgent_rounds, rounds) > 0 || rounds == 0) return;
  urgent_.emplace(g.key == kMetadataPartition ? urgent_.begin() : urgent_.end(), g.key,
                  g.incarnation);
  wake_.notify_one();
}

void HistoryChecks::on_commit(RaftGroupState& g) {
  if (g.history.is_in_sweep || !has_history(g)) return;
  g.history.is_in_sweep = true;
  sweep_.emplace_back(g.key, g.incarnation);
  wake_.notify_one();
}

void HistoryChecks::run(Task& task) {
  for (uint64_t round = 1;; ++round) {
    if (urgent_.empty() && sweep_.empty() && !wake_.wait(task)) return;
    if (!driver_.runtime.sleep_for(task, kHistoryRound)) return;
    silent_.clear();
    run_urgent(task);
    if (round % kRoundsPerSweep == 0) run_sweep(task);
  }
}

void HistoryChecks::run_urgent(Task& task) {
  std::vector<GroupRef> visited;
  for (size_t steps = 0; steps < kUrgentSteps && !urgent_.empty(); ++steps) {
    const GroupRef group{urgent_.front().first, urgent_.front().second};
    urgent_.pop_front();
    const Step result = step(task, group);
    const RaftGroupState* g = driver_.find(group.key, group.incarnation);
    if (g != nullptr && result == Step::kMore && !g->history.suspects.empty()) {
      urgent_.emplace_front(group.key, group.incarnation);
    } else {
      visited.push_back(group);
    }
  }
  for (const GroupRef& group : visited) {
    RaftGroupState* g = driver_.find(group.key, group.incarnation);
    if (g == nullptr) continue;
    const uint8_t rounds = std::exchange(g->history.urgent_rounds, 0);
    // The repeated question keeps the report alive on the other brokers.
    if (g->history.dispute && g->key == kMetadataPartition) {
      compare_soon(*g, 1);
    } else if (!g->history.suspects.empty()) {
      compare_soon(*g, static_cast<uint8_t>(rounds - 1));
    }
    if (const auto [first, end] = next_to_compare(*g); first < end) on_commit(*g);
  }
}

void HistoryChecks::run_sweep(Task& task) {
  Queue later;
  for (size_t steps = 0; steps < kSweepSteps && !sweep_.empty(); ++steps) {
    const GroupRef group{sweep_.front().first, sweep_.front().second};
    sweep_.pop_front();
    const Step result = step(task, group);
    RaftGroupState* g = driver_.find(group.key, group.incarnation);
    if (g == nullptr) continue;
    g->history.is_in_sweep = result != Step::kDone;
    if (result != Step::kDone)
      (result == Step::kMore ? sweep_ : later).emplace_back(group.key, group.incarnation);
  }
  sweep_.insert(sweep_.end(), later.begin(), later.end());
}

// Compares one range. It looks the group up after each wait.
HistoryChecks::Step HistoryChecks::step(Task& task, const GroupRef& group, bool verifies) {
  RaftGroupState* g = nullptr;
  const auto is_gone = [&] {
    g = driver_.find(group.key, group.incarnation);
    return g == nullptr || task.cancelled();
  };
  if (is_gone()) return Step::kDone;
  const bool is_stored = store_quarantine(task, *g).has_value();
  if (is_gone()) return Step::kDone;
  if (!is_stored && g->key != kMetadataPartition) return Step::kLater;
  const bool is_lost = g->history.dispute && g->history.dispute->is_lost;
  const auto [first, end] = next_to_compare(*g);
  if (first >= end || (is_lost && g->key != kMetadataPartition)) return Step::kDone;
  const LogIndex committed = g->log.committed();
  if (!is_lost && Tally::is_quorum(*g, {driver_.self})) {
    mark_compared(*g, LogIndex{}, committed + 1);
    return Step::kDone;
  }
  const std::vector<ReplicaId> voters = voters_to_ask(*g);
  if (voters.empty()) return Step::kLater;

  const Result<EntrySums> own = read_own_sums(task, *g, first, end, verifies);
  if (is_gone() || !own) return Step::kLater;
  Tally tally{{driver_.self}, {}, {}, own->first + std::ssize(own->sums)};
  if (!own->sums.empty() || is_lost) {
    const Slice question = sums_question(*g, first, own->sums.size(), verifies);
    for (const ReplicaId& voter : voters) {
      const Result<EntrySums> theirs = ask(task, voter, question);
      if (is_gone()) return Step::kDone;
      if (theirs) tally.add(voter, *own, *theirs);
      if (Tally::is_quorum(*g, tally.same)) break;
    }
    if (!tally.others.empty() && !verifies && !g->history.dispute) return step(task, group, true);
    if (is_lost) return Step::kLater;
    if (!judge(*g, first, tally)) {
      (void)store_quarantine(task, *g);
      return Step::kLater;
    }
  }
  if (tally.end == first) return Step::kLater;
  mark_compared(*g, first, tally.end);
  const HistoryProgress::Range next = next_to_compare(*g);
  if (next.first >= next.end) return Step::kDone;
  return next.first <= committed ? Step::kMore : Step::kLater;
}

// The leader comes first, because it knows of every commit.
std::vector<ReplicaId> HistoryChecks::voters_to_ask(const RaftGroupState& g) const {
  std::vector<ReplicaId> voters;
  for (const ReplicaId& voter : g.raft.configuration().all_voters())
    if (voter.node != driver_.self.node && !silent_.contains(voter.node) &&
        driver_.peers.connected(voter.node))
      voters.insert(voter == g.raft.leader() ? voters.begin() : voters.end(), voter);
  return voters;
}

Result<EntrySums> HistoryChecks::ask(Task& task, const ReplicaId& voter, const Slice& question) {
  // A node of an earlier release answers that it has no such service.
  const Result<Slice> answer = driver_.peers.call(task, voter.node, "sums", {question},
                                                  driver_.runtime.now() + kSumsTimeout);
  if (!answer) {
    silent_.insert(voter.node);
    return std::unexpected(answer.error());
  }
  ByteReader in(*answer);
  const ReplicaId speaker = read_replica(in);
  EntrySums theirs{LogIndex(in.i64())};
  while (in.ok() && in.left() > 0 && std::ssize(theirs.sums) < kSumsMax)
    theirs.sums.push_back(in.u32());
  if (!in.done() || speaker != voter) return fail(Errc::kNotFound, "the voter has not answered");
  return theirs;
}

// Returns true if the entry needs no further comparison.
bool HistoryChecks::judge(RaftGroupState& g, LogIndex index, const Tally& tally) {
  if (Tally::is_quorum(g, tally.same)) return true;
  if (tally.others.empty()) return Tally::is_quorum(g, tally.same, tally.without);
  // A snapshot may have replaced the entry during the calls.
  if (g.installing_snapshot || index < g.log.first_index()) return false;
  const bool is_lost = std::ranges::any_of(
      tally.others, [&](const auto& side) { return Tally::is_quorum(g, side.second); });
  if (g.history.dispute && !is_lost) return false;
  const std::optional<BrokerId> other =
      is_lost ? std::nullopt : std::optional(tally.others.begin()->second.front().node);
  report_dispute(g, index, other);
  if (is_lost && g.quarantine.empty())
    put_in_quarantine(g, kOneHistory, difference_at(g, index, other));
  compare_soon(g, kUrgentRounds);
  return false;
}

// A replica in quarantine answers too, because it may belong to the majority.
Result<Chain> HistoryChecks::serve(Task& task, const Slice& body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const LogIndex first(in.i64());
  const int64_t count = in.u32();
  const BrokerId asker(in.i32());
  const auto state = static_cast<AskerState>(in.u8());
  if (!in.done() || first.value < 0 || first.value > INT64_MAX - kSumsMax || count > kSumsMax ||
      state > AskerState::kVerifies)
    return fail(Errc::kCorrupt, "the request for checksums is malformed");
  RaftGroupState* g = driver_.find(key);
  if (g == nullptr) return Chain{};
  if (key == kMetadataPartition &&
      (state == AskerState::kAgrees || state == AskerState::kVerifies)) {
    reports_.erase(asker);
  } else if (key == kMetadataPartition && driver_.peers.connected(asker)) {
    reports_[asker] = {driver_.runtime.now(), first, state == AskerState::kHasLost};
  }
  const Result<EntrySums> own =
      read_own_sums(task, *g, first, first + count, state != AskerState::kAgrees);
  if (!own) return Chain{};
  ByteWriter out;
  write_replica(out, driver_.self);
  out.i64(own->first.value);
  for (const uint32_t sum : own->sums) out.u32(sum);
  return Chain{Slice(out.view())};
}

std::string HistoryChecks::reported() const {
  std::string text;
  for (const auto& [node, report] : reports_)
    if (driver_.runtime.now() < report.at + kReportLasts)
      text += fmt::format("{}committed entry {} of the metadata differs on broker {}. {}",
                          text.empty() ? "" : "; ", report.index.value, node.value,
                          remedy_for_dispute(node, report.is_lost));
  return text;
}

}  // namespace taffrail
