// Goal: a function fits on a screen, or stands on a list that only gets shorter. Method: in
// formatted code a body ends with a lone brace, indented as its first line is.
#include <gtest/gtest.h>

#include <regex>
#include <sstream>

#include "tidy/support/tree.h"

namespace taffrail::tidy {
namespace {

constexpr size_t kFunctionLinesMax = 80;

/// The names of functions past the limit, outside classes or one level inside.
std::set<std::string> long_functions(const std::string& code) {
  static const std::regex name(R"(([\w:]+)\()");
  std::set<std::string> found;
  std::map<size_t, std::pair<size_t, std::string>> opened;  // By indentation: number and text.
  std::istringstream lines(code);
  size_t number = 0;
  for (std::string line; std::getline(lines, line); ++number) {
    const size_t indent = line.find_first_not_of(' ');
    if (indent != 0 && indent != 2) continue;
    const auto& [first, head] = opened[indent];
    std::smatch match;
    if (line.substr(indent) == "}" && number - first >= kFunctionLinesMax && !head.contains(" (") &&
        std::regex_search(head, match, name))
      found.insert(match[1]);
    opened[indent] = {number, line};
  }
  return found;
}

TEST(Functions, FitOnAScreenOrAreListed) {
  const std::set<std::string> listed = {// A table with a row for each setting.
                                        "all_setting_rows",
                                        // Steps in one fixed order.
                                        "Wal::write_group", "Segment::load_index",
                                        // Clients and checkers of the simulator.
                                        "Workload::start", "GroupWorkload::run_member",
                                        "WhiteBox::read_logs"};
  std::set<std::string> found;
  for (const auto& [path, file] : Tree::get().sources())
    if (!path.starts_with("tests/")) found.merge(long_functions(file.code));
  EXPECT_EQ(found, listed);
}

}  // namespace
}  // namespace taffrail::tidy
