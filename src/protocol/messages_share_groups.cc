// Share groups: the walks over their messages and records. Fetches and acknowledgements are in
// messages_data.cc.
#include "protocol/messages/alter_share_group_offsets.h"
#include "protocol/messages/delete_share_group_offsets.h"
#include "protocol/messages/describe_share_group_offsets.h"
#include "protocol/messages/share_group_describe.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "protocol/records/share_group_records.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_API(ShareGroupHeartbeatRequest);
TAFFRAIL_API(ShareGroupDescribeRequest);
TAFFRAIL_API(DescribeShareGroupOffsetsRequest);
TAFFRAIL_API(AlterShareGroupOffsetsRequest);
TAFFRAIL_API(DeleteShareGroupOffsetsRequest);

TAFFRAIL_MESSAGE(GroupRecordKey);
TAFFRAIL_MESSAGE(MemberRecordKey);
TAFFRAIL_MESSAGE(ShareGroupMemberMetadataValue);
TAFFRAIL_MESSAGE(ShareGroupMetadataValue);
TAFFRAIL_MESSAGE(ShareGroupTargetAssignmentMetadataValue);
TAFFRAIL_MESSAGE(ShareGroupTargetAssignmentMemberValue);
TAFFRAIL_MESSAGE(ShareGroupCurrentMemberAssignmentValue);
TAFFRAIL_MESSAGE(ShareGroupStatePartitionMetadataValue);

}  // namespace taffrail::protocol
