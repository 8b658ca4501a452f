#include "consensus/driver/unclean.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/key_bytes.h"
#include "consensus/driver/salvage.h"
#include "consensus/driver/state.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteUnclean("raft.unclean");

constexpr Duration kLogEndTimeout = 2_s;

void note_unclean(const RaftGroupState& g, std::string_view step) {
  g.driver.runtime.note(kNoteUnclean, [&](Note& note) {
    note.says("begins an unclean election of {} at {}, and {}", g.key.text(),
              entry_text(g.log.last()), step)
        .about(subject::log(g.key.text()))
        .about(subject::entries(g.key.text(), g.log.last_index().value + 1, INT64_MAX));
  });
}

// Learners and replicas with an older membership get no vote in that election, so all running
// replicas are asked first. Only the furthest goes ahead, and it prefers a voter to a learner.
Result<> make_survivors_the_voters(Task& task, DriverState& driver, RaftGroupState& asked,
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
    if (voter != driver.self && std::ranges::count(alive, voter.node) == 0)
      return fail(Errc::kBusy, fmt::format("broker {} must be running, or be replaced by a node "
                                           "with an empty disk",
                                           voter.node.value));
  for (const BrokerId node : alive) {
    if (node == driver.self.node) continue;
    const std::optional<ReplicaEnd> end = TRY(call_for_log_end(task, driver, node, group.key));
    if (!end) continue;
    const ReplicaId other = end->replica;
    const EntryId theirs = end->last;
    const bool yields =
        !members.is_voter(driver.self) && (members.is_voter(other) || other < driver.self);
    if (!reaches(own, theirs) || (theirs == own && yields))
      return fail(Errc::kBusy,
                  fmt::format("broker {} has {} log, and must become the leader", node.value,
                              theirs == own ? "an equally long" : "a longer"));
  }
  return driver.in_group(group, [&](RaftGroupState& g) -> Result<> {
    if (g.raft.leader() || g.raft.log().last() != own || !g.raft.majority_is_lost())
      return fail(Errc::kBusy, "another replica has become the leader");
    driver.runtime.log().warn("raft",
                              "{}: unclean election: the survivors of \"{}\" become the voters; "
                              "entries after entry {} that only the replaced disks held are lost",
                              g.log.name(), members.text(), own.index.value);
    Effects effects;
    note_unclean(g, "makes the survivors the voters");
    g.raft.make_survivors_the_voters(driver.runtime.now(), effects);
    driver.carry_out(g, effects);
    return {};
  });
}

// Group 0 is repaired from the members that are running. Salvage::check_final() waits for the rest.
Result<std::string> give_up_damage(Task& task, DriverState& driver, RaftGroupState& g) {
  if (g.giving_up) return fail(Errc::kBusy, "an unclean election is under way");
  driver.doubts.update_assignment(g);
  std::vector<ReplicaId> others = g.raft.configuration().members();
  std::erase_if(others, [&](const ReplicaId& other) {
    return other == driver.self || holds(g.raft.assignment().lost, other) ||
           (g.key == kMetadataPartition && !driver.peers.connected(other.node));
  });
  note_unclean(g, "gives up what no replica can read");
  const GroupRef group{g.key, g.incarnation};
  const GroupUse use(g.uses);
  Salvage salvage(g, std::move(others));
  g.giving_up = true;
  Result<std::string> lost = g.events.give_up(task, salvage);
  if (RaftGroupState* still = driver.find(group.key, group.incarnation)) still->giving_up = false;
  return lost;
}

// Reports damage to the metadata that no other replica has repaired, or acts on --unclean.
std::string handle_damaged_metadata(Task& task, DriverState& driver, RaftGroupState& g) {
  if (!driver.options.unclean || g.raft.role() != Role::kLeader)
    return driver.owner.find(g.key)->trouble();
  const Result<std::string> lost = give_up_damage(task, driver, g);
  return lost ? "" : fmt::format("--unclean has had no effect yet: {}", lost.error().message);
}

// The log of a replica that has moved away stays in the store for a while. It cannot lead, so no
// survivor may wait for it. An assignment that is older than the log proves nothing.
bool has_left_group(DriverState& driver, const Log& log) {
  if (driver.find(log.key()) != nullptr || !driver.owner.assignment_of) return false;
  const Assignment known = driver.owner.assignment_of(log.key());
  int64_t revision = std::max<int64_t>(log.promise().joined(), 1);
  if (!log.configs().empty())
    if (const auto members = decode_configuration(log.configs().back().payload))
      revision = std::max(revision, members->revision);
  return known.revision >= revision && !holds(known.finished, driver.self) &&
         !holds(known.moving, driver.self);
}

// An order that cannot give anything up is not announced.
Result<> announce_metadata_loss(Task& task, DriverState& driver) {
  RaftGroupState* g = driver.find(kMetadataPartition);
  if (g == nullptr || !driver.owner.before_metadata_loss) return {};
  driver.doubts.update_assignment(*g);
  if (!g->raft.majority_is_lost() && !g->raft.in_doubt()) return {};
  return driver.owner.before_metadata_loss(task);
}

}  // namespace

Slice RaftDriver::give_up_question(const PartitionKey& key, const std::vector<BrokerId>& alive) {
  ByteWriter question;
  write_key(question, key);
  question.u32(static_cast<uint32_t>(alive.size()));
  for (const BrokerId id : alive) question.i32(id.value);
  return Slice(question.view());
}

