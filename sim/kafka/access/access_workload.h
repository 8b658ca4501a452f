// An administrator changes rules and users, while users try every request and every kind of login,
// honest or not. The oracles are I-A1 and I-A2.
#pragma once

#include <memory>

#include "protocol/messages/create_acls.h"
#include "security/acl.h"
#include "sim/kafka/access/secret_watch.h"
#include "sim/kafka/checkers/keyed_log.h"

namespace taffrail::sim {

struct AccessOptions {
  int16_t replicas = 3;
  Duration length = {};
  bool clocks_jump = false;
  /// A topic with the brokers' default number of replicas survives the faults of the run.
  bool may_auto_create = false;
};

protocol::CreateAclsRequest::Creation creation_of(const security::Rule& rule);

/// Call it before the world runs. All arguments outlive the activity.
std::unique_ptr<Activity> make_access_workload(SimCluster& cluster, Keyring& keyring,
                                               SecretWatch& secrets, const AppliedLogs& applied,
                                               AccessOptions options);

}  // namespace taffrail::sim
