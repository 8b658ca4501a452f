// The faults that need keys, and I-A3: only holders of the secret are heard as nodes.
#pragma once

#include <memory>

#include "sim/faults/nemesis.h"
#include "sim/kafka/access/keyring.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

/// Carries out the faults from kExpireCertificate to kStallLogins. Each ends at the heal at the
/// latest. All arguments outlive the activity.
std::unique_ptr<Activity> make_security_faults(SimCluster& cluster, const Nemesis& nemesis,
                                               Keyring& keyring, const Scenario& scenario);

}  // namespace taffrail::sim
