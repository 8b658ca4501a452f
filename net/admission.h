// Bounds what a shard spends on connections that have not yet completed their TLS handshake and
// their login. Each takes one of a fixed number of places when its first bytes arrive, and keeps it
// until it is admitted or closed. If all places are taken, a new connection waits, and the holder
// that has kept the broker waiting longest, and for over a second in all, loses its place.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <optional>

#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail {

class Admission {
 public:
  static constexpr size_t kPlaces = 256;
  static constexpr Duration kStallMax = 1_s;

  /// A connection's claim. It holds no place before take(), nor after leave().
  class Place {
   public:
    /// `evict` must close the connection, and must not wait.
    Place(Admission& admission, std::function<void()> evict)
        : admission_(admission), evict_(std::move(evict)) {}
    ~Place() { leave(); }
    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;

    /// Errors: kTimedOut, kCancelled.
    Result<> take(Task& task, Instant deadline);
    void leave();
    /// The time in which the broker works for the connection does not count as a stall.
    void set_working(bool working);

   private:
    friend class Admission;
    Duration stalled() const;

    Admission& admission_;
    std::function<void()> evict_;
    std::optional<std::list<Place*>::iterator> held_;
    Duration stalled_before_ = {};
    std::optional<Instant> stalled_since_;
  };

  /// For metrics; they only grow.
  struct Counts {
    uint64_t handshakes = 0;  ///< TLS handshakes that succeeded.
    uint64_t failed_handshakes = 0;
    uint64_t timeouts = 0;   ///< Connections that were not admitted in time.
    uint64_t evictions = 0;  ///< Connections that lost their place.
  };

  explicit Admission(Runtime& runtime, size_t places = kPlaces)
      : runtime_(runtime), places_(places) {}

  size_t taken() const { return holders_.size(); }
  Counts counts;

 private:
  Result<> await_free_place(Task& task, Instant deadline);

  Runtime& runtime_;
  const size_t places_;
  std::list<Place*> holders_;
  Mutex first_in_line_;  ///< Held while waiting for a place, so that only one fiber searches.
  WaitQueue freed_;
};

}  // namespace taffrail
