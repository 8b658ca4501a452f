#include "sim/explore/recording_text.h"

#include <fmt/core.h>

#include <utility>

#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"

namespace taffrail::sim {
namespace {

template <class Items, class Print>
std::string json_list(const Items& items, Print print) {
  return joined(items, ",", print);
}

std::string subject_json(const Subject& subject) {
  return fmt::format(R"({{"kind":{},"name":{}{}{}}})", json_string(subject.kind),
                     json_string(subject.name),
                     subject.first == INT64_MIN ? "" : fmt::format(R"(,"first":{})", subject.first),
                     subject.last == INT64_MAX ? "" : fmt::format(R"(,"last":{})", subject.last));
}

std::string note_json(const Recording& recording, const RecordedNote& note) {
  const auto value = [](const auto& named) {
    return fmt::format("{}:{}", json_string(named.first), named.second);
  };
  return fmt::format(
      R"({{"at_ns":{},"node":{},"shard":{},"who":{},"kind":{},"fiber":{},"text":{},"subjects":[{}],"values":{{{}}}}})",
      note.at.ns, note.node, note.shard, json_string(author_of(recording, note)),
      json_string(note.kind), json_string(note.fiber), json_string(note.note.text),
      json_list(note.note.subjects, subject_json), json_list(note.note.values, value));
}

std::string line_json(const ExplanationLine& line) {
  return fmt::format(R"({{"role":"{}","at_ns":{},"who":{},"text":{},"note":{},"unusual":{}}})",
                     role_name(line.role), line.at.ns, json_string(line.who),
                     json_string(line.text), line.note ? std::to_string(*line.note) : "null",
                     line.is_unusual);
}

// A line is a tag and fields, each after a tab. A field escapes tabs, line ends and backslashes.
class FieldWriter {
 public:
  explicit FieldWriter(std::string_view tag) : line_(tag) {}
  FieldWriter& text(std::string_view field) {
    line_ += '\t';
    for (const char c : field) {
      if (c == '\t' || c == '\n' || c == '\\') line_ += '\\';
      line_ += c == '\t' ? 't' : c == '\n' ? 'n' : c;
    }
    return *this;
  }
  FieldWriter& number(int64_t field) { return text(std::to_string(field)); }
  FieldWriter& time(std::optional<Instant> at) { return number(at ? at->ns : -1); }
  FieldWriter& subjects(const std::vector<Subject>& all) {
    number(std::ssize(all));
    for (const Subject& one : all) text(one.kind).text(one.name).number(one.first).number(one.last);
    return *this;
  }
  std::string finish() { return std::move(line_) + "\t.\n"; }

 private:
  std::string line_;
};

class FieldReader {
 public:
  explicit FieldReader(std::string_view line) : rest_(line) {}
  std::string text() {
    std::string field;
    size_t at = 0;
    for (; at < rest_.size() && rest_[at] != '\t'; ++at) {
      const bool is_escape = rest_[at] == '\\' && at + 1 < rest_.size();
      const char c = rest_[is_escape ? ++at : at];
      field += is_escape && c == 't' ? '\t' : is_escape && c == 'n' ? '\n' : c;
    }
    valid_ = valid_ && at < rest_.size();
    rest_.remove_prefix(std::min(at + 1, rest_.size()));
    return field;
  }
  int64_t number() {
    const std::string digits = text();
    int64_t value = 0;
    valid_ = valid_ && read_number_into(digits, value);
    return value;
  }
  std::optional<Instant> time() {
    const int64_t ns = number();
    return ns < 0 ? std::nullopt : std::optional(Instant{ns});
  }
  /// Reads a count, and calls `read_one` so often.
  template <class Read>
  void list(Read read_one) {
    for (int64_t left = number(); left > 0 && valid_; --left) read_one();
  }
  void subjects(std::vector<Subject>& into) {
    list([&] { into.push_back({text(), text(), number(), number()}); });
  }
  /// False also for a line that was cut short.
  bool is_complete() const { return valid_ && rest_ == "."; }

