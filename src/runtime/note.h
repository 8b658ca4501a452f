// Notes: the steps that a node takes, named for the simulator. It counts them, aims faults at them,
// and explains a failure by them (the manual's "Notes"). In production nobody listens, and a note
// costs one comparison.
//
//   const NoteKind kNoteTruncate("raft.truncate");  // At namespace scope, beside its use.
//   runtime.note(kNoteTruncate, [&](Note& note) {
//     note.says("truncates {} from entry {}", log, from).about(subject::entries(log, from, last));
//   });
#pragma once

#include <fmt/core.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/subject.h"

namespace taffrail {

/// A named step. It is declared once, as a constant at namespace scope. Scenario files use the
/// name, so a name that was released stays.
class NoteKind {
 public:
  /// `name` is a literal of the form "part.step".
  explicit NoteKind(std::string_view name);
  NoteKind(const NoteKind&) = delete;
  NoteKind& operator=(const NoteKind&) = delete;

  std::string_view name() const { return name_; }
  /// An index for tables. It depends on the order of linking, so no decision may depend on it.
  uint32_t slot() const { return slot_; }

  /// Every kind of this program, sorted by name.
  static const std::vector<const NoteKind*>& all();
  /// Null if there is none.
  static const NoteKind* find(std::string_view name);

 private:
  std::string_view name_;
  uint32_t slot_;
};

/// The description of one step. It is filled in only while a run is recorded, so the code that
/// fills it in must change nothing and draw nothing.
struct Note {
  /// A sentence whose subject is the node, which is left out: "truncates orders-0 from entry 7".
  std::string text;
  std::vector<Subject> subjects;
  /// Numbers for programs, such as the viewer: {"term", 3}. The names are literals.
  std::vector<std::pair<std::string_view, int64_t>> values;
  /// An id and the readable name that replaces it in all notes of the run.
  std::vector<std::pair<std::string, std::string>> aliases;

  template <class... Args>
  Note& says(fmt::format_string<Args...> sentence, Args&&... args) {
    text = fmt::format(sentence, std::forward<Args>(args)...);
    return *this;
  }
  Note& about(Subject subject);
  Note& value(std::string_view name, int64_t number);
  Note& names(std::string id, std::string readable);
};

/// The simulator's side of Runtime::note().
class NoteListener {
 public:
  /// Reports that the step is taken now. Returns the note to fill in, or null if none is recorded.
  virtual Note* on_note(const NoteKind& kind) = 0;

 protected:
  ~NoteListener() = default;
};

}  // namespace taffrail
