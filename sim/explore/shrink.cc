#include "sim/explore/shrink.h"

#include <algorithm>

namespace taffrail::sim {
namespace {

Result<bool> keep_if_it_fails(Scenario& scenario, Scenario smaller, const FailsAlike& fails) {
  if (smaller.print() == scenario.print()) return false;
  const bool alike = TRY(fails(smaller));
  if (alike) scenario = std::move(smaller);
  return alike;
}

Scenario without_faults(const Scenario& scenario, size_t begin, size_t end) {
  Scenario out = scenario;
  out.faults.clear();
  for (size_t i = 0; i < scenario.faults.size(); ++i) {
    const Fault& fault = scenario.faults[i];
    const bool heals = fault.kind == FaultKind::kHeal || fault.kind == FaultKind::kHealCore;
    if (i < begin || i >= end || heals) out.faults.push_back(fault);
  }
  return out;
}

Result<> shrink_faults(Scenario& scenario, const FailsAlike& fails) {
  for (size_t at_a_time = std::max<size_t>(1, scenario.faults.size() / 2);;) {
    bool went = false;
    for (size_t begin = 0; begin < scenario.faults.size();) {
      // After a removal the next faults start at `begin`.
      if (TRY(keep_if_it_fails(scenario, without_faults(scenario, begin, begin + at_a_time),
                               fails)))
        went = true;
      else
        begin += at_a_time;
    }
    // One that nothing could do without may have been needed by another that is gone now.
    if (at_a_time == 1 && !went) return {};
    at_a_time = std::max<size_t>(1, at_a_time / 2);
  }
}

constexpr void (*kSimpler[])(Scenario&) = {
    [](Scenario& s) { s.probes = false; },
    [](Scenario& s) { s.members = 0, s.retention = {}; },
    [](Scenario& s) { s.transactions = 0; },
    [](Scenario& s) { s.transactions = std::min(s.transactions, 1u); },
    [](Scenario& s) { s.raw_clients = false; },
    [](Scenario& s) { s.compaction = false; },
    [](Scenario& s) { s.odd_batches = false; },
    [](Scenario& s) { s.idle_ids = false; },
    [](Scenario& s) { s.recreation = s.recreation && s.has(FaultKind::kRecreate); },
    [](Scenario& s) {
      if (!s.has(FaultKind::kRetain) && !s.has(FaultKind::kCompact)) s.fleeting = {};
    },
    [](Scenario& s) { s.small_links = false; },
    [](Scenario& s) {
      for (Fault& fault : s.faults) fault.aim.then = {};
    },
    [](Scenario& s) {
      for (Fault& fault : s.faults) fault.aim.after = {};
    },
    [](Scenario& s) { s.other_topics = false; },
    [](Scenario& s) { s.deletes_records = false; },
    [](Scenario& s) { s.alters_topic = false; },
    [](Scenario& s) { s.settings = false; },
    [](Scenario& s) { s.bursts = false; },
    [](Scenario& s) { s.other_shards = false; },
    [](Scenario& s) { s.directories = 1; },
    [](Scenario& s) { s.client_memory = 0; },
    [](Scenario& s) { s.metadata_snapshot = 0; },
    [](Scenario& s) { s.partitions = 1; },
    [](Scenario& s) { s.drawn_world = false; },
};

}  // namespace

Result<> shrink(Scenario& scenario, const FailsAlike& fails) {
  TRY(shrink_faults(scenario, fails));
  bool simpler = false;
  for (const auto change : kSimpler) {
    Scenario smaller = scenario;
    change(smaller);
    simpler = TRY(keep_if_it_fails(scenario, std::move(smaller), fails)) || simpler;
  }
  // A simpler run may need fewer faults.
  return simpler ? shrink_faults(scenario, fails) : Result<>();
}

}  // namespace taffrail::sim
