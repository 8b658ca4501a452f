#include "sim/explore/explain.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "sim/explore/explain_causes.h"
#include "sim/explore/explain_rank.h"

namespace taffrail::sim {
namespace {

using LineRole = ExplanationLine::Role;

constexpr int kFaultLinesMax = 4;
constexpr size_t kWaitLinesMax = 3;
constexpr size_t kFactLinesMax = 3;
constexpr size_t kUnusualLinesMax = 4;
constexpr size_t kCandidatesMax = 2000;
// Equal notes of several machines share a line if they are this close together.
constexpr Duration kFoldedWithin = 100_ms;

bool is_fault_note(const RecordedNote& note) {
  return note.kind.starts_with("world.") && note.kind != "world.warning";
}

// The kind of note that ends what this one begins. Such a note has no line of its own.
std::string_view ending_of(std::string_view kind) {
  if (kind == "world.kill" || kind == "world.power_cut" || kind == "world.stop")
    return "world.start";
  return kind == "world.pause" ? "world.resume" : "";
}

/// Turns notes into lines, of which there are at most `space`.
class NoteChooser {
 public:
  NoteChooser(const Recording& recording, const Violation& violation, const NoteRanking& ranking,
              size_t space)
      : recording_(recording), violation_(violation), ranking_(ranking), space_(space) {}

  /// Gives the note a line unless it has one. Returns whether more lines fit.
  bool show(size_t index);
  /// Adds up to `count` notes by their rank. Each choice lowers the points of similar notes.
  void choose_ranked(size_t count, bool only_in_window);
  /// Adds steps that have something to do with the violation, and that no run in `usual` takes.
  void choose_unusual(const std::set<std::string>& usual);
  const std::vector<ExplanationLine>& lines() const { return lines_; }

 private:
  using Candidates = std::vector<std::pair<int, size_t>>;
  bool repeats_fact(const RecordedNote& note) const;
  int similarity(const RecordedNote& note) const;
  void choose_among(Candidates candidates, size_t count);
  void add_line(size_t index);
  std::string ending(size_t index) const;

