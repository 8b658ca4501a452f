#include "controller/balance/placement.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <tuple>

#include "base/check.h"

namespace taffrail {
namespace {

using SeatList = std::vector<size_t>;  ///< Indexes of seats, the leader first.

struct Seat {
  BrokerId id;
  size_t rack = 0;  ///< By number; the same for all if racks do not count.
  bool away = false;
  PlacementLoad in_topic;
  PlacementLoad in_all;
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
      if (row < members.size())
        seats.push_back({members[row]->id, number, !members[row]->alive, members[row]->in_topic,
                         members[row]->in_all});
      ++number;
    }
  }
  std::ranges::stable_partition(seats, [](const Seat& seat) { return !seat.away; });
  return seats;
}

// One partition: the leader at `first`, then the others in their ring, turned by `shift`; of those
// that are free, the first whose rack holds the fewest, and before all of them those that are
// alive.
SeatList place_one(const std::vector<Seat>& seats, size_t first, size_t shift, size_t replicas) {
  const size_t n = seats.size();
  SeatList chosen = {first};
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
    chosen.push_back(best);
    taken[best] = true;
    ++in_rack[seats[best].rack];
  }
  return chosen;
}

void count_on_seats(std::vector<Seat>& seats, const SeatList& partition, int32_t sign) {
  for (const size_t at : partition)
    for (PlacementLoad* load : {&seats[at].in_topic, &seats[at].in_all}) {
      load->replicas += sign;
      load->leaders += at == partition.front() ? sign : 0;
    }
}

// Gives one replica to the seat with the fewest, if that evens the counts and keeps the racks. Of
// equal seats, the one that leads the most takes a follower, so the next topic can lead on the
// other.
bool even_replica(std::vector<Seat>& seats, SeatList& partition, size_t position) {
  const Seat& from = seats[partition[position]];
  if (from.away) return false;
  const auto rank = [&](const Seat& seat, int32_t own) {
    return std::tuple(seat.in_topic.replicas - own, seat.in_all.replicas - own,
                      position == 0 ? 0 : -seat.in_all.leaders);
  };
  const auto in_rack = [&](size_t rack) {
    return std::ranges::count_if(partition, [&](size_t at) { return seats[at].rack == rack; });
  };
  auto best_rank = rank(from, 1);
  std::optional<size_t> best;
  for (size_t k = 1; k < seats.size(); ++k) {
    const size_t at = (partition[position] + k) % seats.size();
    const Seat& to = seats[at];
    if (to.away || rank(to, 0) >= best_rank || std::ranges::count(partition, at) > 0) continue;
    if (to.rack != from.rack && in_rack(to.rack) >= in_rack(from.rack)) continue;
    best = at;
    best_rank = rank(to, 0);
  }
  if (!best) return false;
  count_on_seats(seats, partition, -1);
  partition[position] = *best;
  count_on_seats(seats, partition, 1);
  return true;
}

// Puts the replica first whose seat leads the fewest.
void even_leader(std::vector<Seat>& seats, SeatList& partition) {
  count_on_seats(seats, partition, -1);
  std::iter_swap(partition.begin(), std::ranges::min_element(partition, {}, [&](size_t at) {
                   return std::tuple(seats[at].away, seats[at].in_topic.leaders,
                                     seats[at].in_all.leaders);
                 }));
  count_on_seats(seats, partition, 1);
}

// With `keeps_leaders`, only followers are exchanged. Each exchange improves the counts, and the
// limit on the passes bounds the work.
void even_out(std::vector<Seat>& seats, std::vector<SeatList>& partitions, bool keeps_leaders) {
  constexpr int kPassesMax = 8;
  const auto exchange_from = [&](size_t first) {
    bool changed = true;
    for (int pass = 0; changed && pass < kPassesMax; ++pass) {
      changed = false;
      for (SeatList& partition : partitions)
        for (size_t position = first; position < partition.size(); ++position)
          changed |= even_replica(seats, partition, position);
    }
  };
  exchange_from(1);
  if (keeps_leaders) return;
  exchange_from(0);
  for (SeatList& partition : partitions) even_leader(seats, partition);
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
  std::vector<Seat> seats = seats_of(used);
  const size_t start = random.below(alive);
  size_t shift = random.below(seats.size());
  const size_t shards = std::ranges::max(used, {}, &PlacementBroker::shards).shards;
  const size_t period = shards > 1 ? std::lcm(alive, shards) : SIZE_MAX;
  const auto count = static_cast<size_t>(partitions);
  // The last round, which may be incomplete, begins with the first of `turns`.
  const size_t last_turn = (std::max<size_t>(count, 1) - 1) / period % alive;
  SeatList turns;
  for (size_t i = 0; i < alive; ++i) turns.push_back((start + last_turn + i) % alive);
  std::ranges::stable_sort(turns, {}, [&](size_t at) {
    const auto [own, all] = std::pair(seats[at].in_topic, seats[at].in_all);
    // Replicas come before leaders, and a single replica cannot be exchanged afterwards.
    return replicas == 1 ? std::tuple(own.leaders, all.replicas, all.leaders)
                         : std::tuple(own.leaders, all.leaders, all.replicas);
  });
  std::vector<SeatList> placed;
  placed.reserve(count);
  for (size_t p = 0; p < count; ++p) {
    if (p > 0 && p % alive == 0) ++shift;
    placed.push_back(place_one(seats, turns[(p + p / period + alive - last_turn) % alive], shift,
                               static_cast<size_t>(replicas)));
    count_on_seats(seats, placed.back(), 1);
  }
  // The spread over shards matters only if a broker leads several of the partitions.
  even_out(seats, placed, /*keeps_leaders=*/count >= alive);
  std::vector<std::vector<BrokerId>> out(count);
  for (size_t p = 0; p < count; ++p)
    for (const size_t at : placed[p]) out[p].push_back(seats[at].id);
  return out;
}

}  // namespace taffrail
