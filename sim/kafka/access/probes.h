// The oracle's own table of needs: for each API, a function that draws a request and states the
// rights that it needs. It follows Kafka's manual and docs/operate/security.md, and shares no code
// with the guards. A request that is allowed must not disturb the other clients of the run.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "sim/kafka/access/prober.h"

namespace taffrail::sim {

struct AccessProbe {
  std::vector<protocol::ApiKey> apis;  ///< The requests that it may send.
  void (*run)(Prober&);
  uint32_t weight = 1;
};

std::vector<AccessProbe> partition_probes();
std::vector<AccessProbe> topic_probes();
std::vector<AccessProbe> group_probes();
std::vector<AccessProbe> queue_probes();
std::vector<AccessProbe> transaction_probes();
std::vector<AccessProbe> cluster_probes();
/// All of the above.
std::vector<AccessProbe> all_access_probes();

/// Writes a marked record to one or two topics, with drawn flags if `crafted`.
void probe_produce(Prober& p, bool crafted);
/// These two act on the topic that comes and goes.
void probe_create_topic(Prober& p, bool validate_only);
void probe_delete_topic(Prober& p, bool by_id);
void probe_create_token(Prober& p);
void probe_change_token(Prober& p);
/// A batch of one record. `producer` may be null.
Slice marked_batch(Prober& p, const std::string& mark, const Zone::Producer* producer,
                   const std::string& topic, bool transactional, bool control = false);

namespace needs {

using enum security::Operation;
using security::Operation;
using security::ResourceType;
using For = Need::For;
using protocol::ApiKey;
using protocol::ErrorCode;

inline Right topic_right(Operation operation, std::string name) {
  return {operation, ResourceType::kTopic, std::move(name)};
}
inline Right cluster_right(Operation operation) {
  return {operation, ResourceType::kCluster, "kafka-cluster"};
}
inline Need topic(Operation operation, std::string name, For needed_for = {}) {
  return {
      {topic_right(operation, std::move(name))}, ErrorCode::kTopicAuthorizationFailed, needed_for};
}
inline Need topic_or_cluster(Operation on_topic, std::string name, Operation on_cluster,
                             For needed_for = {}) {
  return {{topic_right(on_topic, std::move(name)), cluster_right(on_cluster)},
          ErrorCode::kTopicAuthorizationFailed,
          needed_for};
}
inline Need group(Operation operation, std::string name) {
  return {{{operation, ResourceType::kGroup, std::move(name)}},
          ErrorCode::kGroupAuthorizationFailed};
}
inline Need transactional_id(Operation operation, std::string name, For needed_for = {}) {
  return {{{operation, ResourceType::kTransactionalId, std::move(name)}},
          ErrorCode::kTransactionalIdAuthorizationFailed,
          needed_for};
}
inline Need cluster(Operation operation) {
  return {{cluster_right(operation)}, ErrorCode::kClusterAuthorizationFailed};
}
/// A condition that the client does not meet, whatever the rules say.
inline Need impossible(ErrorCode refusal, For needed_for = {}) { return {{}, refusal, needed_for}; }

}  // namespace needs
}  // namespace taffrail::sim
