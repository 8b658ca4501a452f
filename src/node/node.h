// One broker: wires everything below it together, and reconciles this machine with group 0's
// metadata.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "api/context.h"
#include "consensus/driver/driver.h"
#include "runtime/runtime.h"
#include "settings/node_config.h"

namespace taffrail {

namespace client {
struct ClusterOptions;
}
class Controller;
class BrokerShard;
class RaftGroup;
class Store;
class SubjectIdsReader;
struct NodeShards;

class Node {
 public:
  /// `runtime` is that of shard 0. `shards`: where the other shards register
  /// (node/shard/secondary_shard.h); not needed with one shard.
  Node(Runtime& runtime, NodeConfig config, std::shared_ptr<NodeShards> shards = nullptr);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  /// Recovers, founds or joins a cluster, registers, and then listens for clients. Returns when
  /// clients are served. Errors say what to do: kBusy (the data directory is in use), kInvalid
  /// (another node's or cluster's directory), kExists (a node with this id runs on another disk),
  /// kFenced (this one was decommissioned), kUnsupported (a newer format), kCorrupt, kIo;
  /// kCancelled.
  Result<> start(Task& task);
  /// Shuts down cleanly: hands its leaderships over, for five seconds at most, then disconnects
  /// clients and syncs queued writes.
  void stop(Task& task);

  /// Gives every shard these keys and secrets, before start() or at any time afterwards; call it on
  /// shard 0. New connections use them, and links of a removed secret are closed. If they lack a
  /// certificate or the secret that the node needs, start() fails with kInvalid; a node that has
  /// started keeps its present set, and reports that in health.
  void set_credentials(std::shared_ptr<const security::Credentials> credentials);

  /// Before start(): how the node reads the schema registry. `open` is called on shard 0 each time
  /// a topic begins to need it. Without a source, topics that validate records accept no schema id.
  void set_schema_source(std::function<std::unique_ptr<SubjectIdsReader>()> open);
  /// Before start(): how the node reads the file of a mirror's source, given the source's name.
  /// `read` is called on shard 0, and its result may be used on any shard.
  void set_mirror_sources(
      std::function<Result<client::ClusterOptions>(Task&, const std::string&)> read);

  /// The address of a listener, with the port really bound.
  Endpoint listener(std::string_view name) const;
  Endpoint internal() const;
  /// Context of shard 0.
  BrokerContext& context();

  /// Called once the broker has left its cluster for good (controller/configs/setting_keys.h), on a
  /// fiber of the node: stop() it, there is nothing left for it to do. Without it the process is
  /// stopped.
  std::function<void()> on_left;

  /// Before start(): `observer` is called after every step of every Raft group here, and before its
  /// messages leave, on the group's shard. For checkers.
  void observe(RaftLook observer);
  /// For checkers: called after shard 0 has applied an entry of group 0 and posted it to the other
  /// shards, or with null after a snapshot.
  std::function<void(const Entry*)> on_metadata;

  // For checkers of simulated worlds, where all shards run in one thread: what is on all shards of
  // the node.

  std::vector<BrokerShard*> shards();
  /// Null before it is made, and after stop().
  const Controller* controller() const;
  /// Store of shard 0, where group 0 is.
  Store* store();
  std::vector<Partition*> partitions();
  Partition* find_partition(const PartitionKey& key);
  RaftGroup* find_group(const PartitionKey& key);
  /// Replicas that stopped participating, with the invariant that was broken.
  std::vector<std::pair<PartitionKey, std::string>> quarantines();

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail
