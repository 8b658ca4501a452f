// Lets the locks of a partition's queues end before a planned change of its leader.
//
// Clients drop their acknowledgements when the leader changes, so the next leader would start every
// running job again. The leader therefore pauses its deliveries, and steps down once no lock is
// held. Appends, fetches and acknowledgements go on. Renewals do not extend the pause:
//
//     urgency     the pause lasts at most              and then
//     kOrdered    PartitionOptions::lock_drain_max     the leader steps down all the same
//     kOptional   that, or 30 s if that is shorter     the leader stays, and rests for 4 minutes
//
// The pause is a lease that each question renews. So it needs no message to end when an order is
// cancelled, a transfer fails, or the asking broker dies.
#pragma once

#include <optional>

#include "consensus/driver/driver.h"

namespace taffrail {

struct PartitionState;

class LockDrain {
 public:
  explicit LockDrain(PartitionState& partition) : p_(partition) {}

  /// As GroupEvents::prepare_step_down().
  Result<> prepare(Urgency urgency);
  void end_leadership() { wait_ = {}; }

 private:
  /// The wait for the locks that are held now.
  struct Wait {
    std::optional<Instant> optional_since;
    std::optional<Instant> ordered_since;
    Instant ordered_last;
    bool has_warned = false;
  };

  Result<> wait_for_order(Instant now);
  Instant begin_wait(std::string_view purpose);

  PartitionState& p_;
  Instant paused_until_;
  Wait wait_;
};

}  // namespace taffrail
