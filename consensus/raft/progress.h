// What a leader knows of one other replica.
#pragma once

#include <optional>
#include <vector>

#include "base/entry.h"
#include "base/units.h"

namespace taffrail {

/// A replica as its leader sees it.
///
///     kProbe ----- accepted ------> kStream
///       ^ ^ <- refused, lost, late ---'
///       |  `-- snapshot installed -- kSnapshot
///       `---- log start passes next ---'
///
/// kProbe: one request at a time, of one entry at most, until the replica has said where the logs
/// agree. kStream: requests follow each other up to the window. kSnapshot: nothing, until it has
/// the snapshot.
struct Progress {
  enum class State : uint8_t { kProbe, kStream, kSnapshot };
  struct InFlight {
    uint64_t serial = 0;
    LogIndex last;
    Instant sent;  ///< For a delayed request, the latest time at which it should be on its way.
    bool is_delayed = false;
  };

  ReplicaId replica;
  State state = State::kProbe;
  /// Its log equals this one up to here, durably. Only an acknowledgement raises it.
  LogIndex match;
  /// The last entry that it has reported in a HeldReply. It never counts towards a commit.
  LogIndex held;
  LogIndex next;  ///< The first entry of the next request.
  /// The replica lost entries, or may have. It is being refilled until it reaches this index.
  LogIndex refilled_at;
  LogIndex commit_sent;     ///< The highest commit index sent to it.
  bool is_delayed = false;  ///< Its last request was, so the next may be long in coming.
  uint64_t next_serial = 1;
  /// Replies below this serial date from an earlier membership of the same replica.
  uint64_t first_serial = 0;
  /// Requests below this serial belong to an earlier stream: their rejections carry no news.
  uint64_t stream_serial = 1;
  /// In kSnapshot: when the offer was first seen to be unanswered.
  std::optional<Instant> offered;
  std::vector<InFlight> in_flight;  ///< Ascending by serial; not yet answered.
  Instant contact;                  ///< When its node last showed that it is alive.

  /// Drops the requests in flight and probes from `from`.
  void probe_from(LogIndex from) {
    state = State::kProbe;
    next = from;
    in_flight.clear();
    stream_serial = next_serial;
  }
};

}  // namespace taffrail
