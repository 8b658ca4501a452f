// Goal: a command that reads before it writes does not act on the metadata of a cut-off broker.
// Method: broker 1 misses a change, gets the next command, and rejoins while that command runs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;

class StaleBroker : public testing::Test {
 protected:
  void SetUp() override {
    t.ok({"topic", "create", "t", "-p", "1", "-r", "3", "-C", "retention.ms=86400000"});
    t.world.run_for(5_s);
    for (const uint32_t other : {1U, 2U})
      t.world.block(t.cluster.broker(0), t.cluster.broker(other));
    t.world.run_for(15_s);
  }
  Said type_at(size_t broker, std::vector<std::string> words, const std::string& input = {}) {
    words.insert(words.end(), {"-b", t.cluster.bootstrap().bootstrap.at(broker).text()});
    return t.type(words, input);
  }
  void keep_for_ever() {
    ASSERT_EQ(type_at(1, {"topic", "alter", "t", "-C", "retention.ms=-1"}).code, ExitCode::kOk);
  }
  void heal_during_command() {
    t.meanwhile = [this](Task& task, Runtime& runtime) {
      if (runtime.sleep_for(task, 1_s)) t.world.net().heal();
    };
  }

  Terminal t{1, 3};
};

TEST_F(StaleBroker, AShorterRetentionIsNotTakenForALongerOne) {
  keep_for_ever();
  ASSERT_EQ(type_at(1, {"produce", "t", "-f", "%d %v\\n"}, "1000 a\n").code, ExitCode::kOk);
  heal_during_command();
  EXPECT_THAT(type_at(0, {"topic", "alter", "t", "-C", "retention.ms=604800000"}).error,
              HasSubstr("deletes up to 1 record"));
}

TEST_F(StaleBroker, ApplyAndExportSeeTheLastChange) {
  ASSERT_EQ(type_at(1, {"topic", "alter", "t", "-C", "retention.ms=3600000"}).code, ExitCode::kOk);
  EXPECT_THAT(type_at(0, {"export"}).out, HasSubstr("3600000"));
  t.host.files["c.yaml"] = "topics: {t: {configs: {retention.ms: 86400000}}}";
  EXPECT_THAT(type_at(0, {"apply", "c.yaml"}).error, HasSubstr("1 change made"));
}

TEST_F(StaleBroker, AddingAUserReplacesNoPassword) {
  ASSERT_THAT(type_at(1, {"user", "add", "billing"}).out, HasSubstr("password"));
  heal_during_command();
  const Said again = type_at(0, {"user", "add", "billing"});
  EXPECT_THAT(again.error, HasSubstr("exists"));
  EXPECT_EQ(again.out, "");
}

TEST_F(StaleBroker, WithoutAMajorityExportWarnsAndApplyFails) {
  t.world.kill(t.cluster.broker(1));
  const Said exported = type_at(0, {"export", "topics"});
  EXPECT_THAT(exported.error, HasSubstr("the export may be outdated"));
  EXPECT_THAT(exported.out, HasSubstr("86400000"));
  t.host.files["c.yaml"] = exported.out;
  EXPECT_THAT(type_at(0, {"apply", "c.yaml"}).error, HasSubstr("no broker can confirm"));
}

}  // namespace
}  // namespace taffrail::cli::test
