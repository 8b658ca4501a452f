// Goal: `taffrail consume` misses no record, whatever happens to its topic and wherever it stops.
// Method: a terminal in a simulated world; a second client changes the topic while the command
// runs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"
#include "client/admin/admin.h"
#include "client/producer/producer.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;
using ConsumeWords = std::vector<std::string>;

/// Ten seconds from now the terminal's machine is paused. Meanwhile `change` runs, and `values` are
/// written to `partition`.
void change_and_write(Terminal& t, std::function<void(Task&, client::Admin&, Instant)> change,
                      int32_t partition, std::vector<std::string> values) {
  t.world.spawn(t.cluster.broker(0), "test/change", [=, &t](Task& task, Runtime& runtime) {
    if (!runtime.sleep_for(task, 10_s)) return;
    t.world.pause(t.cluster.client(0));
    const Instant deadline = runtime.now() + 10_s;
    client::Cluster cluster(runtime, t.cluster.bootstrap());
    client::Admin admin(cluster);
    change(task, admin, deadline);
    client::Producer producer(cluster, {});
    for (const std::string& value : values)
      EXPECT_TRUE(producer.send(task, "t", partition, {std::nullopt, value}));
    EXPECT_TRUE(producer.flush(task, deadline));
    producer.close(task);
    cluster.close(task);
    t.world.resume(t.cluster.client(0));
  });
}

TEST(ConsumeInGroup, CommitsAQuietPartitionToo) {
  Terminal t(1);
  t.ok({"topic", "create", "t", "-p", "2"});
  t.ok({"produce", "t", "-p", "1", "-v", "before"});
  const ConsumeWords read{"consume", "t", "--group", "g", "--from", "end"};
  EXPECT_EQ(t.type(read, "", 10_s).out, "");
  t.ok({"produce", "t", "-p", "1", "-v", "between"});
  EXPECT_EQ(t.type(read, "", 10_s).out, "between\n");
  EXPECT_EQ(t.type(read, "", 10_s).out, "");
}

// A group with so long a name may hold fewer offsets than the topic has partitions.
TEST(ConsumeInGroup, WarnsIfItsLastCommitFails) {
  Terminal t(1);
  t.ok({"topic", "create", "t", "-p", "20"});
  t.ok({"produce", "t", "-v", "a"});
  const auto ran = t.type({"consume", "t", "--group", std::string(30'000, 'g'), "--count", "1"});
  EXPECT_EQ(ran.out, "a\n");
  EXPECT_TRUE(ran.error.contains("the last commit failed")) << ran.error;
}

TEST(ConsumeInGroup, CommitsNothingThatItHasNotPrinted) {
  Terminal t(2);
  t.ok({"topic", "create", "t", "-p", "2"});
  t.ok({"produce", "t", "-p", "0"}, "a\nb\n");
  t.ok({"produce", "t", "-p", "1"}, "c\nd\n");
  t.host.broken_output = Error{Errc::kIo, "broken"};
  EXPECT_NE(t.type({"consume", "t", "--group", "g", "-e"}).code, ExitCode::kOk);
  t.host.broken_output.reset();
  std::string all = t.ok({"consume", "t", "--group", "g", "--count", "1"});
  all += t.ok({"consume", "t", "--group", "g", "-e"});
  std::ranges::sort(all);
  EXPECT_EQ(all, "\n\n\n\nabcd");
}

const ConsumeWords kEveryWayToConsume[] = {{"consume", "t", "--from", "end"},
                                           {"consume", "t", "--from", "end", "--group", "g"}};

TEST(ConsumeFollows, AnAddedPartition) {
  for (const ConsumeWords& read : kEveryWayToConsume) {
    Terminal t(3);
    t.ok({"topic", "create", "t", "-p", "1"});
    const auto grow = [](Task& task, client::Admin& admin, Instant deadline) {
      EXPECT_TRUE(admin.grow_topic(task, "t", 2, deadline));
    };
    change_and_write(t, grow, 1, {"new"});
    const Said said = t.type(read, "", 20_s);
    EXPECT_EQ(said.out, "new\n") << read.size() << said.error;
  }
}

TEST(ConsumeFollows, ATopicThatIsCreatedAgain) {
  for (const ConsumeWords& read : kEveryWayToConsume) {
    Terminal t(4);
    t.ok({"topic", "create", "t", "-p", "1"});
    t.ok({"produce", "t"}, "old\nolder\n");
    const auto replace = [](Task& task, client::Admin& admin, Instant deadline) {
      EXPECT_TRUE(admin.delete_topic(task, "t", deadline));
      EXPECT_TRUE(admin.create_topic(task, {"t", 1}, deadline));
    };
    change_and_write(t, replace, 0, {"a", "b", "c"});
    const Said said = t.type(read, "", 30_s);
    EXPECT_EQ(said.out, "a\nb\nc\n") << read.size();
    EXPECT_THAT(said.error, HasSubstr("topic t was deleted and created again"));
  }
}

TEST(GroupList, DoesNotAskABrokerThatHasJustDied) {
  Terminal t(5, 3);
  t.ok({"topic", "create", "t", "-r", "3"});
  t.ok({"consume", "t", "--group", "readers", "-e"});
  t.world.kill(t.cluster.broker(2));
  t.world.run_for(2_s);
  const Instant began = t.world.now();
  EXPECT_THAT(t.ok({"group", "ls"}), HasSubstr("readers"));
  EXPECT_LT(t.world.now() - began, 3_s);
}

TEST(ConsumedFields, AreEscapedOnlyForATerminal) {
  Terminal t(1);
  t.ok({"topic", "create", "t", "-p", "1"});
  t.ok({"produce", "t", "-k", "\a", "-v", "\x1b[2J"});
  const ConsumeWords read{"consume", "t", "--count", "1", "-f", "%k\\t%v\\n"};
  EXPECT_EQ(t.ok(read), "\a\t\x1b[2J\n");
  t.host.on_terminal = true;
  EXPECT_EQ(t.ok(read), "\\x07\t\\x1b[2J\n");
}

}  // namespace
}  // namespace taffrail::cli::test
