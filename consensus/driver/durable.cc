#include "consensus/driver/durable.h"

#include "consensus/driver/state.h"

namespace taffrail {

void DurableQueue::send_once_durable(RaftGroupState& g, const effect::SendOnceDurable& message) {
  pending_.push_back({g.log.last_sequence(), g.key, g.incarnation, std::nullopt});
  messages_.push_back({g.raft.term(), message});
  if (const auto* ack = std::get_if<AppendReply>(&message.message)) {
    const auto& last = g.last_ack;
    if (last.number > released_ && last.serial < ack->serial && last.match < ack->match)
      messages_[last.number - released_ - 1].outdated_at = pending_.back().sequence;
    g.last_ack = {released_ + messages_.size(), ack->serial, ack->match};
  }
  release_if_durable();
}

void DurableQueue::mark(RaftGroupState& g) {
  if (g.log.last_sequence() == g.marked) return;
  g.marked = g.log.last_sequence();
  if (g.log.promise().caching()) g.caching.on_queued(g.log, driver_.runtime.now());
  pending_.push_back({g.marked, g.key, g.incarnation, g.raft.persist_mark()});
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
    const Pending item = pending_.front();
    pending_.pop_front();
    if (item.mark)
      release_mark(item, sequence);
    else
      release_message(item, sequence);
  }
  releasing_ = false;
}

void DurableQueue::release_mark(const Pending& item, WalSequence durable) {
  RaftGroupState* g = driver_.find(item.key, item.incarnation);
  if (g == nullptr || !g->quarantine.empty()) return;
  // A later mark of the same sync commits all of a leader's entries in one step.
  if (item.sequence < g->marked && g->marked <= durable && g->raft.role() == Role::kLeader) return;
  Effects effects = driver_.new_effects();
  g->raft.on_persisted(*item.mark, driver_.runtime.now(), effects);
  driver_.carry_out(*g, effects);
  if (g->raft.durable() > g->reported_durable) {
    g->reported_durable = g->raft.durable();
    g->events.on_durable(g->reported_durable);
  }
}

void DurableQueue::release_message(const Pending& item, WalSequence durable) {
  const auto [term, promise, outdated_at] = std::move(messages_.front());
  messages_.pop_front();
  ++released_;
  RaftGroupState* g = driver_.find(item.key, item.incarnation);
  // Do not send an acknowledgement from an earlier term: its entries may have been truncated.
  if (g == nullptr || !g->quarantine.empty() || term != g->raft.term()) return;
  // A later acknowledgement of the same sync says all that this one would. To leave a message out
  // is safe, because the network may lose it too.
  if (outdated_at && *outdated_at <= durable) return;
  if (promise.to == driver_.self) {
    Effects effects = driver_.new_effects();
    g->raft.step(driver_.self, promise.message, driver_.runtime.now(), effects);
    driver_.carry_out(*g, effects);
  } else if (const auto* poll = std::get_if<Poll>(&promise.message)) {
    driver_.doubts.send_poll(g->key, promise.to, *poll);
  } else {
    driver_.outbox.send(g->key, promise.to, promise.message);
  }
}

}  // namespace taffrail
