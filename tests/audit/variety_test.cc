// Goal: the simulator varies every field of the audited requests and every setting, and has a model
// of every request, or a list here says why not. Method: the values in recorded runs and drawn
// scenarios are collected.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <ranges>

#include "api/table.h"
#include "audit/support/recorded.h"
#include "controller/configs/setting_keys.h"
#include "controller/controller.h"
#include "protocol/messages/share_acknowledge.h"
#include "protocol/messages/share_fetch.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "protocol/shape.h"
#include "settings/node_settings.h"
#include "sim/kafka/operator/order.h"
#include "sim/kafka/queues/queue_workload.h"
#include "sim/kafka/run/draw.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

/// Names, separated by blanks, and the reason that they share.
struct Excuse {
  std::string_view names;
  std::string_view reason;
};

std::set<std::string> names_in(std::span<const Excuse> excuses) {
  std::set<std::string> names;
  for (const Excuse& excuse : excuses)
    for (const auto word : std::views::split(excuse.names, ' '))
      names.emplace(word.begin(), word.end());
  return names;
}

std::string differences(const std::set<std::string>& unvaried, std::span<const Excuse> excuses) {
  const std::set<std::string> listed = names_in(excuses);
  std::string text;
  for (const std::string& name : unvaried)
    if (!listed.contains(name)) text += name + " is not covered, and no reason is listed\n";
  for (const std::string& name : listed)
    if (!unvaried.contains(name)) text += name + " is listed, but is covered or does not exist\n";
  return text;
}

/// Notes for each field of a message whether it ever had another value than its default.
struct FieldWalk {
  std::map<std::string, bool>& is_varied;
  std::string path;
  protocol::walks::Defaults defaults;

  template <class S>
  static void walk(std::map<std::string, bool>& is_varied, const std::string& path,
                   const S& value) {
    using namespace protocol::walks;
    if constexpr (Struct<S>) {
      FieldWalk fields{is_varied, path, Defaults::of(value)};
      S::fields(value, fields);
    } else if constexpr (IsOptional<S>::value) {
      if (value) walk(is_varied, path, *value);
    } else if constexpr (IsVector<S>::value) {
      for (const auto& element : value) walk(is_varied, path, element);
    }
  }
  template <class T>
  void operator()(const char* name, const T& field, protocol::Spec = {}) {
    is_varied[path + "." + name] |= !defaults.has(field);
    walk(is_varied, path + "." + name, field);
  }
};

constexpr Excuse kUnvariedFields[] = {
    {"Fetch.cluster_id Fetch.replica_id Fetch.replica_state Fetch.replica_state.replica_id "
     "Fetch.replica_state.replica_epoch Fetch.topics.partitions.log_start_offset "
     "Fetch.topics.partitions.replica_directory_id Fetch.topics.partitions.high_watermark "
     "Fetch.topics.partitions.last_fetched_epoch ListOffsets.replica_id",
     "Kafka's replicas send these, and ours do not replicate by Fetch."},
    {"Fetch.forgotten_topics_data",
     "A consumer sends it when it stops reading a partition, which the recorded runs do not "
     "reach. Written tests of fetch sessions cover it."},
    {"Fetch.rack_id", "Written tests cover racks."},
    {"InitProducerId.enable_2_pc InitProducerId.keep_prepared_txn", "Their version is not served."},
    {"JoinGroup.reason ListOffsets.timeout_ms", "They have no effect."},
    {"OffsetCommit.retention_time_ms", "The theme of recreated topics sends it."},
};

TEST(Variety, EveryFieldOfAnAuditedRequestIsVariedOrListed) {
  std::map<std::string, bool> is_varied;
  const auto add = [&]<class Request>(const std::deque<Call<Request>>& calls) {
    const std::string name(protocol::api_of(Request::kApi.key).name);
    FieldWalk::walk(is_varied, name, Request{});
    for (const Call<Request>& call : calls) FieldWalk::walk(is_varied, name, call.request);
  };
  for (const Evidence& evidence : recorded_runs())
    std::apply([&](const auto&... calls) { (add(calls), ...); }, evidence.all_calls);
  std::set<std::string> unvaried;
  for (const auto& [field, varied] : is_varied)
    if (!varied) unvaried.insert(field);
  EXPECT_EQ(differences(unvaried, kUnvariedFields), "");
}

