// Goal: the tests of the tree read what belongs to it, and no stray file. Method: a small tree in a
// temporary directory, before and after it becomes a repository.
#include "tidy/support/tree.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace taffrail::tidy {
namespace {

TEST(FilesOfTheTree, LeaveOutWhatGitDoesNotTrackUnlessItIsCompiled) {
  namespace fs = std::filesystem;
  std::string root = fs::temp_directory_path() / "taffrail tree's-XXXXXX";
  ASSERT_NE(mkdtemp(root.data()), nullptr);
  for (const char* path : {"README.md", "run.log", "notes", "scratch.cc", "docs/page.md",
                           "docs/page.md.orig", "src/base/new.cc", "build/made.h"}) {
    fs::create_directories((fs::path(root) / path).parent_path());
    std::ofstream(fs::path(root) / path) << "\n";
  }
  using Paths = std::set<std::string>;
  EXPECT_EQ(files_of_tree(root), (Paths{"README.md", "notes", "scratch.cc", "docs/page.md",
                                        "docs/page.md.orig", "src/base/new.cc"}));
  EXPECT_TRUE(run_git(root, "init -q") && run_git(root, "add README.md docs/page.md"));
  EXPECT_EQ(files_of_tree(root), (Paths{"README.md", "docs/page.md", "src/base/new.cc"}));
  fs::remove_all(root);
}

}  // namespace
}  // namespace taffrail::tidy
