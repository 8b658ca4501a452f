// What a checker reports when an invariant does not hold.
#pragma once

#include <fmt/core.h>

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/subject.h"
#include "base/units.h"

namespace taffrail {

struct Violation {
  /// `name` is the invariant and, behind a blank, its title if it has one: "I-R4 committed stays".
  Violation(std::string_view name, std::string what);

  std::string invariant;      ///< "I-R4", "lost-write": failures are grouped by it.
  std::string title;          ///< "committed stays"; may be empty.
  std::string text;           ///< What was seen.
  std::string place;          ///< The Raft group, unless the text names it.
  std::optional<Instant> at;  ///< Simulated time; empty where the checker has no clock.
  /// Tells apart failures of one invariant that have different causes: "no leader". May be empty.
  std::string cause;
  /// The entries, records, producers or groups at which an explanation starts.
  std::vector<Subject> subjects;

  /// One of the observations that contradict each other.
  struct Fact {
    std::string witness;        ///< The observer: "n2", "writer 1".
    std::string text;           ///< A sentence whose subject is the witness, which is left out.
    std::optional<Instant> at;  ///< Empty: when the violation was found.
    bool operator==(const Fact&) const = default;
  };
  std::vector<Fact> facts;

  Violation&& about(Subject subject) &&;
  Violation&& seen(std::string witness, std::string fact, std::optional<Instant> when = {}) &&;

  /// "I-R4 committed stays: text (place)".
  std::string line() const;
  bool operator==(const Violation&) const = default;
};

template <class... Args>
Violation violated(std::string_view name, fmt::format_string<Args...> text, Args&&... args) {
  return {name, fmt::format(text, std::forward<Args>(args)...)};
}

/// Empty if there is no violation.
std::string line_of(const std::optional<Violation>& violation);
std::vector<std::string> lines_of(const std::vector<Violation>& violations);

}  // namespace taffrail
