// Chooses the few notes of a failed run that tell why it failed (the manual's "Notes"). It knows no
// invariant: it begins at the last steps that changed the subjects of the violation, and follows
// their causes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/violation.h"
#include "sim/world/recording.h"

namespace taffrail::sim {

struct ExplanationLine {
  enum class Role : uint8_t {
    kViolation,  ///< The first line.
    kFact,       ///< One of the observations that contradict each other.
    kStep,       ///< A note of a node or a client.
    kFault,
    kWait,  ///< What a machine waits for, in a run that does not end.
  };
  Role role = Role::kStep;
  Instant at{};
  std::string who;  ///< "n1", "n1 n3", "writer 0", "world"; empty for a violation and a wait.
  /// It may hold any bytes of a scenario. printable() makes it safe for a terminal.
  std::string text;
  std::optional<size_t> note = {};  ///< Its index in Recording::notes, if it comes from a note.
  bool is_unusual = false;          ///< None of the similar runs that pass has such a step.
};
/// "violation", "fact", "step", "fault" or "wait".
std::string_view role_name(ExplanationLine::Role role);

struct ExplainOptions {
  std::vector<std::string> waits = {};  ///< RunResult::waits.
  /// If given, they are followed in place of the violation's subjects. An empty kind matches all.
  std::vector<Subject> about = {};
  /// If given, notes between these moments are preferred.
  std::optional<std::pair<Instant, Instant>> window = {};
  /// The shapes of all notes of similar runs that pass; empty if there are no such runs.
  std::set<std::string> usual = {};
  size_t lines = 15;
};

/// What a note says apart from numbers and ids, which differ between any two runs.
std::string shape_of(const RecordedNote& note);

/// The violation, then its facts, steps and faults in the order of time, then the waits. Call
/// resolve_aliases() first.
std::vector<ExplanationLine> explain(const Recording& recording, const Violation& violation,
                                     const ExplainOptions& options = {});
/// One line of text for each. A fact is marked with "!", a fault with "*", and an unusual step with
/// "?".
std::string print_explanation(std::span<const ExplanationLine> lines);

/// Replaces the ids that have an alias (Note::names) in all notes, and in `violation` if given.
void resolve_aliases(Recording& recording, Violation* violation);

/// The violation of a run whose process died, by a failed CHECK or otherwise. Its subjects are
/// those of the last notes of the fiber that ran last.
Violation violation_of_dead_run(const Recording& recording, std::string_view name,
                                std::string text);

/// Reads the form of Subject::text(), "entries orders-0 4..7", or a bare name, which matches
/// subjects of every kind. Empty if no note has a subject of that kind and name.
std::optional<Subject> find_subject(const Recording& recording, std::string_view text);

/// The client or the machine that is the subject of the note's sentence.
std::string author_of(const Recording& recording, const RecordedNote& note);
/// "4.120s".
std::string seconds_text(Instant at);

}  // namespace taffrail::sim