  const Recording& recording_;
  const Violation& violation_;
  const NoteRanking& ranking_;
  const size_t space_;
  std::vector<ExplanationLine> lines_;
  std::set<size_t> shown_;  ///< Also the notes that were folded into a line.
};

bool NoteChooser::repeats_fact(const RecordedNote& note) const {
  return note.kind.starts_with("client.") &&
         std::ranges::any_of(violation_.facts, [&](const Violation::Fact& fact) {
           return fact.at == note.at && fact.witness == author_of(recording_, note);
         });
}

bool NoteChooser::show(size_t index) {
  const bool is_excess_fault =
      is_fault_note(recording_.notes[index]) &&
      std::ranges::count(lines_, LineRole::kFault, &ExplanationLine::role) >= kFaultLinesMax;
  if (lines_.size() < space_ && !shown_.contains(index) && !is_excess_fault) add_line(index);
  return lines_.size() < space_;
}

void NoteChooser::choose_ranked(size_t count, bool only_in_window) {
  count = std::min(count, space_ - lines_.size());
  if (count == 0) return;
  Candidates candidates;
  for (size_t i = 0; i < ranking_.end(); ++i) {
    const RecordedNote& note = recording_.notes[i];
    if (repeats_fact(note) || (only_in_window && !ranking_.is_in_window(note.at))) continue;
    if (!is_fault_note(note) && (ranking_.relevance(note) > 0 || !ranking_.has_subjects()))
      candidates.emplace_back(ranking_.points(i), i);
  }
  choose_among(std::move(candidates), count);
}

void NoteChooser::choose_unusual(const std::set<std::string>& usual) {
  std::map<std::string, std::pair<int, size_t>> best;
  for (size_t i = 0; i < ranking_.end() && !usual.empty(); ++i) {
    const RecordedNote& note = recording_.notes[i];
    if (is_fault_note(note) || repeats_fact(note) ||
        (ranking_.relevance(note) == 0 && ranking_.has_subjects()))
      continue;
    if (const std::string shape = shape_of(note); !usual.contains(shape))
      best[shape] = std::max(best[shape], {ranking_.points(i), i});
  }
  Candidates candidates;
  for (const auto& [shape, candidate] : best) candidates.push_back(candidate);
  choose_among(std::move(candidates), std::min(kUnusualLinesMax, space_ - lines_.size()));
}

int NoteChooser::similarity(const RecordedNote& note) const {
  const std::string_view part = std::string_view(note.kind).substr(0, note.kind.find('.') + 1);
  int points = 0;
  for (const ExplanationLine& line : lines_) {
    const RecordedNote& chosen = recording_.notes[*line.note];
    if (chosen.kind == note.kind)
      points += chosen.node == note.node || chosen.note.text == note.note.text ? 24 : 14;
    else if (chosen.kind.starts_with(part) && chosen.node == note.node &&
             note.note.subjects.size() > 1 && chosen.note.subjects == note.note.subjects)
      points += 14;  // The beginning and the end of one step.
    else if (chosen.kind.starts_with(part))
      points += part == "client." ? 10 : 2;
  }
  return points;
}

void NoteChooser::choose_among(Candidates candidates, size_t count) {
  // Among equals the later note wins.
  std::ranges::sort(candidates, std::greater());
  candidates.resize(std::min(candidates.size(), kCandidatesMax));
  for (; count > 0; --count) {
    std::optional<std::pair<int, size_t>> best;
    for (const auto& [points, index] : candidates) {
      if (best && points <= best->first) break;
      if (shown_.contains(index)) continue;
      const int left = points - similarity(recording_.notes[index]);
      if (!best || left > best->first) best = {left, index};
    }
    if (!best) return;
    add_line(best->second);
  }
}

std::string NoteChooser::ending(size_t index) const {
  const RecordedNote& note = recording_.notes[index];
  const std::string_view kind = ending_of(note.kind);
  if (kind.empty()) return {};
  for (size_t i = index; i < ranking_.end(); ++i)
    if (const RecordedNote& later = recording_.notes[i];
        later.node == note.node && later.kind == kind)
      return fmt::format("; at {} it {}", seconds_text(later.at), later.note.text);
  return {};
}

void NoteChooser::add_line(size_t index) {
  const RecordedNote& note = recording_.notes[index];
  const std::string author = author_of(recording_, note);
  const std::string end = ending(index);
  std::map<std::string, Instant> authors{{author, note.at}};
  std::vector<size_t> repeats;
  for (size_t i = 0; i < ranking_.end(); ++i) {
    const RecordedNote& other = recording_.notes[i];
    if (other.note.text != note.note.text || other.kind != note.kind || shown_.contains(i))
      continue;
    const std::string by = author_of(recording_, other);
    if (by == author) {
      repeats.push_back(i);
    } else if (other.at - note.at <= kFoldedWithin && note.at - other.at <= kFoldedWithin &&
               ending(i) == end) {
      authors.emplace(by, other.at);
      shown_.insert(i);
    }
  }
  ExplanationLine line{is_fault_note(note) ? LineRole::kFault : LineRole::kStep,
                       note.at,
                       {},
                       (authors.size() > 1 ? "each " : "") + note.note.text + end,
                       index};
  std::string other_times;
  for (const auto& [name, at] : authors) {
    append_item(line.who, name, " ");
    if (seconds_text(at) != seconds_text(note.at))
      append_item(other_times, fmt::format("{} at {}", name, seconds_text(at)));
  }
  if (!other_times.empty())
    line.text.insert(line.text.size() - end.size(), " (" + other_times + ")");
  shown_.insert(index);
  if (repeats.size() > 2) {
    line.text += fmt::format(" ({}{} times from {} to {})", authors.size() > 1 ? author + ": " : "",
                             repeats.size(), seconds_text(recording_.notes[repeats.front()].at),
                             seconds_text(recording_.notes[repeats.back()].at));
    shown_.insert(repeats.begin(), repeats.end());
  }
  lines_.push_back(std::move(line));
}

std::vector<ExplanationLine> wait_lines(const NoteRanking& ranking, std::vector<std::string> waits,
                                        Instant at) {
  std::ranges::stable_sort(waits, std::greater(),
                           [&](const std::string& wait) { return ranking.mentions(wait); });
  std::vector<ExplanationLine> lines;
  // Machines that wait for the same thing share a line: "n1 n3: is down".
  for (const std::string& wait : waits) {
    const size_t colon = wait.find(':');
    const auto same = std::ranges::find_if(lines, [&](const ExplanationLine& line) {
      const size_t its_colon = line.text.find(':');
      return colon != std::string::npos && its_colon != std::string::npos &&
             line.text.substr(its_colon) == wait.substr(colon);
    });
    if (same != lines.end())
      same->text.insert(same->text.find(':'), " " + wait.substr(0, colon));
    else if (lines.size() < kWaitLinesMax &&
             (ranking.mentions(wait) || !ranking.mentions(waits.front()) ||
              wait.find(':', colon + 1) == std::string::npos))
      lines.push_back({LineRole::kWait, at, {}, wait});
  }
  return lines;
}

void replace_aliases(std::string& text, const std::map<std::string, std::string>& aliases) {
  for (const auto& [id, name] : aliases)
    for (size_t at = text.find(id); at != std::string::npos; at = text.find(id, at + name.size()))
      text.replace(at, id.size(), name);
}

bool read_range(std::string_view text, Subject& into) {
  const size_t dots = text.find("..");
  return read_number_into(text.substr(0, dots), into.first) &&
         read_number_into(dots == std::string_view::npos ? text : text.substr(dots + 2),
                          into.last) &&
         into.first <= into.last;
}

}  // namespace

std::string_view role_name(ExplanationLine::Role role) {
  constexpr std::string_view kNames[] = {"violation", "fact", "step", "fault", "wait"};
  return kNames[static_cast<size_t>(role)];
}

std::vector<ExplanationLine> explain(const Recording& recording, const Violation& violation,
                                     const ExplainOptions& options) {
  const Instant found =
      violation.at.value_or(recording.notes.empty() ? Instant{} : recording.notes.back().at);
  const NoteRanking ranking(recording, violation, options);
  const NoteLinks links(recording, ranking.end());
  std::vector<std::string> unmet = options.waits;
  const bool is_stuck =
      !unmet.empty() || contains_word("liveness slow slow-start", violation.invariant);
  if (is_stuck)
    for (std::string& start : unfinished_starts(links, violation)) {
      std::erase(unmet, start.substr(0, start.find(':')) + ": does not serve");
      unmet.insert(unmet.begin(), std::move(start));
    }
  const std::vector<ExplanationLine> waits = wait_lines(ranking, std::move(unmet), found);
  const size_t facts = std::min(violation.facts.size(), kFactLinesMax);
  const size_t space = options.lines - std::min(options.lines, 1 + facts + waits.size());

  NoteChooser chooser(recording, violation, ranking, space);
  if (options.window) {
    for (const LinkedNote& note : links.notes())
      if (ranking.is_in_window(note.recorded.at) && links.strikes(note, -1))
        chooser.show(note.index);
    chooser.choose_ranked(space / 2, /*only_in_window=*/true);
  }
  chooser.choose_unusual(options.usual);
  Violation asked("about", {});
  for (const Subject& subject : options.about)
    if (subject.kind.empty())
      asked.text += subject.name + " ";
    else
      asked.subjects.push_back(subject);
  walk_causes(links, options.about.empty() ? violation : asked, is_stuck,
              [&](size_t index) { return chooser.show(index); });
  chooser.choose_ranked(space, /*only_in_window=*/false);

  std::vector<ExplanationLine> lines = chooser.lines();
  std::ranges::sort(lines, {}, &ExplanationLine::note);
  for (ExplanationLine& line : lines)
    line.is_unusual = line.role == LineRole::kStep && !options.usual.empty() &&
                      !options.usual.contains(shape_of(recording.notes[*line.note]));
  for (size_t i = 0; i < facts; ++i) {
    const Violation::Fact& fact = violation.facts[i];
    lines.push_back({LineRole::kFact, fact.at.value_or(found), fact.witness, fact.text});
  }
  std::ranges::stable_sort(lines, {}, &ExplanationLine::at);
  lines.insert(lines.begin(), {LineRole::kViolation, found, {}, violation.line()});
  lines.insert(lines.end(), waits.begin(), waits.end());
  return lines;
}

std::string print_explanation(std::span<const ExplanationLine> lines) {
  size_t width = 0;
  for (const ExplanationLine& line : lines)
    width = std::max(width, std::min<size_t>(line.who.size(), 12));
  std::string out;
  for (const ExplanationLine& line : lines) {
    const char mark = line.role == LineRole::kFact    ? '!'
                      : line.role == LineRole::kFault ? '*'
                      : line.is_unusual               ? '?'
                                                      : ' ';
    const std::string text = printable(line.text);
    if (line.role == LineRole::kViolation)
      out += fmt::format("At {}: {}\n", seconds_text(line.at), text);
    else if (line.role == LineRole::kWait)
      out += fmt::format("  waiting: {}\n", text);
    else
      out += fmt::format("{} {:>7}  {:<{}}  {}\n", mark, seconds_text(line.at), printable(line.who),
                         width, text);
  }
  return out;
}

void resolve_aliases(Recording& recording, Violation* violation) {
  std::map<std::string, std::string> aliases;
  for (RecordedNote& note : recording.notes)
    for (const auto& [id, name] : note.note.aliases)
      if (!id.empty()) aliases.emplace(id, name);
  for (RecordedNote& note : recording.notes) {
    replace_aliases(note.note.text, aliases);
    for (Subject& subject : note.note.subjects) replace_aliases(subject.name, aliases);
  }
  if (violation == nullptr) return;
  replace_aliases(violation->text, aliases);
  replace_aliases(violation->place, aliases);
  for (Subject& subject : violation->subjects) replace_aliases(subject.name, aliases);
  for (Violation::Fact& fact : violation->facts) replace_aliases(fact.text, aliases);
}

Violation violation_of_dead_run(const Recording& recording, std::string_view name,
                                std::string text) {
  Violation violation(name, std::move(text));
  if (recording.notes.empty()) return violation;
  const RecordedNote& last = recording.notes.back();
  violation.at = last.at;
  if (last.node >= 0) {
    const std::string in_fiber = last.fiber.empty() ? "" : " in the fiber " + last.fiber;
    violation.facts.push_back(
        {recording.machines[static_cast<size_t>(last.node)],
         (last.kind == "world.check" ? "fails the CHECK" : "makes the last note of the run") +
             in_fiber,
         {}});
  }
  // If the fiber has made no note, the last notes of its machine have to do.
  for (const bool same_fiber : {true, false}) {
    constexpr int kNotesTaken = 2;
    int taken = 0;
    for (size_t i = recording.notes.size(); i-- > 0 && taken < kNotesTaken;) {
      const RecordedNote& note = recording.notes[i];
      if ((last.node >= 0 && note.node != last.node) || note.note.subjects.empty()) continue;
      if (same_fiber && (note.fiber != last.fiber || note.shard != last.shard)) continue;
      violation.subjects.insert(violation.subjects.end(), note.note.subjects.begin(),
                                note.note.subjects.end());
      ++taken;
    }
    if (taken > 0) break;
  }
  return violation;
}

std::optional<Subject> find_subject(const Recording& recording, std::string_view text) {
  for (const RecordedNote& note : recording.notes)
    for (const Subject& known : note.note.subjects) {
      if (text == known.name) return Subject{{}, known.name};
      Subject subject{known.kind, known.name};
      const std::string whole = subject.text();
      if (text == whole ||
          (text.starts_with(whole + " ") && read_range(text.substr(whole.size() + 1), subject)))
        return subject;
    }
  return std::nullopt;
}

std::string author_of(const Recording& recording, const RecordedNote& note) {
  for (const Subject& subject : note.note.subjects)
    if (subject.kind == "client") return subject.name;
  return note.node < 0 ? "world" : recording.machines[static_cast<size_t>(note.node)];
}

std::string seconds_text(Instant at) {
  return fmt::format("{}.{:03}s", at.ns / 1'000'000'000, at.ns / 1'000'000 % 1000);
}

}  // namespace taffrail::sim
