#include "protocol/messages/describe_cluster.h"

#include <algorithm>

#include "api/access/relayed.h"
#include "api/common.h"
#include "api/controller_reports.h"
#include "api/mirror/request.h"
#include "api/routing/partition_view.h"
#include "api/tier/request.h"
#include "consensus/driver/driver.h"
#include "partition/cleanup/clearance.h"
#include "protocol/messages/catch_up_tag.h"
#include "protocol/messages/mirror_tags.h"
#include "runtime/remote.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

// Only shard 0 hears every broker. BrokerContext::alive_brokers() would not do, because on an
// isolated broker it gives all of them (I-M6).
protocol::DescribeClusterResponse with_contacts(BrokerContext& first_shard,
                                                protocol::DescribeClusterResponse response) {
  RaftDriver* driver = first_shard.driver();
  const RaftGroup* metadata = driver == nullptr ? nullptr : driver->find(kMetadataPartition);
  if (metadata == nullptr) return response;
  response.broker_id = first_shard.id();
  response.program_version = first_shard.config().program_version;
  response.heard = nodes_heard_by(first_shard);
  for (const ReplicaId& voter : metadata->configuration().voters)
    response.voters.push_back(voter.node);
  response.metadata_leader = metadata->leader();
  // The empty tag tells `cluster health` that there are mirrors to ask about.
  const ClusterImage& image = first_shard.controller().image();
  if (!image.mirrors().empty() || std::ranges::any_of(image.topics(), [](const auto& each) {
        return each.second.mirror.role != MirrorRole::kWritable;
      }))
    response.unknown_tags.add(protocol::kMirrorTag, "");
  announce_tiers(first_shard, response.unknown_tags);
  return response;
}

// It needs no right, because all requests of a shard share one question to the metadata's leader.
Outcome<protocol::DescribeClusterResponse> after_catching_up(
    BrokerContext& broker, protocol::DescribeClusterResponse response) {
  return Outcome<protocol::DescribeClusterResponse>::later(
      [&broker, response = std::move(response)](Task& task) mutable {
        if (!broker.shard_clearances().obtain(task))
          response.error_code = ErrorCode::kRequestTimedOut;
        return std::move(response);
      });
}

}  // namespace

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
    response.error_message =
        "this endpoint belongs to a broker, but the request is for another type of endpoint";
    return response;
  }
  if (message.unknown_tags.contains(protocol::kCatchUpTag))
    return after_catching_up(broker, std::move(response));
  if (message.unknown_tags.contains(protocol::kMirrorTag))
    return Outcome<protocol::DescribeClusterResponse>::later(
        [request, response, tags = std::move(message.unknown_tags)](Task& task) mutable {
          const ByteView asked = as_bytes(*protocol::find_tag_data(tags, protocol::kMirrorTag));
          response.unknown_tags.add(protocol::kMirrorTag,
                                    serve_mirror_request(task, request, asked));
          return std::move(response);
        });
  if (asks_about_tiers(message.unknown_tags))
    return Outcome<protocol::DescribeClusterResponse>::later(
        [request, response, tags = std::move(message.unknown_tags)](Task& task) mutable {
          serve_tier_request(task, request, tags, response.unknown_tags);
          return std::move(response);
        });
  const Access access(broker, request.connection, "DescribeCluster");
  if (message.include_cluster_authorized_operations)
    response.cluster_authorized_operations = access.cluster_operations();
  if (is_relayed(request.connection)) {
    response.principal = access.principal();
    if (const auto logout = broker.controller().image().accounts().logout_of(access.principal()))
      response.logout_age_ms = std::max<int64_t>(broker.runtime().wall_now().ms - logout->ms, 1);
    response.warned_operations =
        warned_among(response.cluster_authorized_operations, access,
                     security::ResourceType::kCluster, security::kClusterName);
  }
  const std::vector<BrokerId> alive = broker.alive_brokers();
  response.controller_id = controller_for_clients(broker, alive);
  for (const auto& [id, record] : broker.controller().image().brokers()) {
    const bool is_alive = std::binary_search(alive.begin(), alive.end(), id);
    if (!is_alive && !message.include_fenced_brokers) continue;
    if (const auto address = address_of(broker, id, request.connection.listener))
      response.brokers.push_back({id, address->host, address->port, record.rack, !is_alive, {}});
  }
  if (!message.include_contacts) return response;
  const bool may_describe = access.shows(on_cluster(security::Operation::kDescribe));
  return Outcome<protocol::DescribeClusterResponse>::later(
      [&broker, response, may_describe](Task& task) {
        Question<protocol::DescribeClusterResponse> question(broker.runtime());
        broker.post(ShardId(0), [response, answer = question.answer()](BrokerContext& first_shard) {
          answer.give(first_shard.runtime(), with_contacts(first_shard, response));
        });
        auto seen = question.wait(task, broker.runtime().now() + 10_s).value_or(response);
        seen.controllers =
            describe_controllers(task, broker, may_describe ? seen.heard : std::vector<BrokerId>());
        return seen;
      });
}

}  // namespace taffrail::handlers
