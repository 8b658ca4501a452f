#include "sim/kafka/drills/inheritor.h"

#include <algorithm>

#include "client/admin/admin_calls.h"
#include "record/builder.h"
#include "sim/kafka/checkers/retention_rules.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class Inheritor final : public ClientActivity {
 public:
  Inheritor(SimCluster& cluster, int16_t replicas, Duration length)
      : ClientActivity(cluster, kFirstInheritorStream, length), replicas_(replicas) {}

  void start() override {
    spawn("inheritor/writer", [this](Client& c) { write(c); });
  }
  bool request(const Fault& fault) override;
  std::optional<Violation> look() override;
  std::optional<Violation> finish() override { return await_clients(); }

 private:
  /// A retention for all brokers that may be stored in the cluster. Nothing: none may be.
  struct Stored {
    std::optional<Duration> retention;
    bool confirmed = false;  ///< It may have been set after the upgrade.
  };

  void write(Client& c);
  Result<> alter(Client& c, const protocol::IncrementalAlterConfigsRequest& request,
                 std::optional<uint32_t> through = {});
  Result<> store_policy(Client& c, std::optional<std::string> policy,
                        std::optional<uint32_t> through = {});
  void upgrade_one(Client& c, uint32_t broker);
  void store_retention(Client& c, Duration retention);
  void append_compact(Client& c);
  void restart_with_file(std::optional<Duration> retention, bool compacts);
  void update_rules();

  const int16_t replicas_;
  RetentionRules rules_;
  TopicId topic_;
  std::vector<Stored> stored_{Stored{}};
  uint32_t unsettled_ = 0;  ///< Requests without an answer, which may act at any later time.
  bool upgraded_ = false;
  std::optional<Duration> file_retention_;
  bool file_compacts_ = false;
  bool all_compact_ = false;  ///< The stored policy says so, and so does each file that there is.
  bool may_have_own_delete_ = false;  ///< An append may have met the default policy, "delete".
};

// The keys differ, so compaction removes nothing.
void Inheritor::write(Client& c) {
  if (!create(c, {kInheritorTopic, 1, replicas_, {{"segment.ms", "100"}}})) return;
  const client::TopicPartition to{kInheritorTopic, 0};
  for (uint64_t key = 0; rest(c, 150_ms); ++key) {
    if (topic_.is_zero()) topic_ = id_of_topic(kInheritorTopic);
    const Connection connection = connect(c, to).value_or(nullptr);
    if (connection == nullptr) continue;
    const Instant sent = world_.now();
    BatchBuilder builder;
    builder.add(world_.knobs().clock.wall_start.ms + (sent - Instant{}).ms(), std::to_string(key),
                "value");
    const auto answer =
        connection->call(c.task, produce_request(to, builder.finish()), c.in(2_s), 12);
    if (!answer) continue;
    const auto& result = answer->responses.at(0).partition_responses.at(0);
    if (result.error_code == protocol::ErrorCode::kNone)
      rules_.written(0, result.base_offset, sent, /*tombstone=*/false);
  }
}

bool Inheritor::request(const Fault& fault) {
  const Duration time = Duration::from_ms(std::clamp<int64_t>(fault.amount, 0, INT32_MAX));
  if (fault.kind == KafkaFault::kStoreRetention)
    spawn("inheritor/admin", [this, time](Client& c) { store_retention(c, time); });
  else if (fault.kind == KafkaFault::kAppendCompact)
    spawn("inheritor/admin", [this](Client& c) { append_compact(c); });
  else if (fault.kind == KafkaFault::kUpgradeOne && !upgraded_)
    spawn("inheritor/admin",
          [this, broker = fault.nodes[0]](Client& c) { upgrade_one(c, broker); });
  else if (fault.kind == KafkaFault::kFileRetention)
    restart_with_file(time, false);
  else if (fault.kind == KafkaFault::kFileCompact)
    restart_with_file(std::nullopt, true);
  else
    return false;
  return true;
}

Result<> Inheritor::alter(Client& c, const protocol::IncrementalAlterConfigsRequest& request,
                          std::optional<uint32_t> through) {
  while (!through && !(through = cluster_.leader_of(kMetadataPartition)))
    if (!rest(c, 50_ms)) return fail(Errc::kCancelled);
  const Connection connection = TRY(connect(c, *through));
  const auto answer = TRY(connection->call(c.task, request, c.in(3_s)));
  if (answer.responses.at(0).error_code != protocol::ErrorCode::kNone)
    return fail(Errc::kUnavailable);
  return {};
}

