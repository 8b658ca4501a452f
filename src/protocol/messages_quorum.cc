// Codec instantiations for quorum, feature and quota messages.
#include "protocol/messages/add_raft_voter.h"
#include "protocol/messages/alter_client_quotas.h"
#include "protocol/messages/describe_client_quotas.h"
#include "protocol/messages/describe_quorum.h"
#include "protocol/messages/list_config_resources.h"
#include "protocol/messages/remove_raft_voter.h"
#include "protocol/messages/unregister_broker.h"
#include "protocol/messages/unregister_controller.h"
#include "protocol/messages/update_features.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_API(AddRaftVoterRequest);
TAFFRAIL_API(AlterClientQuotasRequest);
TAFFRAIL_API(DescribeClientQuotasRequest);
TAFFRAIL_API(DescribeQuorumRequest);
TAFFRAIL_API(ListConfigResourcesRequest);
TAFFRAIL_API(RemoveRaftVoterRequest);
TAFFRAIL_API(UnregisterBrokerRequest);
TAFFRAIL_API(UnregisterControllerRequest);
TAFFRAIL_API(UpdateFeaturesRequest);

}  // namespace taffrail::protocol
