// The memory limit shared by a shard's connections, so that one client's large requests or unread
// responses cannot starve the others.
#pragma once

#include <algorithm>
#include <array>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/result.h"
#include "base/units.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail {

/// Counts the bytes of arriving and running requests and of unsent responses. A connection that
/// holds more than a few bytes keeps reading only while the others hold less than the limit, so at
/// most one request exceeds it. If requests wait only for each other, or for parked ones such as
/// long polls, the first proceeds. That right passes on once its request is read, unless the limit
/// is exceeded by half. If slow peers block all of them for kWaitMax, the peer that has stalled
/// longest is disconnected. Small requests that free no memory do not restart that timer.
///
/// A large response reserves its memory before it is read from disk: ten thousand clients may ask
/// for a MiB each at once. Clients not yet seen to read their responses share half of the limit, so
/// those that never read cannot starve the rest. They share another quarter for cluster metadata,
/// which every client needs. Some memory is always left for responses, even beside a running
/// request of 100 MiB.
///
/// A slow reader holds its memory for long. So no response gets more than half of what is left, a
/// reader that is known to be slow gets what it takes in a second, and few records may come from
/// the share of the metadata.
class MemoryBudget {
 public:
  static constexpr ByteCount kFree = 4_KiB;  ///< Bytes that each connection may always read.
  static constexpr Duration kWaitMax = 5_s;
  static constexpr ByteCount kGrantMin = 64_KiB;
  /// At most this many responses wait for memory: each takes a fiber.
  static constexpr size_t kClaimsMax = 256;

  /// The wait queues: responses to clients not yet seen to read, cluster metadata for such clients,
  /// responses to clients known to read, and to read slowly, and connections that want to read
  /// more.
  enum Kind : size_t { kUnproven, kTelling, kProven, kSlow, kReading, kKinds };

  class Holder {
   public:
    virtual ~Holder() = default;
    /// Since when we have waited for the peer to finish a request or read a response, or for a
    /// parked request that holds memory; never() if we are not waiting.
    virtual Instant waits_since() const = 0;
    /// Ends the connection, which then gives back what it holds.
    virtual void break_off(std::string why) = 0;

   private:
    friend class MemoryBudget;
    /// Whether it will give memory back without anybody's help.
    bool moves() const { return held_ > parked_ && !waits_; }
    ByteCount held_ = 0;
    ByteCount parked_ = 0;   ///< The share of held_ that stays for as long as a client likes.
    ByteCount answers_ = 0;  ///< The share of held_ in responses.
    Kind kind_ = kUnproven;
    bool waits_ = false;
    uint64_t place_ = 0;  ///< Among the holders; 0: it never held anything.
  };

  /// A response's memory demand: up to `most` bytes, and at least `least`.
  struct Space {
    ByteCount most;
    ByteCount least;
    Kind kind;
  };
  /// How a connection has taken its responses so far.
  struct Reader {
    bool takes_answers = false;  ///< It has accepted more than the kernel can buffer.
    ByteCount slow_bytes = 0;    ///< If it is slow: about what it takes in a second.
    Kind kind() const { return slow_bytes > 0 ? kSlow : takes_answers ? kProven : kUnproven; }
  };
  static Space records(ByteCount most, const Reader& reader) {
    if (reader.slow_bytes > 0) most = std::min(most, reader.slow_bytes);
    return {most, std::min(most, kGrantMin), reader.kind()};
  }
  static Space for_metadata(ByteCount size, const Reader& reader) {
    return {size, size, reader.kind() == kProven ? kProven : kTelling};
  }

