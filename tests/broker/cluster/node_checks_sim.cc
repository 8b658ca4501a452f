// Goal: a configuration that can only disappoint later is refused when a node is new, and said to
// be wrong when it is not. Method: nodes that are started by hand in a simulated world.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/node.h"
#include "node/startup/node_checks.h"
#include "sim/world/world.h"

namespace taffrail {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

struct ByHand {
  ByHand() : node(world.add_node()) {
    world.trace().keep_time_line(true);
    world.start(node);
    config.id = BrokerId(1);
    config.storage.wal_segment_bytes = 256_KiB;
    config.internal.bind = {world.name(node), 9093};
    config.seeds = {config.internal.bind};
    config.listeners["PLAINTEXT"].bind = {world.name(node), 9092};
  }
  /// Starts and stops it; why it did not start, or "".
  std::string start(const NodeConfig& with) {
    std::string why;
    EXPECT_TRUE(world.run_fiber(node, [&](Task& task, Runtime& runtime) {
      Node broker(runtime, with);
      const Result<> started = broker.start(task);
      if (!started) why = started.error().text();
      broker.stop(task);
    }));
    return why;
  }
  std::vector<std::string> files() {
    std::vector<std::string> names;
    world.run_fiber(node,
                    [&](Task& task, Runtime& runtime) { names = *runtime.disk().list(task, ""); });
    return names;
  }
  bool was_said(std::string_view text) {
    for (const auto& line : world.trace().time_line())
      if (line.text.find(text) != std::string::npos) return true;
    return false;
  }

  sim::World world{1};
  sim::NodeId node;
  NodeConfig config;
};

TEST(NodeChecks, KnowWhatNobodyCanDial) {
  NodeConfig config;
  config.internal = {{"0.0.0.0", 9093}, {"tf-1", 9093}};
  config.listeners["PLAINTEXT"] = {{"::", 9092}, {"tf-1", 0}};
  EXPECT_THAT(find_listener_mistakes(config), IsEmpty());
  config.internal.advertised = {};
  config.listeners["PLAINTEXT"].advertised = {};
  const auto found = find_listener_mistakes(config);
  ASSERT_THAT(found, SizeIs(2));
  EXPECT_THAT(found[0], HasSubstr("internal.bind is 0.0.0.0"));
  EXPECT_THAT(found[0], HasSubstr("set internal.advertise"));
  EXPECT_THAT(found[1], HasSubstr("set listen.PLAINTEXT.advertise"));
  config.listeners["PLAINTEXT"].advertised = {"0.0.0.0", 9092};
  EXPECT_THAT(find_listener_mistakes(config)[1], HasSubstr("listen.PLAINTEXT.advertise is"));
}

TEST(NodeChecks, KnowASeedThatIsTheirOwnPortForClients) {
  NodeConfig config;
  config.internal.bind = {"tf-1", 19092};
  for (const ListenerConfig& listener :
       {ListenerConfig{{"tf-1", 9092}, {}}, ListenerConfig{{"0.0.0.0", 9092}, {"outside", 443}}}) {
    config.listeners["PLAINTEXT"] = listener;
    config.seeds = {{"tf-1", 19092}, {"tf-2", 9092}};
    EXPECT_THAT(find_listener_mistakes(config), IsEmpty());
    config.seeds = {{"tf-1", 9092}, {"tf-2", 9092}};
    const auto found = find_listener_mistakes(config);
    ASSERT_THAT(found, SizeIs(1));
    EXPECT_THAT(found[0], HasSubstr("tf-1:9092, which is this node's own port for clients"));
    EXPECT_THAT(found[0], HasSubstr("port 19092"));
  }
}

TEST(NodeChecks, KnowNamesThatPromiseSecurity) {
  for (const char* name : {"SSL", "SASL_SSL", "SASL_PLAINTEXT"}) {
    NodeConfig config;
    config.internal.bind = {"tf-1", 9093};
    config.listeners[name].bind = {"tf-1", 9092};
    const auto found = find_listener_mistakes(config);
    ASSERT_THAT(found, SizeIs(1));
    EXPECT_THAT(found[0], HasSubstr("has no encryption"));
  }
}

TEST(NodeChecks, ANewNodeIsRefusedAndAnOldOneIsTold) {
  ByHand by_hand;
  NodeConfig wrong = by_hand.config;
  wrong.listeners["SSL"].bind = {"0.0.0.0", 9094};
  EXPECT_THAT(by_hand.start(wrong), HasSubstr("not an address to connect to"));
  EXPECT_EQ(by_hand.start(by_hand.config), "");
  EXPECT_FALSE(by_hand.was_said("not an address to connect to"));
  EXPECT_EQ(by_hand.start(wrong), "") << "what was accepted once goes on working";
  EXPECT_TRUE(by_hand.was_said("not an address to connect to"));
  EXPECT_TRUE(by_hand.was_said("SSL has no encryption"));
}

// As the place of a disk is that is not mounted.
TEST(NodeChecks, AnEmptyDirectoryIsNoOldNode) {
  ByHand by_hand;
  NodeConfig old = by_hand.config;
  old.may_be_new = false;
  old.data_dirs = {"/data"};
  EXPECT_THAT(by_hand.start(old), HasSubstr("/data holds no node, and node.new is false"));
  EXPECT_THAT(by_hand.files(), IsEmpty());
  EXPECT_EQ(by_hand.start(by_hand.config), "");
  EXPECT_EQ(by_hand.start(old), "");
}

}  // namespace
}  // namespace taffrail
