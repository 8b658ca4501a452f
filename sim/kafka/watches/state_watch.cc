#include "sim/kafka/watches/state_watch.h"

#include <algorithm>

#include "controller/controller.h"
#include "partition/saved_state.h"
#include "sim/kafka/checkers/facts.h"

namespace taffrail::sim {
namespace {

// Names the first part in which two states of one entry differ; empty if they agree. The binding
// stops compiling when the state gets a new field, which then has to be compared or excused here.
std::string state_difference(SavedState one, SavedState other) {
  auto& [last, begins, producers, requested_start, forget_below, aborted_from, machine, queues,
         openings, mirror, tiers, machine_batches] = one;
  // Runs with `tiers` have no such watch. Their judge checks the table of each new leader.
  // `begins` and `machine_batches` are no state of a replica. Each replica drops aborted ranges
  // and raises `aborted_from` when it compacts, and WhiteBox compares those that readers need.
  producers.apply_start(Offset(INT64_MAX));
  other.producers.apply_start(Offset(INT64_MAX));
  if (last != other.last) return "the term of that entry";
  if (producers.encode() != other.producers.encode()) return "their producers";
  if (requested_start.start != other.requested_start.start)
    return fmt::format("the log start: {} and {}", requested_start.start.value,
                       other.requested_start.start.value);
  if (forget_below != other.forget_below)
    return fmt::format("the end of the tombstones that may go: {} and {}", forget_below.value,
                       other.forget_below.value);
  if (machine != other.machine) return "the coordinator's table";
  if (queues != other.queues) return "their queues";
  if (!mirror.newest().is_unsure && !other.mirror.newest().is_unsure &&
      mirror.newest().state != other.mirror.newest().state)
    return "their role in a mirror";
  // Snapshots below format level 5 lack the openings.
  for (const auto& [group, opening] : openings)
    if (const auto its = other.openings.find(group);
        its != other.openings.end() &&
        (its->second.entry != opening.entry || its->second.start != opening.start))
      return "the opening of the queue of " + group;
  return {};
}

}  // namespace

StateWatch::StateWatch(SimCluster& cluster, const AppliedLogs& applied, const LossJudge& losses)
    : cluster_(cluster), applied_(applied), losses_(losses) {
  cluster.on_metadata = [self = self_, other = cluster.on_metadata](uint32_t broker,
                                                                    const Entry* entry) {
    if (other) other(broker, entry);
    if (*self != nullptr) (*self)->on_metadata(broker);
  };
  cluster.on_sent = [self = self_, other = cluster.on_sent](const PartitionKey& key,
                                                            const RaftSent& sent) {
    if (other) other(key, sent);
    if (const auto* reply = std::get_if<AppendReply>(&sent.message);
        reply && reply->ok && *self != nullptr) {
      LogIndex& known = (*self)->acknowledged_[{key, reply->term}][sent.from];
      known = std::max(known, reply->match);
    }
  };
}

StateWatch::~StateWatch() { *self_ = nullptr; }

void StateWatch::blame(Violation violation, const PartitionKey& key) {
  if (wrong_ || losses_.is_beyond_promise(key) || losses_.is_beyond_promise(kMetadataPartition))
    return;
  wrong_ = in_partition(std::move(violation), key.text());
  wrong_->place = key.text();
  wrong_->at = cluster_.world().now();
}

// The oldest state stays, so that the operator always has one.
void StateWatch::see_metadata_cut(LogIndex last) {
  while (metadata_.size() > 1 && metadata_.rbegin()->first > last)
    lost_.push_back(metadata_.extract(std::prev(metadata_.end())));
}

void StateWatch::on_metadata(uint32_t broker) {
  const Controller& controller = *cluster_.node(broker)->controller();
  const ClusterImage& image = controller.image();
  const auto [known, is_new] =
      metadata_.try_emplace(controller.applied(), image, cluster_.world().now());
  if (is_new && known != metadata_.begin())
    check_ended_moves(std::prev(known)->second.first, image);
  if (!is_new && known->second.first != image)
    blame(
        violated("I-R5 state machine safety",
                 "the metadata of broker {} at entry {} differs from what was first applied there",
                 broker + 1, known->first.value)
            .about(entry_at(known->first.value))
            .seen(broker_name(broker), "has other metadata"),
        kMetadataPartition);
}

// The replicas that leave are deleted now, so the others must have committed a membership without
// them.
void StateWatch::check_ended_moves(const ClusterImage& before, const ClusterImage& after) {
  for (const auto& [id, topic] : before.topics())
    for (int32_t p = 0; const PartitionRecord& old : topic.partitions) {
      const PartitionKey key{id, p++};
      const PartitionRecord* now = old.leaving.empty() ? nullptr : after.find_partition(key);
      if (now == nullptr || now->moving()) continue;
      const Configuration* members = losses_.committed()[key].members;
      for (const ReplicaId& replica : old.leaving)
        if (members != nullptr && std::ranges::count(members->all_voters(), replica) > 0)
          blame(violated("I-M9 balancing keeps copies",
                         "the move ends and removes the replica of broker {}, while the committed "
                         "members are \"{}\"",
                         replica.node.value, members->text()),
                key);
    }
}

void StateWatch::check_copies(const Partition& leader, EntryId entry, Acks acks) {
  const RaftGroup* group = leader.group();
  // A replica that no longer leads, or whose members have changed since, has counted other copies.
  if (group == nullptr || !leader.is_leader() || entry.index < leader.log().first_index() ||
      group->raft().log().configuration_index() > std::min(entry.index, group->commit()))
    return;
  const std::vector<ReplicaId>& voters = group->configuration().voters;
  auto& held = acknowledged_[{leader.key(), group->term()}];
  held[group->raft().self()] = leader.log().durable_index();
  const int64_t copies = std::ranges::count_if(held, [&](const auto& one) {
    return one.second >= entry.index &&
           (acks != Acks::kAll || std::ranges::count(voters, one.first) > 0);
  });
  const int64_t majority = std::ssize(voters) / 2 + 1;
  const int64_t needed =
      acks == Acks::kAll
          ? std::clamp<int64_t>(leader.config().min_insync_replicas, majority, std::ssize(voters))
          : 1;
  if (copies >= needed || (entry.index <= group->commit() && needed <= majority)) return;
  blame(violated("I-D1 acknowledged survives",
                 "broker {} acknowledges entry {}, which {} replicas have synced, and {} must have",
                 group->raft().self().node.value, entry.index.value, copies, needed)
            .about(entry_at(entry.index.value)),
        leader.key());
}

void StateWatch::attach(Partition& partition) {
  partition.on_acknowledge = [self = self_, &partition](const Appended& appended, Acks acks,
                                                        bool from_memory) {
    if (*self != nullptr && !from_memory) (*self)->check_copies(partition, appended.entry, acks);
  };
}

// A state that came from another replica's snapshot is exact only once it has caught up.
void StateWatch::compare(uint32_t broker, const Partition& partition) {
  const PartitionKey& key = partition.key();
  const LogIndex at = partition.applied().index;
  const uint64_t life = cluster_.world().incarnation(cluster_.broker(broker));
  Replica& replica = replicas_[{key, broker}];
  if (replica.life == life && replica.compared == at) return;
  const auto history = applied_.find(key);
  if (history == applied_.end() || history->second.empty() ||
      at != history->second.rbegin()->first || partition.awaits_producer_table())
    return;
  replica = {life, at};
  const State mine{at, broker, cluster_.world().now(), partition.encoded_state()};
  State& first = newest_[key];
  if (first.at != at) first = mine;
  if (first.bytes == mine.bytes) return;
  const std::string part = state_difference(SavedState::decode(first.bytes).value(),
                                            SavedState::decode(mine.bytes).value());
  if (part.empty()) return;
  blame(violated("I-R5 state machine safety",
                 "brokers {} and {} have applied entry {}, and differ in {}", first.broker + 1,
                 broker + 1, at.value, part)
            .seen(broker_name(first.broker),
                  fmt::format("has a state of {} bytes", first.bytes.size()), first.seen)
            .seen(broker_name(broker), fmt::format("has a state of {} bytes", mine.bytes.size())),
        key);
}

std::optional<Violation> StateWatch::look() {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    for (Partition* partition : cluster_.node(i)->partitions()) {
      if (partition->group() == nullptr) continue;
      // In a run with write.caching, HeldWatch takes this hook.
      if (!partition->on_acknowledge) attach(*partition);
      compare(i, *partition);
    }
  }
  return wrong_;
}

}  // namespace taffrail::sim
