// What a start makes of the journal of promises beside the write-ahead log (I-S18).
//
//                        | write-ahead log whole | damaged
//     -------------------+-----------------------+-----------------------------------------------
//     a complete copy    | the later of both     | the later of both; the logs are in doubt
//     none, but expected | the log's             | the directory is refused
//     an older release's | the log's             | the log's; terms and votes are doubtful too
#include <fmt/core.h>

#include "storage/recovery/recovery.h"

namespace taffrail {

Result<> Recovery::check_promises() const {
  const std::string& directory = options_.directory;
  const bool damaged = !scan_.damage.empty() || scan_.all_damaged;
  if (journal_.expected && !journal_.complete && damaged)
    return fail(
        Errc::kCorrupt, Cause::kUnusableDirectory,
        fmt::format("{}: the write-ahead log is damaged ({}), and so are both copies of the "
                    "journal of terms and votes. This node could vote twice in one election, so "
                    "replace the disk: empty this data directory and start the node again, and the "
                    "other replicas will refill it",
                    directory, report_.damage.front().text()));
  for (const Damage& flaw : journal_.flaws)
    runtime_.log().warn("storage", "{}; this copy of the journal is rewritten from {}", flaw.text(),
                        journal_.complete ? "the other copy" : "the write-ahead log");
  return {};
}

// Damage may have taken the frame that deleted a log, and left earlier ones.
bool Recovery::is_of_a_deleted_log(const WalFrame& frame) const {
  if (!journal_.complete) return false;
  const auto listed = journal_.logs.find(frame.key);
  return listed == journal_.logs.end() ? frame.original <= journal_.covered
                                       : frame.original < listed->second.born;
}

// Leaves the logs that exist. One that only the journal knows has lost all its frames.
void Recovery::list_logs(std::map<PartitionKey, Replay>& replays) {
  for (const auto& [key, promise] : journal_.logs) {
    Replay& replay = replays[key];
    if (replay.alive) continue;
    if (replay.deleted) {
      deleted_.push_back(key);
      continue;
    }
    replay.alive = replay.damaged = true;
    scan_.damage.push_back({.file = options_.directory + "/wal",
                            .position = 0,
                            .log = key,
                            .what = "the write-ahead log has lost all frames of this log"});
    report_.damage.push_back(scan_.damage.back());
  }
  std::erase_if(replays, [](const auto& one) { return !one.second.alive; });
}

// `lossy`: frames of this log may be missing. Call when its entries and its doubt are known.
void Recovery::restore_promise(Log& log, const LogState& state, bool lossy, bool possibly_longer) {
  Promise restored{state.hard, state.joined, state.hard_state_doubtful, {}, state.promised};
  LogParts& parts = store_.parts_of(log);
  bool end_is_news = true;
  if (const auto listed = journal_.logs.find(log.key()); listed != journal_.logs.end()) {
    const Promise& promise = listed->second;
    const auto age = [](const LogHardState& h) { return std::pair(h.term, h.vote.has_value()); };
    if (age(promise.hard) >= age(restored.hard)) restored.hard = promise.hard;
    restored.joined = promise.joined;
    restored.config = promise.config;
    if (lossy) restored.doubtful = promise.doubtful;
    // The journal has seen the log's end, unless a crash came between the two writes.
    const TailEntry* end = parts.tail.at(log.last_index());
    end_is_news = end != nullptr && end->sequence > journal_.covered;
  } else if (!journal_.complete) {
    // An older release also judged its doubts by a membership that damage may have rolled back.
    if (journal_.expected ? lossy : possibly_longer) restored.doubtful = true;
  }
  parts.promise.begin(restored, possibly_longer, end_is_news);
}

Result<> Recovery::start_journal(Task& task) {
  std::map<PartitionKey, Promise> logs;
  for (const Log* log : store_.logs()) logs.emplace(log->key(), log->promise().record());
  return store_.promises().start(task, std::move(logs), journal_);
}

}  // namespace taffrail
