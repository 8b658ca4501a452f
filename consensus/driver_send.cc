// Sending: messages as envelopes, commit notices, and the services that an operator calls.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/plant.h"
#include "consensus/driver_state.h"

namespace taffrail {

// On the link: u32 size of the envelope, the envelope, the payloads. docs/formats.md, "Raft
// messages".
void DriverState::send(const PartitionKey& group, const ReplicaId& to, const Message& message,
                       std::span<const Entry> entries) {
  if (owner->on_step) {
    const RaftSent sent{self, to, message};
    owner->on_step(group, &sent);
  }
  RaftEnvelope envelope{group, self, to, message, {}};
  for (const Entry& entry : entries)
    envelope.payload_sizes.push_back(static_cast<uint32_t>(entry.payload.size()));
  const std::string encoded = encode_envelope(envelope);
  ByteWriter head;
  head.sized(encoded);
  Chain parts;
  parts.reserve(1 + entries.size());
  parts.push_back(Slice(head.view()));
  for (const Entry& entry : entries)
    if (!entry.payload.empty()) parts.push_back(entry.payload);
  const bool bug_n10 = PLANT("N10 entries are queued without regard to the link");
  if (entries.empty() || bug_n10) return peers.send(to.node, PeerKind::kRaft, std::move(parts));
  // Only run_sender() sends entries, and it waits for space.
  peers.send_paced(to.node, PeerKind::kRaft, std::move(parts));
}

// Delays a commit notice. A lone record would otherwise cost each follower an extra message that it
// does not act on, and the next entries carry the commit index anyway.
void DriverState::defer_commit_notice(const RaftGroup::State& g, const ReplicaId& to,
                                      const CommitNotice& notice) {
  const bool first = notices.empty();
  notices.insert_or_assign({to, g.key}, notice);
  if (first) notices_wake.notify_one();
}

void DriverState::run_notices(Task& task) {
  while (!task.cancelled()) {
    if (notices.empty()) {
      if (!notices_wake.wait(task)) return;
      continue;
    }
    if (!runtime.sleep_for(task, options.commit_notice_delay)) return;
    for (const auto& [where, notice] : std::exchange(notices, {})) {
      const RaftGroup::State* g = find(where.second);
      if (g == nullptr || !g->quarantine.empty()) continue;
      if (g->raft.role() == Role::kLeader && g->raft.term() == notice.term)
        send(g->key, where.first, notice, {});
    }
  }
}

Slice RaftDriver::transfer_question(const PartitionKey& key, BrokerId to) {
  ByteWriter question;
  write_key(question, key);
  question.i32(to.value);
  return Slice(question.view());
}

// A transfer blocks appends until its target holds the whole log. So the target first has to reach
// the present end of the log while appends go on, in half the time that a transfer may take.
Result<> DriverState::await_keeping_up(Task& task, const RaftGroup::State& group, ReplicaId heir) {
  if (PLANT("R79 a transfer blocks appends for a replica that lags")) return {};
  constexpr Duration kLook = 2_ms;
  const PartitionKey key = group.key;
  const uint64_t incarnation = group.incarnation;
  const Term term = group.raft.term();
  const LogIndex goal = group.raft.log().last().index;
  const Instant end = runtime.now() + options.election_timeout_max / 2;
  for (;;) {
    const RaftGroup::State* g = find(key, incarnation);
    if (g == nullptr || !g->quarantine.empty() || g->raft.role() != Role::kLeader ||
        g->raft.term() != term)
      return fail(Errc::kNotLeader);
    for (const Progress& progress : g->raft.progress())
      if (progress.replica == heir && progress.match >= goal) return {};
    if (runtime.now() >= end)
      return fail(Errc::kTimedOut, fmt::format("broker {} lags too far", heir.node.value));
    TRY(runtime.sleep_for(task, kLook));
  }
}

Result<Chain> DriverState::serve_transfer(Task& task, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const BrokerId to(in.i32());
  if (!in.done()) return fail(Errc::kCorrupt, "a question for a transfer");
  RaftGroup::State* g = find(key);
  if (g == nullptr || !g->quarantine.empty() || g->raft.role() != Role::kLeader)
    return fail(Errc::kNotLeader);
  const std::vector<ReplicaId>& voters = g->raft.configuration().voters;
  const auto heir = std::find_if(voters.begin(), voters.end(),
                                 [&](const ReplicaId& voter) { return voter.node == to; });
  if (heir == voters.end())
    return fail(Errc::kInvalid, fmt::format("broker {} has no vote there", to.value));
  const Term term = g->raft.term();
  const uint64_t incarnation = g->incarnation;
  const ReplicaId target = *heir;
  TRY(await_keeping_up(task, *g, target));
  g = find(key, incarnation);
  Effects effects;
  TRY(g->raft.transfer_leadership(target, runtime.now(), effects));
  carry_out(*g, effects, nullptr, {});
  // Given up by Raft after an election timeout.
  for (const Instant end = runtime.now() + options.election_timeout_max; runtime.now() < end;) {
    g = find(key, incarnation);
    if (g == nullptr || g->raft.role() != Role::kLeader || g->raft.term() != term) return Chain{};
    TRY(runtime.sleep_for(task, options.heartbeat_interval / 4));
  }
  return fail(Errc::kTimedOut, fmt::format("broker {} did not take over", to.value));
}

}  // namespace taffrail
