#include "node/twin_watch.h"

#include "node/founding.h"

namespace taffrail {
namespace {

constexpr size_t kTwinWitnesses = 3;
constexpr Duration kTwinLookEvery = 2_s;

}  // namespace

Result<> TwinWatch::look(Task& task, const std::vector<Endpoint>& asked) const {
  const std::vector<Endpoint> others = addresses.find_witnesses(task, asked, kTwinWitnesses);
  TRY(look_for_second(task, runtime, peers, self, internal, others));
  return {};
}

void TwinWatch::run(Task& task) const {
  while (runtime.sleep_for(task, kTwinLookEvery)) {
    if (controller.leader() != kNoBroker) continue;
    if (const Result<> alone = look(task); !alone && alone.error().code == Errc::kExists)
      return runtime.stop_node(alone.error().message);
  }
}

}  // namespace taffrail
