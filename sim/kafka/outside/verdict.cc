// Turns the end of a run into its Outcome.
#include "base/text/strings.h"
#include "sim/kafka/outside/causes.h"
#include "sim/kafka/outside/run.h"

namespace taffrail::sim::outside {
namespace {

constexpr size_t kExplanationLinesMax = 15;

void conclude(Outcome& outcome, Status status, std::string summary, const std::string& advice) {
  outcome.status = status;
  outcome.summary = std::move(summary);
  if (!advice.empty()) outcome.conclusion.push_back(advice);
}

// The lines that the cause has left go to the faults first, and then to the other incidents.
void add_incidents(const Story& story, Outcome& outcome) {
  std::vector<Step>& steps = outcome.steps;
  for (const bool wants_faults : {true, false})
    for (const Step& incident : story.incidents)
      if ((incident.mark == '*') == wants_faults) steps.push_back(incident);
  steps.resize(std::min(steps.size(), kExplanationLinesMax - outcome.conclusion.size()));
  std::ranges::stable_sort(steps, {}, &Step::at);
}

void blame_brokers(const Violation& violation, Instant now, Outcome& outcome) {
  outcome.cause.clear();
  outcome.steps.clear();
  for (const Violation::Fact& fact : violation.facts)
    outcome.steps.push_back(
        {fact.at.value_or(now), '!', shown(fact.witness), shown(fact.text, 300)});
  outcome.conclusion = {shown(violation.line(), 1000)};
  conclude(outcome, Status::kBrokerBug, "the brokers have violated " + violation.invariant,
           "This is a bug in Taffrail, and not in the application. Report it with the journal.");
}

// Among the faults of a seed, one may keep another from striking.
void check_struck(const RunSpec& spec, Outcome& outcome) {
  using enum FaultStatus::State;
  std::vector<FaultStatus> idle = outcome.faults;
  if (spec.is_test) idle.resize(spec.faults.size());
  const size_t settled = std::erase_if(idle, [&](const FaultStatus& one) {
    return one.state == kStruck || (one.state == kCancelled && !spec.is_test);
  });
  if (idle.empty() || (spec.is_test && settled > 0) || outcome.status != Status::kOk) return;
  std::string summary = spec.is_test ? "the fault" : "the fault '" + idle[0].line + "'";
  summary += " never struck";
  if (!idle[0].detail.empty()) summary += ": " + idle[0].detail;
  std::vector<std::string> aims;
  for (const auto& [aim, count] : outcome.behaviour.requests)
    if (aim.contains(':')) aims.push_back(fmt::format("{} ({})", aim, count));
  conclude(outcome, Status::kNotStruck, summary,
           aims.empty() ? "" : "The requests were " + joined_up_to(8, aims) + ".");
}

// A dead letter may have any form, so only the numbers can be compared.
void excuse_dead_letters(Stage& stage, std::span<Comparison> comparisons, Outcome& outcome) {
  const RunSpec& spec = stage.spec;
  const IdCounts& calm = spec.calm->dead_letters;
  const IdCounts& own = outcome.behaviour.dead_letters;
  // Input that is delivered again repeats the letters of the calm runs.
  if (!calm.empty() && Clues(stage).strike_of(Effect::kRefuse) == nullptr) return;
  const auto count = [&](const IdCounts& letters) -> uint64_t {
    return outcome.restarts > 0 ? letters.size() : total_of(letters);
  };
  const uint64_t added = count(own) - std::min(count(own), count(calm));
  // Each start may have repeated a letter whose content varies, such as by a timestamp.
  uint64_t doubtful = 0;
  for (const auto& [letter, times] : calm)
    if (!own.contains(letter)) doubtful += times * outcome.restarts;
  for (Comparison& one : comparisons) {
    if (one.missing.empty() || total_of(one.missing) > added) continue;
    if (total_of(one.missing) + doubtful > added && outcome.status == Status::kOk)
      conclude(outcome, Status::kNoVerdict,
               one.summary() + ", and the further dead letters may be duplicates",
               "Dead letters differ in each run. Use input that causes none without a fault.");
    outcome.remarks.push_back(fmt::format("{}, but {} has {} more than in the calm runs.",
                                          one.summary(), spec.dead_letters,
                                          count_of(added, "dead letter")));
    one.missing = {};
    // A key whose last record is missing ends with an earlier one.
    if (one.expectation->promise == Promise::kLatest) one.unexpected = {};
  }
}

}  // namespace

void JournalledRun::judge_calm_run(const std::vector<Comparison>& comparisons,
                                   Outcome& outcome) const {
  for (const Comparison& one : comparisons) {
    const std::string& topic = one.expectation->topic;
    const bool is_input = traffic_.spared_written.contains(topic) ||
                          std::ranges::count(stage_.spec.inputs, topic, &InputTopic::topic) > 0;
    if (one.found.empty() && one.expectation->is_sink())
      return conclude(outcome, Status::kUnusable, "--sink " + topic + " printed no row",
                      "Check that it reads what the application writes.");
    if (one.found.empty() || (is_input && !traffic_.written.contains(topic)))
      return conclude(outcome, Status::kUnusable, "the application wrote nothing to " + topic,
                      traffic_.written.empty() || traffic_.written.contains(topic)
                          ? "Check that it gets input that suits it, and commits what it writes."
                          : "It wrote to " + joined_up_to(5, traffic_.written) +
                                ". Check the topic of --expect.");
    if (one.expectation->promise == Promise::kLatest && one.lacks_keys)
      return conclude(outcome, Status::kUnusable, "records of " + topic + " have no keys",
                      "`latest` would compare only one of them. Use another promise, or --check.");
    if (one.has_only_nulls)
      return conclude(outcome, Status::kUnusable, "--id is NULL for every record of " + topic,
                      "Check the names of the fields in the expression.");
  }
  if (const Child* check = director_.check(); check != nullptr && check->status != 0) {
    outcome.output = processes_.last_lines(check->id);
    return conclude(
        outcome, Status::kUnusable,
        fmt::format("--check has failed with status {} without any fault", *check->status),
        check->could_not_start()
            ? "The shell could not run the command."
            : "Reset what it examines with --setup, so that each run starts alike.");
  }
  if (outcome.behaviour.requests.empty())
    conclude(outcome, Status::kUnusable, "the application neither read nor wrote a record",
             "Give it records with --input or --feed.");
}

void JournalledRun::judge_test(Outcome& outcome) {
  Result<std::vector<Comparison>> comparisons = compare_output(stage_);
  if (!comparisons)
    return conclude(outcome, stage_.spec.calm ? Status::kNoVerdict : Status::kUnusable,
                    comparisons.error().message, "");
  for (const Comparison& one : *comparisons)
    outcome.behaviour.ids[one.expectation->topic] = one.found;
  if (traffic_.written.contains(stage_.spec.dead_letters))
    outcome.behaviour.dead_letters = count_by_content(stage_, stage_.spec.dead_letters);
  if (!stage_.spec.calm) return judge_calm_run(*comparisons, outcome);
  excuse_dead_letters(stage_, *comparisons, outcome);
  for (const Comparison& one : *comparisons)
    if (one.is_broken())
      for (Damage& damage : one.damage()) outcome.damage.push_back(std::move(damage));
  for (const Comparison& one : *comparisons) {
    if (one.is_broken()) {
      outcome.conclusion = one.examples();
      conclude(outcome, Status::kBroken, one.summary(), "");
      return explain_failure(stage_, processes_, &one, outcome);
    }
    if (!one.summary().empty()) append_item(outcome.summary, one.summary(), "; ");
  }
  const Child* check = director_.check();
  if (check == nullptr || check->status == 0) return;
  outcome.output = processes_.last_lines(check->id);
  conclude(outcome, Status::kBroken,
           fmt::format("--check has failed with status {}", *check->status),
           outcome.output.empty() ? "" : "It printed: " + outcome.output.back());
  explain_failure(stage_, processes_, nullptr, outcome);
}

Outcome JournalledRun::judge() {
  Outcome outcome;
  outcome.faults = faults_.statuses();
  outcome.behaviour = director_.behaviour();
  outcome.requests = stage_.spent(Stage::Cost::kRequests);
  outcome.restarts = director_.restarts();
  outcome.length = stage_.now() - origin_;
  outcome.hash = stage_.world.hash().text();
  const bool is_test = stage_.spec.is_test;
  outcome.remarks = is_test ? stage_.remarks : stage_.oracles.remarks();
  const bool is_cut_short = (is_test && !stage_.ending) || !stage_.oracles.is_checking();
  Ending ending = stage_.ending.value_or(Ending{});
  if (is_cut_short && ending.status == Status::kOk)
    ending = {Status::kNoVerdict,
              is_test ? "the run was cut short" : "a limit has ended the checks"};
  conclude(outcome, ending.status, ending.summary, ending.advice);
  if (is_test && outcome.status == Status::kOk) judge_test(outcome);
  if (outcome.status == Status::kUnusable && !director_.describe_unread_feed().empty())
    outcome.conclusion.push_back(director_.describe_unread_feed());
  if (outcome.status == Status::kOk)
    for (std::string& remark : remark_on(Clues(stage_)))
      outcome.remarks.push_back(std::move(remark));
  check_struck(stage_.spec, outcome);
  stage_.oracles.stop();
  if (stage_.world.failure()) blame_brokers(*stage_.world.failure(), stage_.now(), outcome);
  if (outcome.status == Status::kOk) return outcome;
  add_incidents(stage_.story, outcome);
  if (outcome.output.empty())
    outcome.output =
        processes_.last_lines(ending.process != 0 ? ending.process : processes_.application().id);
  return outcome;
}

}  // namespace taffrail::sim::outside
