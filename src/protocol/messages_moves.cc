// Codec instantiations for reassignment and election messages.
#include "protocol/messages/alter_partition_reassignments.h"
#include "protocol/messages/elect_leaders.h"
#include "protocol/messages/list_partition_reassignments.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_REQUEST(AlterPartitionReassignmentsRequest);
TAFFRAIL_RESPONSE(AlterPartitionReassignmentsResponse);

TAFFRAIL_REQUEST(ListPartitionReassignmentsRequest);
TAFFRAIL_RESPONSE(ListPartitionReassignmentsResponse);

TAFFRAIL_REQUEST(ElectLeadersRequest);
TAFFRAIL_RESPONSE(ElectLeadersResponse);

}  // namespace taffrail::protocol
