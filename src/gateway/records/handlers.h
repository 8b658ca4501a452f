// The handlers that the table in record_routes.cc names.
#pragma once

#include <span>

#include "gateway/call.h"

namespace taffrail::gateway::records {

using Handler = Outcome<http::Response>(Task&, Call&);

// produce_v2.cc and produce_v3.cc
Handler produce_to_topic, produce_to_partition, produce_stream;
/// The members of each object in the body of produce_stream().
std::span<const Field> v3_record_fields();

// lists.cc
Handler list_topics, get_topic, list_partitions, get_partition, get_offsets, list_brokers;
Handler list_clusters, get_cluster;
/// The cluster's id. Errors: 404 if the path's {cluster_id} is another.
Outcome<std::string> checked_cluster_id(Task& task, Call& call);

// read.cc
Handler read_topic;

// consumer_requests.cc
Handler create_consumer, delete_consumer, subscribe, get_subscription, unsubscribe, assign;
Handler get_assignments, seek, seek_to_beginning, seek_to_end, consume, commit, get_committed;

}  // namespace taffrail::gateway::records
