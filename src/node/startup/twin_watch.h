// Two runs of one data directory, as after a node was moved by a copy and its old machine started
// again. Both would vote for one replica, each without what the other has acknowledged.
#pragma once

#include "controller/controller.h"
#include "net/peers.h"
#include "node/exchange/address_book.h"
#include "node/startup/identity.h"

namespace taffrail {

struct TwinWatch {
  Runtime& runtime;
  Peers& peers;
  AddressBook& addresses;
  const Controller& controller;
  const NodeIdentity& self;
  Endpoint internal;

  /// Asks a few brokers of this cluster, other than those at `asked`, where this
  /// node runs. Returns whether one answered. Errors: kExists, with what to do, if another run
  /// answers there; kCancelled.
  Result<bool> check(Task& task, const std::vector<Endpoint>& asked = {}) const;
  /// For a node whose seeds did not answer at its start. Asks other brokers and the seeds until a
  /// broker answers. It also ends after a round without an answer if the node `needs_no_other`
  /// broker to lead group 0, because all others may be down for good. Errors: as check().
  Result<> check_until_answered(Task& task, const std::vector<Endpoint>& seeds,
                                const std::function<bool()>& needs_no_other) const;
  /// Two runs that start together miss each other, and both register. The others then dial the
  /// later one, so the earlier one hears no leader of group 0. This fiber looks again whenever that
  /// is so, and stops the node if it finds the other run.
  void run(Task& task) const;
};

}  // namespace taffrail
