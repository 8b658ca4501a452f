// Compares the committed output of a run with that of the calm runs.
#pragma once

#include <compare>

#include "sim/kafka/outside/ids.h"
#include "sim/kafka/outside/stage.h"

namespace taffrail::sim::outside {

struct Comparison {
  const Expectation* expectation = nullptr;
  IdCounts found = {};
  // In a calm run these three are empty.
  IdCounts missing = {};
  IdCounts repeated = {};
  IdCounts unexpected = {};  ///< The ids that the calm runs lack.
  bool has_only_nulls = false;
  bool lacks_keys = false;

  bool is_broken() const;
  /// "invoices lacks 5 records". Empty if the output is that of the calm runs.
  std::string summary() const;
  /// A sentence with an example for each kind of difference that breaks the promise.
  std::vector<std::string> examples() const;
  std::vector<Damage> damage() const;
  /// Whether the numbers in the wrong records add up to less or to more than in the right ones,
  /// which suggests that work was lost or repeated. Equal if the records do not tell.
  std::weak_ordering totals() const;
};

uint64_t total_of(const IdCounts& counts);
/// Errors: as identify().
Result<std::vector<RecordId>> identify(Stage& stage, const Expectation& expectation,
                                       std::span<const PlacedBatch> batches);
/// Counts the committed records of `topic` by key and value.
IdCounts count_by_content(Stage& stage, const std::string& topic);
/// One for each expectation, but for a sink that has not been read. Errors: as identify().
Result<std::vector<Comparison>> compare_output(Stage& stage);

}  // namespace taffrail::sim::outside
