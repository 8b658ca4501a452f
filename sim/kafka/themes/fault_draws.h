// Adds faults with consecutive ids, and draws them from the stream of the first id. It sorts
// the faults by time when it is destroyed.
#pragma once

#include <algorithm>

#include "sim/kafka/scenario.h"
#include "sim/world/tape.h"

namespace taffrail::sim {

class FaultDraws {
 public:
  FaultDraws(Scenario& scenario, uint32_t first_id)
      : s_(scenario),
        next_id_(first_id),
        draws_(tape_.stream({.kind = StreamKind::kFaultPlan, .a = first_id})) {}
  ~FaultDraws() { std::ranges::stable_sort(s_.faults, {}, &Fault::at); }

 protected:
  Scenario& s_;
  uint32_t next_id_;
  Trace unused_;
  Tape tape_{s_.seed, unused_};
  Stream& draws_;
};

}  // namespace taffrail::sim