constexpr Excuse kRequestsWithoutModel[] = {
    {"ShareFetch ShareAcknowledge ShareGroupHeartbeat AlterShareGroupOffsets "
     "DeleteShareGroupOffsets StreamsGroupHeartbeat",
     "The oracles of sim/kafka/queues judge their effects, but only some of their refusals."},
    {"CreateDelegationToken RenewDelegationToken ExpireDelegationToken SaslHandshake "
     "SaslAuthenticate",
     "The access clients judge the rights that they need, and the logins that they allow."},
    {"WriteTxnMarkers AlterReplicaLogDirs UnregisterController", "Only their rights are judged."},
    {"Metadata FindCoordinator", "They may create a topic, of which only the rights are judged."},
    {"ApiVersions ConsumerGroupDescribe DescribeAcls DescribeClientQuotas DescribeCluster "
     "DescribeConfigs DescribeDelegationToken DescribeGroups DescribeLogDirs DescribeQuorum "
     "DescribeShareGroupOffsets DescribeTopicPartitions DescribeUserScramCredentials "
     "GetTelemetrySubscriptions ListConfigResources ListGroups ListPartitionReassignments "
     "ListTransactions OffsetForLeaderEpoch PushTelemetry ShareGroupDescribe StreamsGroupDescribe",
     "They change nothing."},
};

TEST(Variety, EveryRequestHasAModelOrIsListed) {
  std::set<std::string> without;
  const auto name_of = [](protocol::ApiKey key) { return std::string(protocol::api_of(key).name); };
  for (const handlers::ServedApi& api : handlers::served_apis()) without.insert(name_of(api.key));
  const auto audited = [&]<class Request>(const std::deque<Call<Request>>&) {
    without.erase(name_of(Request::kApi.key));
  };
  std::apply([&](const auto&... calls) { (audited(calls), ...); }, Evidence().all_calls);

  World world(1);
  SimCluster cluster(world, {});
  Workload topic(cluster, {});
  topic.start();
  ASSERT_TRUE(world.run_until([&] { return topic.topic_created(); }, 30_s));
  OrderDraws orders{world.stream(StreamKind::kFault), cluster.newest_controller()->image()};
  orders.voters.resize(4);
  for (const Errand errand :
       {Errand::kConfigs, Errand::kRights, Errand::kTopics, Errand::kMoves, Errand::kVoters})
    for (int i = 0; i < 500; ++i) without.erase(name_of(orders.draw(errand).api));
  EXPECT_EQ(differences(without, kRequestsWithoutModel), "");
}

/// Notes the fields of the requests about queues that a connection sends.
class QueueFieldTap final : public client::WireObserver {
 public:
  explicit QueueFieldTap(std::map<std::string, bool>& is_varied) : is_varied_(is_varied) {}

  void on_request(const std::vector<Slice>& pieces) override {
    protocol::Records all;
    for (const Slice& piece : pieces) all.add(piece);
    const Slice whole = all.flat();
    const auto frame = protocol::decode_request_header(whole.sub(4, whole.size() - 4)).value();
    const auto add = [&]<class Request>(const Request& empty) {
      const std::string name(protocol::api_of(Request::kApi.key).name);
      FieldWalk::walk(is_varied_, name, empty);
      if (frame.api->key != Request::kApi.key) return;
      FieldWalk::walk(
          is_varied_, name,
          protocol::decode<Request>(frame.body, frame.header.request_api_version).value());
    };
    add(protocol::ShareGroupHeartbeatRequest());
    add(protocol::ShareFetchRequest());
    add(protocol::ShareAcknowledgeRequest());
  }
  void on_response(const Slice&) override {}
  int16_t choose_version(protocol::ApiKey, int16_t highest) const override { return highest; }

 private:
  std::map<std::string, bool>& is_varied_;
};

