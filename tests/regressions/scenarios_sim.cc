// Goal: what once went wrong in a whole cluster does not again. Method: every scenario of
// tests/regressions/scenarios, each kept from the seed that found a bug and named after it, runs to
// its end with every checker on. The course of a run changes with the code, so each file states in
// `expect` lines the situation that its bug needed. A run that only misses that situation is
// repeated with other random choices, and the file fails if none of those runs reaches it.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>

#include "sim/kafka/scenario.h"
#include "support/tree_paths.h"

namespace taffrail::sim {
namespace {

// A scenario that reaches its situation in one run of three misses it under all of these salts
// about twice in a million times.
constexpr int64_t kSalts = 32;

Fault reseed_for(const Scenario& scenario, int64_t salt) {
  uint32_t id = 1;
  for (const Fault& fault : scenario.faults) id = std::max(id, fault.id + 1);
  return {.id = id, .kind = FaultKind::kReseed, .amount = salt};
}

// A run checks its `expect` lines only if it has no other violation.
bool only_misses_its_situation(const RunReport& report) {
  return report.violation && report.violation->invariant == "unreached";
}

void run_until_reached(const std::string& name, const Scenario& written) {
  std::string missed;
  for (int64_t salt = 0; salt <= kSalts; ++salt) {
    Scenario scenario = written;
    std::string replay = "replay the file as it is";
    if (salt > 0) {
      const Fault reseed = reseed_for(written, salt);
      scenario.faults.insert(scenario.faults.begin(), reseed);
      replay = "to replay, add the line: " + reseed.text();
      // A failed CHECK ends the process, so the line is printed before the run.
      std::cerr << name << " runs again; " << replay << '\n';
    }
    const RunReport report = run_scenario(scenario);
    ASSERT_TRUE(!report.violation || only_misses_its_situation(report))
        << line_of(report.violation) << '\n'
        << replay;
    ASSERT_GT(report.sent, 0u) << replay;
    if (!report.violation) return;
    if (salt == 0) missed = line_of(report.violation);
  }
  FAIL() << missed << "\nNo salt up to " << kSalts
         << " meets the expect lines either. Aim the faults at the step that matters, with when=.";
}

TEST(Scenarios, NoneThatOnceFailedFailsAgain) {
  std::vector<std::filesystem::path> files;
  const std::filesystem::path regressions = tests::source_dir() + "/tests/regressions";
  for (const auto& entry : std::filesystem::recursive_directory_iterator(regressions)) {
    if (entry.path().parent_path() == regressions / "scenarios")
      files.push_back(entry.path());
    else
      EXPECT_NE(entry.path().extension(), ".scenario")
          << entry.path() << " would never run; move it to tests/regressions/scenarios";
  }
  std::sort(files.begin(), files.end());
  ASSERT_FALSE(files.empty());
  for (const auto& file : files) {
    SCOPED_TRACE(file.string());
    std::ifstream in(file);
    const std::string text{std::istreambuf_iterator<char>(in), {}};
    const auto scenario = Scenario::parse(text);
    ASSERT_TRUE(scenario.has_value()) << scenario.error().text();
    EXPECT_FALSE(scenario->expected.empty()) << "the file has no expect line";
    EXPECT_FALSE(scenario->has(FaultKind::kReseed))
        << "remove the reseed: a chosen salt holds only until the timing changes";
    run_until_reached(file.filename().string(), *scenario);
  }
}

}  // namespace
}  // namespace taffrail::sim
