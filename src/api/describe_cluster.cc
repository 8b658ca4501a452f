#include "protocol/describe_cluster.h"

#include <algorithm>

#include "api/common.h"
#include "api/operations.h"
#include "api/partition_view.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

Outcome<protocol::DescribeClusterResponse> describe_cluster(
    const Request& request, protocol::DescribeClusterRequest message) {
  BrokerContext& broker = request.broker;
  protocol::DescribeClusterResponse response;
  response.endpoint_type = message.endpoint_type;
  response.cluster_id = broker.cluster_for_clients();
  if (message.endpoint_type != protocol::EndpointType::kBroker) {
    response.error_code = message.endpoint_type == protocol::EndpointType::kController
                              ? ErrorCode::kMismatchedEndpointType
                              : ErrorCode::kUnsupportedEndpointType;
    response.error_message = "this is a broker's endpoint";
    return response;
  }
  if (message.include_cluster_authorized_operations)
    response.cluster_authorized_operations = kAllOnCluster;
  const std::vector<BrokerId> alive = broker.alive_brokers();
  response.controller_id = controller_for_clients(broker, alive);
  for (const auto& [id, record] : broker.controller().image().brokers()) {
    const bool is_alive = std::binary_search(alive.begin(), alive.end(), id);
    if (!is_alive && !message.include_fenced_brokers) continue;
    if (const auto address = address_of(broker, id, request.connection.listener))
      response.brokers.push_back({id, address->host, address->port, record.rack, !is_alive, {}});
  }
  return response;
}

}  // namespace taffrail::handlers
