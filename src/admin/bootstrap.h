// Checks that a client's bootstrap addresses all belong to one cluster.
#pragma once

#include "admin/health/findings.h"
#include "client/metadata.h"

namespace taffrail::admin {

/// Adds a note if they do not, because the client then reaches whichever cluster responds first.
/// That cluster may still be healthy. Addresses that do not respond within a second are ignored.
void check_bootstrap(Task& task, client::Cluster& cluster, Findings& findings);

}  // namespace taffrail::admin
