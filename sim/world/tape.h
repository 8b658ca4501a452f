// The choice tape: every decision that a world leaves open is drawn here, from a stream of its own,
// so that a new draw in one place shifts no other (the manual's "The tape").
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "sim/world/trace.h"

namespace taffrail::sim {

/// The component that draws from a stream. Every seed depends on these numbers: append only.
enum class StreamKind : uint8_t {
  kKnobs = 1,       ///< What the world is like: sizes, latencies, which faults may happen.
  kWorkload = 2,    ///< a: client.
  kLink = 3,        ///< a: from node, b: to node.
  kDisk = 4,        ///< a: node.
  kClock = 5,       ///< a: node.
  kScheduler = 6,   ///< a: node, b: shard. Which fiber runs, how long it takes.
  kOrder = 7,       ///< Which of several events at one instant comes first.
  kNode = 8,        ///< a: node, b: shard. What Runtime::random() gives.
  kFaultPoint = 9,  ///< name: the point.
  kFaultPlan = 10,  ///< The expansion of a profile into faults.
  kFault = 11,      ///< a: the fault's id. What it hits, within its parameters.
  kSocket = 12,     ///< a: node. Partial reads and the like.
  kTest = 13,       ///< For the code that drives the world.
  kEntropy = 14,    ///< Keys the world's Entropy.
  kVariation = 15,  ///< The changes to a given scenario.
};

struct StreamId {
  StreamKind kind = StreamKind::kTest;
  uint32_t a = 0;
  uint32_t b = 0;
  std::string name = {};
  auto operator<=>(const StreamId&) const = default;
  /// "link/1/2", "fault_point/partition.flush_early".
  std::string text() const;
};

class Tape;

class Stream final : public Random {
 public:
  /// All 64 bits.
  uint64_t next() override { return take(0, "random"); }
  /// Uniform in [0, bound); 0, without a draw, if bound is 0 or 1. `label` is a literal.
  [[nodiscard]] uint64_t draw(uint64_t bound, const char* label) {
    return bound <= 1 ? 0 : has_habits_ ? draw_by_habit(bound, label) : take(bound, label);
  }
  /// Uniform in [low, high], both included.
  [[nodiscard]] int64_t draw_between(int64_t low, int64_t high, const char* label) {
    return high <= low
               ? low
               : low + static_cast<int64_t>(draw(static_cast<uint64_t>(high - low) + 1, label));
  }
  /// True in `numerator` of `denominator` cases; false is the value 0.
  [[nodiscard]] bool hits(uint64_t numerator, uint64_t denominator, const char* label) {
    if (has_habits_ && numerator > 0) return hits_by_habit(numerator, denominator, label);
    return numerator > 0 &&
           draw(denominator, label) >= denominator - std::min(numerator, denominator);
  }
  uint64_t key() const { return key_; }

 private:
  friend class Tape;
  Stream(Tape& tape, uint64_t key) : tape_(tape), key_(key) {}
  uint64_t take(uint64_t bound, const char* label);
  uint64_t draw_by_habit(uint64_t bound, const char* label);
  bool hits_by_habit(uint64_t numerator, uint64_t denominator, const char* label);
  Tape& tape_;
  uint64_t key_;
  uint64_t index_ = 0;
  bool has_habits_ = false;
};

class Tape {
 public:
  /// Choices are hashed into `trace`, which outlives the tape.
  Tape(uint64_t seed, Trace& trace) : seed_(seed), trace_(trace) {}
  Tape(const Tape&) = delete;
  Tape& operator=(const Tape&) = delete;

  uint64_t seed() const { return seed_; }
  /// The one stream of that id; lives as long as the tape.
  Stream& stream(const StreamId& id);
  static uint64_t key_of(uint64_t seed, const StreamId& id);
  /// Gives every stream a new key, also those that are first used later.
  void reseed(uint64_t salt);
  /// Skews the workloads' streams that are first used from now on. By its label, a choice may get a
  /// favourite, and a rare event may become frequent or absent. All clients share these habits, so
  /// one run repeats what even draws would seldom bring together.
  void form_habits() { forms_habits_ = true; }

 private:
  friend class Stream;
  uint64_t seed_;
  std::vector<uint64_t> salts_;
  bool forms_habits_ = false;
  Trace& trace_;
  std::map<uint64_t, std::unique_ptr<Stream>> streams_;
};

inline uint64_t Stream::take(uint64_t bound, const char* /*label*/) {
  uint64_t value = mix64(key_, index_++);
  if (bound != 0)
    value = static_cast<uint64_t>((static_cast<unsigned __int128>(value) * bound) >> 64);
  tape_.trace_.add(TraceKind::kChoice, 0, key_, value);
  return value;
}

}  // namespace taffrail::sim
