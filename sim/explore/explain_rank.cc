#include "sim/explore/explain_rank.h"

#include <algorithm>
#include <bit>

#include "base/text/strings.h"
#include "sim/explore/explain_kinds.h"

namespace taffrail::sim {
namespace {

// The points for a shared subject. A subject that many notes share is worth less (add_lead).
constexpr int kSeedPoints = 100;      // The entry, record or transaction of the violation.
constexpr int kSameThingPoints = 90;  // The same record by its entry, or the other way round.
constexpr int kWholePoints = 80;      // The roles and members of its log; its group.
constexpr int kNeighbourPoints = 70;  // Its producer, its file.
constexpr int kSameNamePoints = 35;   // Other entries of its log.
// The other points.
constexpr int kWitnessPoints = 18;
constexpr int kRarityPoints = 56;
constexpr int kNearPoints = 48;
constexpr int kBetweenFactsPoints = 22;
constexpr int kAfterFaultPoints = 10;
constexpr int kAfterRestartPoints = 22;
constexpr int kBeforeFaultsPoints = -15;
constexpr int kBeforeFactPoints = 25;
constexpr int kOtherLogPoints = -30;
constexpr int kWindowPoints = 50;

constexpr size_t kFewSubjects = 5;

int doublings(uint64_t count) { return static_cast<int>(std::bit_width(count >> 1)); }

uint64_t width_of(const Subject& subject) {
  return static_cast<uint64_t>(subject.last) - static_cast<uint64_t>(subject.first);
}

bool is_numeric(std::string_view name) { return std::ranges::all_of(name, is_digit); }
bool is_actor(const Subject& subject) {
  return subject.kind == "machine" || subject.kind == "client";
}
// A number names one record, producer or transaction, even without a range.
bool is_narrow(const Subject& subject) { return !subject.is_whole() || is_numeric(subject.name); }

bool matches(const Subject& lead, const Subject& subject) {
  return lead.first <= subject.last && subject.first <= lead.last && lead.name == subject.name &&
         (lead.kind.empty() || lead.kind == subject.kind);
}

bool is_strike(const RecordedNote& note) {
  return note.kind.starts_with("world.") && note.kind != "world.warning" &&
         note.kind != "world.start" && note.kind != "world.heal" &&
         note.kind != "world.fault_end" && note.kind != "world.check";
}

}  // namespace

std::string shape_of(const RecordedNote& note) {
  constexpr size_t kIdLength = 22;
  std::string shape = note.kind;
  // A long list is rare by chance.
  if (note.note.subjects.size() > kFewSubjects) return shape;
  for (const std::string_view word : split_into_words(note.note.text))
    if (word.size() < kIdLength && std::ranges::none_of(word, is_digit))
      append_item(shape, word, " ");
  return shape;
}

bool contains_word(std::string_view text, std::string_view word) {
  const auto is_in_name = [&](size_t at) {
    return at < text.size() && is_alphanumeric(text[at], "_-");
  };
  if (word.empty()) return false;
  for (size_t at = text.find(word); at != std::string_view::npos; at = text.find(word, at + 1))
    if ((at == 0 || !is_in_name(at - 1)) && !is_in_name(at + word.size())) return true;
  return false;
}

NoteRanking::NoteRanking(const Recording& recording, const Violation& violation,
                         const ExplainOptions& options)
    : recording_(recording), window_(options.window) {
  find_moments(violation);
  for (const Violation::Fact& fact : violation.facts) witnesses_.insert(fact.witness);
  for (const Subject& subject : violation.subjects)
    if (is_actor(subject)) witnesses_.insert(subject.name);
  for (const std::string& machine : recording.machines)
    if (contains_word(violation.text, machine)) witnesses_.insert(machine);
  if (!options.about.empty())
    moments_.clear();
  else if (violation.facts.empty())
    add_last_fault();
  for (const Subject& seed : find_seeds(violation, options)) {
    if (!is_numeric(seed.name)) {
      names_.insert(seed.name);
      if (seed.kind != "file") named_kinds_.insert(seed.kind);
    }
    add_lead(seed, is_narrow(seed) ? kSeedPoints : kWholePoints, -1);
    if (!is_narrow(seed)) continue;
    narrow_.push_back(seed);
    add_neighbours(seed);
  }
  count_kinds();
  for (const Violation::Fact& fact : violation.facts)
    if (options.about.empty())
      favour_steps_before(fact.witness, fact.at.value_or(violation.at.value_or(Instant::never())));
}

// The last steps that concern a witness led to what it saw, however common such steps are.
void NoteRanking::favour_steps_before(const std::string& witness, Instant at) {
  int left = 2;
  for (size_t i = end_; i-- > 0 && left > 0;) {
    const RecordedNote& note = recording_.notes[i];
    if (note.at > at || note.kind.starts_with("client.") || relevance(note) <= kSameNamePoints)
      continue;
    if (author_of(recording_, note) != witness && !contains_word(note.note.text, witness)) continue;
    own_points_[i] += kBeforeFactPoints;
    --left;
  }
}

void NoteRanking::find_moments(const Violation& violation) {
  const Instant found =
      violation.at.value_or(recording_.notes.empty() ? Instant{} : recording_.notes.back().at);
  for (const Violation::Fact& fact : violation.facts)
    moments_.emplace_back(fact.at.value_or(found), kNearPoints);
  // A checker may run long after the event, so its own time counts only for lack of two facts.
  if (moments_.size() < 2)
    moments_.emplace_back(found, moments_.empty() ? kNearPoints : kNearPoints / 2);
  std::ranges::sort(moments_);
  end_ = static_cast<size_t>(
      std::ranges::upper_bound(recording_.notes, moments_.back().first, {}, &RecordedNote::at) -
      recording_.notes.begin());
}

// A state that was found late, such as a lack of progress, often dates from the last fault.
void NoteRanking::add_last_fault() {
  for (size_t i = end_; i-- > 0;) {
    const RecordedNote& note = recording_.notes[i];
    if (!is_strike(note) || (!witnesses_.empty() && !touches_witness(note))) continue;
    moments_.emplace(moments_.begin(), note.at, kNearPoints * 3 / 4);
    return;
  }
}

// The subjects of the violation, and every subject of the run that its text names.
std::vector<Subject> NoteRanking::find_seeds(const Violation& violation,
                                             const ExplainOptions& options) {
  if (!options.about.empty()) return options.about;
  std::set<Subject> seeds;
  for (const Subject& subject : violation.subjects)
    if (!is_actor(subject)) seeds.insert(subject);
  std::map<std::string_view, const Subject*> known;
  for (const RecordedNote& note : recording_.notes)
    for (const Subject& subject : note.note.subjects)
      if (subject.is_whole() && !is_actor(subject) && !is_numeric(subject.name))
        known.emplace(subject.name, &subject);
  for (const auto& [name, subject] : known)
    if (contains_word(violation.text, name) || contains_word(violation.place, name))
      seeds.insert(*subject);
  if (!seeds.empty()) return {seeds.begin(), seeds.end()};
  // For lack of better, the last warning of a witness that names a subject decides.
  for (size_t i = end_; i-- > 0 && seeds.empty();)
    if (const RecordedNote& note = recording_.notes[i];
        note.kind == "world.warning" && touches_witness(note))
      for (const auto& [name, subject] : known)
        if (contains_word(note.note.text, name)) seeds.insert(*subject);
  return {seeds.begin(), seeds.end()};
}

void NoteRanking::add_lead(const Subject& subject, int points, int32_t node) {
  std::vector<Lead>& leads = leads_[subject.name];
  if (std::ranges::any_of(leads, [&](const Lead& known) {
        return known.subject == subject && (known.node < 0 || known.node == node);
      }))
    return;
  uint64_t sharing = 0;
  for (size_t i = 0; i < end_; ++i)
    for (const Subject& its : recording_.notes[i].note.subjects)
      sharing += matches(subject, its) ? 1 : 0;
  leads.push_back({subject, points - 3 * doublings(sharing), node});
}

// A note of a hundred entries says little about each, so only the narrowest links are followed.
void NoteRanking::add_neighbours(const Subject& seed) {
  struct Links {
    uint64_t width = UINT64_MAX;
    std::set<std::pair<Subject, int32_t>> found;
  };
  std::map<std::string, Links> by_kind;
  for (size_t i = 0; i < end_; ++i) {
    const RecordedNote& note = recording_.notes[i];
    const auto link = std::ranges::find_if(note.note.subjects,
                                           [&](const Subject& its) { return matches(seed, its); });
    if (link == note.note.subjects.end()) continue;
    for (const Subject& other : note.note.subjects) {
      if (other.kind == link->kind || is_actor(other)) continue;
      Links& links = by_kind[other.kind];
      // The note may be about several logs. Those of other names merely share its write.
      if (other.name != seed.name &&
          std::ranges::count(note.note.subjects, other.kind, &Subject::kind) > 1 &&
          other.kind != "file")
        continue;
      if (width_of(*link) < links.width) links = {width_of(*link), {}};
      if (width_of(*link) == links.width)
        links.found.emplace(other, other.kind == "file" ? note.node : -1);
    }
  }
  constexpr size_t kLinksMax = 6;
  for (const auto& [kind, links] : by_kind) {
    size_t taken = 0;
    for (const auto& [other, node] : links.found) {
      if (++taken > kLinksMax) break;
      const bool same = !other.is_whole() && kind != "file" && !is_numeric(other.name);
      add_lead(other,
               same                      ? kSameThingPoints
               : other.name == seed.name ? kWholePoints
                                         : kNeighbourPoints,
               node);
    }
  }
}

void NoteRanking::follow(const RecordedNote& note) {
  if (note.note.subjects.size() > kFewSubjects) return;
  const bool is_first = leads_.empty();
  for (const Subject& subject : note.note.subjects)
    if (!is_actor(subject) && (is_narrow(subject) || subject.kind == "file" || is_first))
      add_lead(subject, kNeighbourPoints, subject.kind == "file" ? note.node : -1);
}

void NoteRanking::count_kinds() {
  std::map<std::string_view, uint64_t> kinds;
  std::map<std::string, uint64_t> shapes;
  std::vector<std::pair<const uint64_t*, const uint64_t*>> counts;
  for (size_t i = 0; i < end_; ++i) {
    const RecordedNote& note = recording_.notes[i];
    counts.emplace_back(&++kinds[note.kind], &++shapes[shape_of(note)]);
  }
  // A machine's first start is no fault, and what it does at that start is the same in every run.
  std::map<int32_t, const RecordedNote*> struck;
  const bool has_faults =
      std::any_of(recording_.notes.begin(),
                  recording_.notes.begin() + static_cast<std::ptrdiff_t>(end_), is_strike);
  for (size_t i = 0; i < end_; ++i) {
    const RecordedNote& note = recording_.notes[i];
    if (is_strike(note) || (note.kind == "world.start" && struck.contains(note.node)))
      struck[note.node] = &note;
    int points = std::max(
        kRarityPoints - 2 * doublings(*counts[i].first) - 3 * doublings(*counts[i].second), 0);
    if (const auto last = struck.find(note.node);
        note.node >= 0 && last != struck.end() && note.at - last->second->at < 1_s)
      points += last->second->kind == "world.start" && touches_witness(note) ? kAfterRestartPoints
                                                                             : kAfterFaultPoints;
    if (has_faults && struck.empty()) points += kBeforeFaultsPoints;
    if (note.note.subjects.size() > kFewSubjects)
      points -= 4 * doublings(note.note.subjects.size());
    own_points_.push_back(points);
  }
}

int NoteRanking::relevance(const RecordedNote& note) const {
  int best = 0;
  for (const Subject& subject : note.note.subjects) {
    const auto leads = leads_.find(subject.name);
    if (leads == leads_.end()) continue;
    for (const Lead& lead : leads->second) {
      if (lead.node >= 0 && lead.node != note.node) continue;
      const bool counts_width = !subject.is_whole() && subject.kind != "file";
      if (matches(lead.subject, subject))
        best =
            std::max(best, lead.points -
                               (counts_width ? std::min(4 * doublings(width_of(subject)), 20) : 0));
      else if (!is_numeric(subject.name) || lead.subject.kind == subject.kind)
        best = std::max(best, subject.is_whole() ? kSameNamePoints + 20 : kSameNamePoints);
    }
  }
  // A producer also writes to other logs.
  const auto is_named = [&](const Subject& subject) { return names_.contains(subject.name); };
  const auto is_of_named_kind = [&](const Subject& subject) {
    return named_kinds_.contains(subject.kind);
  };
  if (best > 0 && std::ranges::none_of(note.note.subjects, is_named) &&
      std::ranges::any_of(note.note.subjects, is_of_named_kind))
    return std::max(best + kOtherLogPoints, 1);
  if (best == 0 && note.kind == "world.warning")
    for (const std::string& name : names_)
      if (contains_word(note.note.text, name)) return kSameNamePoints + 20;
  return best;
}

bool NoteRanking::is_of_seed(const RecordedNote& note) const {
  return std::ranges::any_of(note.note.subjects, [&](const Subject& subject) {
    return std::ranges::any_of(narrow_,
                               [&](const Subject& seed) { return matches(seed, subject); });
  });
}

bool NoteRanking::touches_witness(const RecordedNote& note) const {
  if (note.node >= 0 && witnesses_.contains(recording_.machines[static_cast<size_t>(note.node)]))
    return true;
  return std::ranges::any_of(note.note.subjects, [&](const Subject& subject) {
    return is_actor(subject) && witnesses_.contains(subject.name);
  });
}

int NoteRanking::mentions(std::string_view text) const {
  const auto named = [&](const std::string& name) { return contains_word(text, name); };
  return (std::ranges::any_of(names_, named) ? 2 : 0) +
         (std::ranges::any_of(witnesses_, named) ? 1 : 0);
}

int NoteRanking::nearness(Instant at) const {
  const bool between = moments_.size() > 1 && moments_.front().first <= at;
  int best = between ? kBetweenFactsPoints : 0;
  for (const auto& [moment, points] : moments_) {
    const int away =
        doublings(static_cast<uint64_t>(1 + (at <= moment ? moment - at : at - moment).ms()));
    best = std::max(best, points - away * (at <= moment ? 3 : 4));
  }
  return best + (is_in_window(at) ? kWindowPoints : 0);
}

int NoteRanking::points(size_t index) const {
  const RecordedNote& note = recording_.notes[index];
  const int shared = relevance(note);
  int witness = touches_witness(note) ? kWitnessPoints : 0;
  if (witness == 0 && shared > 0)
    for (const std::string& name : witnesses_)
      if (contains_word(note.note.text, name)) witness = kWitnessPoints / 2;
  return shared + witness + own_points_[index] + nearness(note.at);
}

}  // namespace taffrail::sim
