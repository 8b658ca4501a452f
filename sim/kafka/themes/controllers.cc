#include "sim/kafka/themes/controllers.h"

#include <algorithm>

namespace taffrail::sim {

bool may_have_controllers(const Scenario& s) {
  const auto stated = [&](const char* name, int64_t otherwise) {
    return s.stated.contains(name) ? s.stated.at(name) : otherwise;
  };
  return s.run != RunKind::kLiveness &&
         s.brokers >= stated("controllers", 0) + std::max<int64_t>(s.replicas, 3) &&
         stated("upgrade.from_level", -1) < 0 &&
         std::ranges::none_of(s.faults, changes_inherited, &Fault::kind);
}

void add_controllers_to_some(Scenario& s, Tape& tape) {
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "controllers"});
  if (!draws.hits(1, 24, "separate controllers") || !may_have_controllers(s) || s.brokers > 4)
    return;
  const uint32_t count = s.brokers == 3 && draws.hits(2, 3, "three of them") ? 3 : 1;
  s.stated["controllers"] = count;
  s.brokers += count;
  s.seeds = s.seeds == 0 ? 3 : s.seeds + count;
}

}  // namespace taffrail::sim
