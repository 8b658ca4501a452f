// How a shard starts its throttle and the balancer, and reaches the balancer of group 0's leader.
// It also drives the moves of the partitions that it leads.
#include "base/check.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "mirror/service.h"
#include "node/balance/balancer.h"
#include "node/balance/hand_over.h"
#include "node/balance/moves.h"
#include "node/balance/usage_survey.h"
#include "node/exchange/raft_gate.h"
#include "node/shard/announcer.h"
#include "node/shard/reconciler.h"
#include "node/shard/shard.h"
#include "node/shard/throttle.h"
#include "protocol/codec.h"
#include "tier/service.h"

namespace taffrail {
namespace {

const NoteKind kNoteMoved("node.finish_move");

using BalancerAnswer = protocol::ListPartitionReassignmentsResponse;
constexpr Duration kDescribeBalancingTimeout = 10_s;

}  // namespace

void BrokerShard::start_balancing() {
  throttle_ = std::make_shared<ShardThrottle>(
      runtime_, *cluster_, peers_, config_.id, [this](std::function<void(ShardThrottle&)> what) {
        shards_.front().post(runtime_, [what = std::move(what)](BrokerShard& home) {
          if (home.throttle_) what(*home.throttle_);
        });
      });
  if (driver_) driver_->throttle = throttle_.get();
  if (runtime_.shard() != ShardId(0)) return;

  auto* gate = dynamic_cast<RaftGate*>(&peers_);
  auto* controller = dynamic_cast<Controller*>(cluster_);
  CHECK(gate != nullptr && controller != nullptr, "shard 0 has the links and group 0 itself");
  balancer_ = std::make_shared<Balancer>(*this, *controller, peers_);
  runtime_.spawn(scope_, "node/balancer", [this](Task& t) { balancer_->run(t); });
  Peers& peers = gate->links();
  peers.serve(std::string(ShardThrottle::kService),
              [this](Task&, const PeerIdentity&, Slice body) { return throttle_->serve(body); });
  peers.serve(std::string(kUsageService), [this](Task& t, const PeerIdentity&, Slice body) {
    return serve_usage(t, *this, body);
  });
  peers.serve(std::string(Balancer::kService),
              [this](Task& t, const PeerIdentity&, Slice) -> Result<Chain> {
                if (stopping_) return fail(Errc::kUnavailable, "this broker is stopping");
                BalancerAnswer answer;
                answer.balancing =
                    TRY(balancer_->describe(t, runtime_.now() + kDescribeBalancingTimeout));
                return Chain{TRY(protocol::encode(answer, 0)).flat()};
              });
}

Result<protocol::BalancingStatus> BrokerShard::describe_balancing(Task& task, Instant deadline) {
  const ClusterImage& image = cluster_->image();
  // The leader of group 0 may be of a release without a balancer.
  if (feature_level(image, kFormatVersion) < 3)
    return protocol::BalancingStatus{.state = "paused",
                                     .reason = *why_balancing_pauses(image, {}, {})};
  const BrokerId leader = cluster_->leader();
  if (leader == kNoBroker) return fail(Errc::kUnavailable, "the cluster has no controller");
  if (leader != config_.id) {
    const Slice answer = TRY(peers_.call(task, leader, Balancer::kService, {}, deadline));
    return TRY(protocol::decode<BalancerAnswer>(answer, 0)).balancing;
  }
  Question<Result<protocol::BalancingStatus>> question(runtime_);
  shards_.front().post(runtime_, [deadline, answer = question.answer()](BrokerShard& home) {
    home.run("node/balancer", [&home, deadline, answer](Task& t) {
      answer.give(home.runtime_, home.balancer_->describe(t, deadline));
    });
  });
  return TRY(question.wait(task, deadline));
}

void BrokerShard::on_leadership(Partition& partition) {
  mirrors_->on_leadership(partition);
  tiers_->on_leadership(partition);
  if (!announcer_->report(partition)) return;
  // A pass of run_movers() visits every partition, so thousands of elections must not each start
  // one.
  const PartitionRecord* record = cluster_->image().find_partition(partition.key());
  if (record == nullptr || record->moving() || !takes_replicas(cluster_->image(), config_.id))
    movers_wake_.notify_all();
}

// Advances the reassignment of each group led here and reports completion. On a retiring broker it
// also transfers leaderships, retrying for replicas that cannot take over yet.
void BrokerShard::run_movers(Task& task) {
  while (!task.cancelled()) {
    bool under_way = false;
    std::vector<PartitionKey> moving;
    const bool retires = !takes_replicas(cluster_->image(), config_.id);
    const std::vector<BrokerId> alive = retires ? alive_() : std::vector<BrokerId>();
    Successors successors(*this);
    for (const auto& [key, partition] : reconciler_->replicas()) {
      const PartitionRecord* record = cluster_->image().find_partition(key);
      if (retires && partition->is_leader() && partition->group() != nullptr) {
        under_way = under_way || record == nullptr || record->replicas.size() > 1;
        (void)successors.hand_over(*partition->group(), Urgency::kOrdered, [&](BrokerId node) {
          return takes_replicas(cluster_->image(), node) && std::ranges::binary_search(alive, node);
        });
      }
      if (record == nullptr || !record->moving() || !partition->is_leader() ||
          partition->group() == nullptr)
        continue;
      under_way = true;
      moving.push_back(key);
    }
    const std::vector<FinishMoveCommand> there = advance_moves(task, *this, peers_, moving);
    if (task.cancelled()) return;
    // The command is idempotent, so it is resent if no reply comes.
    for (const FinishMoveCommand& command : there) {
      runtime_.note(kNoteMoved, [&](Note& note) {
        const std::string log = PartitionKey{command.topic, command.partition}.text();
        note.says("reports that {} has the replicas of revision {}", log, command.revision)
            .about(subject::log(log));
      });
      // After a failure the checks for damage are old, so the next pass repeats them.
      if (!cluster_->submit(task, command, runtime_.now() + 5_s)) break;
    }
    if (task.cancelled()) return;
    if (under_way ? !runtime_.sleep_for(task, config_.raft.heartbeat) : !movers_wake_.wait(task))
      return;
  }
}

}  // namespace taffrail
