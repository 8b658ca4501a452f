#include "consensus/driver/append.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "consensus/driver/state.h"
#include "consensus/driver/throttle.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

const NoteKind kNoteThrottled("raft.throttle");

// A sender waits while more than this is queued. Catching up leaves less, because heartbeats and
// live entries have to wait for the bytes that it has queued.
constexpr ByteCount kLiveWindow = 4_MiB;
constexpr ByteCount kCatchUpWindow = 1_MiB;
constexpr ByteCount kCatchUpRequestMin = 128_KiB;
constexpr ByteCount kProbePayloadMax = 2_MiB;

// Every shard may queue one request beyond the window, so the shards share the size of one.
ByteCount request_bytes(bool live, ByteCount most, uint32_t shards) {
  return live ? most : std::min(most, std::max(most / shards, kCatchUpRequestMin));
}

// Other partitions' syncs wait while a request is read, sent and written, so it takes about 2 ms of
// the rate. A low rate is spent in tenths of a second.
ByteCount throttled_request_bytes(ByteCount rate) {
  return std::min(rate / 10 + 1, std::max(rate / 500, kCatchUpRequestMin));
}

}  // namespace

void AppendSenders::enqueue(const PartitionKey& key, const ReplicaId& to, Kind kind) {
  const auto [it, fresh] = senders_.try_emplace({to.node, kind});
  Sender& sender = it->second;
  if (fresh && !driver_.stopping && kind != Kind::kRelayed)
    driver_.runtime.spawn(driver_.scope,
                          fmt::format("raft/{}-{}",
                                      kind == Kind::kLive      ? "sender"
                                      : kind == Kind::kCatchUp ? "catch-up"
                                                               : "throttled",
                                      to.node.value),
                          [this, node = to.node, kind, &sender](Task& task) {
                            run_sender(task, node, kind, sender);
                          });
  if (!sender.work.empty() && sender.work.back() == std::pair(key, to)) return;
  if (!driver_.peers.connected(to.node) || !sender.queued.insert({key, to}).second) return;
  sender.work.push_back({key, to});
  sender.wake.notify_one();
  if (kind == Kind::kRelayed && driver_.owner.relay != nullptr) driver_.owner.relay->on_waiting();
}

void AppendSenders::run_sender(Task& task, BrokerId node, Kind kind, Sender& sender) {
  const ByteCount window = kind == Kind::kLive ? kLiveWindow : kCatchUpWindow;
  while (!task.cancelled()) {
    if (sender.work.empty()) {
      if (!sender.wake.wait(task)) return;
      continue;
    }
    const auto [key, to] = sender.work.front();
    sender.work.pop_front();
    sender.queued.erase({key, to});
    // Without a link there is nobody to send to; on_link makes Raft ask again.
    if (!driver_.peers.connected(node)) continue;
    if (kind == Kind::kThrottled) {
      if (!send_throttled(task, key, to)) return;
    } else if (throttled_rate(key, to)) {
      enqueue(key, to, Kind::kThrottled);
      continue;
    } else {
      ByteCount budget = UINT64_MAX;
      if (send_next(task, key, to, kind, budget)) want(key, to);
      sender.sent_bytes += budget;
    }
    if (!driver_.peers.await_space(task, node, window)) return;
  }
}

std::optional<ByteCount> AppendSenders::throttled_rate(const PartitionKey& key,
                                                       const ReplicaId& to) {
  if (driver_.owner.throttle == nullptr) return std::nullopt;
  const RaftGroupState* g = driver_.find(key);
  if (g == nullptr || g->raft.configuration().is_voter(to)) return std::nullopt;
  const auto plan = g->raft.next_append(to);
  if (!plan || plan->first > g->raft.commit()) return std::nullopt;
  const auto limit = driver_.owner.throttle->limit_of({key, driver_.self.node, to.node});
  if (!limit || (limit->spares_new_entries && plan->first >= g->raft.log().configuration_index()))
    return std::nullopt;
  return limit->bytes_per_second;
}

// A replica that has to wait goes to the end of the queue, because the next may have other limits.
Result<> AppendSenders::send_throttled(Task& task, const PartitionKey& key, const ReplicaId& to) {
  const std::optional<ByteCount> rate = throttled_rate(key, to);
  if (!rate) {
    want(key, to);
    return {};
  }
  const ReplicaThrottle::Copy copy{key, driver_.self.node, to.node};
  if (const Duration wait = driver_.owner.throttle->charge(task, copy, 0); wait > Duration{}) {
    driver_.runtime.note(kNoteThrottled, [&](Note& note) {
      note.says("delays the entries of {} for n{}, which is throttled to {} bytes a second",
                key.text(), to.node.value, *rate)
          .about(subject::log(key.text()));
    });
    enqueue(key, to, Kind::kThrottled);
    return driver_.runtime.sleep_for(task, std::min(wait, ReplicaThrottle::kPoll));
  }
  ByteCount bytes = throttled_request_bytes(*rate);
  if (send_next(task, key, to, Kind::kThrottled, bytes)) enqueue(key, to, Kind::kThrottled);
  senders_[{to.node, Kind::kThrottled}].sent_bytes += bytes;
  if (bytes > 0) (void)driver_.owner.throttle->charge(task, copy, bytes);
  return {};
}

std::map<BrokerId, ByteCount> AppendSenders::sent_bytes() const {
  std::map<BrokerId, ByteCount> all;
  for (const auto& [where, sender] : senders_) all[where.first] += sender.sent_bytes;
  return all;
}

