#include "sim/kafka/workloads/inspector.h"

#include <algorithm>

#include "admin/health/health.h"
#include "admin/health/restart.h"
#include "base/internal_topics.h"
#include "controller/controller.h"
#include "net/peer_stream.h"
#include "net/peer_wire.h"
#include "partition/partition.h"
#include "protocol/messages/find_coordinator.h"
#include "sim/kafka/checkers/group_replicas.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/watches/presence_watch.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

// PresenceWatch sees what these faults do to machines and links, or they do nothing to either.
bool is_plain_to_see(const Fault& fault) {
  constexpr FaultKind kPlain[] = {FaultKind::kKill,      FaultKind::kPowerCut, KafkaFault::kStop,
                                  FaultKind::kIsolate,   FaultKind::kSplit,    FaultKind::kOneWay,
                                  FaultKind::kStuckSync, KafkaFault::kInspect, KafkaFault::kConfuse,
                                  KafkaFault::kForeign,  FaultKind::kHeal};
  return std::ranges::count(kPlain, fault.kind) > 0;
}

class Inspector final : public ClientActivity {
 public:
  Inspector(SimCluster& cluster, const Scenario& scenario)
      : ClientActivity(cluster, kFirstInspectorStream, scenario.length),
        presence_(cluster, std::ranges::all_of(scenario.faults, is_plain_to_see)) {}

  void start() override {
    spawn("inspector/groups", [this](Client& c) { create_offsets_topic(c); });
  }
  bool request(const Fault& fault) override;
  std::optional<Violation> look() override;
  std::optional<Violation> finish() override { return await_clients(); }

 private:
  /// Something that was done to one run of a broker's process.
  struct Trouble {
    uint32_t broker = 0;
    uint64_t incarnation = 0;
    Instant since;
    Instant until = Instant::never();
  };
  /// What a partition had committed when the operator asked.
  struct Committed {
    std::string name;
    PartitionKey key;
    std::vector<uint32_t> brokers;
    LogIndex index;
  };

  void create_offsets_topic(Client& c);
  bool confuse(uint32_t broker);
  void dial(Client& c, uint32_t broker, Instant until);
  Trouble begin_trouble(uint32_t broker) const {
    return {broker, world_.incarnation(cluster_.broker(broker)), world_.now()};
  }
  bool has_lasted(const std::optional<Trouble>& trouble, Instant asked) const;
  void ask_health(Client& c);
  std::vector<Committed> committed_now() const;
  void ask_restart(Client& c, uint32_t broker);

  PresenceWatch presence_;
  std::optional<Trouble> confused_;
  PartitionKey confused_in_;
  std::optional<Trouble> dialled_;
  /// By broker: since when nothing that the operator sends reaches it.
  std::map<uint32_t, std::optional<Trouble>> cut_off_;
};

bool Inspector::request(const Fault& fault) {
  if (fault.kind == KafkaFault::kInspect) {
    spawn("inspector/health", [this](Client& c) { ask_health(c); });
    spawn("inspector/restart", [this, fault](Client& c) { ask_restart(c, fault.nodes[0]); });
    return true;
  }
  if (fault.kind == KafkaFault::kConfuse) return confuse(fault.nodes[0]);
  // A node without a cluster would take the caller's for its own.
  if (fault.kind != KafkaFault::kForeign || !cluster_.serving(fault.nodes[0])) return false;
  spawn("inspector/foreign", [this, broker = fault.nodes[0], end = world_.now() + fault.duration](
                                 Client& c) { dial(c, broker, end); });
  return true;
}

// The first question for a coordinator creates the topic.
void Inspector::create_offsets_topic(Client& c) {
  protocol::FindCoordinatorRequest request;
  request.key = "inspected";
  while (id_of_topic(kOffsetsTopic).is_zero() && rest(c, 200_ms))
    if (const auto connection = c.view.connect_any(c.task, c.in(1_s)))
      (void)(*connection)->call(c.task, request, c.in(2_s), 3);
}

bool Inspector::confuse(uint32_t broker) {
  const PartitionKey key{id_of_topic(kOffsetsTopic), 0};
  if (!cluster_.serving(broker) || key.topic.is_zero()) return false;
  if (!apply_unreadable_record(*cluster_.node(broker), key)) return false;
  confused_ = begin_trouble(broker);
  confused_in_ = key;
  return true;
}

// As the brokers of a cluster do whose seed has founded another: they go on dialling it by its id.
void Inspector::dial(Client& c, uint32_t broker, Instant until) {
  const PeerOptions options;
  Greeting hello;
  hello.from.cluster = {c.draws.draw(UINT64_MAX, "its cluster"), 1};
  hello.from.replica = {BrokerId(static_cast<int32_t>(broker) + 2), {1, 1}};
  hello.from.incarnation = 1;
  hello.meant = id_of_broker(broker);
  const Endpoint at = cluster_.internal(broker);
  while (rest(c, 100_ms) && world_.now() < until) {
    const Trouble trouble = begin_trouble(broker);
    if (!cluster_.serving(broker)) continue;
    auto socket = c.runtime.net().connect(c.task, at, c.in(1_s));
    if (!socket) continue;
    PeerStream stream(c.runtime, options, std::move(*socket));
    if (auto secret = cluster_.secret_of(broker);
        secret && !stream.dial_with(c.task, secret, c.in(1_s)))
      continue;
    const bool heard =
        stream.write(c.task, encode_greeting(hello), c.in(1_s)) && stream.read(c.task, c.in(1_s));
    stream.close({});
    if (!heard) continue;
    if (!has_lasted(dialled_, world_.now()) || dialled_->broker != broker) {
      dialled_ = trouble;
      dialled_->since = world_.now();
    }
    dialled_->until = world_.now() + 2_s;  // A cluster dials again within that time.
  }
}

