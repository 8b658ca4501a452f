// Nodes of another cluster that take this node for one of theirs, or stand where one of ours
// should.
//
// A node without a cluster learns from them that it had one, and must found none. In a node that
// has one they show that there are two clusters, which `taffrail cluster health` reports.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "net/peer_channel.h"
#include "runtime/runtime.h"

namespace taffrail {

class ForeignBrokers {
 public:
  explicit ForeignBrokers(Runtime& runtime) : runtime_(runtime) {}

  /// From Peers::on_greeting.
  void note(const PeerIdentity& who, const Endpoint& at);

  struct Broker {
    ClusterId cluster;
    BrokerId node;
    Endpoint at;  ///< Empty if it does not say.
    Instant met;
  };
  /// Those that were met within the last seconds and are not of `own`.
  std::vector<Broker> recent(const ClusterId& own) const;
  /// What to tell the operator of `own`; empty if there is no second cluster.
  std::string trouble(const ClusterId& own) const;

 private:
  Runtime& runtime_;
  std::map<BrokerId, Broker> met_;
};

}  // namespace taffrail
