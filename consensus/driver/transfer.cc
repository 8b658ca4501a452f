#include "consensus/driver/transfer.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/key_bytes.h"
#include "consensus/driver/state.h"

namespace taffrail {

namespace {

// A transfer blocks appends until its target holds the whole log. So the target first has to reach
// the present end of the log while appends go on, in half the time that a transfer may take.
Result<> await_keeping_up(Task& task, DriverState& driver, const RaftGroupState& group,
                          ReplicaId heir) {
  constexpr Duration kPollInterval = 2_ms;
  const PartitionKey key = group.key;
  const uint64_t incarnation = group.incarnation;
  const Term term = group.raft.term();
  const LogIndex goal = group.raft.log().last().index;
  const Instant end = driver.runtime.now() + driver.options.election_timeout_max / 2;
  for (;;) {
    const RaftGroupState* g = driver.find(key, incarnation);
    if (g == nullptr || !g->quarantine.empty() || g->raft.role() != Role::kLeader ||
        g->raft.term() != term)
      return fail(Errc::kNotLeader);
    for (const Progress& progress : g->raft.progress())
      if (progress.replica == heir && progress.match >= goal) return {};
    if (driver.runtime.now() >= end)
      return fail(Errc::kTimedOut,
                  fmt::format("broker {} lags too far behind the leader", heir.node.value));
    TRY(driver.runtime.sleep_for(task, kPollInterval));
  }
}

}  // namespace

Slice RaftDriver::transfer_question(const PartitionKey& key, BrokerId to, bool is_ordered) {
  ByteWriter question;
  write_key(question, key);
  question.i32(to.value);
  if (is_ordered) question.u8(1);
  return Slice(question.view());
}

Result<Chain> serve_transfer(Task& task, DriverState& driver, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const BrokerId to(in.i32());
  const Urgency urgency = !in.done() && in.u8() != 0 ? Urgency::kOrdered : Urgency::kOptional;
  if (!in.done()) return fail(Errc::kCorrupt, "the request for a leadership transfer is malformed");
  RaftGroupState* g = driver.find(key);
  if (g == nullptr || !g->quarantine.empty() || g->raft.role() != Role::kLeader)
    return fail(Errc::kNotLeader);
  const std::vector<ReplicaId>& voters = g->raft.configuration().voters;
  const auto heir = std::find_if(voters.begin(), voters.end(),
                                 [&](const ReplicaId& voter) { return voter.node == to; });
  if (heir == voters.end())
    return fail(Errc::kInvalid,
                fmt::format("broker {} is not a voter of this partition", to.value));
  const Term term = g->raft.term();
  const uint64_t incarnation = g->incarnation;
  const ReplicaId target = *heir;
  Relaying::go_direct(*g);
  TRY(await_keeping_up(task, driver, *g, target));
  g = driver.find(key, incarnation);
  TRY(driver.owner.find(key)->prepare_step_down(urgency));
  Relaying::go_direct(*g);
  Effects effects;
  TRY(g->raft.transfer_leadership(target, driver.runtime.now(), effects));
  driver.carry_out(*g, effects);
  // Given up by Raft after an election timeout.
  for (const Instant end = driver.runtime.now() + driver.options.election_timeout_max;
       driver.runtime.now() < end;) {
    g = driver.find(key, incarnation);
    if (g == nullptr || g->raft.role() != Role::kLeader || g->raft.term() != term) return Chain{};
    TRY(driver.runtime.sleep_for(task, driver.options.heartbeat_interval / 4));
  }
  return fail(Errc::kTimedOut,
              fmt::format("broker {} did not take over the leadership in time", to.value));
}

}  // namespace taffrail
