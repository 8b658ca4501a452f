#include "sim/kafka/outside/run.h"

namespace taffrail::sim::outside {

JournalledRun::JournalledRun(RunSpec spec, const RunOptions& options)
    : stage_(std::move(spec), options) {
  for (const std::string& line : stage_.spec.faults)
    CHECK(faults_.arm(line).has_value(), "check_spec() has accepted the faults");
  if (!stage_.world.run_until([this] { return director_.is_ready(); }, 180_s))
    stage_.end({Status::kNoVerdict, "the simulated cluster did not start"});
  origin_ = stage_.now();
}

// The fibers refer to the members, so they end first.
JournalledRun::~JournalledRun() {
  stage_.world.record(nullptr);
  stage_.world.kill(stage_.machine);
  stage_.world.kill(stage_.gateways.machine(0));
}

Result<uint32_t> JournalledRun::apply(const JournalEntry& entry) {
  using enum JournalEntry::Kind;
  stage_.world.run_to(origin_ + entry.at);
  if (entry.kind == kCheckpoint || entry.kind == kEnd) return 0;
  stage_.spend(Stage::Cost::kJournal, kJournalEntryOverhead + entry.bytes.size());
  switch (entry.kind) {
    case kOpened:
      bridge_.opened(entry.id, static_cast<Entrance>(entry.number / kBrokers),
                     entry.number % kBrokers);
      break;
    case kReceived:
      bridge_.received(entry.id, entry.bytes);
      break;
    case kClosed:
      bridge_.closed(entry.id);
      break;
    case kPrinted:
      processes_.printed(entry.id, entry.bytes);
      break;
    case kExited:
      processes_.exited(entry.id, static_cast<int32_t>(entry.number));
      break;
    case kArm:
      return faults_.arm(entry.bytes);
    case kHeal:
      faults_.heal();
      break;
    case kSkipped:
      for (uint32_t i = 0; i < stage_.world.node_count(); ++i)
        stage_.world.jump_clock(NodeId(i), 1_s * entry.number);
      break;
    default:
      break;
  }
  return 0;
}

}  // namespace taffrail::sim::outside
