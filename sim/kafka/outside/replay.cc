#include "sim/kafka/outside/replay.h"

#include "sim/kafka/outside/course.h"
#include "sim/kafka/outside/run.h"
#include "sim/kafka/time_line.h"

namespace taffrail::sim::outside {
namespace {

constexpr Duration kPageBefore = 2_s;
constexpr Duration kPageLength = 12_s;
constexpr size_t kRoutineNotesMax = 20'000;

/// Passes on the notes that a page needs. All notes of a long run would take hundreds of megabytes.
class NoteFilter {
 public:
  NoteFilter(Recording& target, Instant from) : target_(target), from_(from) {
    source.flush = [this] { flush(); };
  }

  void flush() {
    if (target_.machines.size() != source.machines.size()) target_.machines = source.machines;
    for (; !source.notes.empty(); source.notes.pop_front())
      if (keeps(source.notes.front())) target_.notes.push_back(std::move(source.notes.front()));
    if (target_.flush) target_.flush();
  }

  Recording source;

 private:
  bool keeps(const RecordedNote& note) {
    if (note.kind.starts_with("world.") || note.kind.starts_with("client.")) return true;
    for (const auto& [name, value] : note.note.values)
      if (name == "role") return true;
    bool names_more = false;
    for (const auto& [id, name] : note.note.aliases) names_more |= named_.insert(id).second;
    return names_more ||
           (note.at >= from_ && note.at < from_ + kPageLength && routine_++ < kRoutineNotesMax);
  }

  Recording& target_;
  const Instant from_;
  std::set<std::string> named_;
  size_t routine_ = 0;
};

std::optional<Violation> violation_of_outcome(const Outcome& outcome, Instant end) {
  if (outcome.status != Status::kBroken && outcome.status != Status::kUnended) return std::nullopt;
  Violation violation(outcome.status == Status::kBroken ? "broken-promise" : "unended",
                      outcome.summary);
  violation.at = end;
  violation.cause = outcome.cause;
  return violation;
}

std::vector<ExplanationLine> lines_for_page(const Outcome& outcome, Instant end,
                                            const Recording* recording) {
  using enum ExplanationLine::Role;
  std::vector<ExplanationLine> lines;
  if (outcome.status == Status::kOk) return lines;
  lines.push_back({kViolation, end, "", outcome.summary + "."});
  for (const std::string& sentence : outcome.conclusion) lines[0].text += " " + sentence;
  for (size_t i = 0; outcome.damage.size() > 1 && i < outcome.damage.size(); ++i)
    lines[0].text += fmt::format("{} {} {}", i == 0 ? " The records:" : ";", outcome.damage[i].kind,
                                 outcome.damage[i].id);
  for (const Step& step : outcome.steps) {
    const auto role = step.mark == '*' ? kFault : step.mark == '!' ? kFact : kStep;
    lines.push_back({role, step.at, step.who, step.text});
    for (size_t i = 0; recording != nullptr && i < recording->notes.size(); ++i)
      if (recording->notes[i].at == step.at && recording->notes[i].note.text == step.text)
        lines.back().note = i;
  }
  return lines;
}

class StoredRun final : public JournalTrial {
 public:
  StoredRun(Slice bytes, Journal journal, std::string path)
      : bytes_(std::move(bytes)), journal_(std::move(journal)), path_(std::move(path)) {}

  uint64_t seed() const override { return journal_.spec.seed.value_or(0); }
  std::string replay_command() const override { return "taffrail sim replay " + path_; }
  const std::vector<Fault>& faults() const override { return no_faults_; }
  TrialPtr with_faults(std::vector<Fault>) const override { return nullptr; }
  TrialPtr simpler(size_t) const override { return nullptr; }
  RunResult run(const RunOptions& options) const override { return replay(options).result; }

