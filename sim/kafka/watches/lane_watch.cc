#include "sim/kafka/watches/lane_watch.h"

#include <algorithm>
#include <tuple>

#include "consensus/raft/wire.h"
#include "net/lane_dialler.h"
#include "node/shard/shard.h"

namespace taffrail::sim {
namespace {

// The messages of each group from one replica to another. Those that arrive have to be a
// subsequence of those that were sent.
class MessageOrder {
 public:
  void on_sent(const PartitionKey& group, const RaftSent& sent) {
    flows_[{group, sent.from, sent.to}].sent.push_back(
        text_of({group, sent.from, sent.to, sent.message}));
  }

  void on_arrival(const Slice& body) {
    ByteReader in(body);
    const Result<RaftEnvelope> envelope = decode_envelope(in.sized());
    if (found) return;
    if (!envelope) {
      found = violated("I-N2 payloads verified", "a damaged message reaches Raft: {}",
                       envelope.error().text());
      return;
    }
    Flow& flow = flows_[{envelope->group, envelope->from, envelope->to}];
    const std::string text = text_of(*envelope);
    const auto next = flow.sent.begin() + flow.passed;
    // The earliest of several equal messages leaves the most for the later arrivals.
    if (const auto match = std::find(next, flow.sent.end(), text); match != flow.sent.end()) {
      flow.passed = match - flow.sent.begin() + 1;
    } else if (std::find(flow.sent.begin(), next, text) != next) {
      found = violated("I-N6 messages in order",
                       "broker {} gets a message of {} from broker {} after a later one",
                       envelope->to.node.value, envelope->group.text(), envelope->from.node.value)
                  .about(subject::log(envelope->group.text()));
    } else {
      found = violated("I-N2 payloads verified",
                       "broker {} gets a message of {} that broker {} has not sent",
                       envelope->to.node.value, envelope->group.text(), envelope->from.node.value);
    }
  }

  std::optional<Violation> found;

 private:
  struct Flow {
    std::vector<std::string> sent;
    std::ptrdiff_t passed = 0;  ///< So many of them have arrived, or are lost.
  };

  // The sender's hook does not show the sizes of the payloads.
  static std::string text_of(RaftEnvelope envelope) {
    if (const auto* append = std::get_if<AppendRequest>(&envelope.message))
      envelope.payload_sizes.assign(append->entries.size(), 0);
    return encode_envelope(envelope);
  }

  std::map<std::tuple<PartitionKey, ReplicaId, ReplicaId>, Flow> flows_;
};

class LaneWatch final : public Activity {
 public:
  LaneWatch(SimCluster& cluster, const Scenario& scenario)
      : cluster_(cluster),
        also_told_(cluster.on_sent),
        must_return_(scenario.has(KafkaFault::kBreakLane) && scenario.run == RunKind::kSurvivable) {
    if (!scenario.has(KafkaFault::kBreakLane) && !scenario.has(KafkaFault::kGarble)) return;
    cluster.on_sent = [this](const PartitionKey& key, const RaftSent& sent) {
      order_->on_sent(key, sent);
      listen_on(static_cast<uint32_t>(sent.to.node.value) - 1);
      if (also_told_) also_told_(key, sent);
    };
    is_hooked_ = true;
  }
  ~LaneWatch() override {
    if (is_hooked_) cluster_.on_sent = nullptr;
  }

  std::optional<Violation> look() override { return order_->found; }
  std::optional<Violation> finish() override;
  void count(std::map<std::string, uint64_t>& reached) const override {
    reached["lanes used"] += cluster_.world().noted(*NoteKind::find("lane.open"));
    reached["lanes broken"] += cluster_.world().noted(*NoteKind::find("lane.break"));
  }

 private:
  // A message that arrives at a new process before this call counts as lost.
  void listen_on(uint32_t broker) {
    taffrail::Node* node = broker < cluster_.broker_count() ? cluster_.node(broker) : nullptr;
    if (node == nullptr) return;
    for (BrokerShard* shard : node->shards())
      if (!shard->on_raft_arrival)
        shard->on_raft_arrival = [order = order_](const Slice& body) { order->on_arrival(body); };
  }
  std::optional<Violation> find_lane_down() const;

  SimCluster& cluster_;
  const std::function<void(const PartitionKey&, const RaftSent&)> also_told_;
  const bool must_return_;
  bool is_hooked_ = false;
  /// The brokers outlive this object, and share it.
  const std::shared_ptr<MessageOrder> order_ = std::make_shared<MessageOrder>();
};

std::optional<Violation> LaneWatch::find_lane_down() const {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (cluster_.serving(i))
      for (BrokerShard* shard : cluster_.node(i)->shards())
        if (const uint64_t down = shard->channel().lanes().down; down > 0)
          return violated("I-N7 lanes return",
                          "shard {} of broker {} still lacks {} of its lanes in a healed cluster",
                          shard->runtime().shard().value, i + 1, down);
  return std::nullopt;
}

std::optional<Violation> LaneWatch::finish() {
  if (!must_return_) return std::nullopt;
  World& world = cluster_.world();
  const Instant limit = world.now() + LaneDialler::kRedialMax * 2;
  while (find_lane_down() && world.now() < limit && !world.failure()) world.run_for(100_ms);
  return world.failure() ? std::nullopt : find_lane_down();
}

}  // namespace

std::unique_ptr<Activity> make_lane_watch(SimCluster& cluster, const Scenario& scenario) {
  return std::make_unique<LaneWatch>(cluster, scenario);
}

}  // namespace taffrail::sim
