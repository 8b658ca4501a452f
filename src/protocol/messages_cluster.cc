// Codec instantiations for messages that describe the cluster and its API versions, and for
// telemetry.
#include "protocol/messages/api_versions.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/describe_topic_partitions.h"
#include "protocol/messages/find_coordinator.h"
#include "protocol/messages/get_telemetry_subscriptions.h"
#include "protocol/messages/metadata.h"
#include "protocol/messages/push_telemetry.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_REQUEST(ApiVersionsRequest);
TAFFRAIL_RESPONSE(ApiVersionsResponse);

TAFFRAIL_REQUEST(MetadataRequest);
TAFFRAIL_RESPONSE(MetadataResponse);

TAFFRAIL_REQUEST(DescribeClusterRequest);
TAFFRAIL_RESPONSE(DescribeClusterResponse);

TAFFRAIL_REQUEST(DescribeTopicPartitionsRequest);
TAFFRAIL_RESPONSE(DescribeTopicPartitionsResponse);

TAFFRAIL_REQUEST(FindCoordinatorRequest);
TAFFRAIL_RESPONSE(FindCoordinatorResponse);

TAFFRAIL_REQUEST(GetTelemetrySubscriptionsRequest);
TAFFRAIL_RESPONSE(GetTelemetrySubscriptionsResponse);

TAFFRAIL_REQUEST(PushTelemetryRequest);
TAFFRAIL_RESPONSE(PushTelemetryResponse);

}  // namespace taffrail::protocol
