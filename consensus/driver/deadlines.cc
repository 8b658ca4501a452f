#include "consensus/driver/deadlines.h"

#include "consensus/driver/state.h"
#include "runtime/limit.h"

namespace taffrail {

namespace {
constexpr size_t kTicksPerTurn = 128;
}  // namespace

// A deadline that moved back stays in the table until its old time comes: followers' deadlines move
// with every message, and almost never pass.
void RaftDeadlines::update(RaftGroupState& g) {
  const Instant next = g.quarantine.empty() ? g.raft.next_deadline() : Instant::never();
  if (next >= g.deadline) return;
  if (next < first()) moved_.notify_all();
  g.deadline = next;
  deadlines_.emplace(next, g.key);
}

void RaftDeadlines::run(Task& task) {
  for (size_t in_a_row = 1; !task.cancelled(); ++in_a_row) {
    // Heartbeats that have arrived meanwhile may make the next timeouts needless.
    if (in_a_row % drawn_limit(driver_.runtime, "turns", kTicksPerTurn, 1) == 0)
      driver_.runtime.scheduler().yield(task);
    const Instant next = first();
    if (next > driver_.runtime.now()) {
      in_a_row = 0;
      const Result<> moved = moved_.wait(task, next);
      if (!moved && moved.error().code == Errc::kCancelled) return;
      continue;
    }
    RaftGroupState* g = driver_.find(deadlines_.top().second);
    deadlines_.pop();
    if (g == nullptr || g->deadline != next) continue;
    g->deadline = Instant::never();
    if (!g->quarantine.empty()) continue;
    const Instant now = driver_.runtime.now();
    driver_.heartbeats.report_contacts(*g, now);
    if (g->raft.in_doubt()) driver_.doubts.update_assignment(*g);
    if (g->raft.role() != Role::kLeader && now >= g->raft.campaigns_at()) {
      // The report has set the passed deadline again, and this loop would spin until the group's
      // turn.
      g->deadline = Instant::never();
      driver_.campaigns.request(*g, CampaignQueue::Reason::kTimedOut);
      continue;
    }
    if (g->relaying != nullptr) Relaying::report_timeouts(*g);
    Effects effects;
    g->raft.tick(now, effects);
    driver_.carry_out(*g, effects);
  }
}

}  // namespace taffrail
