// How a shard starts its throttle and the balancer, and reaches the balancer of group 0's leader.
#include "base/check.h"
#include "controller/configs/features.h"
#include "node/balance/balancer.h"
#include "node/balance/usage_survey.h"
#include "node/exchange/raft_gate.h"
#include "node/shard/shard.h"
#include "node/shard/throttle.h"
#include "protocol/codec.h"

namespace taffrail {
namespace {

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

}  // namespace taffrail