std::vector<BrokerId> AppendSenders::relayed_nodes() const {
  std::vector<BrokerId> nodes;
  for (const auto& [where, sender] : senders_)
    if (where.second == Kind::kRelayed && !sender.work.empty()) nodes.push_back(where.first);
  return nodes;
}

// Entries that arrive meanwhile wait for the next call, or small requests would fill Raft's window.
bool AppendSenders::take_relayed(Task& task, BrokerId node, ByteCount bytes,
                                 const RelaySink& sink) {
  Sender& sender = senders_[{node, Kind::kRelayed}];
  for (size_t left = sender.work.size(); left > 0 && bytes > 0 && !task.cancelled(); --left) {
    const auto [key, to] = sender.work.front();
    sender.work.pop_front();
    sender.queued.erase({key, to});
    const RaftGroupState* g = driver_.find(key);
    if (g == nullptr || !driver_.peers.connected(node)) continue;
    const LogIndex last = g->log.last_index();
    for (bool goes_on = true; goes_on;) {
      ByteCount taken = UINT64_MAX;
      const bool has_more = send_next(task, key, to, Kind::kRelayed, taken, &sink);
      bytes -= std::min(bytes, taken);
      if (!has_more) break;
      goes_on = bytes > 0 && taken > 0 && driver_.find(key)->raft.next_append(to)->first <= last;
      if (!goes_on) enqueue(key, to, Kind::kRelayed);
    }
  }
  return bytes == 0;
}

bool AppendSenders::keeps(RaftGroupState& g, const Raft::AppendPlan& plan, Kind kind) {
  const bool is_relayed = g.relaying != nullptr && g.relaying->takes(g, plan);
  if (is_relayed == (kind == Kind::kRelayed)) return true;
  enqueue(g.key, plan.to, is_relayed ? Kind::kRelayed : Kind::kLive);
  return false;
}

// One request; true if there is more. Between the plan and the request the log is read, perhaps
// from the disk, and everything may change: make_append() checks the plan again.
bool AppendSenders::send_next(Task& task, const PartitionKey& key, const ReplicaId& to, Kind kind,
                              ByteCount& budget, const RelaySink* sink) {
  const ByteCount allowed = std::exchange(budget, 0);
  RaftGroupState* g = driver_.find(key);
  if (g == nullptr || !g->quarantine.empty()) return false;
  const uint64_t incarnation = g->incarnation;
  const auto plan = g->raft.next_append(to);
  if (!plan || ((g->relaying != nullptr || sink != nullptr) && !keeps(*g, *plan, kind)))
    return false;
  std::vector<Entry> entries;
  if (plan->last >= plan->first) {
    // Reading old entries must not hold up the fiber that sends live ones.
    if (kind == Kind::kLive && plan->first <= g->raft.commit()) {
      enqueue(key, to, Kind::kCatchUp);
      return false;
    }
    const ByteCount bytes =
        request_bytes(kind == Kind::kLive || sink != nullptr, driver_.options.append_bytes_max,
                      driver_.runtime.shard_count());
    const size_t most = std::min<size_t>(driver_.options.append_entries_max,
                                         static_cast<size_t>(plan->last - plan->first) + 1);
    Result<std::vector<Entry>> read = [&] {
      const GroupUse use(g->uses);
      return g->log.read_entries(task, plan->first, std::min(bytes, allowed), most);
    }();
    g = driver_.find(key, incarnation);
    if (g == nullptr || !g->quarantine.empty()) return false;
    // Even an empty probe tells the follower what is committed, and it serves only that for
    // repairs.
    if (!read && read.error().code == Errc::kCorrupt && plan->probe) read = std::vector<Entry>{};
    if (!read) {
      if (read.error().code == Errc::kCancelled) return false;
      // The log moved on under the plan (its start, or a truncation): Raft plans again.
      // Raft hears of a repair's new start only once that is durable, and asks again then.
      if (read.error().code == Errc::kOutOfRange) {
        const auto again = g->raft.next_append(to);
        return again && again->first >= g->log.first_index();
      }
      driver_.runtime.log().error("raft", "{}: cannot read entry {} for broker {}: {}",
                                  g->log.name(), plan->first.value, to.node.value,
                                  read.error().text());
      return false;
    }
    entries = *std::move(read);
    // A probe is repeated after a timeout, which a large entry may need for its way alone.
    if (plan->probe && !entries.empty() &&
        entries.front().payload.size() >
            drawn_limit(driver_.runtime, "raft.probe", kProbePayloadMax, 0))
      entries.clear();
  }
  std::vector<EntryMeta> metas;
  metas.reserve(entries.size());
  for (const Entry& entry : entries) metas.push_back(entry.meta);
  if (sink != nullptr && !keeps(*g, *plan, kind)) return false;
  if (plan->probe && g->relaying != nullptr) g->relaying->on_probed(*g, to.node);
  auto request = g->raft.make_append(*plan, metas, driver_.runtime.now(),
                                     sink != nullptr ? kRelayDelayMax : Duration{});
  driver_.deadlines.update(*g);
  if (request) {
    for (const Entry& entry : entries) budget += entry.payload.size();
    if (sink != nullptr) {
      (*sink)(key, driver_.outbox.make(key, to, *std::move(request), entries));
    } else {
      driver_.outbox.cancel_commit_notice(key, to);  // The request carries the commit index.
      driver_.outbox.send(key, to, *std::move(request), entries);
    }
  }
  return g->raft.next_append(to).has_value();
}

}  // namespace taffrail
