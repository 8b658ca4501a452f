#include "sim/explore/explain_causes.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <utility>

#include "base/text/strings.h"
#include "sim/explore/explain_rank.h"

namespace taffrail::sim {
namespace {

// A note with more subjects is a list of things that have nothing to do with each other.
constexpr size_t kRelatedSubjectsMax = 4;

bool is_number(std::string_view word) {
  return word.find_first_not_of("0123456789") == std::string_view::npos;
}

bool is_part_of_log(const Subject& subject) {
  return subject.kind == "log" || subject.kind == "entries" || subject.kind == "offsets";
}

// The name of a request, an error or a member, as opposed to a word of English or a number.
bool is_identifier(std::string_view word) {
  return word.size() > 4 && word.find_first_not_of("0123456789.") != std::string_view::npos &&
         word.find_first_not_of("abcdefghijklmnopqrstuvwxyz'-.") != std::string_view::npos;
}

bool is_step_of_election(const LinkedNote& note) {
  return contains_word(
      "raft.pre_vote raft.request_vote raft.vote raft.send_vote raft.vote_reply "
      "raft.term raft.role journal.write",
      note.kind());
}

std::string without_digits(std::string text) {
  std::erase_if(text, is_digit);
  return text;
}

class CauseWalk {
 public:
  CauseWalk(const NoteLinks& links, const Violation& violation,
            const std::function<bool(size_t)>& show)
      : links_(links),
        violation_(violation),
        show_(show),
        end_(links.notes().size()),
        text_(violation.text + " " + violation.place) {}

  void run(bool is_stuck);

 private:
  /// What a machine had done before a note. The machine -1 stands for all.
  struct View {
    int32_t node = -1;
    size_t end = 0;
    bool sees(const LinkedNote& note) const { return node < 0 || note.node() == node; }
  };
  using Test = NoteLinks::Test;

  void find_views();
  void find_subjects();
  void add_subject(const Subject& subject);
  void translate(const Subject& subject);
  void add_related(const Subject& subject);
  bool is_about(const LinkedNote& note, const Subject& subject) const;
  bool is_direct(const LinkedNote& note) const;
  bool is_about_election() const {
    return text_.contains("vote") || text_.contains("elect") || text_.contains("no leader") ||
           contains_word("I-R1 I-R4 I-R7", violation_.invariant);
  }
  bool is_in_context(const LinkedNote& note) const;
  bool is_at_witness(const LinkedNote& note) const;
  bool is_news(const LinkedNote& note, size_t repeats) const;

  void show_last_steps(const View& view);
  void show_different_states();
  void show_different_entries(const Subject& entries);
  void show_origins();
  void show_owners();
  void show_wait();
  void show_named_steps();
  void show_surroundings();
  bool show_next_cause();
  bool show_history(size_t repeats);
  bool show_fault();
  bool show_last(const Test& test) { return show(links_.last(end_, test)); }
  /// False if the note is null or was shown before, or if no line is left.
  bool show(const LinkedNote* note);

  const NoteLinks& links_;
  const Violation& violation_;
  const std::function<bool(size_t)>& show_;
  const size_t end_;
  const std::string text_;
  std::vector<View> views_;
  std::set<int32_t> witnesses_;
  std::vector<Subject> subjects_;  ///< Those of the violation, and then the related ones.
  size_t own_subjects_ = 0;
  bool is_above_log_ = false;
  bool is_stuck_ = false;
  std::set<std::string> names_;
  std::set<std::string> logs_;
  std::vector<const LinkedNote*> shown_;
  std::deque<const LinkedNote*> causes_;  ///< Those of the shown notes, in the order of a visit.
  bool has_space_ = true;
};

void CauseWalk::run(bool is_stuck) {
  is_stuck_ = is_stuck;
  find_views();
  find_subjects();
  if (is_stuck) show_wait();
  for (const View& view : views_) show_last_steps(view);
  show_different_states();
  for (const Subject& subject : subjects_)
    if (subject.kind == "entries") show_different_entries(subject);
  show_origins();
  show_owners();
  show_named_steps();
  // The sources take turns, so that one long chain cannot use all lines.
  const auto take_turns = [&](size_t repeats) {
    bool has_more = show_history(repeats);
    has_more |= show_next_cause();
    has_more |= show_last([&](const LinkedNote& note) {
      return note.effect >= StepEffect::kRebuilds && is_at_witness(note) && is_in_context(note) &&
             is_news(note, repeats);
    });
    has_more |= show_next_cause();
    return has_more;
  };
  take_turns(0);
  if (std::ranges::all_of(shown_, &LinkedNote::is_step)) show_fault();
  take_turns(0);
  show_next_cause();
  show_surroundings();
  for (const size_t repeats : {0, 1}) do
      show_fault();
    while (take_turns(repeats));
}

void CauseWalk::find_views() {
  for (const Violation::Fact& fact : violation_.facts) {
    const LinkedNote* last = links_.last(
        end_, [&](const LinkedNote& note) { return !fact.at || note.recorded.at <= *fact.at; });
    views_.push_back({links_.machine(fact.witness), last == nullptr ? 0 : last->index + 1});
  }
  std::ranges::stable_sort(views_, std::greater(), &View::end);
  std::vector<std::string_view> named = split_into_words(text_);
  for (const Subject& subject : violation_.subjects)
    if (subject.kind == "machine") named.push_back(subject.name);
  for (const std::string_view name : named)
    if (const int32_t node = links_.machine(name);
        node >= 0 && std::ranges::count(views_, node, &View::node) == 0)
      views_.push_back({node, end_});
  for (const View& view : views_)
    if (view.node >= 0) witnesses_.insert(view.node);
  if (views_.empty()) views_.push_back({-1, end_});
}

void CauseWalk::add_subject(const Subject& subject) {
  if (!has_own_state(subject) || std::ranges::count(subjects_, subject) > 0) return;
  subjects_.push_back(subject);
  if (!is_number(subject.name)) names_.insert(subject.name);
  if (is_part_of_log(subject)) logs_.insert(subject.name);
}

void CauseWalk::find_subjects() {
  for (const Subject& subject : violation_.subjects) add_subject(subject);
  std::set<Subject> known;
  for (const LinkedNote& note : links_.notes())
    for (const Subject& subject : note.subjects())
      if (has_own_state(subject))
        known.insert({is_part_of_log(subject) ? "log" : subject.kind, subject.name});
  const auto add_named_in = [&](const std::string& text) {
    // The text of a violation of a group also names the partitions that the group reads.
    const bool takes_logs = subjects_.empty();
    for (const Subject& subject : known)
      if ((takes_logs || subject.kind != "log") && !names_.contains(subject.name) &&
          contains_word(text, is_number(subject.name) ? subject.text() : subject.name))
        add_subject(subject);
  };
  add_named_in(text_);
  for (const Subject& subject : std::vector(subjects_)) translate(subject);
  // If the violation names nothing, the last alarm of a witness decides.
  for (size_t i = end_; i-- > 0 && subjects_.empty() && !witnesses_.empty();)
    if (const LinkedNote& note = links_.notes()[i];
        note.effect == StepEffect::kAlarms && is_at_witness(note))
      add_named_in(note.text());
  // A whole log is only the context of a more exact subject.
  const auto is_log = [](const Subject& subject) { return subject.kind == "log"; };
  if (!std::ranges::all_of(subjects_, is_log)) std::erase_if(subjects_, is_log);
  own_subjects_ = subjects_.size();
  is_above_log_ = std::ranges::any_of(subjects_, [](const Subject& subject) {
    return subject.kind == "group" || subject.kind == "producer" ||
           subject.kind == "transactional id";
  });
  for (const Subject& subject : std::vector(subjects_)) add_related(subject);
}

// Only clients know the number of a record or a transaction. Their notes give the servers' names.
void CauseWalk::translate(const Subject& subject) {
  if (links_.last(end_, [&](const LinkedNote& note) {
        return !note.kind().starts_with("client.") && note.meets(subject);
      }) != nullptr)
    return;
  for (const LinkedNote& note : links_.notes())
    if (note.meets(subject))
      for (const Subject& other : note.subjects())
        if (std::ranges::count(subjects_, other.kind, &Subject::kind) == 0) add_subject(other);
}

// The step that made a record names its entry and its producer, and so on.
void CauseWalk::add_related(const Subject& subject) {
  if (subject.is_whole() && !is_number(subject.name)) return;
  for (const LinkedNote& note : links_.notes()) {
    if (note.effect != StepEffect::kChanges || !note.meets(subject) ||
        note.subjects().size() > kRelatedSubjectsMax)
      continue;
    for (const Subject& other : note.subjects())
      if (other.kind != "log" && (is_part_of_log(subject) || !is_part_of_log(other)) &&
          std::ranges::count(subjects_, other.kind, &Subject::kind) == 0)
        add_subject(other);
    return;
  }
}

bool CauseWalk::is_about(const LinkedNote& note, const Subject& subject) const {
  if (!note.is_step() || !note.meets(subject)) return false;
  // The state of a group or a producer is decided before its entries are replicated.
  if (is_above_log_ && contains_word("raft.accept raft.ack raft.commit", note.kind())) return false;
  // A producer or a queue also has state in other partitions.
  const bool is_of_partition =
      note.kind().starts_with("partition.") || note.kind().starts_with("queue.");
  return !is_of_partition || logs_.empty() ||
         std::ranges::any_of(logs_, [&](const std::string& log) { return note.names(log); });
}

bool CauseWalk::is_direct(const LinkedNote& note) const {
  return std::ranges::any_of(subjects_,
                             [&](const Subject& subject) { return is_about(note, subject); });
}

bool CauseWalk::is_in_context(const LinkedNote& note) const {
  return is_direct(note) ||
         std::ranges::any_of(names_, [&](const std::string& name) { return note.names(name); });
}

bool CauseWalk::is_at_witness(const LinkedNote& note) const {
  return witnesses_.empty() || witnesses_.contains(note.node());
}

// Whether at most `repeats` steps of its kind are shown, and none with its sentence.
bool CauseWalk::is_news(const LinkedNote& note, size_t repeats) const {
  size_t alike = 0;
  for (const LinkedNote* shown : shown_) {
    if (shown->kind() != note.kind()) continue;
    if (shown->text() == note.text()) return false;
    ++alike;
  }
  return alike <= repeats;
}

void CauseWalk::show_last_steps(const View& view) {
  // A client or a checker has learned its fact from a machine, which thereby becomes a witness.
  const auto show_last_seen = [&](const Test& test) {
    const LinkedNote* found = links_.last(view.end, [&](const LinkedNote& note) {
      return view.sees(note) && !note.kind().starts_with("client.") && test(note);
    });
    if (found != nullptr && found->node() >= 0 && !subjects_.empty())
      witnesses_.insert(found->node());
    show(found);
  };
  const bool has_machine = std::ranges::any_of(
      views_, [&](const View& other) { return other.node >= 0 && other.end == view.end; });
  if (view.node < 0 && has_machine) return;
  const std::span own(subjects_.data(), own_subjects_);
  for (const Subject& subject : own)
    show_last_seen(
        [&](const LinkedNote& note) { return note.changes_state() && is_about(note, subject); });
  show_last_seen([&](const LinkedNote& note) {
    // A step that sets off a checker counts, however ordinary it is.
    const bool sets_off = view.node >= 0 && note.is_step() && note.recorded.at == violation_.at;
    return (note.effect >= StepEffect::kReports || sets_off) &&
           (own.empty() || std::ranges::any_of(own, [&](const Subject& subject) {
              return is_about(note, subject);
            }));
  });
}

void CauseWalk::show_different_states() {
  std::map<std::pair<std::string, std::vector<Subject>>, const LinkedNote*> first;
  for (const LinkedNote& note : links_.notes()) {
    if (!is_determined_by_log(note.kind()) || !is_in_context(note)) continue;
    // One entry may make a note for each of several producers, but a snapshot lists them all.
    std::vector<Subject> place = note.subjects();
    if (note.kind() != "partition.expire_producer")
      std::erase_if(place, [](const Subject& subject) { return subject.kind != "entries"; });
    const LinkedNote* other = first.try_emplace({note.kind(), place}, &note).first->second;
    if (other->node() == note.node() || other->text() == note.text()) continue;
    show(other);
    show(&note);
    return;
  }
}

// If two leaders have made an entry, their logs differ from the first entry of the later term on.
void CauseWalk::show_different_entries(const Subject& entries) {
  const auto maker = [&](size_t end, const Subject& made) {
    return links_.last(end, [&](const LinkedNote& note) {
      return contains_word("raft.propose raft.open_term", note.kind()) && note.meets(made);
    });
  };
  const Subject entry = subject::entries(entries.name, entries.first, entries.first);
  const LinkedNote* later = maker(end_, entry);
  const LinkedNote* earlier = later == nullptr ? nullptr : maker(later->index, entry);
  if (earlier == nullptr) return;
  const LinkedNote* term = links_.last(later->index + 1, [&](const LinkedNote& note) {
    return (note.node() == later->node() || note.node() == earlier->node()) &&
           note.kind() == "raft.open_term" && note.names(entry.name) && !note.subjects().empty();
  });
  if (term == nullptr) return;
  show(term);
  show_last([&](const LinkedNote& note) {
    return &note != term && contains_word("raft.propose raft.open_term", note.kind()) &&
           note.meets(term->subjects().front());
  });
}

// The step that made a record or an entry says what it holds.
void CauseWalk::show_origins() {
  for (const Subject& subject : std::span(subjects_.data(), own_subjects_)) {
    const auto origin = std::ranges::find_if(links_.notes(), [&](const LinkedNote& note) {
      return note.effect == StepEffect::kChanges && is_about(note, subject);
    });
    if (!subject.is_whole() && origin != links_.notes().end()) show(&*origin);
  }
}

// A state is often lost or stale because its owner has changed, or because of the orders for it.
void CauseWalk::show_owners() {
  size_t left = 2;
  for (const LinkedNote* step : std::vector(shown_)) {
    const std::string_view part = std::string_view(step->kind()).substr(0, step->kind().find('.'));
    if (left == 0 || !contains_word("group offset txn queue", part)) continue;
    const Test takes_over = [&](const LinkedNote& note) {
      if (part == "queue") return note.kind() == "queue.lead" && is_in_context(note);
      return note.kind() == "coordinator.load" &&
             note.text().contains("transactional id") == (part == "txn");
    };
    const LinkedNote* last = links_.last(is_stuck_ ? end_ : step->index, takes_over);
    if (last != nullptr && links_.last(last->index, takes_over) != nullptr && show(last)) --left;
  }
  for (const Subject& subject : std::span(subjects_.data(), own_subjects_)) {
    if (subject.kind != "producer" || subject.is_whole()) continue;
    for (const char* kind : {"txn.ongoing", "txn.prepare"})
      show_last([&](const LinkedNote& note) { return note.kind() == kind && note.meets(subject); });
  }
  if (is_stuck_ || text_.contains("move") || text_.contains("members"))
    for (const size_t repeats : {0, 1, 2})
      show_last([&](const LinkedNote& note) {
        return note.kind() == "controller.decide" && is_news(note, repeats) &&
               std::ranges::any_of(
                   logs_, [&](const std::string& log) { return contains_word(note.text(), log); });
      });
}

// A wait is explained by the step at which it began, and by the last attempts to end it.
void CauseWalk::show_wait() {
  const auto is_alarm = [&](const LinkedNote& note) {
    return note.effect == StepEffect::kAlarms && is_at_witness(note) &&
           (names_.empty() || is_in_context(note));
  };
  if (const LinkedNote* alarm = links_.last(end_, is_alarm))
    show(&*std::ranges::find_if(links_.notes(), [&](const LinkedNote& note) {
      return note.node() == alarm->node() && is_alarm(note) &&
             without_digits(note.text()) == without_digits(alarm->text());
    }));
  for (const int32_t node : witnesses_) {
    show_last([&](const LinkedNote& note) { return links_.strikes(note, node); });
    show_last([&](const LinkedNote& note) {
      return note.value("to") == node + 1 && is_in_context(note);
    });
    show_last([&](const LinkedNote& note) {
      return note.node() == node && note.value("from") && is_in_context(note);
    });
  }
}

// The violation may name a member, a request, an error, or a part such as the balancer.
void CauseWalk::show_named_steps() {
  size_t left = 2;
  for (const std::string_view word : split_into_words(text_))
    if (left > 0 && is_identifier(word) && !names_.contains(std::string(word)) &&
        show_last([&](const LinkedNote& note) {
          return note.is_step() && contains_word(note.text(), word) && is_at_witness(note) &&
                 (names_.empty() || is_in_context(note)) && is_news(note, 0);
        }))
      --left;
  std::string title = violation_.invariant + " " + violation_.title;
  std::ranges::replace(title, '-', ' ');
  show_last([&](const LinkedNote& note) {
    const size_t dot = note.kind().find('.');
    return note.effect >= StepEffect::kReports &&
           (contains_word(title, note.kind().substr(0, dot)) ||
            (contains_word(title, note.kind().substr(dot + 1)) && is_at_witness(note))) &&
           (names_.empty() || is_in_context(note)) && is_news(note, 0);
  });
}

// The last change of a log's leader, and of its owner. The first of each is no change.
void CauseWalk::show_surroundings() {
  const auto show_change = [&](std::string_view kind, const std::string& name) {
    const Test test = [&](const LinkedNote& note) {
      return note.kind() == kind &&
             (std::ranges::count(note.subjects(), name, &Subject::name) > 0 ||
              std::ranges::count(split_into_words(note.text()), name) > 0);
    };
    const LinkedNote* last = links_.last(end_, test);
    if (last != nullptr && links_.last(last->index, test) != nullptr) show(last);
  };
  for (const std::string& log : logs_) {
    if (const size_t dash = log.rfind('-'); dash != std::string::npos)
      show_change("controller.decide", log.substr(0, dash));
    show_change("raft.open_term", log);
  }
}

bool CauseWalk::show_next_cause() {
  while (!causes_.empty()) {
    const LinkedNote* cause = causes_.front();
    causes_.pop_front();
    if ((!cause->is_step() || is_news(*cause, 1)) && show(cause)) return true;
  }
  return false;
}

// The violation's own subjects come first, and a witness comes before the other machines.
bool CauseWalk::show_history(size_t repeats) {
  const auto changes = [&](const LinkedNote& note, const Subject& subject) {
    return note.changes_state() && is_about(note, subject) && is_news(note, repeats);
  };
  for (const Subject& subject : subjects_)
    if (show_last([&](const LinkedNote& note) {
          return is_at_witness(note) && changes(note, subject);
        }) ||
        show_last([&](const LinkedNote& note) { return changes(note, subject); }))
      return true;
  return false;
}

// The last fault that struck a witness, or else a machine before its shown step, or else any.
bool CauseWalk::show_fault() {
  // Machines that take the same step share its line.
  std::map<int32_t, size_t> ends;
  for (const LinkedNote& note : links_.notes())
    if (note.is_step() && std::ranges::count(shown_, note.text(), &LinkedNote::text) > 0)
      ends[note.node()] = note.index;
  const auto show_strike = [&](const std::map<int32_t, size_t>& victims) {
    return show_last([&](const LinkedNote& fault) {
      return std::ranges::any_of(victims,
                                 [&](const auto& victim) {
                                   return fault.index < victim.second &&
                                          links_.strikes(fault, victim.first);
                                 }) &&
             is_news(fault, 1);
    });
  };
  std::map<int32_t, size_t> witnesses;
  for (const int32_t node : witnesses_) witnesses[node] = end_;
  return show_strike(witnesses) || show_strike(ends) || show_strike({{-1, end_}});
}

bool CauseWalk::show(const LinkedNote* note) {
  if (!has_space_ || note == nullptr || std::ranges::count(shown_, note) > 0) return false;
  // One line stands for an election, unless the violation is about one.
  if (is_step_of_election(*note) && !is_about_election() &&
      std::ranges::any_of(shown_,
                          [](const LinkedNote* other) { return is_step_of_election(*other); }))
    return false;
  shown_.push_back(note);
  has_space_ = show_(note->index);
  std::vector<const LinkedNote*> causes = links_.causes(*note);
  std::erase(causes, nullptr);
  // The causes of a loss or an alarm go before those of an ordinary step.
  const bool is_urgent = note->effect >= StepEffect::kRebuilds || !note->is_step();
  causes_.insert(is_urgent ? causes_.begin() : causes_.end(), causes.begin(), causes.end());
  return true;
}

}  // namespace

void walk_causes(const NoteLinks& links, const Violation& violation, bool is_stuck,
                 const std::function<bool(size_t)>& show) {
  CauseWalk(links, violation, show).run(is_stuck);
}

std::vector<std::string> unfinished_starts(const NoteLinks& links, const Violation& violation) {
  // The steps of a start in their order, each with the condition that the server then waits for.
  constexpr std::pair<std::string_view, std::string_view> kStages[] = {
      {"node.start", "recovered its disk and found its cluster"},
      {"controller.open", "registered and caught up with the metadata"},
      {"node.register", "opened its replicas and listeners"}};
  std::vector<std::string> lines;
  for (const Subject& server : std::set(violation.subjects.begin(), violation.subjects.end())) {
    if (server.kind != "machine") continue;
    const int32_t node = links.machine(server.name);
    const LinkedNote* last = links.last(links.notes().size(), [&](const LinkedNote& note) {
      return note.node() == node &&
             (contains_word("node.serve world.kill world.power_cut world.stop", note.kind()) ||
              std::ranges::any_of(kStages,
                                  [&](const auto& stage) { return stage.first == note.kind(); }));
    });
    for (const auto& [kind, condition] : kStages)
      if (last != nullptr && last->kind() == kind)
        lines.push_back(fmt::format("{}: has not {}; in the last step of its start, at {}, it {}",
                                    server.name, condition, seconds_text(last->recorded.at),
                                    last->text()));
  }
  return lines;
}

}  // namespace taffrail::sim
