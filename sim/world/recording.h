// The notes of one run, in the order in which they were made. Recording changes nothing in the run.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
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
};

}  // namespace taffrail::sim
