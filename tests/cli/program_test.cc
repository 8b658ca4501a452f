// Goal: the program can be installed, and `up` says how to get out of a taken port. Method: what
// was built beside this test, as a shell starts it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <string>

#include "cli/support/shell.h"
#include "support/tree_paths.h"

namespace taffrail {
namespace {

using testing::HasSubstr;

TEST(Install, PutsTheProgramAndWhatBelongsToItBelowThePrefix) {
  const std::string prefix = tests::make_empty_directory("install-test");
  const tests::Ran ran =
      tests::run_shell("cmake --install " + tests::binary_dir() + " --strip --prefix " + prefix);
  EXPECT_EQ(ran.status, 0) << ran.text;
  for (const char* file : {"bin/taffrail", "etc/taffrail/node.toml", "share/man/man1/taffrail.1",
                           "share/bash-completion/completions/taffrail",
                           "lib/systemd/system/taffrail.service", "share/doc/taffrail/copyright"})
    EXPECT_TRUE(std::filesystem::is_regular_file(prefix + "/" + file)) << file;
  const std::string config = prefix + "/etc/taffrail/node.toml";
  EXPECT_EQ(tests::run_shell(prefix + "/bin/taffrail serve --check --config " + config).status, 0);
  std::filesystem::remove_all(prefix);
}

// The advice of one message was refused by the next.
TEST(Up, SaysHowToGetOutOfATakenPort) {
  const std::string root = tests::make_empty_directory("up-test");
  const std::string up = tests::binary_dir() + "/taffrail up --nodes 1 --data ";
  const tests::Ran ran = tests::run_shell(
      "cd " + root + " && { " + up +
      "one --port 0 --ready-file ready >log 2>&1 & } && first=$! && " +
      "until [ -s ready ] || ! kill -0 $first; do :; done; port=$(sed 's/.*://' ready); " +
      "echo again; " + up + "one; echo other; " + up + "two --port $port; " + "echo moved; " + up +
      "one --port 1; kill $first; wait $first");
  const size_t other = ran.text.find("other\n");
  const size_t moved = ran.text.find("moved\n");
  ASSERT_NE(moved, std::string::npos) << ran.text;
  EXPECT_THAT(ran.text.substr(0, other), HasSubstr("seeds in every one/node-*/node.toml"));
  EXPECT_THAT(ran.text.substr(other, moved - other), HasSubstr("choose other ports with --port P"));
  EXPECT_THAT(ran.text.substr(moved), HasSubstr("leave --port out"));
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace taffrail
