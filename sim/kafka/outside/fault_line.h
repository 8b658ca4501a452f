// A fault as users write it: "crash on=commit:billing#3 after=1". Pure.
#pragma once

#include "sim/kafka/outside/spec.h"

namespace taffrail::sim::outside {

/// The requests at which a fault can be aimed.
enum class Aim : uint8_t { kProduce, kFetch, kCommit, kEndTxn, kJoin, kNone };
std::string_view aim_name(Aim aim);

enum class Effect : uint8_t {
  kLoseResponse,
  kCrash,
  kOvertake,
  kTerminate,
  kRefuse,
  kEvict,
  kMoveLeader,
  kLoseLeader,
  kDelay,
  kZombie,
  kCrashes,
  kTerminations,
  kAmbush,
  // These strike a broker.
  kKill,
  kPowerCut,
  kPause,
  kIsolate,
  kRestart,
};

struct FaultLine {
  Effect effect = Effect::kLoseResponse;
  Aim aim = Aim::kNone;
  std::string name = {};  ///< A topic, a group or a transactional id. Empty: any.
  uint32_t count = 1;
  bool after = false;
  std::optional<Duration> length = {};  ///< `for=`, or its default.
  std::optional<uint32_t> broker = {};  ///< From 0.

  bool strikes_broker() const { return effect >= Effect::kKill; }
  bool strikes_application() const;
  /// Whether it counts successful responses, and acts before one of them is passed on.
  bool awaits_response() const {
    return after || aim == Aim::kFetch || effect == Effect::kLoseResponse;
  }
};

/// Errors: kInvalid, with the line and what to write instead.
Result<FaultLine> parse_fault_line(std::string_view line, bool has_application);

}  // namespace taffrail::sim::outside
