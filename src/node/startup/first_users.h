// Stores the users that a cluster is to have from its beginning (Credentials::first_users).
#pragma once

#include "api/context.h"

namespace taffrail {

/// Waits for a controller and for the format level. Returns whether nothing is left to do, which
/// also holds if the cluster has ever stored a user, and after a refusal, which is logged.
bool store_first_users(Task& task, BrokerContext& broker, Instant deadline);

}  // namespace taffrail
