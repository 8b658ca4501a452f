#include "sim/kafka/workloads/transfers.h"

#include <algorithm>

#include "protocol/messages/create_topics.h"
#include "record/builder.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class Transfers final : public ClientActivity {
 public:
  Transfers(SimCluster& cluster, const Scenario& scenario)
      : ClientActivity(cluster, kFirstTransferStream, scenario.length),
        scenario_(scenario),
        also_told_(cluster.on_sent),
        start_allowed_(time_for_a_start()) {
    cluster_.on_sent = [this](const PartitionKey& key, const RaftSent& sent) {
      if (also_told_) also_told_(key, sent);
      on_sent(key, sent);
    };
  }
  ~Transfers() override { cluster_.on_sent = also_told_; }

  bool request(const Fault& fault) override;
  std::optional<Violation> look() override;
  std::optional<Violation> finish() override { return await_clients(); }

 private:
  static constexpr const char* kFloodTopic = "flood";
  static constexpr int32_t kFloodPartitions = 6;
  static constexpr int64_t kFloodBatchKiB = 128;

  /// One run of a broker's process.
  struct Life {
    uint64_t incarnation = 0;
    Instant began;
    bool after_flood = false;  ///< All that it is sent of the flood is committed already.
    /// By sender and partition of the flood: the last entry of an unbroken run that was sent to it.
    std::map<BrokerId, std::map<PartitionKey, LogIndex>> sent;
  };

  Result<> create_led(Client& c, const std::string& name, int32_t partitions, uint32_t leader);
  void fill(Client& c, const client::TopicPartition& to, int64_t batches, int64_t batch_kib);
  Life& life_of(uint32_t broker);
  void on_sent(const PartitionKey& key, const RaftSent& sent);
  std::optional<Duration> time_for_a_start() const;

  const Scenario& scenario_;
  const std::function<void(const PartitionKey&, const RaftSent&)> also_told_;
  const std::optional<Duration> start_allowed_;
  TopicId flood_;
  std::map<uint32_t, Life> lives_;
};

bool Transfers::request(const Fault& fault) {
  if (fault.kind == KafkaFault::kBigBatch) {
    spawn("transfers/big-batch", [this, fault](Client& c) {
      if (create_led(c, "big", 1, fault.nodes[0])) fill(c, {"big", 0}, 1, fault.amount);
    });
    return true;
  }
  if (fault.kind != KafkaFault::kFlood) return false;
  for (auto& [broker, life] : lives_) life.after_flood = false;
  spawn("transfers/flood", [this, fault](Client& c) {
    if (!create_led(c, kFloodTopic, kFloodPartitions, fault.nodes[0])) return;
    flood_ = id_of_topic(kFloodTopic);
    for (int32_t p = 0; p < kFloodPartitions; ++p)
      spawn("transfers/writer", [this, p, batches = fault.amount / kFloodBatchKiB](Client& writer) {
        fill(writer, {kFloodTopic, p}, batches, kFloodBatchKiB);
      });
  });
  return true;
}

// Every broker has a replica, whether it runs or not. A topic that exists already is taken as is.
Result<> Transfers::create_led(Client& c, const std::string& name, int32_t partitions,
                               uint32_t leader) {
  protocol::CreateTopicsRequest request;
  auto& topic = request.topics.emplace_back();
  topic.name = name;
  topic.num_partitions = topic.replication_factor = -1;
  topic.configs.push_back({"max.message.bytes", std::to_string(16_MiB)});
  std::vector<BrokerId> brokers;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    brokers.emplace_back(static_cast<int32_t>((leader + i) % cluster_.broker_count()) + 1);
  for (int32_t p = 0; p < partitions; ++p) topic.assignments.push_back({p, brokers});
  while (id_of_topic(name).is_zero()) {
    if (!rest(c, 20_ms)) return fail(Errc::kCancelled);
    if (const auto connection = connect(c, leader))
      (void)(*connection)->call(c.task, request, c.in(2_s));
  }
  return {};
}

