// How a node's configuration shapes its links to other brokers.
#pragma once

#include "net/peers.h"
#include "settings/node_config.h"

namespace taffrail {

PeerOptions peer_options(const NodeConfig& config);

/// Within this time every running broker of a cluster dials a member that it has no link to.
Duration time_between_dials(const NodeConfig& config);

}  // namespace taffrail
