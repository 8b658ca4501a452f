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

TAFFRAIL_REQUEST(AlterUserScramCredentialsRequest);
TAFFRAIL_RESPONSE(AlterUserScramCredentialsResponse);

TAFFRAIL_REQUEST(CreateAclsRequest);
TAFFRAIL_RESPONSE(CreateAclsResponse);

TAFFRAIL_REQUEST(CreateDelegationTokenRequest);
TAFFRAIL_RESPONSE(CreateDelegationTokenResponse);

TAFFRAIL_REQUEST(DeleteAclsRequest);
TAFFRAIL_RESPONSE(DeleteAclsResponse);

TAFFRAIL_REQUEST(DescribeAclsRequest);
TAFFRAIL_RESPONSE(DescribeAclsResponse);

TAFFRAIL_REQUEST(DescribeDelegationTokenRequest);
TAFFRAIL_RESPONSE(DescribeDelegationTokenResponse);

TAFFRAIL_REQUEST(DescribeUserScramCredentialsRequest);
TAFFRAIL_RESPONSE(DescribeUserScramCredentialsResponse);

TAFFRAIL_REQUEST(ExpireDelegationTokenRequest);
TAFFRAIL_RESPONSE(ExpireDelegationTokenResponse);

TAFFRAIL_REQUEST(RenewDelegationTokenRequest);
TAFFRAIL_RESPONSE(RenewDelegationTokenResponse);

TAFFRAIL_REQUEST(SaslAuthenticateRequest);
TAFFRAIL_RESPONSE(SaslAuthenticateResponse);

TAFFRAIL_REQUEST(SaslHandshakeRequest);
TAFFRAIL_RESPONSE(SaslHandshakeResponse);

}  // namespace taffrail::protocol
