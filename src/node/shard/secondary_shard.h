// A broker on a machine with several shards: the node itself lives on shard 0 (node/node.h), and a
// SecondaryShard on each of the others. They find each other in a NodeShards, and are driven by
// shard 0 through messages.
//
//   shard 0: Node                        shard 1..: SecondaryShard
//     start: waits for all shards <------  constructor
//            open, join, bind, ... ------>  each in a fiber there, answered with a Result
//     stop:  stop  ---------------------->  the same
//            release -------------------->  wait_released() returns
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "node/exchange/remote_peers.h"
#include "node/shard/shard.h"
#include "runtime/remote.h"
#include "settings/node_config.h"

namespace taffrail {

class LaneInbox;
class SecondaryShard;

/// Makes the inbox that gives `shard` the messages of lanes. `shard` outlives it.
std::unique_ptr<LaneInbox> make_lane_inbox(BrokerShard& shard);

/// The registry of a node's shards, created before any runs and shared by all. Only shard 0 reads
/// `secondaries`; the others post to it.
struct NodeShards {
  struct Arrived {
    Remote<SecondaryShard> secondary;
    Remote<BrokerShard> shard;
    Remote<LaneInbox> lanes;
  };
  /// The handle to shard 0. Other shards hold it before its target exists.
  const std::shared_ptr<NodeHome*> home = std::make_shared<NodeHome*>(nullptr);
  std::map<ShardId, Arrived> secondaries;  ///< The shards from 1 on.
  WaitQueue changed;
};

class SecondaryShard {
 public:
  /// `runtime` is not that of shard 0; `config` is what the node is given.
  SecondaryShard(Runtime& runtime, NodeConfig config, std::shared_ptr<NodeShards> shards);
  ~SecondaryShard();

  /// Waits until the node on shard 0 has stopped or failed to start. Only then may this object be
  /// destroyed.
  void wait_released(Task& task) { released_.wait_through(task); }

  // Called by shard 0 through messages.

  /// Runs `what` in a fiber on this shard.
  template <class R = void>
  void run(std::function<Result<R>(Task&, SecondaryShard&)> what,
           typename Question<Result<R>>::Answer answer) {
    if (stopped_) return answer.give(runtime_, fail(Errc::kUnavailable, "this shard has stopped"));
    runtime_.spawn(scope_, "node/secondary",
                   [this, what = std::move(what), answer = std::move(answer)](Task& task) {
                     Result<R> done = what(task, *this);
                     answer.give(runtime_, std::move(done));
                   });
  }
  /// Loads a data directory's identity and reshards its logs to the node's shard count. Runs on the
  /// first shard of each directory except the first. `cluster`: that of the node, if it is known;
  /// the directory must belong to it. Errors: kIo if the disk fails; of load_identity() and
  /// match_shards().
  Result<NodeIdentity> prepare_directory(Task& task, const ClusterId& cluster);
  /// Writes down which cluster the directory is of, if that was not known. Errors: as
  /// save_identity().
  Result<> keep_cluster(Task& task, const ClusterId& cluster);
  /// `identity`: the node's, with the disk of this shard's directory; `failed`: why there is none.
  Result<> open(Task& task, const NodeIdentity& identity, const std::string& failed,
                RaftLook observer);
  void join(const NodeIdentity& node, ClusterImage image, std::vector<Remote<BrokerShard>> shards);
  void set_alive(std::vector<BrokerId> alive, BrokerId leader);
  void apply(const AppliedEntry& entry);
  void set_image(ClusterImage image);
  void set_credentials(std::shared_ptr<const security::Credentials> credentials);
  /// `route`: Peers::lane_route().
  void on_link(BrokerId node, bool up, NodeShape shape, std::shared_ptr<const LaneRoute> route);
  /// Ends everything but what BrokerShard::stop_serving() ended already.
  void stop(Question<Result<>>::Answer answer);
  /// A call of RaftDriver::kServices about a group of this shard.
  void serve_log(std::string_view service, Slice body, Question<Result<Chain>>::Answer answer);
  void release() { released_.set(); }

  BrokerShard& shard() { return shard_; }

 private:
  void follow_format_level();

  Runtime& runtime_;
  const NodeConfig config_;
  RemotePeers peers_;
  RemoteView view_;
  NodeIdentity directory_;               ///< As prepare_directory() found it.
  std::unique_ptr<DirectoryLock> lock_;  ///< Lock of the directory, on its first shard.
  BrokerShard shard_;
  const std::unique_ptr<LaneInbox> lane_inbox_;
  std::vector<BrokerId> alive_;
  bool stopped_ = false;
  Event released_;
  Anchor<SecondaryShard> anchor_{*this};
  Scope stopping_;
  Scope scope_;
};

}  // namespace taffrail
