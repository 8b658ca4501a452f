// The links to other brokers as shard 0 sees them. While the gate is closed, every link appears to
// be down, so a node that may be a copy of another sends no Raft message.
#pragma once

#include <utility>

#include "net/peers.h"

namespace taffrail {

class RaftGate final : public PeerChannel {
 public:
  explicit RaftGate(Peers& links) : links_(links) {}

  Peers& links() const { return links_; }
  bool is_open() const { return open_; }
  void set_open(bool open) { open_ = open; }

  void send(BrokerId to, PeerKind kind, Chain parts) override {
    if (open_) links_.send(to, kind, std::move(parts));
  }
  void send_paced(BrokerId to, PeerKind kind, Chain parts) override {
    if (open_) links_.send_paced(to, kind, std::move(parts));
  }
  Result<> await_space(Task& task, BrokerId to, ByteCount window) override {
    return links_.await_space(task, to, window);
  }
  bool connected(BrokerId node) const override { return open_ && links_.connected(node); }
  NodeShape shape_of(BrokerId node) const override { return links_.shape_of(node); }
  LaneCounts lanes() const override { return {.damaged = damaged + links_.damaged}; }
  Result<Slice> call(Task& task, BrokerId to, std::string_view service, Chain body,
                     Instant deadline) override {
    if (!open_) return fail(Errc::kClosed, "this broker is still starting");
    return links_.call(task, to, service, std::move(body), deadline);
  }

 private:
  Peers& links_;
  bool open_ = true;
};

}  // namespace taffrail