std::optional<Violation> Inspector::look() {
  presence_.look();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!world_.net().blocked(cluster_.client(0).value, cluster_.broker(i).value))
      cut_off_.erase(i);
    else
      cut_off_.try_emplace(i, begin_trouble(i));
  }
  return ClientActivity::look();
}

bool Inspector::has_lasted(const std::optional<Trouble>& trouble, Instant asked) const {
  return trouble && trouble->since <= asked && world_.now() <= trouble->until &&
         cluster_.serving(trouble->broker) &&
         world_.incarnation(cluster_.broker(trouble->broker)) == trouble->incarnation;
}

void Inspector::ask_health(Client& c) {
  const Instant asked = world_.now();
  const Result<admin::Health> health = admin::check_health(c.task, c.view, c.in(15_s));
  if (!health) return;
  blame(presence_.judge(health->findings, asked));
  const auto expect = [&](const std::optional<Trouble>& trouble, std::string_view what) {
    if (!has_lasted(trouble, asked)) return;
    const std::string broker = fmt::format("broker {}", trouble->broker + 1);
    // A broker that the operator does not reach is named as such.
    if (std::ranges::none_of(health->findings.all, [&](const admin::Finding& found) {
          return found.where.ends_with(broker) &&
                 (found.what == what || found.what == "broker away" ||
                  found.what == "broker cut off" || found.what == "broker unreachable");
        }))
      blame(violated("false-health", "health does not report \"{}\" for {}", what, broker));
  };
  expect(confused_, "coordinator broken");
  expect(dialled_, "second cluster");
  for (const auto& [broker, trouble] : cut_off_)
    if (world_.net().blocked(cluster_.client(0).value, cluster_.broker(broker).value))
      expect(trouble, "broker unreachable");
}

std::vector<Inspector::Committed> Inspector::committed_now() const {
  std::vector<Committed> all;
  const Controller* controller = cluster_.newest_controller();
  if (controller == nullptr) return all;
  const auto add = [&](const std::string& topic, const PartitionKey& key) {
    const std::optional<uint32_t> leader = cluster_.leader_of(key);
    if (!leader) return;
    const RaftGroup& group = *cluster_.replica(*leader, key);
    Committed one{fmt::format("{}-{}", topic, key.partition), key, {}, group.commit()};
    for (const ReplicaId& voter : group.configuration().voters)
      one.brokers.push_back(static_cast<uint32_t>(voter.node.value) - 1);
    all.push_back(std::move(one));
  };
  add(kMetadataTopic, kMetadataPartition);
  for (const auto& [id, topic] : controller->image().topics())
    for (int32_t p = 0; p < std::ssize(topic.partitions); ++p)
      if (!topic.partitions[static_cast<size_t>(p)].moving()) add(topic.name, {id, p});
  return all;
}

// A replica may have reached the index at any time up to the answer. One that is down by then may
// have reached it too, so only one that runs and lacks the entry counts against the answer.
void Inspector::ask_restart(Client& c, uint32_t broker) {
  const Instant asked = world_.now();
  const std::vector<Committed> before = committed_now();
  const auto findings = admin::check_restart(c.task, c.view, id_of_broker(broker), c.in(6_s));
  if (!findings || !findings->all.empty()) return;
  blame(presence_.judge_restart(broker, asked));
  for (const Committed& partition : before) {
    if (std::ranges::count(partition.brokers, broker) == 0) continue;
    const auto is_left = [&](uint32_t i) {
      const RaftGroup* replica = cluster_.replica(i, partition.key);
      const bool confused =
          has_lasted(confused_, asked) && confused_->broker == i && confused_in_ == partition.key;
      return i != broker && !confused &&
             (replica == nullptr || replica->log().durable_index() >= partition.index);
    };
    const auto left = static_cast<size_t>(std::ranges::count_if(partition.brokers, is_left));
    if (left <= partition.brokers.size() / 2)
      blame(violated("false-health",
                     "broker {} is called safe to restart, and without it {} of the {} replicas of "
                     "{} work and hold entry {}",
                     broker + 1, left, partition.brokers.size(), partition.name,
                     partition.index.value));
  }
}

}  // namespace

std::unique_ptr<Activity> make_inspector(SimCluster& cluster, const Scenario& scenario) {
  return std::make_unique<Inspector>(cluster, scenario);
}

}  // namespace taffrail::sim
