// How much each note of a recording has to do with a violation, in points. Only explain.cc uses it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/explore/explain.h"

namespace taffrail::sim {

class NoteRanking {
 public:
  /// The recording outlives this.
  NoteRanking(const Recording& recording, const Violation& violation,
              const ExplainOptions& options);

  /// The notes from this index on were made after the last fact, and explain nothing.
  size_t end() const { return end_; }
  /// The points for the subjects that the note shares with the violation; 0 if there are none.
  int relevance(const RecordedNote& note) const;
  /// All points of a note: for its subjects, its machine, its rarity and its time.
  int points(size_t index) const;
  /// Whether the violation names the note's machine, or a machine that is a subject of the note.
  bool touches_witness(const RecordedNote& note) const;
  /// Whether `text` names a subject or a witness of the violation, in points.
  int mentions(std::string_view text) const;
  /// Whether the violation names a record, an entry or the like, and not only a whole log.
  bool has_narrow_subject() const { return !narrow_.empty(); }
  /// Whether the note is about that very record or entry.
  bool is_of_seed(const RecordedNote& note) const;
  bool is_in_window(Instant at) const {
    return window_ && window_->first <= at && at <= window_->second;
  }
  bool has_subjects() const { return !leads_.empty(); }
  /// Makes the narrow subjects of a chosen note count for other notes.
  void follow(const RecordedNote& note);

 private:
  /// A subject that is followed.
  struct Lead {
    Subject subject;
    int points = 0;
    int32_t node = -1;  ///< A file belongs to one machine; -1: any.
  };
  void find_moments(const Violation& violation);
  std::vector<Subject> find_seeds(const Violation& violation, const ExplainOptions& options);
  void add_lead(const Subject& subject, int points, int32_t node);
  void add_neighbours(const Subject& seed);
  void add_last_fault();
  void count_kinds();
  void favour_steps_before(const std::string& witness, Instant at);
  int nearness(Instant at) const;

  const Recording& recording_;
  std::optional<std::pair<Instant, Instant>> window_;
  std::vector<std::pair<Instant, int>> moments_;  ///< The times of the facts, with their points.
  size_t end_ = 0;
  std::vector<Subject> narrow_;
  std::set<std::string> witnesses_;
  std::set<std::string> names_;        ///< The names of the seeds that are no mere numbers.
  std::set<std::string> named_kinds_;  ///< The kinds of those seeds.
  std::map<std::string, std::vector<Lead>> leads_;  ///< By name.
  std::vector<int> own_points_;  ///< By note: the points that do not depend on the violation.
};

/// Whether `word` occurs in `text`, and not as a part of a longer name.
bool contains_word(std::string_view text, std::string_view word);

}  // namespace taffrail::sim
