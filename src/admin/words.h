// How findings name brokers and partitions. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/admin/cluster_admin.h"
#include "controller/broker_list.h"

namespace taffrail::admin {

/// "broker 2".
std::string broker_name(BrokerId id);
/// "orders-1".
std::string partition_name(const std::string& topic, const client::PartitionView& p);
/// `count` of the brokers: "broker 2 or 3", "2 of the brokers 3, 4, 5", or all: "broker 2, 3".
std::string some_of(std::vector<BrokerId> brokers, size_t count);
/// "orders 0 1, payments 2".
std::string partitions_text(const std::vector<client::TopicPartition>& partitions);
/// What one stopped broker does to a topic with one or two `replicas`, and the remedy.
std::string few_replicas_text(size_t replicas, std::string_view topic = "TOPIC");

}  // namespace taffrail::admin
