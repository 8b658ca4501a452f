#include "sim/kafka/access/app_rules.h"

#include <fmt/core.h>

#include <algorithm>

#include "node/shard/shard.h"
#include "sim/kafka/access/access_workload.h"

namespace taffrail::sim {
namespace {

// No rule gives Describe or DescribeConfigs, because other operations imply them.
protocol::CreateAclsRequest rules_of_app_user() {
  using enum security::Operation;
  using security::ResourceType;
  protocol::CreateAclsRequest request;
  const auto allow = [&](ResourceType type, std::initializer_list<security::Operation> operations) {
    for (const security::Operation operation : operations)
      request.creations.push_back(creation_of(
          {.type = type,
           .name = type == ResourceType::kCluster ? std::string(security::kClusterName) : "*",
           .principal = fmt::format("User:{}", kAppUser),
           .operation = operation}));
  };
  allow(ResourceType::kTopic, {kRead, kWrite, kCreate, kDelete, kAlter, kAlterConfigs});
  allow(ResourceType::kGroup, {kRead, kDelete, kAlterConfigs});
  allow(ResourceType::kTransactionalId, {kWrite});
  allow(ResourceType::kCluster, {kAlter, kAlterConfigs, kClusterAction});
  return request;
}

}  // namespace

void ask_for_app_rules(SimCluster& cluster, Instant limit) {
  World& world = cluster.world();
  world.spawn(
      cluster.client(0), "operator/grant", [&cluster, &world, limit](Task& task, Runtime& runtime) {
        client::ClusterOptions options = cluster.bootstrap();
        options.backoff_max = options.backoff_min;
        client::Cluster view(runtime, std::move(options));
        while (world.now() < limit && runtime.sleep_for(task, 10_ms)) {
          if (cluster.newest_controller() == nullptr) continue;
          const auto connection = view.connect_any(task, runtime.now() + 500_ms);
          if (!connection) continue;
          const auto answer = (*connection)->call(task, rules_of_app_user(), runtime.now() + 1_s);
          if (answer && answer->results.at(0).error_code == protocol::ErrorCode::kNone) break;
        }
        view.close(task);
      });
}

bool all_shards_have_rules(SimCluster& cluster) {
  const auto has_rules = [](BrokerShard* shard) {
    return shard->controller().image().rules().size() > 0;
  };
  for (uint32_t i = 0; i < cluster.broker_count(); ++i)
    if (!cluster.serving(i) || !std::ranges::all_of(cluster.node(i)->shards(), has_rules))
      return false;
  return true;
}

}  // namespace taffrail::sim
