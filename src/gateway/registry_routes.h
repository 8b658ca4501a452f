// What the registry's routes share with the other routes that use schemas.
#pragma once

#include "gateway/caller.h"
#include "registry/registry.h"

namespace taffrail::gateway {

/// Reading a subject needs the right to describe its topic. The result keeps `caller` alive.
registry::Access access_of(CallerPtr caller, Instant deadline);

}  // namespace taffrail::gateway
