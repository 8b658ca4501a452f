// Goal: a deleted topic does not stop `consume` from reading its other topics.
// Method: one of two topics is deleted while the command runs, and the other is written later.
#include <gmock/gmock.h>

#include "cli/support/typed.h"
#include "client/admin/admin.h"
#include "client/producer/producer.h"

namespace taffrail::cli::test {
namespace {

TEST(ConsumeDeleted, ReadsTheTopicsThatAreLeft) {
  for (const bool in_group : {false, true}) {
    Terminal t(4);
    for (const char* topic : {"gone", "kept"}) t.ok({"topic", "create", topic});
    t.meanwhile = [&](Task& task, Runtime& runtime) {
      EXPECT_TRUE(runtime.sleep_for(task, 8_s));
      client::Cluster cluster(runtime, t.cluster.bootstrap());
      EXPECT_TRUE(client::Admin(cluster).delete_topic(task, "gone", runtime.now() + 5_s));
      EXPECT_TRUE(runtime.sleep_for(task, 8_s));
      client::Producer producer(cluster, {});
      EXPECT_TRUE(producer.send(task, "kept", 0, {std::nullopt, "late"}));
      (void)producer.flush(task);
      producer.close(task);
      cluster.close(task);
    };
    const auto ran = in_group ? t.type({"consume", "gone", "kept", "-n", "1", "--group", "g"})
                              : t.type({"consume", "gone", "kept", "-n", "1"});
    EXPECT_EQ(ran.out, "late\n");
    EXPECT_THAT(ran.error, ::testing::HasSubstr("topic gone was deleted; reading the others"));
  }
}

}  // namespace
}  // namespace taffrail::cli::test
