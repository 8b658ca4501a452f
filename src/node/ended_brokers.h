// The brokers whose process has ended, as far as a broker without a majority can know that.
//
// Silence proves nothing, because the broker that hears nobody may be the one that is cut off. But
// when a process ends, its system closes its connections in the middle of the heartbeats, and then
// refuses new ones. Both signs are required: a network that fails in one direction can give the
// first, and a firewall the second. A machine that loses power gives neither, and is not found.
#pragma once

#include <map>

#include "consensus/driver.h"
#include "controller/cluster_view.h"
#include "runtime/runtime.h"

namespace taffrail {

class EndedBrokers {
 public:
  explicit EndedBrokers(Runtime& runtime) : runtime_(runtime) {}

  /// The connection from `node` has ended. Call it before `driver`, which may be null, is informed.
  void on_sender_gone(BrokerId node, const RaftDriver* driver);
  /// Dials the brokers that have closed their connection, until `task` is cancelled.
  void run(Task& task, const ClusterView& cluster, const RaftDriver& driver);
  /// Whether `node` closed its connection, was not heard since, and refused the last dial.
  bool contains(BrokerId node, const RaftDriver& driver) const;

 private:
  struct Closed {
    Instant next_dial;
    bool refuses = false;
  };

  Runtime& runtime_;
  std::map<BrokerId, Closed> closed_;
};

}  // namespace taffrail
