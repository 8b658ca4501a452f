// The requests that pass unchanged.
#include "api/guard.h"
#include "protocol/messages/api_versions.h"
#include "protocol/messages/create_delegation_token.h"
#include "protocol/messages/describe_delegation_token.h"
#include "protocol/messages/describe_topic_partitions.h"
#include "protocol/messages/expire_delegation_token.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/get_telemetry_subscriptions.h"
#include "protocol/messages/metadata.h"
#include "protocol/messages/push_telemetry.h"
#include "protocol/messages/renew_delegation_token.h"
#include "protocol/messages/sasl_authenticate.h"
#include "protocol/messages/sasl_handshake.h"

namespace taffrail::handlers {

#define PASSES(Name, guard) \
  Ruling<protocol::Name##Response> guard(Guard&, protocol::Name##Request&) { return {}; }

PASSES(ApiVersions, needs_nothing)
PASSES(SaslHandshake, needs_nothing)
PASSES(SaslAuthenticate, needs_nothing)
PASSES(GetTelemetrySubscriptions, needs_nothing)
PASSES(PushTelemetry, needs_nothing)

// A session adds partitions to a fetch, and a right may be revoked while a fetch waits.
PASSES(Fetch, checked_by_handler)
// These choose the topics themselves, and Metadata may create them.
PASSES(Metadata, checked_by_handler)
PASSES(DescribeTopicPartitions, checked_by_handler)
// The rights depend on the tokens, and some are needed even without ACLs.
PASSES(CreateDelegationToken, checked_by_handler)
PASSES(RenewDelegationToken, checked_by_handler)
PASSES(ExpireDelegationToken, checked_by_handler)
PASSES(DescribeDelegationToken, checked_by_handler)

#undef PASSES

}  // namespace taffrail::handlers
