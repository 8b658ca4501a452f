// Goal: the operator's models judge successes, refusals and changes that nobody asked for.
// Method: histories of the metadata that are written by hand, and a run with every errand.
#include <gmock/gmock.h>

#include "sim/kafka/operator/metadata_audit.h"
#include "sim/kafka/scenario.h"

namespace taffrail::sim {
namespace {

// The entries from 1 on give a group's config these values, and one order has asked for "new".
std::string verdict_on_order(std::initializer_list<const char*> values,
                             std::optional<protocol::ErrorCode> code,
                             protocol::ErrorCode flaw = {}) {
  MetadataStates states{{LogIndex(0), {}}};
  ClusterImage image;
  for (const char* value : values) {
    const LogIndex index(std::ssize(states));
    EXPECT_TRUE(image.apply(SetGroupConfigs{"desk", {{"key", value}}}, index));
    states[index].first = image;
  }
  Order order;
  order.flaw = flaw;
  order.model = [](Ruling& r) { r.facts["group desk/config key"] = "new"; };
  const auto wrong = audit_orders(states, {{order, 0, LogIndex(0), states.rbegin()->first, code}});
  return wrong ? wrong->invariant : "";
}

TEST(Operator, AResponseHasToFitTheMetadata) {
  using enum protocol::ErrorCode;
  EXPECT_EQ(verdict_on_order({"new"}, kNone), "");
  EXPECT_EQ(verdict_on_order({}, kInvalidConfig, kInvalidConfig), "");
  EXPECT_EQ(verdict_on_order({}, kNone), "false-ack");
  EXPECT_EQ(verdict_on_order({"other"}, kNone), "false-ack");
  EXPECT_EQ(verdict_on_order({}, kInvalidConfig), "wrongly-refused");
  EXPECT_EQ(verdict_on_order({"new"}, kNone, kInvalidConfig), "not-refused");
}

TEST(Operator, EachChangeNeedsARequest) {
  using enum protocol::ErrorCode;
  EXPECT_EQ(verdict_on_order({"new"}, std::nullopt), "");
  EXPECT_EQ(verdict_on_order({"new", "other"}, kNone), "unasked-change");
  EXPECT_EQ(verdict_on_order({"new"}, kInvalidConfig, kInvalidConfig), "unasked-change");
}

TEST(Operator, RestoresUnderAGroupAndTransactionsOrWarns) {
  const std::string text =
      "taffrail scenario, format 2\noperations 30\nmembers 2\ntransactions 1\n"
      "expect node.rewind>0\nfault 1 administer at=4s for=500ms what=restore\n";
  std::vector<std::string> warnings;
  EXPECT_EQ(line_of(run_scenario(Scenario::parse(text, &warnings).value()).violation), "");
  EXPECT_THAT(warnings, testing::IsEmpty());
  EXPECT_TRUE(Scenario::parse(text + "set audit 1\n", &warnings).has_value());
  EXPECT_THAT(warnings, testing::ElementsAre(testing::HasSubstr("does not restore")));
}

TEST(Operator, RunsEveryErrandBesideAGroupAndTransactions) {
  std::string text =
      "taffrail scenario, format 2\nbrokers 4\noperations 30\nmembers 2\n"
      "transactions 1\nset audit 1\nset end.rotation 1\nset end.health 1\n"
      "expect orders carried out>10\nexpect orders refused>10\nexpect stop>0\n"
      "fault 20 kill at=2s when=txn.*#3 for=100ms\n";
  int id = 0;
  for (const char* errand :
       {"configs", "rights", "topics", "backup", "survey", "moves", "voters", "drain", "roll"})
    text +=
        fmt::format("fault {0} administer at={0}s for=500ms amount=15 what={1}\n", ++id, errand);
  const RunReport report = run_scenario(Scenario::parse(text).value());
  EXPECT_EQ(line_of(report.violation), "");
  EXPECT_THAT(report.struck, testing::ElementsAre(20));
}

}  // namespace
}  // namespace taffrail::sim
