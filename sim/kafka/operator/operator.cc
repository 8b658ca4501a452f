#include "sim/kafka/operator/operator.h"

#include "admin/health/health.h"
#include "admin/health/restart.h"
#include "admin/trash.h"
#include "client/admin/balance_admin.h"
#include "client/admin/config_admin.h"
#include "client/admin/group_admin.h"
#include "client/admin/queue_admin.h"
#include "client/admin/txn_admin.h"
#include "controller/configs/strictness.h"
#include "node/shard/shard.h"
#include "protocol/messages/fetch.h"
#include "record/builder.h"
#include "sim/kafka/aimed/node_strikes.h"
#include "sim/kafka/checkers/on_medium.h"
#include "sim/kafka/kafka_faults.h"
#include "sim/kafka/operator/crowd.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"
#include "storage/recovery/inspect.h"
#include "storage/recovery/verify.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;

class SimulatedOperator final : public ClientActivity {
 public:
  SimulatedOperator(SimCluster& cluster, const MetadataStates& states, OperatorOptions options)
      : ClientActivity(cluster, kFirstOperatorStream, options.length),
        states_(states),
        options_(std::move(options)) {
    access_ = options_.access;
  }

  bool request(const Fault& fault) override;
  std::optional<Violation> look() override;
  void see_metadata_cut(LogIndex last) override {
    for (SentOrder& sent : sent_) {
      sent.first = std::min(sent.first, last);
      if (sent.last > last) sent.code.reset();
    }
  }
  std::optional<Violation> finish() override;
  std::vector<Violation> judge() override {
    if (auto wrong = audit_orders(states_, sent_, options_.has_access_clients))
      return {*std::move(wrong)};
    return {};
  }

 private:
  /// A config of a broker that has to go again, even if its request arrives late.
  struct Temporary {
    BrokerId broker;
    std::string name;
    Instant until;
    bool is_being_removed = false;
  };

  NodeId next_machine() override { return spawns_crowd_ ? *crowd_ : cluster_.client(0); }
  const ClusterImage& image() const { return states_.rbegin()->second.first; }
  uint32_t any_broker(Client& c) const {
    return static_cast<uint32_t>(c.draws.draw_between(cluster_.controller_count(),
                                                      cluster_.broker_count() - 1, "which broker"));
  }
  void work(Client& c, const Fault& fault);
  void send(Client& c, uint32_t broker, Order order);
  void write_to_desk(Client& c, const std::string& topic);
  void set_for_a_while(Client& c, const Fault& fault, const std::string& name,
                       const std::string& value);
  void crowd();
  void roll(Client& c, const Fault& fault);
  void survey(Client& c, BrokerId broker);
  void back_up(Client& c, uint32_t broker);

  const MetadataStates& states_;
  const OperatorOptions options_;
  std::deque<SentOrder> sent_;
  std::deque<Temporary> temporary_;
  bool is_backing_up_ = false;
  std::optional<NodeId> crowd_;
  bool spawns_crowd_ = false;
};

bool SimulatedOperator::request(const Fault& fault) {
  if (fault.kind != KafkaFault::kAdminister || states_.empty() || image().brokers().empty())
    return false;
  const auto errand = Errand{fault.words[0]};
  if ((errand == Errand::kDrain && !options_.may_reshape) ||
      (errand == Errand::kRestore && !options_.may_restore))
    return false;
  if (errand == Errand::kRestore) {
    options_.strike({fault.id, KafkaFault::kRestore, world_.now(), fault.duration});
    return true;
  }
  if (errand == Errand::kConfigs && !crowd_) crowd();
  spawn("operator", [this, fault](Client& shared) {
    Client c{shared.task, shared.runtime, shared.view, world_.stream(StreamKind::kFault, fault.id)};
    work(c, fault);
  });
  return true;
}

void SimulatedOperator::work(Client& c, const Fault& fault) {
  const auto errand = Errand{fault.words[0]};
  uint32_t broker = any_broker(c);
  if (errand == Errand::kRoll) return roll(c, fault);
  if (errand == Errand::kBackup) return back_up(c, broker);
  if (errand == Errand::kSurvey) return survey(c, id_of_broker(broker));
  if (errand == Errand::kDrain) return set_for_a_while(c, fault, "taffrail.retire", "leaders");
  if (errand == Errand::kMoves && c.draws.hits(1, 4, "a throttle"))
    for (const char* side : {"leader", "follower"})
      set_for_a_while(c, fault, fmt::format("{}.replication.throttled.rate", side), "2000");

  const int64_t count = std::max<int64_t>(fault.amount, 1);
  for (int64_t i = 0; i < count && rest(c, i == 0 ? 1_us : fault.duration / count); ++i) {
    if (!cluster_.serving(broker) || c.draws.hits(1, 4, "another broker")) broker = any_broker(c);
    OrderDraws orders{c.draws, image(), options_.replicas, options_.may_reshape,
                      options_.enforces_rules};
    if (const auto leader = cluster_.leader_of(kMetadataPartition))
      orders.voters =
          brokers_of(cluster_.replica(*leader, kMetadataPartition)->configuration().voters);
    if (errand == Errand::kTopics && i == 0 && orders.one_in(3))
      send(c, broker, orders.alter_limits());
    send(c, broker, orders.draw(errand));
    if (errand == Errand::kTopics && orders.one_in(3)) write_to_desk(c, orders.desk());
  }
}