  /// Bytes that were set aside for an answer; given back with its end, when the connection that
  /// sends the answer counts it.
  class Reservation {
   public:
    Reservation() = default;
    Reservation(Reservation&& o) noexcept
        : budget_(std::exchange(o.budget_, nullptr)),
          bytes_(std::exchange(o.bytes_, 0)),
          kind_(o.kind_) {}
    Reservation& operator=(Reservation o) noexcept {
      std::swap(budget_, o.budget_);
      std::swap(bytes_, o.bytes_);
      std::swap(kind_, o.kind_);
      return *this;
    }
    ~Reservation();
    ByteCount bytes() const { return bytes_; }
    /// Gives back what it has beyond `bytes`.
    void shrink_to(ByteCount bytes);

   private:
    friend class MemoryBudget;
    Reservation(MemoryBudget& budget, ByteCount bytes, Kind kind)
        : budget_(&budget), bytes_(bytes), kind_(kind) {}
    MemoryBudget* budget_ = nullptr;
    ByteCount bytes_ = 0;
    Kind kind_ = kUnproven;
  };

  MemoryBudget(Runtime& runtime, ByteCount limit) : runtime_(runtime), limit_(limit) {}

  /// The limit is `bytes` higher than the constructor's from now on.
  void allow(ByteCount bytes) { limit_ += bytes - std::exchange(allowed_, bytes); }

  /// Sets the bytes that `holder` holds; `answers` of them are unsent responses, and `parked` of
  /// them stay for as long as a client likes.
  void hold(Holder& holder, ByteCount bytes, ByteCount answers = 0, Kind kind = kUnproven,
            ByteCount parked = 0);
  /// `holder` has read a whole request, and has counted it.
  void has_read(const Holder& holder);
  /// Before its end: it holds nothing any more.
  void leave(Holder& holder);
  /// Whether `holder` may read on.
  bool has_space(const Holder& holder) const;
  /// Whether connections should run only one request at a time.
  bool is_full() const;
  /// Returns when that may have changed. Errors: kCancelled.
  Result<> wait(Task& task, Holder& holder);
  /// Reserves memory for a response. Errors: kTimedOut at `deadline`, or at once if too many wait;
  /// kCancelled.
  Result<Reservation> reserve(Task& task, Space wanted, Instant deadline);
  /// Reserves only if memory is free now and no other response waits for it.
  std::optional<Reservation> try_reserve(Space wanted);
  /// try_reserve() for records, of which there are `about` so many bytes. If they are few, they
  /// need not wait behind large responses.
  std::optional<Reservation> try_reserve_records(Space wanted, ByteCount about);
  /// Wakes `holder`, if it waits, for a reason other than memory.
  void nudge(const Holder& holder);
  ByteCount used() const { return used_; }
  /// Is held while an answer of unknown size is built in several turns.
  Mutex& building() { return building_; }

 private:
  Runtime& runtime_;
  ByteCount limit_;
  ByteCount allowed_ = 0;
  struct Waiter;
  struct Claim;
  ByteCount share_of(Kind kind) const;
  ByteCount left_for(Kind kind) const;
  void count_answers(Holder& holder, ByteCount answers, Kind kind);
  Reservation grant(Space wanted);
  bool cut_off_the_slow(ByteCount goal, const Holder* spared);
  void wake(Waiter& waiter);
  void favour(const Holder& holder);
  void wake_who_can_go_on();

  ByteCount used_ = 0;
  /// Bytes in responses that are being built or are unsent.
  std::array<ByteCount, kKinds> answers_{};
  size_t moving_ = 0;  ///< Holders for which moves() is true.
  uint64_t next_place_ = 1;
  /// Ordered by first use, so that later calls allocate nothing.
  std::map<uint64_t, Holder*> holders_;
  const Holder* favoured_ = nullptr;  ///< May exceed the limit.
  bool favoured_has_read_ = false;
  std::list<Waiter*> waiters_;  ///< The longest waiting first.
  /// Responses that wait for memory, in order.
  std::array<std::list<Claim*>, kKinds> claims_;
  size_t reservations_ = 0;
  std::array<Instant, kKinds> went_on_{};  ///< When a waiter of each kind last proceeded.
  Mutex building_;
};

}  // namespace taffrail
