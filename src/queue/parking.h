// The records that a queue has set aside under a rule, so that they take no memory. They are
// unfinished, although no range lists them. docs/internals/queues.md, "Parking", has the argument.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "base/bytes.h"
#include "queue/ranges.h"

namespace taffrail::queue {

/// A record's position in the order by due time, or by the hash of its key.
struct Place {
  uint64_t value = 0;
  Offset offset = {};
  auto operator<=>(const Place&) const = default;
};
inline constexpr Place kLastPlace{UINT64_MAX, kOffsetLimit};

/// The places from `first` up to, not including, `end`.
struct Places {
  Place first;
  Place end;
};

/// The result of a search among places.
struct FoundPlaces {
  std::vector<Place> places = {};  ///< Ascending.
  Place rest = kLastPlace;         ///< No further record comes before this place.
};

enum class ParkedBy : uint8_t { kNothing = 0, kTime = 1, kKey = 2 };

/// Every update restates this part, so that a replay from any entry restores it.
struct ParkingRule {
  ParkedBy by = ParkedBy::kNothing;
  Offset from = kOffsetLimit;  ///< No record below it is parked.
  Place horizon = {};          ///< By time: the examined records from this place on are parked.
  int64_t records = 0;         ///< It still counts those that were deleted or filtered since.
  bool operator==(const ParkingRule&) const = default;
};

/// A queue has the whole of it. An update has the rule, and the keys and cancellations that it
/// changes.
struct Parking {
  ParkingRule rule = {};
  /// By key: the offset from which the records with this hash are parked. In an update,
  /// kOffsetLimit removes the key.
  std::map<uint64_t, Offset> keys = {};
  /// The parked or unexamined records that an operator has cancelled.
  RangeSet cancelled = {};

  bool is_on() const { return rule.by != ParkedBy::kNothing; }
  bool empty() const { return !is_on() && cancelled.empty(); }
  size_t ranges() const { return keys.size() + cancelled.ranges(); }
  /// The records with this due time and this hash are parked from the returned offset on, as far as
  /// the queue has examined them. That is kOffsetLimit if none is.
  Offset parked_from(int64_t due_ms, uint64_t key) const;

  /// Takes the rule and the keys of `update`.
  void follow(const Parking& update);
  /// Forgets all offsets from `end` on.
  void rewind(Offset end);

  void encode(ByteWriter& out) const;
  /// Fails `in` if the bytes are malformed.
  static Parking decode(ByteReader& in);
  bool operator==(const Parking&) const = default;
};

}  // namespace taffrail::queue
