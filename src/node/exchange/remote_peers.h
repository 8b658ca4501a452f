// The other brokers, and group 0, as a shard other than shard 0 sees them. Raft messages and
// heartbeats travel on its lanes while those are up, and everything else through shard 0.
#pragma once

#include <map>
#include <vector>

#include "api/routing/jobs.h"
#include "controller/cluster_view.h"
#include "controller/controller.h"
#include "net/peers.h"
#include "runtime/remote.h"

namespace taffrail {

class LaneDialler;
struct AppliedEntry;

/// Shard 0's services for the other shards. Lives on shard 0.
struct NodeHome {
  NodeHome(Runtime& r, Peers& p, std::shared_ptr<NodeHome*> way)
      : runtime(r), peers(p), jobs(r), anchor(*this, std::move(way)) {}
  Runtime& runtime;
  Peers& peers;
  Controller* controller = nullptr;  ///< Null before it is made, and after it has stopped.
  Jobs jobs;
  Anchor<NodeHome> anchor;
};

class RemotePeers final : public PeerChannel {
 public:
  RemotePeers(Runtime& runtime, Remote<NodeHome> home, const PeerOptions& options);
  ~RemotePeers() override;

  /// All messages of this loop round that take no lane are one message to shard 0.
  void send(BrokerId to, PeerKind kind, Chain parts) override;
  void send_paced(BrokerId to, PeerKind kind, Chain parts) override;
  /// Without a lane it asks shard 0, but only once a quarter of `window` was sent since it last
  /// did.
  Result<> await_space(Task& task, BrokerId to, ByteCount window) override;
  bool connected(BrokerId node) const override;
  NodeShape shape_of(BrokerId node) const override;
  LaneCounts lanes() const override;
  Result<Slice> call(Task& task, BrokerId to, std::string_view service, Chain body,
                     Instant deadline) override;

  /// Records a link's state as reported by shard 0.
  void note_link(BrokerId node, bool up, NodeShape shape) { links_[node] = {up, shape}; }
  LaneDialler& dialler() { return *dialler_; }

 private:
  struct Outgoing {
    BrokerId to;
    PeerKind kind;
    Chain parts;
    bool paced = false;
  };
  struct Link {
    bool up = false;
    NodeShape shape;
    ByteCount unasked = 0;  ///< Paced bytes since shard 0 was last asked for space.
  };
  void add(Outgoing message);
  void flush();

  Runtime& runtime_;
  const Remote<NodeHome> home_;
  std::map<BrokerId, Link> links_;
  std::vector<Outgoing> outbox_;
  uint64_t next_call_ = 0;
  Anchor<RemotePeers> anchor_{*this};
  const std::unique_ptr<LaneDialler> dialler_;
};

/// A copy of group 0's image, kept by applying what shard 0 applied. Both share the topics.
class RemoteView final : public ClusterView {
 public:
  RemoteView(Runtime& runtime, Remote<NodeHome> home) : runtime_(runtime), home_(std::move(home)) {}

  const ClusterImage& image() const override { return image_; }
  BrokerId leader() const override { return leader_; }
  Result<ControllerReply> submit(Task& task, const ControllerCommand& command,
                                 Instant deadline) override;

  void set_image(ClusterImage image) { image_ = std::move(image); }
  void set_leader(BrokerId leader) { leader_ = leader; }
  /// Shard 0 has applied the entry to an equal image.
  void apply(const AppliedEntry& entry);

 private:
  Runtime& runtime_;
  const Remote<NodeHome> home_;
  ClusterImage image_;
  BrokerId leader_ = kNoBroker;
  uint64_t next_submit_ = 0;
};

}  // namespace taffrail
