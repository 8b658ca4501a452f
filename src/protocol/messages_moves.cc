// Codec instantiations for reassignment and election messages.
#include "protocol/messages/alter_partition_reassignments.h"
#include "protocol/messages/elect_leaders.h"
#include "protocol/messages/list_partition_reassignments.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_API(AlterPartitionReassignmentsRequest);
TAFFRAIL_API(ListPartitionReassignmentsRequest);
TAFFRAIL_API(ElectLeadersRequest);

}  // namespace taffrail::protocol
