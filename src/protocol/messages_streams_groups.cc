// Streams groups: the walks over their messages and records.
#include "protocol/messages/streams_group_describe.h"
#include "protocol/messages/streams_group_heartbeat.h"
#include "protocol/records/streams_group_records.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_API(StreamsGroupHeartbeatRequest);
TAFFRAIL_API(StreamsGroupDescribeRequest);

TAFFRAIL_MESSAGE(StreamsGroupMetadataValue);
TAFFRAIL_MESSAGE(StreamsGroupMemberMetadataValue);
TAFFRAIL_MESSAGE(StreamsGroupTargetAssignmentMetadataValue);
TAFFRAIL_MESSAGE(StreamsGroupTargetAssignmentMemberValue);
TAFFRAIL_MESSAGE(StreamsGroupCurrentMemberAssignmentValue);
TAFFRAIL_MESSAGE(StreamsGroupTopologyValue);

}  // namespace taffrail::protocol
