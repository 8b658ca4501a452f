// The notes of one run, in the order in which they were made. Recording changes nothing in the run.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/units.h"
#include "runtime/note.h"

namespace taffrail::sim {

struct RecordedNote {
  Instant at{};       ///< World time.
  int32_t node = -1;  ///< The machine, from 0; -1 is the world itself.
  uint32_t shard = 0;
  std::string kind;
  std::string fiber;  ///< Empty outside fibers.
  Note note;
};

struct Recording {
  std::vector<std::string> machines;  ///< Their names: "n1".
  std::deque<RecordedNote> notes;
  /// If set, it is called before a note is added, and before a failed CHECK ends the process. All
  /// notes are complete then, and it may take them out.
  std::function<void()> flush = {};
};

/// A machine that a fault touches or a violation names: "n2".
inline Subject machine_subject(std::string name) { return {"machine", std::move(name)}; }
/// The client that is the subject of the note's sentence, in place of its machine: "writer 1".
inline Subject client_subject(std::string name) { return {"client", std::move(name)}; }

}  // namespace taffrail::sim