TEST(Variety, WorkersOfQueuesVaryEveryFieldOfTheirRequests) {
  std::map<std::string, bool> is_varied;
  ClusterOptions shape;
  shape.config.groups.offsets_partitions = 1;
  shape.config.groups.share.assignment_interval = {};
  QueueOptions options{.partitions = 3, .workers = 8, .records = 600, .length = 30_s};
  options.cancels = options.chooses_delays = true;
  options.config.lock_duration = shape.config.groups.share.queue.lock_duration = 200_ms;
  shape.config.groups.share.session_timeout = 1_s;
  World world(1);
  SimCluster cluster(world, shape);
  WhiteBox inside(cluster);
  cluster.observe_clients = [&](const Endpoint&, const std::string&) {
    return std::make_unique<QueueFieldTap>(is_varied);
  };
  const auto queues = make_queue_workload(cluster, inside.applied(), options);
  queues->start();
  world.run_for(options.length);
  EXPECT_EQ(line_of(queues->finish()), "");
  EXPECT_THAT(lines_of(queues->judge()), testing::IsEmpty());
  for (const auto& [field, varied] : is_varied)
    EXPECT_TRUE(varied || field.ends_with("schedule.max_records"))
        << field;  // Only listings set it.
}

Scenario scenario_with_queues(uint64_t seed) {
  Scenario scenario = small_scenario(seed);
  add_queues(scenario);
  return scenario;
}

constexpr Excuse kUndrawnNodeSettings[] = {
    {"node.id node.new node.shards cluster.seeds cluster.id internal.bind internal.advertise "
     "listen.<NAME>.bind listen.<NAME>.advertise",
     "SimCluster sets these for each broker."},
    {"node.controller_only", "The setting `controllers` gives it to some nodes."},
    {"cluster.generation tls.self_check", "They refuse a first start; tests/cli covers them."},
    {"limits.decompressed_bytes",
     "Batches of runs are smaller. A fault point has them read in pieces."},
    {"mirror.sources_dir mirror.memory_bytes",
     "Runs with two clusters stand in for the files, and draw the memory themselves."},
    {"tier.url tier.endpoint tier.region tier.path_style tier.credentials_file tier.memory_bytes "
     "tier.encryption",
     "Runs with an object store set these themselves."},
    {"tier.credentials tier.credentials_url tier.role tier.trusted_file tier.encryption_key",
     "tests/conformance/buckets covers the sources of credentials, TLS and keys of KMS."},
    {"node.poll_us", "Only a real event loop polls."},
    {"node.rack http.bind http.group_offsets", "Written tests cover racks and the HTTP endpoint."},
    {"gateway.bind gateway.hosts gateway.tls gateway.trusted gateway.console "
     "gateway.console_read_only gateway.memory_bytes",
     "They configure a child process. Runs with --registry start gateways themselves."},
    {"internal.secret_file security.users_file tokens.key_file oauth.trusted tls.certificate "
     "tls.key "
     "tls.password_file tls.client_auth tls.trusted tls.trusted_password_file tls.versions "
     "tls.suites listen.<NAME>.tls.certificate listen.<NAME>.tls.key "
     "listen.<NAME>.tls.password_file listen.<NAME>.tls.client_auth listen.<NAME>.tls.trusted "
     "listen.<NAME>.tls.trusted_password_file listen.<NAME>.tls.versions listen.<NAME>.tls.suites",
     "Only the command line reads these; a simulated node is handed its credentials."},
    {"gateway.sso.issuer gateway.sso.client_id gateway.sso.client_secret_file gateway.sso.scopes "
     "gateway.sso.parameters gateway.sso.use_id_token gateway.sso.trusted gateway.sso.proxy "
     "gateway.sso.plaintext oauth.keys_token_file oauth.proxy oauth.plaintext oauth.any_issuer "
     "oauth.any_audience",
     "Runs have no identity provider. Written tests cover these."},
    {"http.tls oauth.keys oauth.keys_refresh_ms oauth.subject_claim tokens.lifetime_ms "
     "tokens.renew_ms",
     "The written tests of tests/access cover these."},
    {"node.hand_over topics.delete groups.consumer_protocol streams.protocol "
     "limits.check_compressed",
     "They switch off a feature that an oracle requires."},
    {"topics.partitions topics.replicas topics.auto_create",
     "Workloads create their topics themselves."},

    {"groups.segment_bytes transactions.segment_bytes storage.compaction_memory_bytes",
     "No run reaches their least values; other settings and a fault point have their effect."},
    {"groups.session_max_ms transactions.timeout_max_ms", "Drawn requests exceed their defaults."},
    {"share.drain_ms share.stop_ms", "Drawn jobs end sooner. Written tests reach these limits."},
    {"share.groups_per_partition", "No run has that many groups. Written tests reach this limit."},
    {"transactions.min_in_sync limits.request_bytes "
     "limits.partitions_per_page limits.connections",
     "Only written tests set these."},
};

