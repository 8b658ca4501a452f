// Codec instantiations for quorum, feature and quota messages.
#include "protocol/messages/add_raft_voter.h"
#include "protocol/messages/alter_client_quotas.h"
#include "protocol/messages/describe_client_quotas.h"
#include "protocol/messages/describe_quorum.h"
#include "protocol/messages/list_config_resources.h"
#include "protocol/messages/remove_raft_voter.h"
#include "protocol/messages/unregister_broker.h"
#include "protocol/messages/update_features.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_REQUEST(AddRaftVoterRequest);
TAFFRAIL_RESPONSE(AddRaftVoterResponse);

TAFFRAIL_REQUEST(AlterClientQuotasRequest);
TAFFRAIL_RESPONSE(AlterClientQuotasResponse);

TAFFRAIL_REQUEST(DescribeClientQuotasRequest);
TAFFRAIL_RESPONSE(DescribeClientQuotasResponse);

TAFFRAIL_REQUEST(DescribeQuorumRequest);
TAFFRAIL_RESPONSE(DescribeQuorumResponse);

TAFFRAIL_REQUEST(ListConfigResourcesRequest);
TAFFRAIL_RESPONSE(ListConfigResourcesResponse);

TAFFRAIL_REQUEST(RemoveRaftVoterRequest);
TAFFRAIL_RESPONSE(RemoveRaftVoterResponse);

TAFFRAIL_REQUEST(UnregisterBrokerRequest);
TAFFRAIL_RESPONSE(UnregisterBrokerResponse);

TAFFRAIL_REQUEST(UpdateFeaturesRequest);
TAFFRAIL_RESPONSE(UpdateFeaturesResponse);

}  // namespace taffrail::protocol
