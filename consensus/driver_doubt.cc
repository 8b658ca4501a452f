// The driver's part in recovering from damaged and lost disks: what Raft is told of a group's
// replicas, polls of brokers before version 0.3, and what an operator can order.
#include <fmt/core.h>

#include <algorithm>

#include "base/plant.h"
#include "consensus/driver_state.h"

namespace taffrail {

namespace {

// The term of a TailQuery that stands in for a Poll. Earlier versions do not read the term. Later
// ones ignore such a query, because they get the Poll.
constexpr Term kStandInTerm(INT32_MAX);
// How long a start waits for the others before it complains, or acts on DriverOptions::unclean.
constexpr Duration kOthersStartWithin = 10_s;
constexpr Duration kLogEndTimeout = 2_s;

std::string brokers_text(const std::vector<ReplicaId>& replicas) {
  std::string names;
  for (const ReplicaId& replica : replicas)
    names += fmt::format("{}{}", names.empty() ? "" : ", ", replica.node.value);
  return fmt::format("broker{} {}", replicas.size() == 1 ? "" : "s", names);
}

}  // namespace

void DriverState::tell_assignment(RaftGroup::State& g) {
  Assignment assignment;
  if (g.key == kMetadataPartition) {
    // Group 0 cannot consult itself, so a node's new disk answers for its old one.
    assignment.revision = 0;
    for (const ReplicaId& voter : g.raft.promised_members().all_voters())
      if (voter.node == self.node ? voter != self : is_replaced(voter))
        assignment.lost.push_back(voter);
  } else if (owner->assignment_of) {
    assignment = owner->assignment_of(g.key);
  }
  g.raft.set_assignment(std::move(assignment));
}

void DriverState::begin_doubt(RaftGroup::State& g, std::optional<StoredMembers> stored,
                              Effects& effects) {
  doubtful.insert(g.key);
  doubts_wake.notify_all();
  runtime.log().warn("raft",
                     "{}: a crash or damage may have taken the end of its log; it does not lead "
                     "until it has compared its log with the other replicas",
                     g.key.text());
  tell_assignment(g);
  g.raft.begin_doubt(std::move(stored), g.log.hard_state_doubtful(), runtime.now(), effects);
}

std::string DriverState::doubt_trouble(RaftGroup::State& g) {
  if (!g.raft.leader()) {
    tell_assignment(g);
    if (g.raft.majority_is_lost())
      return "the disks of too many of its voters were replaced, so no leader can be elected; an "
             "unclean election makes the surviving replicas the voters";
  }
  if (!g.raft.in_doubt()) return {};
  const std::string_view lost = "a crash or damage may have taken the end of its log";
  if (g.raft.leader())
    return fmt::format("{}: broker {} sends it what is missing", lost, g.raft.leader()->node.value);
  if (const std::vector<ReplicaId> silent = g.raft.doubt()->silent(); !silent.empty())
    return fmt::format("{}: it waits for {} to report the end of its log", lost,
                       brokers_text(silent));
  return fmt::format("{}: it ends at entry {}, and votes only for a replica that holds more", lost,
                     g.raft.log().last().index.value);
}

// It is not known which version a node runs until it has answered one of the two questions.
void DriverState::send_poll(const PartitionKey& group, const ReplicaId& to, const Poll& poll) {
  const auto known = answers_polls.find(to.node);
  if (known == answers_polls.end() || known->second) send(group, to, poll, {});
  if (known == answers_polls.end() || !known->second)
    send(group, to, TailQuery{kStandInTerm, poll.last}, {});
}

// A TailAnswer carries no number, and its sender has adopted no term. So a doubt that involves a
// broker of an earlier version is only as safe as it was under that version.
bool DriverState::translate_poll(const PeerIdentity& from, RaftEnvelope& envelope) {
  Message& message = envelope.message;
  if (std::holds_alternative<PollAnswer>(message)) answers_polls[envelope.from.node] = true;
  if (const auto* query = std::get_if<TailQuery>(&message)) {
    if (query->term == kStandInTerm) return false;
    // This is how a new disk tells an earlier version that the old one is gone.
    if (envelope.to.node == self.node && envelope.to.disk != self.disk)
      send(envelope.group, envelope.from, TailAnswer{.asked = {LogIndex(1), {}}, .doubtful = true},
           {});
  }
  const auto* answer = std::get_if<TailAnswer>(&message);
  if (answer == nullptr) return true;
  answers_polls[envelope.from.node] = false;
  const RaftGroup::State* g = find(envelope.group);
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

Slice RaftDriver::give_up_question(const PartitionKey& key, const std::vector<BrokerId>& alive) {
  ByteWriter question;
  write_key(question, key);
  question.u32(static_cast<uint32_t>(alive.size()));
  for (const BrokerId id : alive) question.i32(id.value);
  return Slice(question.view());
}

Result<Chain> DriverState::serve_give_up(Task& task, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  std::vector<BrokerId> alive;
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) alive.push_back(BrokerId(in.i32()));
  if (!in.done()) return fail(Errc::kCorrupt, "a question for an unclean election");
  TRY(elect_uncleanly(task, key, alive));
  return Chain{};
}

Result<> DriverState::elect_uncleanly(Task& task, const PartitionKey& key,
                                      const std::vector<BrokerId>& alive) {
  RaftGroup::State* g = find(key);
  if (g == nullptr || !g->quarantine.empty())
    return fail(Errc::kNotFound, "the replica is not there");
  tell_assignment(*g);
  if (g->raft.majority_is_lost()) return make_survivors_the_voters(task, *g, alive);
  Effects effects;
  const auto may_answer = [&](BrokerId id) { return std::ranges::count(alive, id) > 0; };
  TRY(g->raft.leave_out_voters(may_answer, runtime.now(), effects));
  runtime.log().warn("raft",
                     "{}: unclean election: it no longer waits for the replicas that are away; "
                     "entries behind {} that only they hold are lost",
                     key.text(), g->raft.log().last().index.value);
  carry_out(*g, effects, nullptr, {});
  return {};
}

// Learners and replicas with an older membership get no vote in that election, so all running
// replicas are asked first. Only the furthest goes ahead, and it prefers a voter to a learner.
Result<> DriverState::make_survivors_the_voters(Task& task, RaftGroup::State& asked,
                                                const std::vector<BrokerId>& alive) {
  const GroupRef group{asked.key, asked.incarnation};
  const EntryId own = asked.raft.log().last();
  const Configuration members = asked.raft.promised_members();
  const Assignment& assignment = asked.raft.assignment();
  // A stopped replica of a move may be part of a later membership that still has its majority.
  std::vector<ReplicaId> needed = voters_to_poll(members, assignment);
  for (const ReplicaId& replica : assignment.moving)
    if (!holds(assignment.lost, replica)) needed.push_back(replica);
  for (const ReplicaId& voter : needed)
    if (voter != self && std::ranges::count(alive, voter.node) == 0)
      return fail(Errc::kBusy, fmt::format("broker {} must be running, or be replaced by a node "
                                           "with an empty disk",
                                           voter.node.value));
  ByteWriter question;
  write_key(question, group.key);
  for (const BrokerId node : alive) {
    if (node == self.node) continue;
    const Result<Slice> answer =
        peers.call(task, node, "log-end", {Slice(question.view())}, runtime.now() + kLogEndTimeout);
    if (!answer) return fail(answer.error(), fmt::format("broker {} did not answer", node.value));
    if (answer->empty()) continue;
    ByteReader in(*answer);
    const ReplicaId other = read_replica(in);
    const LogIndex index(in.i64());
    const EntryId theirs{index, Term(in.i64())};
    if (!in.done()) return fail(Errc::kCorrupt, "the end of a log is cut short or too long");
    const bool yields = !members.is_voter(self) && (members.is_voter(other) || other < self);
    if (!reaches(own, theirs) || (theirs == own && yields))
      return fail(Errc::kBusy, fmt::format("broker {} holds {}, and must be the one to lead",
                                           node.value, theirs == own ? "as much" : "more"));
  }
  return in_group(group, [&](RaftGroup::State& g) -> Result<> {
    if (g.raft.leader() || g.raft.log().last() != own || !g.raft.majority_is_lost())
      return fail(Errc::kBusy, "another replica has taken the lead");
    runtime.log().warn("raft",
                       "{}: unclean election: the survivors of \"{}\" become the voters; entries "
                       "behind {} that only the replaced disks held are lost",
                       g.key.text(), members.text(), own.index.value);
    Effects effects;
    g.raft.make_survivors_the_voters(runtime.now(), effects);
    carry_out(g, effects, nullptr, {});
    return {};
  });
}

Result<Chain> DriverState::serve_log_end(Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  if (!in.done()) return fail(Errc::kCorrupt, "a question for the end of a log");
  const Log* log = store.find_log(key);
  if (log == nullptr) return Chain{};
  ByteWriter out;
  write_replica(out, self);
  out.i64(log->last().index.value);
  out.i64(log->last().term.value);
  return Chain{Slice(out.view())};
}

std::vector<BrokerId> DriverState::connected_nodes() const {
  std::vector<BrokerId> nodes{self.node};
  for (const auto& [node, shape] : shapes)
    if (peers.connected(node)) nodes.push_back(node);
  return nodes;
}

// No broker starts without group 0, so nobody could ask for its unclean election. The order comes
// with the start instead, and lasts only until the group has had a leader.
void DriverState::run_unclean_start(Task& task) {
  const Instant first_look = runtime.now() + kOthersStartWithin;
  std::string said;
  while (runtime.sleep_for(task, 1_s)) {
    RaftGroup::State* g = find(kMetadataPartition);
    if (g != nullptr && g->raft.leader()) return;
    if (g == nullptr || runtime.now() < first_look || g->raft.forces_voters()) continue;
    std::string why = doubt_trouble(*g);
    if (why.empty()) continue;
    if (options.unclean) {
      const Result<> done = elect_uncleanly(task, kMetadataPartition, connected_nodes());
      if (done) continue;
      why = fmt::format("--unclean has not acted: {}", done.error().message);
    } else {
      why += g->raft.log().last().index == LogIndex{}
                 ? ". If the old disks are permanently gone, start a broker that has kept its disk "
                   "with --unclean"
                 : ". If the other replicas are permanently gone, start this broker with --unclean";
    }
    if (std::exchange(said, why) != why)
      runtime.log().error("raft", "the cluster's metadata has no leader: {}", why);
  }
}

// A replica in doubt waits for its peers indefinitely, so the operator is told once.
void DriverState::run_doubts(Task& task) {
  while (doubtful.empty())
    if (!doubts_wake.wait(task)) return;
  if (!runtime.sleep_for(task, kOthersStartWithin)) return;
  const bool bug_d10 = PLANT("D10 an unclean start gives up the records of every partition");
  std::vector<RaftGroup::State*> waiting;
  for (const PartitionKey& key : std::set(doubtful)) {
    if (bug_d10 && options.unclean) (void)elect_uncleanly(task, key, connected_nodes());
    RaftGroup::State* g = find(key);
    if (g != nullptr && key != kMetadataPartition && g->quarantine.empty() && !g->raft.leader())
      waiting.push_back(g);
  }
  if (waiting.empty()) return;
  runtime.log().error("raft",
                      "{} partitions here wait for other replicas, for example {}: {}. If those "
                      "are permanently gone, run `taffrail topic elect --unclean`",
                      waiting.size(), waiting.front()->key.text(), doubt_trouble(*waiting.front()));
}

}  // namespace taffrail
