// Goal: planted bugs stay out of the product's source, and keep applying to it. Method: a search of
// the sources, and a dry run of the script that applies the bugs in the preset "plants".
#include <gtest/gtest.h>

#include <cstdlib>
#include <regex>

#include "support/tree_paths.h"
#include "tidy/support/tree.h"

namespace taffrail::tidy {
namespace {

TEST(Plants, EachFragmentMatchesExactlyOnce) {
  const std::string command = "'" + tests::source_dir() + "/tests/plants/apply'";
  EXPECT_EQ(std::system(command.c_str()), 0) << "tests/plants/README.md says how to mend a bug";
}

TEST(Plants, NoneStandsInTheProduct) {
  const std::set<std::string> has_switch = {"src/base/plant.h",        "src/base/plant.cc",
                                            "src/cli/sim/commands.cc", "sim/kafka/scenario.cc",
                                            "sim/world/leaks.h",       "sim/world/leaks.cc"};
  for (const auto& [path, file] : Tree::get().sources()) {
    if (path.starts_with("tests/")) continue;
    const bool has_site = file.code.contains("PLANT(") && path != "src/base/plant.h";
    const bool has_block = file.code.contains("TAFFRAIL_PLANTS") && !has_switch.contains(path);
    EXPECT_FALSE(has_site || has_block) << path << ": a planted bug belongs in tests/plants/bugs";
  }
}

TEST(Plants, ThoseThatInvariantsNameExist) {
  const std::vector<Match> named =
      find_matches(Tree::get().papers().at("docs/internals/invariants.md").text,
                   std::regex(R"( ([A-Z]\d\d)\b)"), "|");
  EXPECT_FALSE(named.empty());
  for (const Match& id : named)
    EXPECT_TRUE(Tree::get().exists("tests/plants/bugs/" + id.group + ".toml")) << id.group;
}

}  // namespace
}  // namespace taffrail::tidy
