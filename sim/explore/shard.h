// The seeds that one run of a campaign is responsible for, and how far it has come.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace taffrail::sim {

/// The seeds from `first` to `end` that leave the remainder `index` when divided by `count`.
struct SeedShard {
  static constexpr uint64_t kNoEnd = UINT64_MAX;
  static constexpr uint64_t kCountMax = 10'000;

  uint64_t first = 0;
  uint64_t end = kNoEnd;  ///< Not included.
  uint64_t count = 1;
  uint64_t index = 0;
  uint64_t done = 0;  ///< So many of its seeds have run, from the lowest on.
  /// The run has not ended yet, or it ended before both its seeds and its time were used up.
  bool cut_short = false;

  uint64_t size() const;
  /// `position` counts from 0, and is below size().
  uint64_t seed_at(uint64_t position) const;
  bool complete() const { return done == size(); }
  /// "shard 1/3 of seeds 0..100", or "seeds 0.." if it is the only shard and has no end.
  std::string text() const;
  auto operator<=>(const SeedShard&) const = default;
};

/// The lowest seed that has run in both.
std::optional<uint64_t> first_common_seed(const SeedShard& a, const SeedShard& b);

/// Sorts shards that have no seed in common, and replaces complete shards that make up a whole
/// range by that range. The result does not depend on their order.
std::vector<SeedShard> combined(std::vector<SeedShard> shards);

/// A sentence for each shard that is absent although another shard of its range is present, and for
/// each that was cut short.
std::vector<std::string> gaps_of(const std::vector<SeedShard>& shards);

}  // namespace taffrail::sim
