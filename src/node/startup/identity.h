// The node's identity: one small file at the root of each of its data directories, written before
// anything else and read before anything is opened. docs/internals/formats.md, "node.identity".
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/entry.h"
#include "base/result.h"
#include "runtime/net.h"
#include "runtime/runtime.h"

namespace taffrail {

/// A founding voter of group 0, and where it was found then.
struct FoundingVoter {
  ReplicaId replica;
  Endpoint internal;
  bool operator==(const FoundingVoter&) const = default;
};

struct NodeIdentity {
  ReplicaId replica;         ///< The disk id is drawn when the directory is first used.
  uint32_t directory = 0;    ///< Which of the node's data directories this is,
  uint32_t directories = 1;  ///< and how many it was made with.
  /// In the first directory: the last known ids of the others.
  std::vector<DiskId> more_disks = {};
  ClusterId cluster;  ///< Zero until founded or joined.
  /// Voters of group 0 when it was founded; sorted. Empty until then, and in all but the first.
  std::vector<FoundingVoter> voters;
  /// The shard count that this directory's logs are laid out for.
  uint32_t shards = 1;
  /// The old shard count during resharding; otherwise 0.
  uint32_t moving = 0;
  /// The node was removed from the cluster. Kept in the first directory.
  bool left = false;
  /// The cluster id that the founder was configured with, if any. Kept in the first directory.
  /// Only clients see it. People reuse such ids, so nodes tell clusters apart by `cluster` alone.
  std::string alias = {};
  bool operator==(const NodeIdentity&) const = default;

  std::string id_for_clients() const { return alias.empty() ? cluster.text() : alias; }
  /// The replicas of `voters`.
  std::vector<ReplicaId> founders() const;

  std::string encode() const;
  /// Errors: kCorrupt, kUnsupported (a newer format); the message says what to do.
  static Result<NodeIdentity> decode(std::string_view text);
};

inline constexpr std::string_view kIdentityFile = "node.identity";
/// A copy, used if the first file is unreadable.
inline constexpr std::string_view kIdentityCopyFile = "node.identity.copy";

/// Reads the identity of the calling shard's data directory, or draws and writes a new one if that
/// is empty, with as many shards and directories as the node has. A directory that was never in a
/// cluster is given to whatever node asks. Errors: kInvalid if the directory
/// is another node's, or another one of this node's, or of a node with another number of them;
/// kCorrupt or kIo if neither file reads, or both are missing from a directory that is not empty.
Result<NodeIdentity> load_identity(Task& task, Runtime& runtime, BrokerId id);
Result<> save_identity(Task& task, Runtime& runtime, const NodeIdentity& identity);

/// The error for a node that is started after it left its cluster. `directories`: as its
/// configuration names them.
Error decommissioned(BrokerId id, const std::vector<std::string>& directories);

}  // namespace taffrail