void Transfers::fill(Client& c, const client::TopicPartition& to, int64_t batches,
                     int64_t batch_kib) {
  BatchBuilder builder;
  const auto bytes = static_cast<size_t>(std::clamp<int64_t>(batch_kib, 0, 16'000)) * 1024;
  builder.add(c.runtime.wall_now().ms, "key", std::string(bytes, 'x'));
  protocol::ProduceRequest request = produce_request(to, builder.finish());
  request.timeout_ms = 10'000;
  for (int failed = 0; batches > 0 && failed < 20 && rest(c, failed > 0 ? 50_ms : 1_ms);) {
    const auto connection = connect(c, to);
    if (!connection) {
      ++failed;
      continue;
    }
    const auto answer = (*connection)->call(c.task, request, c.in(20_s), 12);
    if (answer &&
        answer->responses.at(0).partition_responses.at(0).error_code == protocol::ErrorCode::kNone)
      --batches;
    else
      ++failed;
  }
}

Transfers::Life& Transfers::life_of(uint32_t broker) {
  Life& life = lives_[broker];
  if (const uint64_t now = world_.incarnation(cluster_.broker(broker)); now != life.incarnation)
    life = {now, world_.now(), !flood_.is_zero() && stopped(), {}};
  return life;
}

void Transfers::on_sent(const PartitionKey& key, const RaftSent& sent) {
  const auto from = static_cast<uint32_t>(sent.from.node.value) - 1;
  const auto* append = std::get_if<AppendRequest>(&sent.message);
  if (flood_.is_zero() || key.topic != flood_ || append == nullptr) return;
  // A window of one MiB and a request of one MiB. Each shard may add a quarter of the window before
  // it asks for space, and a batch beyond its share.
  const int64_t allowed_kib = 2'048 + (256 + kFloodBatchKiB) * (cluster_.shards_of(from) + 1);
  const auto to = static_cast<uint32_t>(sent.to.node.value) - 1;
  const auto held = [&](const PartitionKey& of) {
    const RaftGroup* replica = cluster_.replica(to, of);
    return replica == nullptr ? LogIndex(0) : replica->raft().log().last().index;
  };
  Life& life = life_of(to);
  if (!life.after_flood || append->entries.empty() || cluster_.replica(to, key) == nullptr) return;
  std::map<PartitionKey, LogIndex>& reaches = life.sent[sent.from.node];
  // A request behind a gap is a probe that will be refused.
  if (append->prev.index <= std::max(reaches[key], held(key))) reaches[key] = append->last();
  int64_t ahead_kib = 0;
  for (const auto& [of, reach] : reaches)
    ahead_kib += std::max<int64_t>(0, reach - std::max(held(of), LogIndex(1))) * kFloodBatchKiB;
  if (ahead_kib > allowed_kib)
    blame(violated("link-backlog",
                   "broker {} has sent {} KiB of old entries that have not reached broker {}",
                   from + 1, ahead_kib, to + 1));
}

// Nothing if other faults or other data may delay a start. The snapshot may travel twice, because
// the leader may have taken a newer one since it made its offer. Encoding and heartbeats add a
// fifth to each transfer, and the second waits for the next offer.
std::optional<Duration> Transfers::time_for_a_start() const {
  constexpr int64_t kFactorMax = 200;  // Beyond it, heartbeats do not get through in time.
  int64_t kib = 0;
  int64_t factor = 1;
  for (const Fault& fault : scenario_.faults) {
    if (fault.kind == KafkaFault::kBloat)
      kib += std::clamp<int64_t>(fault.amount, 0, 10'000);
    else if (fault.kind == FaultKind::kLinkSlow)
      factor = std::max(factor, fault.amount);
    else if (fault.kind != FaultKind::kKill && fault.kind != FaultKind::kHeal)
      return std::nullopt;
  }
  if (scenario_.link_rate == 0 || factor > kFactorMax) return std::nullopt;
  return 15_s + Duration::from_ms(kib * 1024 * factor * 2'400 / scenario_.link_rate);
}

std::optional<Violation> Transfers::look() {
  std::vector<uint32_t> absent;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    life_of(i);
    if (!cluster_.serving(i)) absent.push_back(i);
  }
  if (!start_allowed_ || absent.size() != 1 || !world_.up(cluster_.broker(absent[0])))
    return ClientActivity::look();
  // The time counts from the last start of any broker, because the others are needed too.
  Instant began;
  for (const auto& [broker, life] : lives_) began = std::max(began, life.began);
  if (world_.now() - began > *start_allowed_)
    blame(violated("slow-start",
                   "broker {} does not serve {} s after its start, and its link has had the time "
                   "to carry the metadata twice",
                   absent[0] + 1, start_allowed_->ms() / 1000));
  return ClientActivity::look();
}

}  // namespace

std::unique_ptr<Activity> make_transfers(SimCluster& cluster, const Scenario& scenario) {
  return std::make_unique<Transfers>(cluster, scenario);
}

}  // namespace taffrail::sim
