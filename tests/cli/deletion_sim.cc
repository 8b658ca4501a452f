// Goal: a command deletes nothing that it was not told to delete. Method: commands as they are
// typed, with the words that an unset shell variable or a slip leaves.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;

TEST(EmptyName, SelectsNothing) {
  Terminal t(1);
  t.ok({"topic", "create", "t", "-p", "1"});
  t.ok({"produce", "t", "-v", "kept"});
  t.ok({"kafka-topics", "--alter", "--partitions", "5", "--topic", ""});
  t.ok({"kafka-topics", "--delete", "--topic", ""});
  EXPECT_EQ(t.ok({"kafka-topics", "--list", "--topic", ""}), "\n");
  EXPECT_THAT(t.ok({"kafka-topics", "--describe"}), HasSubstr("PartitionCount: 1\t"));
  EXPECT_EQ(t.type({"kafka-console-consumer", "--include", "", "--from-beginning"}, "", 5_s).out,
            "");
  EXPECT_EQ(
      t.type({"kafka-configs", "--alter", "--broker", "", "--add-config", "log.retention.ms=1"})
          .code,
      ExitCode::kFailed);
  EXPECT_EQ(t.type({"cluster", "config", "--broker", "", "-C", "log.retention.ms=1"}).code,
            ExitCode::kUsage);
  EXPECT_EQ(t.type({"topic", "trim", "t", "--partition", "", "--before", "1", "--yes"}).code,
            ExitCode::kUsage);
  EXPECT_EQ(t.ok({"consume", "t", "-e"}), "kept\n");
}

TEST(TopicDeletion, IsRefusedWhereItIsDisabled) {
  NodeConfig config;
  config.may_delete_topics = false;
  Terminal t(2, 1, config);
  t.ok({"topic", "create", "t"});
  EXPECT_THAT(t.type({"topic", "rm", "t", "--yes"}).error, HasSubstr("delete.topic.enable"));
  EXPECT_EQ(t.ok({"kafka-topics", "--list"}), "t\n");
}

TEST(TopicDeletion, SaysWhatIsLostWithAnInternalTopic) {
  Terminal t(4);
  t.ok({"topic", "create", "t"});
  t.ok({"produce", "t", "-v", "1", "--txn", "x"});
  t.ok({"consume", "t", "--group", "g", "-n", "1"});
  for (const auto& [name, loss] :
       {std::pair{"__consumer_offsets", "all committed offsets are lost"},
        std::pair{"__transaction_state", "transactional id is lost"}}) {
    const Said asked = t.type({"topic", "rm", "t", name});
    EXPECT_EQ(asked.code, ExitCode::kUsage);
    EXPECT_THAT(asked.error, HasSubstr(loss));
    const Said removed = t.type({"topic", "rm", name, "--yes"});
    EXPECT_EQ(removed.code, ExitCode::kOk);
    EXPECT_THAT(removed.error, HasSubstr(loss));
  }
  EXPECT_EQ(t.ok({"consume", "t", "--group", "g", "-n", "1"}), "1\n");
  EXPECT_THAT(t.type({"topic", "rm", "t", "--yes"}).error,
              testing::StartsWith("note: `taffrail topic undelete t` works"));
}

TEST(TopicMove, AsksOrWarnsBeforeItDropsCopies) {
  Terminal t(3, 3);
  t.ok({"topic", "create", "t", "-p", "3", "-r", "3"});
  const Said script = t.type({"topic", "move", "t", "0", "3"});
  EXPECT_EQ(script.code, ExitCode::kOk);
  EXPECT_THAT(script.error, HasSubstr("warning: t-0 has 3 replicas and will have 1"));
  t.host.on_terminal = true;
  EXPECT_THAT(t.type({"topic", "move", "t", "1", "3"}, "\n").error, HasSubstr("nothing was moved"));
  const Said agreed = t.type({"topic", "move", "t", "1", "3"}, "y\n");
  EXPECT_EQ(agreed.code, ExitCode::kOk);
  EXPECT_THAT(agreed.error, HasSubstr("t-1 has 3 replicas"));
  t.ok({"topic", "move", "t", "2", "3", "--yes"});
  t.ok({"topic", "move", "t", "2", "1"});
}

}  // namespace
}  // namespace taffrail::cli::test
