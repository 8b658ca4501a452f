#include "consensus/driver/durable.h"

#include "consensus/driver/state.h"

namespace taffrail {

void DurableQueue::send_once_durable(RaftGroupState& g, const effect::SendOnceDurable& message) {
  pending_.push_back({g.log.last_sequence(), g.key, g.incarnation, g.raft.term(), message});
  release_if_durable();
}

void DurableQueue::mark(RaftGroupState& g) {
  if (g.log.last_sequence() == g.marked) return;
  g.marked = g.log.last_sequence();
  if (g.log.promise().caching()) g.caching.on_queued(g.log, driver_.runtime.now());
  pending_.push_back({g.marked, g.key, g.incarnation, g.raft.term(), g.raft.persist_mark()});
  release_if_durable();
}

// The log also writes on its own, so the sequence may already be durable. No later sync would
// report it, and the group would stall.
void DurableQueue::release_if_durable() {
  const WalSequence durable = driver_.store.wal().durable();
  if (pending_.front().sequence <= durable) on_durable(durable);
}

void DurableQueue::on_durable(WalSequence sequence) {
  // The effects below may re-enter this function; the running loop handles what they add. Recursing
  // would overflow the fiber's stack when one sync elects a thousand groups.
  if (releasing_) return;
  releasing_ = true;
  while (!pending_.empty() && pending_.front().sequence <= sequence) {
    const Pending item = std::move(pending_.front());
    pending_.pop_front();
    RaftGroupState* g = driver_.find(item.key, item.incarnation);
    if (g == nullptr || !g->quarantine.empty()) continue;
    Effects effects;
    if (const auto* mark = std::get_if<Raft::PersistMark>(&item.what)) {
      // A later mark of the same sync commits all of a leader's entries in one step.
      if (item.sequence < g->marked && g->marked <= sequence && g->raft.role() == Role::kLeader)
        continue;
      g->raft.on_persisted(*mark, driver_.runtime.now(), effects);
      driver_.carry_out(*g, effects);
      if (g->raft.durable() > g->reported_durable) {
        g->reported_durable = g->raft.durable();
        g->events.on_durable(g->reported_durable);
      }
      continue;
    }
    // Do not send an acknowledgement from an earlier term: its entries may have been truncated.
    const auto& promise = std::get<effect::SendOnceDurable>(item.what);
    if (item.term != g->raft.term()) continue;
    if (promise.to == driver_.self) {
      g->raft.step(driver_.self, promise.message, driver_.runtime.now(), effects);
      driver_.carry_out(*g, effects);
    } else if (const auto* poll = std::get_if<Poll>(&promise.message)) {
      driver_.doubts.send_poll(g->key, promise.to, *poll);
    } else {
      driver_.outbox.send(g->key, promise.to, promise.message);
    }
  }
  releasing_ = false;
}

}  // namespace taffrail
