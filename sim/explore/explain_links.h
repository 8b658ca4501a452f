// The links from a note to the earlier notes that caused it. A recording does not state them, so
// they are inferred from fibers, subjects, messages and files. This header is not part of the
// library's interface.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/explore/explain_kinds.h"
#include "sim/world/recording.h"

namespace taffrail::sim {

/// A note with its place in the recording.
struct LinkedNote {
  const RecordedNote& recorded;
  size_t index;
  StepEffect effect;

  int32_t node() const { return recorded.node; }
  const std::string& kind() const { return recorded.kind; }
  const std::string& text() const { return recorded.note.text; }
  const std::vector<Subject>& subjects() const { return recorded.note.subjects; }
  std::optional<int64_t> value(std::string_view name) const;
  /// Whether a node or a client made the note, and not the simulator.
  bool is_step() const { return effect >= StepEffect::kRelays; }
  bool changes_state() const { return effect >= StepEffect::kChanges; }
  bool meets(const Subject& subject) const;
  /// Whether a subject has this name, or the sentence holds it.
  bool names(const std::string& name) const;
};

/// Each search reads the notes backwards once, and returns null if it finds nothing.
class NoteLinks {
 public:
  using Test = std::function<bool(const LinkedNote&)>;

  /// Covers the notes before the index `end`. The recording outlives this.
  NoteLinks(const Recording& recording, size_t end);

  const std::vector<LinkedNote>& notes() const { return notes_; }
  /// The last note before the index `end` that passes `test`.
  const LinkedNote* last(size_t end, const Test& test) const;
  /// The direct causes of a note, of which some may be null.
  std::vector<const LinkedNote*> causes(const LinkedNote& note) const;
  /// Whether the note is a fault that struck this machine, its links, or all machines.
  bool strikes(const LinkedNote& fault, int32_t node) const;
  /// The index of a machine, or -1 for any other name.
  int32_t machine(std::string_view name) const;

 private:
  const LinkedNote* input(const LinkedNote& note, const StepInput& rule) const;
  const LinkedNote* earlier_in_fiber(const LinkedNote& note) const;
  const LinkedNote* sender(const LinkedNote& note) const;
  const LinkedNote* restart(const LinkedNote& note) const;
  const LinkedNote* damage(const LinkedNote& note) const;
  const LinkedNote* damaged_write(const LinkedNote& fault) const;
  const LinkedNote* fault_of_leader(const LinkedNote& note) const;

  const Recording& recording_;
  std::vector<LinkedNote> notes_;
};

/// False for a machine and a client, which take steps, and for a file, which many logs share.
bool has_own_state(const Subject& subject);

}  // namespace taffrail::sim
