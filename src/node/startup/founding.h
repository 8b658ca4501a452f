// Cluster bootstrap: a node founds a cluster with the other seeds, or joins an existing one.
//
// Founding needs *all* listed seeds to answer, empty and with an identical list. The one with the
// lowest id then draws the cluster's id and makes itself a member, durably; the others find a
// member that counts them among the voters, and follow. A wiped seed has a new disk id: it is in
// nobody's list of voters, so it never founds while another has data, and never votes with a memory
// that it lost.
//
// All seeds may have lost their disks while other nodes have kept theirs. So an empty node first
// listens. A seed that a cluster dials joins that cluster, and never answers as an empty one.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "net/peers.h"
#include "node/foreign_brokers.h"
#include "node/startup/identity.h"
#include "runtime/runtime.h"

namespace taffrail {

/// What a node answers to "discover".
struct DiscoverAnswer {
  NodeIdentity identity;
  Endpoint internal;            ///< As advertised.
  std::vector<Endpoint> seeds;  ///< As configured there; sorted.
};
Slice encode_discover(const DiscoverAnswer& answer);
Result<DiscoverAnswer> decode_discover(ByteView bytes);

/// The response to "brokers": the peer addresses that a node knows.
Slice encode_addresses(const std::map<BrokerId, Endpoint>& addresses);
Result<std::map<BrokerId, Endpoint>> decode_addresses(ByteView bytes);

/// The outcome of one round of asking the seeds. Pure.
struct FoundingDecision {
  enum class Kind : uint8_t { kWait, kFound, kFollow, kJoin };
  Kind kind = Kind::kWait;
  NodeIdentity identity;    ///< kFound: voters to be; kFollow, kJoin: the cluster's.
  std::string waiting_for;  ///< kWait: for a person.
};
struct SeedAnswer {
  Endpoint seed;
  Result<DiscoverAnswer> answer;
};
FoundingDecision decide_founding(const NodeIdentity& self, const Endpoint& internal,
                                 const std::vector<Endpoint>& seeds,
                                 const std::vector<SeedAnswer>& answers);

/// What a node whose first data directory names no cluster may do.
struct FoundingLimits {
  /// The cluster that it is known to be in, if any. It joins no other, and founds none.
  ClusterId belongs_to;
  bool may_found = true;  ///< The setting node.new.
  /// How long it listens before it founds, or answers as an empty node.
  Duration listen_for;
  /// The NodeIdentity::alias of a cluster that it founds. It joins no cluster that has another.
  std::string alias = {};
  /// `belongs_to` comes from cluster.generation, and not from its other directories.
  bool is_declared = false;
};

/// Asks until the node is in a cluster, and makes that durable. Logs what it waits for. Errors:
/// kInvalid if `limits` forbid the only thing that it could do; kExists: as check_id_unused();
/// kCancelled, kIo.
Result<NodeIdentity> join_or_found(Task& task, Runtime& runtime, Peers& peers, NodeIdentity self,
                                   const Endpoint& internal, std::vector<Endpoint> seeds,
                                   const FoundingLimits& limits, const ForeignBrokers& foreign);

/// Asks the node at `at` who it is. A node of another cluster refuses.
Result<DiscoverAnswer> discover(Task& task, Peers& peers, const Endpoint& at, Instant deadline);

/// The question to the service "brokers" for the addresses in the metadata, instead of those that
/// are dialled. Versions before 0.3.0 answer every question with the former.
inline constexpr std::string_view kAskForStored = "stored";
Result<std::map<BrokerId, Endpoint>> ask_for_stored(Task& task, Peers& peers, const Endpoint& at,
                                                    Instant deadline);

/// Answers a node that looks for a second one whether a link leads to another run of its id.
void serve_other_run(Peers& peers);

/// Checks, before this node claims its id, that no live node has it, on another disk or on a copy
/// of this one. Asks `others` for the id's address, then probes it; `internal` is this node's own.
/// It waits while one of `others` has a link to another run. Otherwise no answer counts as dead:
/// either the disk was replaced, or the controller will catch the conflict.
/// The original of a restored backup is no second node. Returns whether one of `others`
/// answered. Errors: kExists with what to do; kCancelled.
Result<bool> check_id_unused(Task& task, Runtime& runtime, Peers& peers, const NodeIdentity& self,
                             const Endpoint& internal, const std::vector<Endpoint>& others);

}  // namespace taffrail
