#include "consensus/driver/early_votes.h"

#include <algorithm>

#include "consensus/driver/notes.h"
#include "consensus/driver/state.h"

namespace taffrail {
namespace {

// Further requests are dropped, and their senders ask again after an election timeout.
constexpr size_t kEarlyPreVotesMax = 1024;

}  // namespace

// The sender has given that campaign up by then.
void EarlyPreVotes::drop_expired() {
  const Instant now = driver_.runtime.now();
  while (!kept_.empty() && now - kept_.front().arrived >= driver_.options.election_timeout_max)
    kept_.pop_front();
}

void EarlyPreVotes::keep(const RaftEnvelope& envelope) {
  const auto* request = std::get_if<VoteRequest>(&envelope.message);
  if (request == nullptr || !request->pre || request->last.index != LogIndex{}) return;
  drop_expired();
  if (kept_.size() < kEarlyPreVotesMax)
    kept_.push_back({envelope.group, envelope.from, *request, driver_.runtime.now()});
}

void EarlyPreVotes::answer(RaftGroupState& g) {
  drop_expired();
  while (g.quarantine.empty()) {
    const auto found = std::ranges::find(kept_, g.key, &Kept::group);
    if (found == kept_.end()) return;
    const ReplicaId from = found->from;
    const Message request = found->request;
    kept_.erase(found);
    Effects effects;
    g.raft.step(from, request, driver_.runtime.now(), effects);
    note_raft_decision(g, from, request, effects);
    driver_.carry_out(g, effects);
  }
}

}  // namespace taffrail
