// Refusals that an upgraded cluster only warns of (controller/configs/strictness.h).
#pragma once

#include <string_view>

#include "api/access/audit.h"

namespace taffrail {

/// For a client that violates such a restriction. Returns true in a strict cluster, and the caller
/// then refuses. Otherwise it writes a warning to the audit log, which `cluster health` reports.
/// `needs` names what the client lacks, and is escaped already.
bool refuses_if_strict(BrokerContext& broker, const Audit::Client& client, std::string_view request,
                       std::string_view needs);

}  // namespace taffrail
