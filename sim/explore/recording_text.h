// A recorded run as text: JSON for programs, and lines that pass from the process of a run to the
// command that started it.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sim/explore/explain.h"
#include "sim/explore/model.h"

namespace taffrail::sim {

/// `text` as plain text (printable()) in a JSON string, with "<" escaped.
std::string json_string(std::string_view text);

/// One JSON object. Its strings are plain text (printable()), and "<" is escaped, so that it can
/// stand in a page.
///
///   {"machines":["n1"],
///    "explanation":[{"role":"step","at_ns":5,"who":"n1","text":"...","note":0,
///                    "unusual":false}],
///    "notes":[{"at_ns":5,"node":0,"shard":0,"who":"n1","kind":"raft.vote","fiber":"","text":"...",
///      "subjects":[{"kind":"entries","name":"orders-0","first":4,"last":7}],"values":{"term":3}}]}
///
/// "note" is an index of "notes", or null. "node" is an index of "machines", or -1. An open end of
/// a subject's range is left out.
std::string recording_as_json(const Recording& recording,
                              std::span<const ExplanationLine> explanation = {});

/// The array that is "explanation" above.
std::string explanation_as_json(std::span<const ExplanationLine> explanation);

/// Runs `trial`, and passes each note to `write` as a line when the next one begins, or when a
/// CHECK fails. The violation and the waits follow. A process that dies otherwise loses its last
/// note.
RunResult run_and_write_notes(const Trial& trial,
                              const std::function<void(std::string_view)>& write,
                              bool ends_when_overdue = false);

/// What run_and_write_notes() wrote.
class RecordedRun {
 public:
  /// Takes a line without its end. False if it is not one of those lines.
  bool read_line(std::string_view line);

  Recording recording;
  std::optional<Violation> violation;
  std::vector<std::string> waits;

 private:
  /// The notes refer to the names of their values.
  std::shared_ptr<std::set<std::string>> value_names_ = std::make_shared<std::set<std::string>>();
};

}  // namespace taffrail::sim
