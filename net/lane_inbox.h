// One shard's end of the lanes that other brokers dial. It reads the lanes that LaneAcceptor gives
// it, and forwards a message if another shard holds its group. That happens only between brokers
// that differ in their shards or data directories.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "net/peers.h"
#include "runtime/remote.h"

namespace taffrail {

class LaneInbox;
class PeerStream;
struct MovingStream;

using LaneInboxes = std::vector<Remote<LaneInbox>>;  ///< By shard.

class LaneInbox {
 public:
  /// Returns the shard of this node that a message is for. Errors: the message is malformed.
  using Router = std::function<Result<ShardId>(PeerKind kind, ByteView body)>;
  /// Takes a message for this shard. It must not wait.
  using Receiver = std::function<void(const PeerIdentity& from, PeerKind kind, Slice body)>;

  LaneInbox(Runtime& runtime, PeerOptions options, Router route, Receiver receive)
      : runtime_(runtime),
        options_(options),
        route_(std::move(route)),
        receive_(std::move(receive)) {}

  Runtime& runtime() { return runtime_; }
  Remote<LaneInbox> remote() const { return anchor_.from(runtime_.shard()); }
  void stop(Task& task);

  // LaneAcceptor calls these.

  /// The messages of a lane are delivered only between these two calls, whichever shard reads it.
  void open(uint64_t lane) { open_.try_emplace(lane); }
  void close(uint64_t lane);
  /// Begins to read the lane, unless it was closed meanwhile.
  void adopt(uint64_t lane, const PeerIdentity& from, MovingStream moving,
             std::shared_ptr<const LaneInboxes> all);

 private:
  struct Reader;

  Result<> read(Task& task, const Reader& reader);
  void pass_on(const Reader& reader, PeerKind kind, Slice body);

  Runtime& runtime_;
  const PeerOptions options_;
  const Router route_;
  const Receiver receive_;
  /// The open lanes, each with its stream while this shard reads it.
  std::map<uint64_t, std::weak_ptr<PeerStream>> open_;
  Anchor<LaneInbox> anchor_{*this};
  Scope scope_;
};

}  // namespace taffrail
