// Groups, their members and their offsets: the walks over these messages, and over the records that
// they leave.
#include "protocol/messages/consumer_group_describe.h"
#include "protocol/messages/consumer_group_heartbeat.h"
#include "protocol/messages/delete_groups.h"
#include "protocol/messages/describe_groups.h"
#include "protocol/messages/heartbeat.h"
#include "protocol/messages/join_group.h"
#include "protocol/messages/leave_group.h"
#include "protocol/messages/list_groups.h"
#include "protocol/messages/offset_commit.h"
#include "protocol/messages/offset_delete.h"
#include "protocol/messages/offset_fetch.h"
#include "protocol/messages/sync_group.h"
#include "protocol/records/consumer_group_records.h"
#include "protocol/records/coordinator_records.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_API(JoinGroupRequest);
TAFFRAIL_API(SyncGroupRequest);
TAFFRAIL_API(HeartbeatRequest);
TAFFRAIL_API(LeaveGroupRequest);
TAFFRAIL_API(OffsetCommitRequest);
TAFFRAIL_API(OffsetFetchRequest);
TAFFRAIL_API(OffsetDeleteRequest);
TAFFRAIL_API(DescribeGroupsRequest);
TAFFRAIL_API(ListGroupsRequest);
TAFFRAIL_API(DeleteGroupsRequest);
TAFFRAIL_API(ConsumerGroupHeartbeatRequest);
TAFFRAIL_API(ConsumerGroupDescribeRequest);

TAFFRAIL_MESSAGE(OffsetCommitKey);
TAFFRAIL_MESSAGE(OffsetCommitValue);
TAFFRAIL_MESSAGE(GroupMetadataKey);
TAFFRAIL_MESSAGE(GroupMetadataValue);
TAFFRAIL_MESSAGE(ConsumerGroupMetadataValue);
TAFFRAIL_MESSAGE(ConsumerGroupMemberMetadataValue);
TAFFRAIL_MESSAGE(ConsumerGroupTargetAssignmentMetadataValue);
TAFFRAIL_MESSAGE(ConsumerGroupTargetAssignmentMemberValue);
TAFFRAIL_MESSAGE(ConsumerGroupCurrentMemberAssignmentValue);
TAFFRAIL_MESSAGE(ConsumerGroupRegularExpressionKey);
TAFFRAIL_MESSAGE(ConsumerGroupRegularExpressionValue);

}  // namespace taffrail::protocol