void Inheritor::store_retention(Client& c, Duration retention) {
  ++unsettled_;
  stored_.push_back({retention, upgraded_ || all_compact_});
  update_rules();
  if (!alter(c, client::calls::alteration(protocol::ConfigResourceType::kBroker, "",
                                          {{"log.retention.ms", std::to_string(retention.ms())}})))
    return;
  if (--unsettled_ == 0 && stored_.back().retention == retention) stored_ = {stored_.back()};
  update_rules();
}

Result<> Inheritor::store_policy(Client& c, std::optional<std::string> policy,
                                 std::optional<uint32_t> through) {
  return alter(c,
               client::calls::alteration(protocol::ConfigResourceType::kBroker, "",
                                         {{"log.cleanup.policy", std::move(policy)}}),
               through);
}

// The other brokers have no static configs. Whatever the answer to the removal is, nobody has asked
// for the default policy.
void Inheritor::upgrade_one(Client& c, uint32_t broker) {
  if (!store_policy(c, "compact") || upgraded_) return;
  all_compact_ = true;
  update_rules();
  cluster_.set_static_configs({{"log.cleanup.policy", "compact"}});
  cluster_.set_format_limit(broker, INT16_MAX);
  const NodeId machine = cluster_.broker(broker);
  const uint64_t before = world_.incarnation(machine);
  world_.after({}, [this, machine] {
    if (world_.up(machine)) world_.restart(machine);
  });
  while (world_.incarnation(machine) == before || !cluster_.serving(broker))
    if (!rest(c, 50_ms)) return;
  // A removal that is refused is repeated until all brokers are upgraded.
  while (!store_policy(c, std::nullopt, broker))
    if (!rest(c, 200_ms)) return;
}

void Inheritor::append_compact(Client& c) {
  ++unsettled_;
  may_have_own_delete_ = may_have_own_delete_ || !file_compacts_;
  auto request = client::calls::alteration(protocol::ConfigResourceType::kTopic, kInheritorTopic,
                                           {{"cleanup.policy", "compact"}});
  request.resources[0].configs[0].config_operation = protocol::AlterConfigOp::kAppend;
  if (alter(c, request)) --unsettled_;
}

// All brokers change at once, so that one file is in force at any time.
void Inheritor::restart_with_file(std::optional<Duration> retention, bool compacts) {
  decltype(NodeConfig::static_configs) file;
  if (retention) file["log.retention.ms"] = std::to_string(retention->ms());
  if (compacts) file["log.cleanup.policy"] = "compact";
  cluster_.set_static_configs(std::move(file));
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    cluster_.set_format_limit(i, INT16_MAX);
    if (world_.up(cluster_.broker(i))) world_.restart(cluster_.broker(i));
  }
  upgraded_ = true;
  all_compact_ = false;
  file_retention_ = retention;
  file_compacts_ = compacts;
  if (unsettled_ > 0) {
    may_have_own_delete_ = true;
    for (Stored& one : stored_) one.confirmed = true;
  }
  update_rules();
}

// A value for all brokers overrides the file, but one that an earlier release has stored gives way
// to a file that keeps more. No run is as long as the default retention.
void Inheritor::update_rules() {
  RetentionRules::Config config;
  for (const Stored& one : stored_) {
    std::optional<Duration> acting = one.retention ? one.retention : file_retention_;
    if (acting && file_retention_ && !one.confirmed) acting = std::max(*acting, *file_retention_);
    if (acting && (!config.retention || *acting < *config.retention)) config.retention = acting;
  }
  if ((file_compacts_ || all_compact_) && !may_have_own_delete_) config.retention.reset();
  rules_.acknowledged(rules_.asked(config, world_.now()), world_.now());
}

std::optional<Violation> Inheritor::look() {
  for (uint32_t i = 0; i < cluster_.broker_count() && !topic_.is_zero(); ++i) {
    const RaftGroup* replica = cluster_.replica(i, {topic_, 0});
    if (replica == nullptr) continue;
    if (auto wrong = rules_.check(0, {replica->log().start_offset(), {}, {}}, world_.now())) {
      wrong->place = fmt::format("broker {} {}-0", i + 1, kInheritorTopic);
      return wrong;
    }
  }
  return std::nullopt;
}

}  // namespace

std::unique_ptr<Activity> make_inheritor(SimCluster& cluster, int16_t replicas, Duration length) {
  return std::make_unique<Inheritor>(cluster, replicas, length);
}

}  // namespace taffrail::sim
