// The state of a simulated connection, for the source files of SimNet.
#pragma once

#include <deque>

#include "runtime/sync.h"
#include "sim/world/sim_net.h"

namespace taffrail::sim {

struct SimNet::Segment {
  Kind kind;
  Instant at;
  Slice data;
};

// One end of a connection, and what is on its way to it.
struct SimNet::Side {
  uint32_t node = 0;
  State state = State::kOpen;
  bool held = false;  // Somebody has a handle, or will accept one.
  bool fin = false;   // The peer ended in order.
  bool reset = false;
  Endpoint local;

  std::deque<Segment> coming;
  Instant last_arrival{};
  bool stalled = false;

  std::deque<Slice> arrived;
  size_t consumed_of_first = 0;
  uint64_t readable_bytes = 0;
  uint64_t credit_owed = 0;     // Read, and the peer does not know it yet.
  uint64_t credit_stalled = 0;  // On its way to this side when the link was blocked.
  uint64_t in_window = 0;       // Sent by this side, not known to be read.

  WaitQueue readable;
  WaitQueue writable;
};

struct SimNet::Conn {
  uint64_t id = 0;
  Dialler dialler;
  bool black_hole = false;
  int last_writer = -1;
  Side sides[2];
};

}  // namespace taffrail::sim
