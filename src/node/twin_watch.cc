#include "node/twin_watch.h"

#include "base/plant.h"
#include "node/founding.h"
#include "runtime/log.h"

namespace taffrail {
namespace {

constexpr size_t kTwinWitnesses = 3;
constexpr Duration kTwinLookEvery = 2_s;
constexpr Duration kLeaderLookEvery = 10_ms;

}  // namespace

Result<bool> TwinWatch::look(Task& task, const std::vector<Endpoint>& asked) const {
  const std::vector<Endpoint> others = addresses.find_witnesses(task, asked, kTwinWitnesses);
  return check_id_unused(task, runtime, peers, self, internal, others);
}

Result<> TwinWatch::look_once_in_contact(Task& task, const std::vector<Endpoint>& seeds) const {
  if (PLANT("N75 a node that reached no broker at its start looks for no twin")) return {};
  const Instant began = runtime.now();
  bool said = false;
  // A node that has never registered is no member of group 0, and hears from no leader.
  while (controller.leader() == kNoBroker && !addresses.has_any_link()) {
    if (runtime.now() - began > kTwinLookEvery && !std::exchange(said, true))
      runtime.log().info("node", "waiting for a leader of group 0");
    TRY(runtime.sleep_for(task, kLeaderLookEvery));
  }
  if (!TRY(check_id_unused(task, runtime, peers, self, internal, seeds))) TRY(look(task, seeds));
  return {};
}

void TwinWatch::run(Task& task) const {
  while (runtime.sleep_for(task, kTwinLookEvery)) {
    if (controller.leader() != kNoBroker) continue;
    if (const Result<bool> alone = look(task); !alone && alone.error().code == Errc::kExists)
      return runtime.stop_node(alone.error().message);
  }
}

}  // namespace taffrail
