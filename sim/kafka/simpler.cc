#include "sim/kafka/simpler.h"

#include <algorithm>
#include <iterator>

namespace taffrail::sim {
namespace {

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

bool simplify(Scenario& scenario, size_t number) {
  if (number >= std::size(kSimpler)) return false;
  kSimpler[number](scenario);
  return true;
}

}  // namespace taffrail::sim
