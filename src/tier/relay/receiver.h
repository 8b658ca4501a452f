// Fetches the sections that other brokers announce, several at once, and passes their messages to
// Raft in the order of each sender's notices.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "tier/relay/section.h"
#include "tier/relay/store.h"

namespace taffrail::tier::relay {

class Receiver {
 public:
  /// The shard has a Raft driver. The fibers run in `scope`.
  Receiver(BrokerContext& broker, RelayStore& store, Scope& scope)
      : broker_(broker), runtime_(broker.runtime()), store_(store), scope_(scope) {}

  void on_notice(const PeerIdentity& from, Notice notice);
  /// Drops what the node has sent, because Raft would take it for a sign of life.
  void on_sender_gone(BrokerId node);

 private:
  struct Arrival {
    Notice notice;
    bool is_begun = false;
    bool is_dropped = false;
    Instant deadline = Instant::never();
    Event done;
    Result<std::vector<Slice>> messages;

    ByteCount size_bytes() const { return notice.size_bytes + notice.rest.size(); }
  };
  /// What one shard of another broker has sent.
  struct Inlet {
    PeerIdentity from;
    ShardId shard;
    std::deque<std::shared_ptr<Arrival>> queue;
    ByteCount queued_bytes = 0;
    WaitQueue wake;
  };

  void begin_fetches();
  void fetch(Task& task, Arrival& arrival);
  void run(Task& task, Inlet& inlet);
  void pass_on(Task& task, const Inlet& inlet, const Arrival& arrival);
  void pop(Inlet& inlet);
  void drop_all(Inlet& inlet);
  void give_up(Inlet& inlet, const Error& why);

  BrokerContext& broker_;
  Runtime& runtime_;
  RelayStore& store_;
  Scope& scope_;
  std::map<std::pair<BrokerId, ShardId>, Inlet> inlets_;
  ByteCount begun_bytes_ = 0;
};

}  // namespace taffrail::tier::relay
