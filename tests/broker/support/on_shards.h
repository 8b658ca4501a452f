// What tests do inside a broker's shards.
#pragma once

#include <memory>
#include <vector>

#include "api/topic_checks.h"
#include "group/service.h"
#include "node/node.h"

namespace taffrail::test {

std::vector<const group::Service*> group_services_of(Node& node);
/// These two act when the world next runs.
void begin_transfer(Node& node, const PartitionKey& key, const ReplicaId& to);
void begin_topic_check(Node& node, const TopicId& topic,
                       std::shared_ptr<TopicChecks::Round>& round);

}  // namespace taffrail::test
