// Turns records into the ids by which promises compare them.
#pragma once

#include <span>

#include "sim/kafka/audit/ledger.h"
#include "sim/kafka/outside/story.h"

namespace taffrail::sim::outside {

struct PlacedBatch {
  int32_t partition = 0;
  Slice bytes;
};

/// Both texts are short and printable. A text that was cut ends with a digest of the whole.
struct RecordId {
  size_t batch = 0;  ///< Its index among the batches.
  std::string key;
  std::string id;  ///< Under Promise::kLatest it includes the key.
  bool has_key = false;
  bool is_null = false;  ///< The expression gives NULL.
};

/// The ids of all records, in order. `schemas` are the logs of the registry's topic. It works in a
/// world of its own, so it changes nothing in the caller's. Errors: kInvalid if the expression is
/// wrong, or fails for a record.
Result<std::vector<RecordId>> identify(const Expectation& expectation,
                                       std::span<const PlacedBatch> batches,
                                       std::span<const Ledger* const> schemas);
/// The same for the rows of a sink, each of which is a value.
Result<std::vector<RecordId>> identify_rows(const Expectation& sink,
                                            std::span<const std::string> rows);

}  // namespace taffrail::sim::outside
