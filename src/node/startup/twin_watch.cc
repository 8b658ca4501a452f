#include "node/startup/twin_watch.h"

#include <algorithm>

#include "node/startup/founding.h"

namespace taffrail {
namespace {

constexpr size_t kTwinWitnesses = 3;
constexpr Duration kTwinCheckInterval = 2_s;
constexpr Duration kWitnessPauseMin = 10_ms;
constexpr Duration kWitnessPauseMax = 200_ms;

}  // namespace

Result<bool> TwinWatch::check(Task& task, const std::vector<Endpoint>& asked) const {
  const std::vector<Endpoint> others = addresses.find_witnesses(task, asked, kTwinWitnesses);
  return check_id_unused(task, runtime, peers, self, internal, others);
}

Result<> TwinWatch::check_until_answered(Task& task, const std::vector<Endpoint>& seeds,
                                         const std::function<bool()>& needs_no_other) const {
  const Instant began = runtime.now();
  bool said = false;
  for (Duration pause = kWitnessPauseMin;; pause = std::min(pause * 2, kWitnessPauseMax)) {
    if (TRY(check(task, seeds))) return {};
    if (TRY(check_id_unused(task, runtime, peers, self, internal, seeds))) return {};
    if (needs_no_other()) return {};
    if (runtime.now() - began > kTwinCheckInterval && !std::exchange(said, true))
      runtime.log().info("node",
                         "waiting for a leader of the cluster's metadata (no other broker has "
                         "answered yet)");
    TRY(runtime.sleep_for(task, pause));
  }
}

void TwinWatch::run(Task& task) const {
  while (runtime.sleep_for(task, kTwinCheckInterval)) {
    if (controller.leader() != kNoBroker) continue;
    if (const Result<bool> alone = check(task); !alone && alone.error().code == Errc::kExists)
      return runtime.stop_node(alone.error().message);
  }
}

}  // namespace taffrail
