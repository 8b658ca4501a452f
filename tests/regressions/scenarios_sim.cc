// Goal: what once went wrong in a whole cluster does not again. Method: every scenario of
// tests/regressions/scenarios, each kept from the seed that found a bug and named after it, runs to
// its end with every checker on. The course of a run changes with the code, so each file states in
// `expect` lines the situation that its bug needed, and fails if it no longer reaches it.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "sim/kafka/scenario.h"
#include "support/tree_paths.h"

namespace taffrail::sim {
namespace {

TEST(Scenarios, NoneThatOnceFailedFailsAgain) {
  std::vector<std::filesystem::path> files;
  for (const auto& entry :
       std::filesystem::directory_iterator(tests::source_dir() + "/tests/regressions/scenarios"))
    files.push_back(entry.path());
  std::sort(files.begin(), files.end());
  ASSERT_FALSE(files.empty());
  for (const auto& file : files) {
    std::ifstream in(file);
    const std::string text{std::istreambuf_iterator<char>(in), {}};
    const auto scenario = Scenario::parse(text);
    ASSERT_TRUE(scenario.has_value()) << file << ": " << scenario.error().text();
    EXPECT_FALSE(scenario->expected.empty()) << file << " has no expect line";
    const RunReport report = run_scenario(*scenario);
    EXPECT_EQ(line_of(report.violation), "") << file;
    EXPECT_GT(report.sent, 0u) << file;
  }
}

}  // namespace
}  // namespace taffrail::sim
