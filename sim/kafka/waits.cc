#include "sim/kafka/waits.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "base/text/strings.h"
#include "consensus/driver/driver.h"
#include "coordinator/kinds.h"
#include "group/service.h"
#include "node/shard/shard.h"
#include "partition/partition.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/workload.h"

namespace taffrail::sim {
namespace {

std::string last_words(const Trace& trace, uint32_t machine) {
  const std::vector<Trace::Moment>& all = trace.time_line();
  const auto last = std::find_if(all.rbegin(), all.rend(), [&](const Trace::Moment& moment) {
    return moment.node == static_cast<int32_t>(machine);
  });
  if (last == all.rend()) return {};
  return fmt::format("; it said last, at {}.{:03} s: {}", last->at_ns / 1'000'000'000,
                     last->at_ns / 1'000'000 % 1000, last->text);
}

std::string what_leader_tries(const Progress& follower) {
  if (follower.state == Progress::State::kSnapshot) return "is offered a snapshot";
  return fmt::format("is {} from entry {}, with {} requests unanswered",
                     follower.state == Progress::State::kProbe ? "probed" : "sent entries",
                     follower.next.value, follower.in_flight.size());
}

// Empty if every follower has the whole log.
std::string lagging_followers(const Raft& raft) {
  std::string text;
  for (const Progress& follower : raft.progress())
    if (follower.replica != raft.self() && follower.match < raft.log().last().index)
      text += fmt::format("; n{} has acknowledged entry {}, and {}", follower.replica.node.value,
                          follower.match.value, what_leader_tries(follower));
  return text;
}

// Empty if the replica has nothing to wait for.
std::string replica_waits_for(const RaftGroup& group) {
  if (std::string trouble = group.trouble(); !trouble.empty()) return trouble;
  const Raft& raft = group.raft();
  const LogIndex last = raft.log().last().index;
  if (raft.role() != Role::kLeader)
    return raft.leader() ? "" : fmt::format("it knows no leader in term {}", raft.term().value);
  const std::string lagging = lagging_followers(raft);
  if (group.commit_is_current() && raft.commit() == last) {
    if (lagging.empty()) return {};
    return fmt::format("it leads in term {} with entries {} to {}{}", raft.term().value,
                       group.log().first_index().value, last.value, lagging);
  }
  std::string behind;
  for (const RaftGroup::MemberView& member : group.members())
    if (member.voter && member.match < last)
      append_item(behind, fmt::format("broker {}", member.replica.node.value));
  return fmt::format("it leads in term {}, and entries {} to {} wait to be on the disk of {}{}",
                     raft.term().value, raft.commit().value + 1, last.value, behind, lagging);
}

void add_groups(const std::string& name, const group::Service& service,
                std::vector<std::string>& out) {
  if (service.coordinator() == nullptr) return;
  for (const auto& [id, stored] : service.table().groups())
    for (const auto& [member, state] : stored.consumers.members)
      if (const auto& epoch = stored.consumers.epoch;
          epoch && state.current && state.current->member_epoch < epoch->epoch)
        out.push_back(
            fmt::format("{}: group {} is in epoch {}, and its member {} has "
                        "neither left epoch {} nor been evicted",
                        name, id, epoch->epoch, member, state.current->member_epoch));
}

void add_broker(SimCluster& cluster, uint32_t i, std::vector<std::string>& out) {
  World& world = cluster.world();
  const NodeId machine = cluster.broker(i);
  const std::string& name = world.name(machine);
  if (cluster.left(i)) return;
  if (!world.up(machine))
    out.push_back(name + ": is down" + last_words(world.trace(), machine.value));
  else if (world.paused(machine))
    out.push_back(name + ": stands still");
  else if (!cluster.serving(i))
    out.push_back(name + ": does not serve" + last_words(world.trace(), machine.value));
  taffrail::Node* node = cluster.node(i);
  if (node == nullptr) return;
  for (BrokerShard* shard : node->shards())
    for (const group::Service* service : shard->coordinators().all<group::Service>())
      add_groups(name, *service, out);
  const auto add = [&](const std::string& replica, const RaftGroup* group) {
    if (const std::string why = group == nullptr ? "" : replica_waits_for(*group); !why.empty())
      out.push_back(fmt::format("{}: {}: {}", name, replica, why));
  };
  add(std::string(kMetadataTopic) + "-0", node->find_group(kMetadataPartition));
  for (const Partition* partition : node->partitions())
    add(fmt::format("{}-{}", partition->topic_name(), partition->key().partition),
        partition->group());
}

}  // namespace

std::vector<std::string> what_machines_wait_for(SimCluster& cluster, Workload& workload) {
  std::vector<std::string> out;
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) add_broker(cluster, i, out);
  const std::string& clients = cluster.world().name(cluster.client(0));
  if (!workload.topic_created()) {
    out.push_back(fmt::format("{}: its topic is not created", clients));
    return out;
  }
  std::map<HistoryKey, uint64_t> unanswered;
  for (const auto& [id, send] : workload.history().sends())
    if (send.outcome == History::Outcome::kPending) ++unanswered[send.to];
  for (const auto& [to, count] : unanswered)
    out.push_back(
        fmt::format("{}: {} records to {}-{} have no answer", clients, count, to.first, to.second));
  return out;
}

}  // namespace taffrail::sim
