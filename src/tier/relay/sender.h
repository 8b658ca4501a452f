// Gathers the waiting requests of a shard's relayed partitions into sections, puts those into
// objects, and announces each section to its receiver in their order.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "tier/relay/section.h"
#include "tier/relay/store.h"

namespace taffrail::tier::relay {

class Sender {
 public:
  /// The shard has a Raft driver. The fibers run in `scope`.
  Sender(BrokerContext& broker, RelayStore& store, Scope& scope)
      : broker_(broker), runtime_(broker.runtime()), store_(store), scope_(scope) {}

  bool takes(BrokerId to);
  void on_waiting();
  /// A section has not reached the node's Raft. Unless that `is_grave`, a single one is forgiven.
  void on_failure(BrokerId node, std::string_view why, bool is_grave);
  /// A sentence for each node that gets its entries directly because of that.
  std::vector<std::string> troubles() const;
  void count(TierFigures& figures) const;

 private:
  struct Upload {
    Instant deadline;
    Event done;
    bool is_stored = false;
  };
  struct Outgoing {
    Section section;
    Notice notice = {};
    std::shared_ptr<Upload> upload = nullptr;  ///< Null: the section goes inside its notice.
  };
  struct Outlet {
    std::deque<Outgoing> queue;
    ByteCount held_bytes = 0;  ///< With the sections that are still being gathered.
    WaitQueue wake;
    bool has_fiber = false;
    std::optional<Instant> failed_at;
    Instant bypassed_until{};
    Duration bypass_time{};
    std::string trouble;
  };
  using Gathered = std::map<std::pair<BrokerId, ShardId>, Outgoing>;

  Duration interval() const;
  void run(Task& task);
  void gather(Task& task);
  void flush(Task& task, Gathered gathered);
  void upload(Task& task, std::span<Outgoing* const> all, ByteCount size_bytes);
  void announce(Task& task, BrokerId node, Outlet& outlet);

  BrokerContext& broker_;
  Runtime& runtime_;
  RelayStore& store_;
  Scope& scope_;
  bool has_fiber_ = false;
  WaitQueue wake_;
  std::map<BrokerId, Outlet> outlets_;
  ByteCount uploading_bytes_ = 0;
  WaitQueue uploaded_;
  uint64_t relayed_bytes_ = 0;
  uint64_t inlined_bytes_ = 0;
};

}  // namespace taffrail::tier::relay
