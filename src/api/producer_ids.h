// Gives out producer ids from blocks that group 0 allocates to this shard. The rest of a block is
// dropped at a restart, and if a rewind or a mirror has moved the first id past it.
#pragma once

#include "base/check.h"
#include "controller/cluster_view.h"
#include "runtime/sync.h"

namespace taffrail {

class ProducerIds {
 public:
  ProducerIds(ClusterView& cluster, BrokerId self) : cluster_(cluster), self_(self) {}

  /// A producer id that was never given out before (I-T8). Errors: as Controller::submit.
  Result<ProducerId> next(Task& task, Instant deadline) {
    const Mutex::Lock held = TRY(asking_.lock(task, deadline));
    if (left_ == 0 || next_ < cluster_.image().rewound().first_producer_id ||
        next_ < cluster_.image().mirror_floors().producer_id) {
      const ControllerReply reply =
          TRY(cluster_.submit(task, AllocateProducerIdsCommand{self_}, deadline));
      if (reply.producer_id_count <= 0)
        return fail(Errc::kUnavailable, "the controller allocated no producer ids");
      next_ = reply.first_producer_id;
      left_ = reply.producer_id_count;
    }
    CHECK(left_ > 0, "I-T8 an id comes from a block of this shard");
    --left_;
    return ProducerId(next_++);
  }

 private:
  ClusterView& cluster_;
  const BrokerId self_;
  Mutex asking_;  ///< Serialises the requests for blocks.
  int64_t next_ = 0;
  int64_t left_ = 0;
};

}  // namespace taffrail
