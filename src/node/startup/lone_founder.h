// A node that founded its cluster alone is the only voter of its first metadata. If damage has
// taken the later memberships, it would elect itself beside the cluster that has grown since, and
// delete the partitions that its old metadata lacks. The journal of promises prevents that. This
// check covers the starts without one: the first after an upgrade, and those after the loss of a
// whole shard's directory.
#pragma once

#include "node/foreign_brokers.h"
#include "node/startup/identity.h"
#include "settings/node_config.h"
#include "storage/log/log.h"

namespace taffrail {

/// Call before group 0 runs on `metadata`. May wait until other nodes have had time to dial.
/// Errors: kCorrupt, with what to do, if the node must not start.
Result<> check_lone_founder(Task& task, Runtime& runtime, const NodeConfig& config,
                            const NodeIdentity& identity, const Log& metadata,
                            const ForeignBrokers& callers);

}  // namespace taffrail