void SimulatedOperator::send(Client& c, uint32_t broker, Order order) {
  const Result<Connection> connection = connect(c, broker);
  if (!connection) return;
  SentOrder& sent =
      sent_.emplace_back(SentOrder{std::move(order), broker, states_.rbegin()->first});
  const LogIndex known = cluster_.serving(broker) ? cluster_.node(broker)->controller()->applied()
                                                  : states_.begin()->first;
  const Order::Answer answer = sent.order.send(c.task, **connection, c.in(2_s));
  c.runtime.log().info("operator", "asks n{} to {}: {}", broker + 1, sent.order.text,
                       answer ? std::string(protocol::error_name(*answer)) : answer.error().text());
  if (!answer || *answer == ErrorCode::kRequestTimedOut) return;
  // A client repeats such a request, so it must have had no effect.
  if (*answer == ErrorCode::kNotController) return void(sent.last = sent.first);
  // A broker forwards no request that the format level of its own image lacks.
  if (*answer == ErrorCode::kUnsupportedVersion) sent.first = std::min(sent.first, known);
  sent.last = states_.rbegin()->first;
  sent.code = *answer;
  sent.answered = world_.now();
  if (*answer == ErrorCode::kPolicyViolation && sent.order.flaw == ErrorCode::kNone)
    ++reached_["orders beyond limits"];
  ++reached_[*answer == ErrorCode::kNone ? "orders carried out" : "orders refused"];
}

