#include "consensus/driver/doubt.h"

#include <fmt/core.h>

#include "base/text/strings.h"
#include "consensus/driver/state.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteDoubt("raft.doubt");
const NoteKind kNoteEndDoubt("raft.end_doubt");

// The term of a TailQuery that stands in for a Poll. Earlier versions do not read the term. Later
// ones ignore such a query, because they get the Poll.
constexpr Term kStandInTerm(INT32_MAX);

std::string brokers_text(const std::vector<ReplicaId>& replicas) {
  const std::string names = joined(replicas, ", ", [](const auto& one) { return one.node.value; });
  return fmt::format("broker{} {}", replicas.size() == 1 ? "" : "s", names);
}

}  // namespace

void RaftDoubts::update_assignment(RaftGroupState& g) {
  Assignment assignment;
  if (g.key == kMetadataPartition) {
    // Group 0 cannot consult itself, so a node's new disk answers for its old one.
    assignment.revision = 0;
    for (const ReplicaId& voter : g.raft.promised_members().members())
      if (voter.node == driver_.self.node ? voter != driver_.self
                                          : driver_.contacts.is_replaced(voter))
        assignment.lost.push_back(voter);
  } else if (driver_.owner.assignment_of) {
    assignment = driver_.owner.assignment_of(g.key);
  }
  g.raft.set_assignment(std::move(assignment));
}

void RaftDoubts::begin(RaftGroupState& g, std::optional<StoredMembers> stored, Effects& effects) {
  doubtful_.insert(g.key);
  wake_.notify_all();
  driver_.runtime.log().warn(
      "raft",
      "{}: {}; this replica does not lead until it has compared its log with the other replicas",
      g.log.name(),
      g.log.promise().doubts_only_unsynced()
          ? "the broker stopped uncleanly with write.caching enabled, so records that it "
            "acknowledged from memory may be missing"
          : "the end of the log may have been lost in a crash or to damage");
  driver_.runtime.note(kNoteDoubt, [&](Note& note) {
    note.says("is in doubt about {} in term {}: its log ends at {}, and may have been longer{}",
              g.key.text(), g.raft.term().value, entry_text(g.log.last()),
              g.log.promise().hard_state_doubtful() ? "; its term and vote may be lost too" : "")
        .about(subject::log(g.key.text()))
        .about(subject::entries(g.key.text(), g.log.last_index().value + 1, INT64_MAX));
  });
  update_assignment(g);
  if (g.log.promise().hard_state_doubtful() &&
      g.raft.configuration().all_voters() == std::vector{driver_.self})
    g.raft.skip_to_term(driver_.owner.least_lost_term, driver_.runtime.now(), effects);
  g.raft.begin_doubt(std::move(stored), g.log.promise().hard_state_doubtful(),
                     driver_.runtime.now(), effects);
}

void RaftDoubts::end(RaftGroupState& g) {
  driver_.runtime.note(kNoteEndDoubt, [&](Note& note) {
    note.says("ends its doubt about {} in term {}; its log ends at {}", g.key.text(),
              g.raft.term().value, entry_text(g.raft.log().last()))
        .about(subject::log(g.key.text()));
  });
  doubtful_.erase(g.key);
  g.log.settle();
  // Count a repair only after damage: a power cut most likely lost nothing.
  if (!driver_.store.recovery().damage.empty()) driver_.repairs.count_repair();
  driver_.runtime.log().info(
      "raft", "{}: the log of this replica is complete again, and it may become leader",
      g.log.name());
}

std::string RaftDoubts::trouble(RaftGroupState& g) {
  if (!g.raft.leader()) {
    update_assignment(g);
    if (g.raft.majority_is_lost())
      return "the disks of too many of its voters were replaced, so no leader can be elected; an "
             "unclean election makes the surviving replicas the voters, so keep this disk";
  }
  if (!g.raft.in_doubt()) return {};
  const std::string lost = g.log.promise().doubts_only_unsynced()
                               ? fmt::format(
                                     "its broker {} enabled, so records that it "
                                     "acknowledged from memory may be missing",
                                     wire_phrase::kUncleanStop)
                               : "the end of its log may have been lost in a crash or to damage";
  if (g.raft.leader())
    return fmt::format("{}: broker {} is sending it the missing entries", lost,
                       g.raft.leader()->node.value);
  if (const std::vector<ReplicaId> silent = g.raft.doubt()->silent(); !silent.empty())
    return fmt::format("{}: it waits for {} to report the last entry there", lost,
                       brokers_text(silent));
  return fmt::format("{}: it ends at entry {}, and votes only for a replica that holds more", lost,
                     g.raft.log().last().index.value);
}

// It is not known which version a node runs until it has answered one of the two questions.
void RaftDoubts::send_poll(const PartitionKey& group, const ReplicaId& to, const Poll& poll) {
  const auto known = answers_polls_.find(to.node);
  if (known == answers_polls_.end() || known->second) driver_.outbox.send(group, to, poll);
  if (known == answers_polls_.end() || !known->second)
    driver_.outbox.send(group, to, TailQuery{kStandInTerm, poll.last});
}

// A TailAnswer carries no number, and its sender has adopted no term. So a doubt that involves a
// broker of an earlier version is only as safe as it was under that version.
bool RaftDoubts::translate_poll(const PeerIdentity& from, RaftEnvelope& envelope) {
  Message& message = envelope.message;
  if (std::holds_alternative<PollAnswer>(message)) answers_polls_[envelope.from.node] = true;
  if (const auto* query = std::get_if<TailQuery>(&message)) {
    if (query->term == kStandInTerm) return false;
    // This is how a new disk reports to an earlier version that the old one is gone.
    if (envelope.to.node == driver_.self.node && envelope.to.disk != driver_.self.disk)
      driver_.outbox.send(envelope.group, envelope.from,
                          TailAnswer{.asked = {LogIndex(1), {}}, .doubtful = true});
  }
  const auto* answer = std::get_if<TailAnswer>(&message);
  if (answer == nullptr) return true;
  answers_polls_[envelope.from.node] = false;
  const RaftGroupState* g = driver_.find(envelope.group);
  if (g == nullptr || !g->raft.in_doubt()) return false;
  const bool leads = g->raft.leader() == envelope.from && answer->term == g->raft.term() &&
                     answer->last.term == answer->term;
  message = PollAnswer{.term = answer->term,
                       .number = g->raft.doubt()->number,
                       .last = answer->last,
                       .leads = leads,
                       .run = from.incarnation,
                       .voters = answer->voters};
  return true;
}

// A replica in doubt waits for its peers indefinitely, so the wait is logged once.
void RaftDoubts::run(Task& task) {
  while (doubtful_.empty())
    if (!wake_.wait(task)) return;
  if (!driver_.runtime.sleep_for(task, kOthersStartWithin)) return;
  std::vector<RaftGroupState*> waiting;
  for (const PartitionKey& key : std::set(doubtful_)) {
    RaftGroupState* g = driver_.find(key);
    if (g != nullptr && key != kMetadataPartition && g->quarantine.empty() && !g->raft.leader())
      waiting.push_back(g);
  }
  if (waiting.empty()) return;
  driver_.runtime.log().error(
      "raft",
      "{} partitions here wait for other replicas, for example {}: {}. If those "
      "are permanently gone, run `taffrail topic elect --unclean`",
      waiting.size(), waiting.front()->log.name(), trouble(*waiting.front()));
}

}  // namespace taffrail
