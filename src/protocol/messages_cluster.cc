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

TAFFRAIL_API(ApiVersionsRequest);
TAFFRAIL_API(MetadataRequest);
TAFFRAIL_API(DescribeClusterRequest);
TAFFRAIL_API(DescribeTopicPartitionsRequest);
TAFFRAIL_API(FindCoordinatorRequest);
TAFFRAIL_API(GetTelemetrySubscriptionsRequest);
TAFFRAIL_API(PushTelemetryRequest);

}  // namespace taffrail::protocol