  std::string print() const override {
    const RunSpec& spec = journal_.spec;
    std::string text = fmt::format("journal of sim {}\nbuild {}\n", spec.is_test ? "test" : "serve",
                                   shown(spec.build));
    if (!spec.command.empty()) text += "command " + shown(spec.command, 1000) + "\n";
    if (spec.seed) text += fmt::format("seed {}\n", *spec.seed);
    for (const InputTopic& input : spec.inputs)
      text += fmt::format("input {}: {} lines\n", input.topic, input.lines.size());
    for (const Expectation& one : spec.expectations)
      text += fmt::format("expect {}={}{}\n", one.topic, promise_name(one.promise),
                          one.id.empty() ? "" : " by " + shown(one.id, 1000));
    for (const std::string& line : spec.faults) text += "fault " + shown(line, 1000) + "\n";
    for (const JournalEntry& entry : journal_.entries)
      if (entry.kind == JournalEntry::Kind::kArm)
        text += "fault " + shown(entry.bytes, 1000) + "\n";
    return text;
  }

  Replay replay(const RunOptions& options) const override {
    Replay replay;
    replay.page_from = options.shown.from != Instant{}
                           ? options.shown.from
                           : std::max(focus(), Instant{} + kBootTime + kPageBefore) - kPageBefore;
    RunOptions filtered = options;
    std::optional<NoteFilter> filter;
    if (options.recording != nullptr)
      filtered.recording = &filter.emplace(*options.recording, replay.page_from).source;
    const auto run = std::make_unique<JournalledRun>(journal_.spec, filtered);
    Stage& stage = run->stage();
    stage.world.set_replay_token(replay_command());
    RunResult& result = replay.result;
    result.violation = play(*run);
    replay.diverged = result.violation.has_value();
    replay.outcome = run->judge();
    if (filter) filter->flush();
    if (!result.violation) result.violation = stage.world.failure();
    if (!result.violation) result.violation = violation_of_outcome(replay.outcome, stage.now());
    if (result.violation) result.all_violations = {*result.violation};
    read_world(stage.world, result);
    for (const RequestPtr& request : stage.story.requests) {
      result.sent += request->aim == Aim::kProduce ? 1 : 0;
      result.acked += request->aim == Aim::kProduce && request->succeeded() ? 1 : 0;
    }
    result.details = {{"requests", static_cast<int64_t>(replay.outcome.requests)},
                      {"restarts", static_cast<int64_t>(replay.outcome.restarts)}};
    if (options.time_line)
      result.time_line = print_time_line(stage.cluster, result.violation, options.shown);
    replay.explanation = lines_for_page(replay.outcome, stage.now(), options.recording);
    if (options.recording != nullptr)
      replay.application = course_as_json(stage.story, replay.outcome);
    return replay;
  }

 private:
  Instant focus() const {
    if (journal_.entries.empty()) return {};
    const JournalEntry& last = journal_.entries.back();
    return journal_.is_whole() ? Instant{static_cast<int64_t>(last.id)}
                               : Instant{} + kBootTime + last.at;
  }

  std::optional<Violation> play(JournalledRun& run) const {
    World& world = run.stage().world;
    for (const JournalEntry& entry : journal_.entries) {
      (void)run.apply(entry);
      run.stage().orders.clear();
      if (entry.kind >= JournalEntry::Kind::kCheckpoint && entry.bytes != world.hash().text())
        return violated("diverged", "at {} the replay has the hash {}, and the journal has {}",
                        seconds_text(world.now()), world.hash().text(), shown(entry.bytes));
    }
    // A CHECK may have ended the live run at any time before its next checkpoint.
    if (!journal_.is_whole()) world.run_due(world.now() + kCheckpointInterval * 2);
    return std::nullopt;
  }

  const Slice bytes_;
  const Journal journal_;
  const std::string path_;
  const std::vector<Fault> no_faults_;
};

}  // namespace

Result<std::shared_ptr<const JournalTrial>> open_journal(std::string_view bytes,
                                                         std::string_view build, std::string path,
                                                         std::vector<std::string>& warnings) {
  const Slice kept(bytes);
  Journal journal = TRY(read_journal(as_text(kept), build));
  if (!journal.is_whole())
    warnings.emplace_back("the journal was cut short, and is replayed to its last whole entry");
  return std::make_shared<StoredRun>(kept, std::move(journal), std::move(path));
}

}  // namespace taffrail::sim::outside
