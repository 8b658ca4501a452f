// What a RaftDriver has done since its start, for tests and simulated runs that assert costs.
#pragma once

#include <cstdint>

namespace taffrail {

struct DriverCounts {
  uint64_t heartbeats = 0;       ///< Heartbeats sent, and answers that travelled alone.
  uint64_t heartbeat_bytes = 0;  ///< Their bodies, without the link's framing.
  uint64_t listings = 0;         ///< Groups that those heartbeats listed or dropped.
  uint64_t differences = 0;      ///< Heartbeats that carried a difference.
  uint64_t campaigns = 0;        ///< Rounds of pre-votes that were begun.
};

}  // namespace taffrail
