#include "sim/kafka/operator/crowd.h"

#include <algorithm>

#include "api/access/connections.h"
#include "controller/configs/strictness.h"
#include "node/shard/listeners.h"
#include "node/shard/shard.h"
#include "protocol/messages/api_versions.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim {
namespace {

bool limits_crowd(SimCluster& cluster, uint32_t broker) {
  return cluster.serving(broker) &&
         std::ranges::all_of(cluster.node(broker)->shards(), [](BrokerShard* shard) {
           if (shard == nullptr) return false;
           const ClusterImage& image = shard->controller().image();
           return is_strict(image) &&
                  image.settings().configs_of(shard->id()).contains(kCrowdConfig);
         });
}

int64_t miscounted_connections(SimCluster& cluster, uint32_t broker) {
  if (!cluster.serving(broker)) return 0;
  int64_t excess = 0;
  for (BrokerShard* shard : cluster.node(broker)->shards()) {
    if (shard == nullptr) return 0;
    excess +=
        shard->connections().total() - static_cast<int64_t>(shard->listeners().connection_count());
  }
  return excess;
}

}  // namespace

int crowd_broker(Task& task, Runtime& runtime, SimCluster& cluster, uint32_t broker,
                 const client::ConnectionOptions& options) {
  if (!limits_crowd(cluster, broker)) return 0;
  const uint64_t life = cluster.world().incarnation(cluster.broker(broker));
  const Endpoint address = cluster.bootstrap().bootstrap[broker];
  const Instant deadline = runtime.now() + 2_s;
  std::vector<std::shared_ptr<client::KafkaConnection>> open;
  for (int i = 0; i <= kCrowdLimit; ++i)
    if (auto dialled = client::KafkaConnection::dial(task, runtime, address, options, deadline))
      open.push_back(*std::move(dialled));
  // A connection that answers now was open when the last one was admitted.
  int served = 0;
  for (const auto& connection : open) {
    if (connection->call(task, protocol::ApiVersionsRequest{}, deadline, 2)) ++served;
    connection->close(task);
  }
  const bool is_same_run = cluster.world().incarnation(cluster.broker(broker)) == life;
  return is_same_run && limits_crowd(cluster, broker) ? served : 0;
}

std::optional<Violation> await_connection_counts(SimCluster& cluster) {
  return Wait(cluster.world(), "connection counts", 10_s).until([&]() -> std::optional<Missing> {
    for (uint32_t i = 0; i < cluster.broker_count(); ++i)
      if (const auto more = miscounted_connections(cluster, i); more != 0)
        return violated("connection-limit", "{} counts {} connections more than it has",
                        broker_name(i), more);
    return std::nullopt;
  });
}

}  // namespace taffrail::sim
