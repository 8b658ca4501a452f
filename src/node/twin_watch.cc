#include "node/twin_watch.h"

#include "base/plant.h"
#include "node/founding.h"
#include "runtime/log.h"

namespace taffrail {
namespace {

constexpr size_t kTwinWitnesses = 3;
constexpr Duration kTwinCheckInterval = 2_s;
constexpr Duration kLeaderPoll = 10_ms;

}  // namespace

Result<bool> TwinWatch::check(Task& task, const std::vector<Endpoint>& asked) const {
  const std::vector<Endpoint> others = addresses.find_witnesses(task, asked, kTwinWitnesses);
  return check_id_unused(task, runtime, peers, self, internal, others);
}

Result<> TwinWatch::check_once_in_contact(Task& task, const std::vector<Endpoint>& seeds) const {
  if (PLANT("N75 a node that reached no broker at its start looks for no twin")) return {};
  const Instant began = runtime.now();
  bool said = false;
  // A node that has never registered is no member of group 0, and hears from no leader.
  while (controller.leader() == kNoBroker && !addresses.has_any_link()) {
    if (runtime.now() - began > kTwinCheckInterval && !std::exchange(said, true))
      runtime.log().info("node", "waiting for a leader of the cluster's metadata");
    TRY(runtime.sleep_for(task, kLeaderPoll));
  }
  if (!TRY(check_id_unused(task, runtime, peers, self, internal, seeds))) TRY(check(task, seeds));
  return {};
}

void TwinWatch::run(Task& task) const {
  while (runtime.sleep_for(task, kTwinCheckInterval)) {
    if (controller.leader() != kNoBroker) continue;
    if (const Result<bool> alone = check(task); !alone && alone.error().code == Errc::kExists)
      return runtime.stop_node(alone.error().message);
  }
}

}  // namespace taffrail