TEST(Variety, EverySettingOfANodeIsDrawnOrListed) {
  std::vector<NodeConfig> configs;
  for (uint64_t seed = 0; seed < 400; ++seed) {
    Scenario scenario = ordinary_scenario(seed);
    configs.push_back(draw_cluster(scenario, RunSettings(scenario)).options.config);
    add_all_security(scenario);
    if (!scenario.within_promise) add_queues(scenario);
    configs.push_back(draw_cluster(scenario, RunSettings(scenario)).options.config);
  }
  std::set<std::string> undrawn;
  for (const NodeSetting& setting : node_settings())
    if (std::ranges::all_of(configs, [&](const NodeConfig& config) {
          return setting.value(config, "PLAINTEXT") == setting.value(NodeConfig(), "PLAINTEXT");
        }))
      undrawn.insert(setting.key);
  EXPECT_EQ(differences(undrawn, kUndrawnNodeSettings), "");
}

constexpr Excuse kUndrawnConfigs[] = {
    {"taffrail.share.delivery.count.limit taffrail.share.record.lock.duration.ms",
     "They set the same fields as Kafka's configs, within wider bounds."},
    {"consumer.session.timeout.ms consumer.heartbeat.interval.ms consumer.assignment.interval.ms",
     "A group's own timeouts are too long for a run. The node's settings for all groups vary."},
    {"share.assignment.interval.ms share.heartbeat.interval.ms share.session.timeout.ms "
     "share.partition.max.record.locks share.record.lock.duration.ms "
     "streams.assignment.interval.ms streams.heartbeat.interval.ms streams.session.timeout.ms "
     "streams.initial.rebalance.delay.ms streams.num.standby.replicas",
     "The node's settings for all groups vary instead, because they may have smaller values."},
    {"taffrail.share.copy.topics", "A probe of the access workload draws it."},
    {"min.insync.replicas retention.bytes", "The settings topic.* draw these."},
    {"write.caching flush.ms taffrail.deliver.cached",
     "An administrator sets these in runs with topic.write_caching."},
    {"leader.replication.throttled.replicas follower.replication.throttled.replicas",
     "The fault `throttle` acts on the balancer's moves. tests/broker covers the lists."},
    {"max.decompressed.message.bytes", "It only refuses batches. tests/broker covers it."},
    {"file.delete.delay.ms", "The cluster's retention of the trash varies instead."},
    {"segment.bytes", "No run reaches its least value; storage.segment_bytes has its effect."},
    {"taffrail.check.offsets confluent.key.schema.validation confluent.value.schema.validation "
     "confluent.key.subject.name.strategy confluent.value.subject.name.strategy",
     "They would refuse the records of the general workloads. tests/registry covers them."},
    {"remote.storage.enable local.retention.bytes local.retention.ms remote.log.copy.disable "
     "remote.log.delete.on.disable taffrail.backup taffrail.retention.paused "
     "remote.copy.lag.bytes remote.copy.lag.ms taffrail.relay",
     "They need a bucket. The operator and the restores of sim/kafka/tier set them."},
};

TEST(Variety, EveryEffectiveConfigOfATopicOrGroupIsDrawnOrListed) {
  std::set<std::string> undrawn;
  for (const auto keys : {topic_config_keys(), group_config_keys()})
    for (const TopicConfigKey& key : keys)
      if (key.acts) undrawn.emplace(key.name);
  Trace unused;
  Tape tape(0, unused);
  for (int i = 0; i < 100; ++i)
    for (const auto& [name, value] :
         draw_topic(tape.stream({.kind = StreamKind::kWorkload}), 3).configs)
      undrawn.erase(name);
  for (uint64_t seed = 0; seed < 200; ++seed) {
    const Scenario scenario = scenario_with_queues(seed);
    const QueueOptions options = draw_queues(scenario, RunSettings(scenario));
    for (const auto& [name, value] : share_group_configs(options.config))
      if (value) undrawn.erase(name);
    // Other workloads have to draw the configs that do not concern queues.
    for (const client::NewTopic& topic : {jobs_topic(options), dead_jobs_topic(options)})
      for (const auto& [name, value] : topic.configs)
        if (name.contains("share") || name.contains("deadletter")) undrawn.erase(name);
  }
  EXPECT_EQ(differences(undrawn, kUndrawnConfigs), "");
}

}  // namespace
}  // namespace taffrail::sim
