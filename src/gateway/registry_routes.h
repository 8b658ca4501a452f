// What the registry's routes share with each other, and with the other routes that use schemas.
#pragma once

#include "gateway/caller.h"
#include "registry/registry.h"

namespace taffrail::gateway {

/// Reading a subject needs the right to describe its topic. The result keeps `caller` alive.
registry::Access access_of(const CallerPtr& caller, Instant deadline);

/// The part of registry_routes() for configs, modes and the registry as a whole.
std::vector<Route> registry_settings_routes();

}  // namespace taffrail::gateway
