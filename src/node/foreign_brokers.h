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

namespace crypto {
class TlsContext;
}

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
  std::string trouble(const ClusterId& own, const std::vector<Endpoint>& seeds) const;

 private:
  Runtime& runtime_;
  std::map<BrokerId, Broker> met_;
};

/// Asks each seed but `internal` for its cluster, for a node that does not run. Returns those that
/// are in another one than `own`. A seed that does not answer within a second is left out.
/// `secret` and `allow_plain`: as for Peers::set_secret().
std::vector<ForeignBrokers::Broker> find_foreign_seeds(
    Task& task, Runtime& runtime, const ClusterId& own, const std::vector<Endpoint>& seeds,
    const Endpoint& internal, std::shared_ptr<const crypto::TlsContext> secret = nullptr,
    bool allow_plain = false);

/// Says that the nodes `others` are not in the cluster `own`, and what to do.
std::string different_clusters_text(const ClusterId& own,
                                    const std::vector<ForeignBrokers::Broker>& others);

}  // namespace taffrail
