// Codec instantiations for messages that describe the cluster and its API versions, and for
// telemetry.
#include "protocol/api_versions.h"
#include "protocol/describe_cluster.h"
#include "protocol/describe_topic_partitions.h"
#include "protocol/find_coordinator.h"
#include "protocol/get_telemetry_subscriptions.h"
#include "protocol/metadata.h"
#include "protocol/push_telemetry.h"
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
