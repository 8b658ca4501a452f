#include "controller/placement.h"

#include <algorithm>
#include <map>
#include <numeric>

#include "base/check.h"

namespace taffrail {
namespace {

struct Seat {
  BrokerId id;
  size_t rack = 0;  ///< By number; the same for all if racks do not count.
  bool away = false;
};

// Brokers in an order in which neighbours stand in different racks, as far as that goes: the first
// of each rack, then the second of each, and so on. Those that are away come last.
std::vector<Seat> seats_of(const std::vector<PlacementBroker>& brokers) {
  std::vector<Seat> seats;
  seats.reserve(brokers.size());
  const bool all_have_racks = std::all_of(
      brokers.begin(), brokers.end(), [](const PlacementBroker& b) { return b.rack.has_value(); });
  std::map<std::string, std::vector<const PlacementBroker*>> racks;
  for (const PlacementBroker& broker : brokers)
    racks[all_have_racks ? *broker.rack : ""].push_back(&broker);
  for (size_t row = 0; seats.size() < brokers.size(); ++row) {
    size_t number = 0;
    for (const auto& [name, members] : racks) {
      if (row < members.size()) seats.push_back({members[row]->id, number, !members[row]->alive});
      ++number;
    }
  }
  std::ranges::stable_partition(seats, [](const Seat& seat) { return !seat.away; });
  return seats;
}

// One partition: the leader at `first`, then the others in their ring, turned by `shift`; of those
// that are free, the first whose rack holds the fewest, and before all of them those that are
// alive.
std::vector<BrokerId> place_one(const std::vector<Seat>& seats, size_t first, size_t shift,
                                size_t replicas) {
  const size_t n = seats.size();
  std::vector<BrokerId> chosen = {seats[first].id};
  std::vector<bool> taken(n, false);
  std::vector<size_t> in_rack(n, 0);
  taken[first] = true;
  ++in_rack[seats[first].rack];
  while (chosen.size() < replicas) {
    size_t best = n;
    for (size_t k = 0; k + 1 < n; ++k) {
      const size_t at = (first + 1 + (shift + k) % (n - 1)) % n;
      if (taken[at]) continue;
      const auto rank = [&](size_t i) { return std::pair(seats[i].away, in_rack[seats[i].rack]); };
      if (best == n || rank(at) < rank(best)) best = at;
    }
    CHECK(best < n);
    chosen.push_back(seats[best].id);
    taken[best] = true;
    ++in_rack[seats[best].rack];
  }
  return chosen;
}

}  // namespace

std::vector<std::vector<BrokerId>> place_replicas(const std::vector<PlacementBroker>& brokers,
                                                  int32_t partitions, int16_t replicas,
                                                  Random& random) {
  CHECK(partitions >= 0 && replicas >= 1 && static_cast<size_t>(replicas) <= brokers.size());
  std::vector<PlacementBroker> used = brokers;
  const auto alive = static_cast<size_t>(std::ranges::count(used, true, &PlacementBroker::alive));
  CHECK(alive > 0);
  if (static_cast<size_t>(replicas) <= alive)
    std::erase_if(used, [](const PlacementBroker& broker) { return !broker.alive; });
  const std::vector<Seat> seats = seats_of(used);
  const size_t start = random.below(alive);
  size_t shift = random.below(seats.size());
  const size_t shards = std::ranges::max(used, {}, &PlacementBroker::shards).shards;
  const size_t period = shards > 1 ? std::lcm(alive, shards) : SIZE_MAX;
  std::vector<std::vector<BrokerId>> out;
  out.reserve(static_cast<size_t>(partitions));
  for (size_t p = 0; p < static_cast<size_t>(partitions); ++p) {
    if (p > 0 && p % alive == 0) ++shift;
    out.push_back(
        place_one(seats, (start + p + p / period) % alive, shift, static_cast<size_t>(replicas)));
  }
  return out;
}

}  // namespace taffrail