void SimulatedOperator::write_to_desk(Client& c, const std::string& topic) {
  const std::optional<uint32_t> leader = cluster_.leader_of({id_of_topic(topic), 0});
  if (!leader || id_of_topic(topic).is_zero()) return;
  BatchBuilder batch;
  batch.add(c.runtime.wall_now().ms, "key", std::string(c.draws.draw(3'000, "size"), 'x'));
  if (const auto connection = connect(c, *leader))
    (void)(*connection)->call(c.task, produce_request({topic, 0}, batch.finish()), c.in(1_s), 12);
}

void SimulatedOperator::set_for_a_while(Client& c, const Fault& fault, const std::string& name,
                                        const std::string& value) {
  const BrokerId broker = id_of_broker(any_broker(c));
  temporary_.push_back(
      {broker, name, std::min(world_.now() + fault.duration, Instant{} + options_.length)});
  send(c, any_broker(c), broker_config_order(broker, name, value));
}

std::optional<Violation> SimulatedOperator::look() {
  for (Temporary& set : temporary_) {
    const auto is_set = [this, &set] {
      return image().settings().configs_of(set.broker).contains(set.name);
    };
    if (world_.now() < set.until || !is_set() || std::exchange(set.is_being_removed, true))
      continue;
    spawn("operator/undo", [this, &set, is_set](Client& c) {
      while (is_set() && c.runtime.sleep_for(c.task, 50_ms))
        send(c, any_broker(c), broker_config_order(set.broker, set.name, std::nullopt));
      set.is_being_removed = false;
    });
  }
  return ClientActivity::look();
}

// The crowd has a machine of its own, so that its limit concerns no other client.
void SimulatedOperator::crowd() {
  crowd_ = world_.add_node({.name = kCrowdHost, .errors_fail = true});
  world_.start(*crowd_);
  spawns_crowd_ = true;
  spawn("operator/crowd", [this](Client& c) {
    const uint32_t broker = any_broker(c);
    send(c, any_broker(c),
         broker_config_order(id_of_broker(broker), kCrowdConfig,
                             fmt::format("{}:{}", kCrowdHost, kCrowdLimit)));
    if (!rest(c, 100_ms)) return;
    const int served =
        crowd_broker(c.task, c.runtime, cluster_, broker, options_.access.connection);
    // Another client may have suspended the limit for a moment.
    for (const auto& [index, state] : states_)
      if (state.first.cluster_configs().contains(kStrictConfig)) return;
    if (served > 0) ++reached_["crowds limited"];
    if (served > kCrowdLimit)
      blame(violated("connection-limit", "broker {} serves {} connections of {}, whose limit is {}",
                     broker + 1, served, kCrowdHost, kCrowdLimit));
  });
  spawns_crowd_ = false;
}

// The rolling restart of the manual.
void SimulatedOperator::roll(Client& c, const Fault& fault) {
  for (uint32_t i = 0; i < cluster_.broker_count() && rest(c, 150_ms);) {
    const auto findings = admin::check_restart(c.task, c.view, id_of_broker(i), c.in(1_s));
    if (!findings || !findings->all.empty()) continue;
    const uint64_t life = world_.incarnation(cluster_.broker(i));
    world_.after({}, [this, id = fault.id, i] {
      options_.strike({id, KafkaFault::kStop, world_.now(), 1_ms, {i}});
    });
    while ((world_.incarnation(cluster_.broker(i)) == life || !cluster_.serving(i)) &&
           rest(c, 20_ms))
      continue;
    ++i;
  }
}

void SimulatedOperator::survey(Client& c, BrokerId broker) {
  using Type = protocol::ConfigResourceType;
  read_everything_at(c.task, c.view, broker);
  OrderDraws names{c.draws, image()};
  const std::string topic = names.any_topic();
  for (const client::ConfigResource& of : {client::ConfigResource{Type::kTopic, topic},
                                           {Type::kBroker, digits_of({broker})},
                                           {Type::kGroup, names.desk()}})
    (void)client::ConfigAdmin(c.view).describe(c.task, of, c.in(300_ms));
  (void)client::BalanceAdmin(c.view).describe(c.task, c.in(300_ms));
  (void)admin::ask_trash(c.task, c.view, broker, {}, c.in(300_ms));
  (void)admin::check_health(c.task, c.view, c.in(1_s));
}

// The copy is what a kill at this moment would leave. `taffrail backup` and `taffrail inspect` read
// it.
void SimulatedOperator::back_up(Client& c, uint32_t broker) {
  while (is_backing_up_)
    if (!c.runtime.sleep_for(c.task, 10_ms)) return;
  const Store* store =
      cluster_.serving(broker) ? cluster_.node(broker)->shards()[0]->store() : nullptr;
  if (store == nullptr) return;
  is_backing_up_ = true;
  StoreOptions files;
  files.directory = store->options().directory;
  files.owner = store->options().owner;
  SimDisk& original = world_.disk(cluster_.broker(broker));
  const bool is_whole = unharmed(original) && original.faults().failed_syncs == 0;
  DiskImage& copy = world_.disk(cluster_.client(0)).image() = copy_of(original, c.draws);
  const auto damage = verify_store(c.task, c.runtime, files);
  if (is_whole && (!damage || !damage->empty()))
    blame(violated("I-S8 corruption contained",
                   "a backup of broker {}, whose disk nothing has damaged, reports: {}", broker + 1,
                   damage ? damage->front() : damage.error().text()));
  for (const auto& [path, file] : copy.files())
    (void)inspect_file(c.task, c.runtime.disk(), path, 100);
  is_backing_up_ = false;
}

// The last orders are followed by quiet, in which they have to take effect.
std::optional<Violation> SimulatedOperator::finish() {
  if (auto late = await_clients()) return late;
  look();
  if (auto late = await_clients()) return late;
  return await_connection_counts(cluster_);
}

}  // namespace

void read_everything_at(Task& task, client::Cluster& view, BrokerId broker) {
  const Instant deadline = view.runtime().now() + 2_s;
  const auto topics = view.list_topics(task, deadline);
  const auto connection = view.connect(task, broker, deadline);
  if (!topics || !connection) return;
  std::vector<client::TopicPartition> led;
  for (const client::TopicView& topic : *topics)
    for (const client::PartitionView& partition : topic.partitions) {
      if (partition.leader != broker || topic.internal) continue;
      const auto range = client::Admin(view, protocol::IsolationLevel::kReadCommitted)
                             .offsets(task, {topic.name, partition.index}, deadline);
      if (!range) continue;
      led.push_back({topic.name, partition.index});
      protocol::FetchRequest fetch;
      fetch.isolation_level = protocol::IsolationLevel::kReadCommitted;
      fetch.topics.emplace_back().topic_id = topic.id;
      auto& wanted = fetch.topics[0].partitions.emplace_back();
      wanted.partition = partition.index;
      wanted.fetch_offset = range->begin;
      wanted.partition_max_bytes = 1 << 17;
      (void)(*connection)->call(task, fetch, deadline);
    }
  client::TxnAdmin transactions(view);
  (void)transactions.open_at(task, broker, led, deadline);
  (void)transactions.list_at(task, broker, /*only_open=*/false, deadline);
  client::GroupAdmin groups(view);
  for (const auto& group :
       groups.list_at(task, broker, deadline).value_or(std::vector<client::GroupListing>())) {
    (void)groups.describe_at(task, broker, {group.group}, deadline);
    if (group.type == "share")
      (void)client::QueueAdmin(view).states_at(task, broker, {group.group}, deadline);
    else
      (void)groups.committed_at(task, broker, {group.group}, deadline);
  }
}

std::unique_ptr<Activity> make_operator(SimCluster& cluster, const MetadataStates& states,
                                        OperatorOptions options) {
  return std::make_unique<SimulatedOperator>(cluster, states, std::move(options));
}

}  // namespace taffrail::sim
