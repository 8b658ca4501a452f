// Codec instantiations for authentication and ACL messages.
#include "protocol/messages/alter_user_scram_credentials.h"
#include "protocol/messages/create_acls.h"
#include "protocol/messages/create_delegation_token.h"
#include "protocol/messages/delete_acls.h"
#include "protocol/messages/describe_acls.h"
#include "protocol/messages/describe_delegation_token.h"
#include "protocol/messages/describe_user_scram_credentials.h"
#include "protocol/messages/expire_delegation_token.h"
#include "protocol/messages/renew_delegation_token.h"
#include "protocol/messages/sasl_authenticate.h"
#include "protocol/messages/sasl_handshake.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_API(AlterUserScramCredentialsRequest);
TAFFRAIL_API(CreateAclsRequest);
TAFFRAIL_API(CreateDelegationTokenRequest);
TAFFRAIL_API(DeleteAclsRequest);
TAFFRAIL_API(DescribeAclsRequest);
TAFFRAIL_API(DescribeDelegationTokenRequest);
TAFFRAIL_API(DescribeUserScramCredentialsRequest);
TAFFRAIL_API(ExpireDelegationTokenRequest);
TAFFRAIL_API(RenewDelegationTokenRequest);
TAFFRAIL_API(SaslAuthenticateRequest);
TAFFRAIL_API(SaslHandshakeRequest);

}  // namespace taffrail::protocol