 private:
  std::string_view rest_;
  bool valid_ = true;
};

std::string note_line(const RecordedNote& note) {
  FieldWriter line("note");
  line.number(note.at.ns).number(note.node).number(note.shard).text(note.kind).text(note.fiber);
  line.text(note.note.text).subjects(note.note.subjects).number(std::ssize(note.note.values));
  for (const auto& [name, value] : note.note.values) line.text(name).number(value);
  line.number(std::ssize(note.note.aliases));
  for (const auto& [id, name] : note.note.aliases) line.text(id).text(name);
  return line.finish();
}

std::string violation_line(const Violation& violation) {
  FieldWriter line("violation");
  line.text(violation.invariant)
      .text(violation.text)
      .text(violation.title)
      .text(violation.place)
      .text(violation.cause);
  line.time(violation.at).subjects(violation.subjects).number(std::ssize(violation.facts));
  for (const Violation::Fact& fact : violation.facts)
    line.text(fact.witness).text(fact.text).time(fact.at);
  return line.finish();
}

Violation read_violation(FieldReader& fields) {
  const std::string invariant = fields.text();
  Violation violation({}, fields.text());
  violation.invariant = invariant;
  violation.title = fields.text();
  violation.place = fields.text();
  violation.cause = fields.text();
  violation.at = fields.time();
  fields.subjects(violation.subjects);
  fields.list([&] { violation.facts.push_back({fields.text(), fields.text(), fields.time()}); });
  return violation;
}

}  // namespace

std::string json_string(std::string_view text) {
  std::string out = "\"";
  for (const char c : printable(text)) {
    if (c == '"' || c == '\\') out += '\\';
    if (c == '<')
      out += "\\u003c";
    else
      out += c;
  }
  return out + '"';
}

std::string explanation_as_json(std::span<const ExplanationLine> explanation) {
  return "[" + json_list(explanation, line_json) + "]";
}

std::string recording_as_json(const Recording& recording,
                              std::span<const ExplanationLine> explanation) {
  return fmt::format(R"({{"machines":[{}],"explanation":{},"notes":[{}]}})",
                     json_list(recording.machines, json_string), explanation_as_json(explanation),
                     json_list(recording.notes, [&](const RecordedNote& note) {
                       return note_json(recording, note);
                     }));
}

RunResult run_and_write_notes(const Trial& trial,
                              const std::function<void(std::string_view)>& write,
                              bool ends_when_overdue) {
  Recording recording;
  size_t machines = 0;
  recording.flush = [&] {
    for (; machines < recording.machines.size(); ++machines)
      write(FieldWriter("machine").text(recording.machines[machines]).finish());
    for (; !recording.notes.empty(); recording.notes.pop_front())
      write(note_line(recording.notes.front()));
  };
  RunResult result = trial.run({.recording = &recording, .ends_when_overdue = ends_when_overdue});
  recording.flush();
  if (result.violation) write(violation_line(*result.violation));
  for (const std::string& wait : result.waits) write(FieldWriter("wait").text(wait).finish());
  return result;
}

bool RecordedRun::read_line(std::string_view line) {
  FieldReader fields(line);
  const std::string tag = fields.text();
  if (tag == "machine" || tag == "wait") {
    std::string text = fields.text();
    if (fields.is_complete())
      (tag == "wait" ? waits : recording.machines).push_back(std::move(text));
    return fields.is_complete();
  }
  if (tag == "violation") {
    Violation read = read_violation(fields);
    if (fields.is_complete()) violation = std::move(read);
    return fields.is_complete();
  }
  if (tag != "note") return false;
  RecordedNote note{Instant{fields.number()},
                    static_cast<int32_t>(fields.number()),
                    static_cast<uint32_t>(fields.number()),
                    fields.text(),
                    fields.text(),
                    {}};
  note.note.text = fields.text();
  fields.subjects(note.note.subjects);
  fields.list([&] {
    const std::string& name = *value_names_->insert(fields.text()).first;
    note.note.value(name, fields.number());
  });
  fields.list([&] {
    std::string id = fields.text();
    note.note.names(std::move(id), fields.text());
  });
  if (!fields.is_complete() || note.node >= std::ssize(recording.machines)) return false;
  recording.notes.push_back(std::move(note));
  return true;
}

}  // namespace taffrail::sim
