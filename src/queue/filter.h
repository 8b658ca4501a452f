// taffrail.share.filter: which records a share group takes.
#pragma once

#include <optional>
#include <string_view>

#include "queue/filter_spec.h"
#include "record/records.h"

namespace taffrail::queue {

class Filter {
 public:
  /// A record that would take more work than this passes untested, because one match cannot pause.
  /// For an expression of 100 instructions, that is a key or header of 50 kB.
  static constexpr int64_t kWorkMax = 10 * Regex::kWorkPerTurn;

  explicit Filter(FilterSpec spec) : spec_(std::move(spec)) {}

  /// Whether all of the key matches, or all of the value of the last header with that name. A null
  /// or missing one does not. Adds the cost, in the units of Regex, to `work`.
  bool passes(const RecordView& record, int64_t& work) const;

 private:
  FilterSpec spec_;
};

/// The last header of `record` with that name.
std::optional<RecordHeader> last_header(const RecordView& record, std::string_view name);

}  // namespace taffrail::queue
