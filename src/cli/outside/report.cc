#include "cli/outside/report.h"

#include <algorithm>

#include "base/check.h"
#include "base/text/strings.h"
#include "json/json.h"
#include "sim/explore/campaign_file.h"

namespace taffrail::cli::outside {
namespace {

struct StatusWords {
  Status status;
  std::string_view name;
  std::string_view label;
  std::string_view phrase;  ///< It follows a number of runs.
};
/// The gravest comes first.
constexpr StatusWords kStatusWords[] = {
    {Status::kBrokerBug, "broker_bug", "BUG", "found a bug in Taffrail"},
    {Status::kBroken, "failed", "FAILED", "broke a promise"},
    {Status::kUnended, "timeout", "STUCK", "did not end"},
    {Status::kUnusable, "unusable", "ERROR", "could not be used"},
    {Status::kNoVerdict, "limit", "ERROR", "had no verdict"},
    {Status::kNotStruck, "missed", "missed", "tested nothing"},
    {Status::kOk, "ok", "ok", "passed"}};

constexpr std::string_view kSuiteStart = "<testsuite name=\"taffrail sim test\"";
constexpr size_t kRemarksShown = 8;

const StatusWords& words_of(Status status) {
  const auto* words = std::ranges::find(kStatusWords, status, &StatusWords::status);
  CHECK(words != std::end(kStatusWords), "every status has its words");
  return *words;
}

uint64_t runs_with_faults(const TestReport& report, Status status) {
  uint64_t count = 0;
  for (const auto& [position, run] : report.runs)
    if (!run.faults.empty() && run.outcome.status == status) ++count;
  return count;
}

json::Value list_of(const auto& texts) { return json::Array(texts.begin(), texts.end()); }

json::Value null_if_empty(const std::string& text) {
  return text.empty() ? json::Value() : json::Value(text);
}

json::Value run_as_json(const ReportedRun& run) {
  const Outcome& outcome = run.outcome;
  const std::string explanation = print_explanation(outcome);
  std::vector<std::string_view> lines = split_at(explanation, "\n");
  lines.pop_back();
  json::Array damage;
  for (const sim::outside::Damage& one : outcome.damage)
    damage.emplace_back(json::Object{
        {"kind", one.kind}, {"name", one.topic}, {"id", one.id}, {"count", one.count}});
  return json::Object{{"name", run.name},
                      {"faults", list_of(run.faults)},
                      {"result", result_name(outcome.status)},
                      {"summary", outcome.summary},
                      {"cause", null_if_empty(outcome.cause)},
                      {"explanation", list_of(lines)},
                      {"damage", std::move(damage)},
                      {"attempts", run.attempts},
                      {"failures", run.failures},
                      {"remarks", list_of(outcome.remarks)},
                      {"output", list_of(outcome.output)},
                      {"journal", null_if_empty(run.journal)},
                      {"trace_hash", null_if_empty(outcome.hash)},
                      {"requests", outcome.requests},
                      {"restarts", outcome.restarts},
                      {"duration_ms", run.took.ms()}};
}

}  // namespace

ExitCode TestReport::status() const {
  for (const StatusWords& words : kStatusWords)
    for (const auto& [position, run] : runs)
      if (run.outcome.status == words.status && is_failure(words.status))
        return exit_code_for(words.status);
  if (interrupted) return ExitCode::kInterrupted;
  return 2 * runs_with_faults(*this, Status::kNotStruck) >= planned ? ExitCode::kGoalMissed
                                                                    : ExitCode::kOk;
}

std::string TestReport::summary() const {
  const std::string_view start = interrupted ? "Interrupted. " : "";
  if (planned == 0) return fmt::format("{}No fault was tested.", start);
  std::string counts;
  uint64_t left = planned;
  for (const StatusWords& words : kStatusWords) {
    const uint64_t count = runs_with_faults(*this, words.status);
    if (count > 0) append_item(counts, fmt::format("{} {}", count, words.phrase));
    left -= count;
  }
  if (left > 0)
    append_item(counts,
                fmt::format("{} skipped{}", left, interrupted ? "" : " without --keep-going"));
  return fmt::format(
      "{}{} with faults: {}.{}", start, count_of(planned, "run"), counts,
      status() == ExitCode::kGoalMissed ? " Too few faults struck for a verdict." : "");
}

std::string_view result_name(Status status) { return words_of(status).name; }

std::string row_of(const ReportedRun& run, size_t width) {
  const std::string row = fmt::format("{:<6}  {:<{}}  {}", words_of(run.outcome.status).label,
                                      printable(run.name), width, run.outcome.summary);
  return fmt::format("{}\n", trimmed(row));
}

std::string details_of(const Outcome& outcome, size_t damage_max) {
  std::string text = print_explanation(outcome) + print_damage(outcome, damage_max);
  if (!outcome.output.empty()) text += text.empty() ? "The last output:\n" : "\nThe last output:\n";
  for (const std::string& line : outcome.output) text += fmt::format("  | {}\n", line);
  return text;
}

std::string next_steps(const ReportedRun& run) {
  std::string text, repeat;
  if (run.attempts > 1) {
    text = fmt::format("It has failed in {} of {} runs.\n", run.failures, run.attempts);
    // With so many, a program that is still wrong passes about once in a hundred times.
    int count = 0;
    for (uint32_t passes = 1'000'000; passes > 10'000; ++count)
      passes -= passes * run.failures / (run.attempts + 1);
    repeat = fmt::format(" --repeat {}", count);
  }
  if (!run.faults.empty())
    text += fmt::format("Run it again:  --fault {}{}\n",
                        printable(taffrail::joined(run.faults, " --fault ", &for_shell)), repeat);
  if (run.journal.empty()) return text;
  const std::string file = printable(for_shell(run.journal));
  if (run.crashed) return text + fmt::format("Replay it:     taffrail sim replay {}\n", file);
  return text + fmt::format("Examine it:    taffrail sim explain {} --html run.html\n", file);
}

std::string closing_lines(const TestReport& report) {
  std::vector<std::string> seen;
  std::string text;
  for (const auto& [position, run] : report.runs)
    for (const std::string& remark : run.outcome.remarks) {
      if (seen.size() > kRemarksShown || std::ranges::find(seen, remark) != seen.end()) continue;
      text += seen.size() == kRemarksShown
                  ? "There are more remarks, which -o json lists.\n"
                  : fmt::format("Remark ({}): {}\n", printable(run.name), remark);
      seen.push_back(remark);
    }
  return text + report.summary() + "\n";
}

std::string report_as_json(const TestReport& report) {
  json::Array runs;
  for (const auto& [position, run] : report.runs) runs.push_back(run_as_json(run));
  uint64_t failed = 0;
  for (const StatusWords& words : kStatusWords)
    if (is_failure(words.status)) failed += runs_with_faults(report, words.status);
  const json::Value all = json::Object{{"status", static_cast<int>(report.status())},
                                       {"summary", report.summary()},
                                       {"calm", null_if_empty(report.calm)},
                                       {"remarks", list_of(report.remarks)},
                                       {"planned", report.planned},
                                       {"failed", failed},
                                       {"missed", runs_with_faults(report, Status::kNotStruck)},
                                       {"runs", std::move(runs)}};
  return escape_json_for_terminal(all.text()) + "\n";
}

std::string report_as_junit(const TestReport& report) {
  using sim::xml_text;
  std::string cases;
  uint64_t tests = 0;
  std::map<std::string_view, uint64_t> counts;
  const auto add_case = [&](std::string_view name, Duration took, std::string_view element,
                            std::string_view summary, std::string_view text) {
    ++tests;
    ++counts[element];
    cases +=
        fmt::format(R"(    <testcase classname="{}" name="{}" time="{}.{:03}">)",
                    xml_text(report.command), xml_text(name), took.ms() / 1000, took.ms() % 1000);
    if (!element.empty())
      cases += fmt::format(R"(<{0} message="{1}">{2}</{0}>)", element, xml_text(summary),
                           xml_text(text));
    cases += "</testcase>\n";
  };
  for (const auto& [position, run] : report.runs) {
    const Status status = run.outcome.status;
    const std::string_view element = status == Status::kOk       ? ""
                                     : status == Status::kBroken ? "failure"
                                     : is_failure(status)        ? "error"
                                                                 : "skipped";
    add_case(run.name, run.took, element, run.outcome.summary,
             details_of(run.outcome) + next_steps(run));
  }
  if (report.interrupted || report.status() == ExitCode::kGoalMissed)
    add_case("the plan is carried out", {}, "error", report.summary(), "");
  return fmt::format(
      "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n"
      "  {} tests=\"{}\" failures=\"{}\" errors=\"{}\" skipped=\"{}\">\n{}  </testsuite>\n"
      "</testsuites>\n",
      kSuiteStart, tests, counts["failure"], counts["error"], counts["skipped"], cases);
}

bool is_junit_report(std::string_view text) {
  return text.starts_with("<?xml ") && text.contains(kSuiteStart);
}

}  // namespace taffrail::cli::outside
