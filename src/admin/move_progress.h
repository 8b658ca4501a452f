// The progress of all moves of replicas, whether the balancer or an operator has begun them.
#pragma once

#include "client/admin/balance_admin.h"

namespace taffrail::admin {

/// The balancer's status, with the moves that operators have requested added to its own. A move has
/// a negative `total_bytes` if its brokers do not report their sizes. Errors: those of
/// survey_brokers() and client::BalanceAdmin.
Result<protocol::BalancingStatus> read_all_moves(Task& task, client::Cluster& cluster);

}  // namespace taffrail::admin
