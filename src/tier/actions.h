// The table of the private request about the bucket.
#pragma once

#include "api/routing/private_requests.h"
#include "api/tiers.h"
#include "controller/tier/messages.h"

namespace taffrail::tier {

extern const TierRequests kRequests;

}  // namespace taffrail::tier