Result<Chain> serve_give_up(Task& task, DriverState& driver, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  std::vector<BrokerId> alive;
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) alive.push_back(BrokerId(in.i32()));
  if (!in.done()) return fail(Errc::kCorrupt, "the request for an unclean election is malformed");
  if (RaftGroupState* g = driver.find(key); g != nullptr && key != kMetadataPartition &&
                                            g->quarantine.empty() &&
                                            g->raft.role() == Role::kLeader) {
    if (!g->awaits_repair())
      return fail(Errc::kInvalid, "the replica leads, and has found no damage");
    const std::string lost = TRY(give_up_damage(task, driver, *g));
    return Chain{Slice(std::string_view(lost))};
  }
  TRY(elect_uncleanly(task, driver, key, alive));
  return Chain{};
}

Result<> elect_uncleanly(Task& task, DriverState& driver, const PartitionKey& key,
                         const std::vector<BrokerId>& alive) {
  if (key == kMetadataPartition) TRY(announce_metadata_loss(task, driver));
  RaftGroupState* g = driver.find(key);
  if (g == nullptr || !g->quarantine.empty())
    return fail(Errc::kNotFound, "the replica does not exist on this broker, or is in quarantine");
  driver.doubts.update_assignment(*g);
  if (g->raft.majority_is_lost()) return make_survivors_the_voters(task, driver, *g, alive);
  Effects effects;
  const auto may_answer = [&](BrokerId id) { return std::ranges::count(alive, id) > 0; };
  TRY(g->raft.leave_out_voters(may_answer, driver.runtime.now(), effects));
  driver.runtime.log().warn("raft",
                            "{}: unclean election: no longer waiting for the absent replicas; "
                            "entries after entry {} that only they hold are lost",
                            g->log.name(), g->raft.log().last().index.value);
  note_unclean(*g, "stops waiting for absent voters");
  driver.carry_out(*g, effects);
  return {};
}

Result<std::optional<ReplicaEnd>> call_for_log_end(Task& task, DriverState& driver, BrokerId node,
                                                   const PartitionKey& key, LogEdge edge) {
  ByteWriter question;
  write_key(question, key);
  if (edge != LogEdge::kLast) question.u8(std::to_underlying(edge));
  const Result<Slice> answer = driver.peers.call(task, node, "log-end", {Slice(question.view())},
                                                 driver.runtime.now() + kLogEndTimeout);
  if (!answer) return fail(answer.error(), fmt::format("broker {} did not answer", node.value));
  if (answer->empty()) return std::nullopt;
  ByteReader in(*answer);
  ReplicaEnd end{read_replica(in), {LogIndex(in.i64()), Term(in.i64())}};
  if (edge == LogEdge::kCommitted && in.left() > 0) end.committed_end = Offset(in.i64());
  if (!in.done()) return fail(Errc::kCorrupt, "the response with the end of a log is malformed");
  return end;
}

Result<Chain> serve_log_end(DriverState& driver, Slice body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const LogEdge edge = in.left() == 1 ? LogEdge{in.u8()} : LogEdge::kLast;
  if (!in.done()) return fail(Errc::kCorrupt, "the request for the end of a log is malformed");
  const Log* log = driver.store.find_log(key);
  if (log == nullptr || has_left_group(driver, *log)) return Chain{};
  ByteWriter out;
  write_replica(out, driver.self);
  EntryId entry = edge == LogEdge::kPrefix ? log->prefix() : log->last();
  const RaftGroupState* g = edge == LogEdge::kCommitted ? driver.find(key) : nullptr;
  const std::optional<Term> term = g ? g->raft.log().term_at(g->raft.commit()) : std::nullopt;
  if (term) entry = {g->raft.commit(), *term};
  out.i64(entry.index.value);
  out.i64(entry.term.value);
  if (term) out.i64((entry == log->last() ? log->next_offset() : kNoOffset).value);
  return Chain{Slice(out.view())};
}

// No broker starts without group 0, so nobody could ask for its unclean election. The order comes
// with the start instead, and lasts only until the group has a leader and no damage.
void run_unclean_start(Task& task, DriverState& driver) {
  const Instant first_check = driver.runtime.now() + kOthersStartWithin;
  std::string logged;
  bool had_leader = false;
  while (driver.runtime.sleep_for(task, 1_s)) {
    RaftGroupState* g = driver.find(kMetadataPartition);
    had_leader = had_leader || (g != nullptr && g->raft.leader());
    if (g == nullptr || driver.runtime.now() < first_check || g->raft.forces_voters()) continue;
    // A replay may meet its damage after the election.
    if (had_leader && !g->awaits_repair()) return;
    // A replica without its snapshot may be the only one that can lead.
    if (driver.options.unclean && g->awaits_repair()) g->raft.set_standby(false);
    std::string why = driver.doubts.trouble(*g);
    if (why.empty() && g->awaits_repair()) {
      why = handle_damaged_metadata(task, driver, *g);
      if (!why.empty() && std::exchange(logged, why) != why)
        driver.runtime.log().error("raft", "the cluster's metadata waits for a repair: {}", why);
      continue;
    }
    if (why.empty() || had_leader) continue;
    if (driver.options.unclean) {
      const Result<> done =
          elect_uncleanly(task, driver, kMetadataPartition, driver.heartbeats.connected_nodes());
      if (done) continue;
      why = fmt::format("--unclean has had no effect yet: {}", done.error().message);
    } else {
      why += g->raft.log().last().index == LogIndex{}
                 ? ". If the old disks are permanently gone, start a broker that has kept its disk "
                   "with --unclean"
                 : ". If the other replicas are permanently gone, start this broker with --unclean";
    }
    if (std::exchange(logged, why) != why)
      driver.runtime.log().error("raft", "the cluster's metadata has no leader: {}", why);
  }
}

}  // namespace taffrail
