// The moments at which `sim replay` prints the state of a run, or stops in a debugger.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/base/session.h"
#include "sim/explore/model.h"

namespace taffrail::cli {

/// Reads "8.5" or "2m" as world time. Errors: kInvalid, with `flag`.
Result<Instant> parse_seconds(std::string_view flag, const std::string& text);

class Moments {
 public:
  /// Takes the values of --state-at and --break-at. Errors: kInvalid, also if no debugger runs.
  Result<> choose(const std::vector<std::string>& states, const std::vector<std::string>& breaks);
  /// For RunOptions::looks. They refer to this object.
  const sim::Looks& looks() const { return looks_; }
  /// Prints the states, or returns them as a field if the output is JSON. Warns of each moment that
  /// the run has not reached.
  Result<Fields> report(Task& task, Out& out) const;

 private:
  sim::Looks looks_;
  std::map<Instant, std::optional<std::string>> seen_;  ///< The text is empty for a break.
};

}  // namespace taffrail::cli
