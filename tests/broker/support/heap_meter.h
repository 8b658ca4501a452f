// Counts what this process asks of malloc. The counts stand in for memory and for work, and do not
// depend on the machine's speed.
#pragma once

#include <cstdint>

namespace taffrail::test {

/// Counts while it lives. Only one may live at a time, and only one thread may run.
class HeapMeter {
 public:
  /// False under sanitizers, which have a malloc of their own. All counts are zero then.
  static bool works();

  HeapMeter();
  ~HeapMeter();
  HeapMeter(const HeapMeter&) = delete;
  HeapMeter& operator=(const HeapMeter&) = delete;

  /// Notes that one piece of work has ended.
  void end_turn();

  struct Counts {
    int64_t peak_bytes = 0;        ///< The most that was in use at once, beyond the start.
    int64_t allocations = 0;       ///< All calls so far.
    int64_t turn_allocations = 0;  ///< The most calls in one turn.
    int64_t turn_bytes = 0;        ///< The most bytes that they asked for in one turn.
  };
  Counts counts() const;
};

}  // namespace taffrail::test
