// Goal: a node admits a lane only for a link that is up, and delivers the lane's messages only
// between its two switches. Method: a node of one shard on a network in memory; the test writes the
// bytes of the other node by hand.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "net/lane_acceptor.h"
#include "net/lane_dialler.h"
#include "net/peer_stream.h"
#include "net/peer_wire.h"
#include "net/support/loop_net.h"

namespace taffrail {
namespace {

class AcceptedLanes : public testing::Test {
 protected:
  using Messages = std::vector<std::string>;
  struct Dialled {
    std::unique_ptr<PeerStream> stream;
    Greeting answer;
    bool is_welcome() const { return answer.kind == GreetingKind::kWelcome; }
  };

  static PeerIdentity sender() { return {{1, 1}, {BrokerId(1), {7, 1}}, 100, 4}; }

  void SetUp() override {
    peers_.on_message = [this](const PeerIdentity&, PeerKind, Slice body) {
      got_.emplace_back(as_text(body));
    };
    peers_.on_sender_gone = [this](BrokerId) { got_.push_back("gone"); };
    runtime_.run([&](Task& task) {
      ASSERT_TRUE(peers_.start(task, {"localhost", 0}, {{1, 1}, {BrokerId(2), {7, 2}}, 200}));
    });
    link_ = dial(std::nullopt);
  }
  void TearDown() override {
    runtime_.run([&](Task& task) {
      peers_.stop(task);
      inbox_.stop(task);
    });
    link_ = {};
    runtime_.settle();
    EXPECT_EQ(runtime_.fiber_count(), 0u);
    EXPECT_EQ(runtime_.net().open_ends, 0);
  }

  Dialled dial(std::optional<LaneName> lane, const PeerIdentity& as = sender()) {
    Dialled made;
    runtime_.run([&](Task& task) {
      made.stream = std::make_unique<PeerStream>(
          runtime_, options_, *runtime_.net().connect(task, peers_.local(), Instant::never()));
      const Greeting hello{GreetingKind::kHello, as, BrokerId(2), {}, lane};
      ASSERT_TRUE(made.stream->write(task, encode_greeting(hello), Instant::never()));
      made.answer = decode_greeting(made.stream->read(task, Instant::never()).value()).value();
    });
    runtime_.settle();
    return made;
  }
  LaneName name(uint64_t number, uint32_t shard = 1) const {
    return {decode_offer(link_.answer.reason).link, ShardId(shard), number};
  }
  void send(Dialled& on, PeerKind kind, const Slice& body) {
    Outbox frame;
    frame.add(kind, {body});
    runtime_.run([&](Task& task) {
      (void)on.stream->write(task, frame.take(frame.size()).at(0), Instant::never());
    });
    runtime_.settle();
  }
  void send(Dialled& on, std::string_view text) { send(on, PeerKind::kRaft, Slice(text)); }
  void send_switch(uint64_t number, bool begins) {
    send(link_, PeerKind::kLaneSwitch, encode_lane_switch({ShardId(1), number, begins}));
  }
  bool is_closed(Dialled& which) {
    Result<Slice> frame;
    runtime_.run([&](Task& task) { frame = which.stream->read(task, runtime_.now() + 1_ms); });
    return !frame && frame.error().code == Errc::kClosed;
  }

  test::LoopRuntime runtime_;
  const PeerOptions options_;
  Messages got_;
  LaneInbox inbox_{
      runtime_, options_, [](PeerKind, ByteView) { return ShardId(0); },
      [this](const PeerIdentity&, PeerKind, Slice body) { got_.emplace_back(as_text(body)); }};
  LaneAcceptor acceptor_{runtime_, {inbox_.remote()}};
  Peers peers_{runtime_, options_};
  Dialled link_;
};

TEST_F(AcceptedLanes, DeliverOnlyBetweenTheirSwitches) {
  peers_.accept_lanes(acceptor_);
  Dialled lane = dial(name(1));
  ASSERT_TRUE(lane.is_welcome());
  send(lane, "second");
  send(link_, "first");
  send_switch(1, true);
  send(lane, "third");
  send_switch(1, false);
  send(link_, "fourth");
  send(lane, "late");
  EXPECT_EQ(got_, (Messages{"first", "second", "third", "fourth"}));
  EXPECT_TRUE(is_closed(lane));
  EXPECT_FALSE(is_closed(link_));
}

TEST_F(AcceptedLanes, EndWithTheirLinkButDoNotEndIt) {
  peers_.accept_lanes(acceptor_);
  Dialled lane = dial(name(1));
  send_switch(1, true);
  lane = {};
  runtime_.settle();
  EXPECT_EQ(got_, Messages{});

  lane = dial(name(2));
  send_switch(2, true);
  Dialled waiting = dial(name(1, 2));
  link_.stream.reset();
  runtime_.settle();
  send(lane, "late");
  EXPECT_EQ(got_, Messages{"gone"});
  EXPECT_TRUE(is_closed(lane));
  EXPECT_TRUE(is_closed(waiting));
}

TEST_F(AcceptedLanes, EndWhenANewerLinkReplacesTheirs) {
  peers_.accept_lanes(acceptor_);
  Dialled lane = dial(name(1));
  send_switch(1, true);
  PeerIdentity restarted = sender();
  ++restarted.incarnation;
  const Dialled newer = dial(std::nullopt, restarted);
  send(lane, "late");
  EXPECT_EQ(got_, Messages{});
  EXPECT_FALSE(dial(name(2)).is_welcome());
}

TEST_F(AcceptedLanes, ANewerLaneOfAShardReplacesTheOlderOneAndIgnoresItsSwitch) {
  peers_.accept_lanes(acceptor_);
  Dialled older = dial(name(1));
  send_switch(1, true);
  Dialled newer = dial(name(3));
  EXPECT_TRUE(is_closed(older));
  EXPECT_FALSE(dial(name(2)).is_welcome());
  send_switch(1, false);
  send_switch(3, true);
  send(newer, "x");
  EXPECT_EQ(got_, Messages{"x"});
}

TEST_F(AcceptedLanes, AreRefusedUnlessTheirOwnLinkIsUpAndTheNodeIsReady) {
  EXPECT_EQ(dial(name(1)).answer.reason, "this node does not accept lanes yet");
  peers_.accept_lanes(acceptor_);
  EXPECT_FALSE(dial(LaneName{99, ShardId(1), 1}).is_welcome());
  PeerIdentity copy = sender();
  ++copy.incarnation;
  EXPECT_FALSE(dial(name(1), copy).is_welcome());
  PeerIdentity foreign = sender();
  foreign.cluster = {2, 2};
  EXPECT_FALSE(dial(name(1), foreign).is_welcome());
  EXPECT_TRUE(dial(name(1)).is_welcome());
  EXPECT_FALSE(is_closed(link_));
}

TEST_F(AcceptedLanes, AreOfferedOnlyToANodeWithSeveralShards) {
  EXPECT_NE(name(1).link, 0u);
  PeerIdentity single = sender();
  single.shards = 1;
  EXPECT_EQ(decode_offer(dial(std::nullopt, single).answer.reason).link, 0u);
}

TEST_F(AcceptedLanes, AreLimitedInNumber) {
  for (uint32_t i = 1; i <= LaneAcceptor::kLanesMax; ++i)
    ASSERT_EQ(acceptor_.admit(i, {77, ShardId(i), 1}, {}), "");
  peers_.accept_lanes(acceptor_);
  EXPECT_NE(dial(name(1)).answer.reason.find("limit"), std::string::npos);
  acceptor_.end_lanes_of(77);
  EXPECT_TRUE(dial(name(2)).is_welcome());
}

TEST_F(AcceptedLanes, LeaveScarceDescriptorsToLinks) {
  peers_.accept_lanes(acceptor_);
  runtime_.net().is_short_of_descriptors = true;
  link_ = dial(std::nullopt);
  ASSERT_TRUE(link_.is_welcome());
  EXPECT_TRUE(dial(name(1)).answer.reason.contains("LimitNOFILE"));
  runtime_.net().is_short_of_descriptors = false;
  EXPECT_TRUE(dial(name(2)).is_welcome());
}

TEST_F(AcceptedLanes, ADiallerThatIsShortOfDescriptorsClosesItsLaneAndReportsWhy) {
  runtime_.net().is_short_of_descriptors = true;
  LaneDialler dialler(runtime_, options_);
  dialler.enable();
  dialler.set_route(BrokerId(2),
                    std::make_shared<const LaneRoute>(sender(), peers_.identity(), peers_.local(),
                                                      name(1).link, /*is_plain=*/true));
  Chain parts{Slice("x")};
  EXPECT_FALSE(dialler.take(BrokerId(2), PeerKind::kRaft, parts, Pacing::kNone));
  runtime_.run_for(10_s);
  EXPECT_EQ(dialler.counts().down, 1u);
  EXPECT_THAT(runtime_.log().lines,
              testing::ElementsAre(testing::HasSubstr("cannot connect: unavailable: the node")));
  runtime_.run([&](Task& task) { dialler.stop(task); });
}

TEST_F(AcceptedLanes, CarryNoOtherKindsAndNoCalls) {
  peers_.accept_lanes(acceptor_);
  uint64_t number = 0;
  for (const PeerKind kind : {PeerKind::kLeaders, PeerKind::kLaneSwitch, PeerKind::kCall}) {
    Dialled lane = dial(name(++number));
    send_switch(number, true);
    send(lane, kind, encode_call_head(1, "brokers"));
    EXPECT_TRUE(is_closed(lane));
    EXPECT_EQ(runtime_.log().lines.size(), number);
  }
  EXPECT_EQ(got_, Messages{});
}

TEST(LaneWire, TheFormatIsWhatItWas) {
  Greeting hello{GreetingKind::kHello, {{1, 2}, {BrokerId{3}, {4, 5}}, 6, 8}, BrokerId{7}, ""};
  hello.lane = LaneName{9, ShardId(2), 10};
  const Slice bytes = encode_greeting(hello);
  EXPECT_EQ(to_hex(bytes.sub(8, 2)), "0003");
  EXPECT_EQ(to_hex(bytes.sub(65, bytes.size() - 65)),
            "00"
            "0000000000000009"
            "0002"
            "000000000000000a");
  EXPECT_EQ(decode_greeting(bytes.view().subspan(4))->lane, hello.lane);
  const LaneSwitch change{ShardId(2), 10, true};
  EXPECT_EQ(to_hex(encode_lane_switch(change)), "0002000000000000000a01");
  EXPECT_EQ(decode_lane_switch(encode_lane_switch(change)), change);
  EXPECT_EQ(encode_offer({.takes_pieces = true, .link = 17}), "pieces link=17");
}

TEST(LaneWire, MalformedNamesAndSwitchesAreRefused) {
  Greeting hello{GreetingKind::kHello, {{1, 2}, {BrokerId{3}, {4, 5}}, 6, 8}, BrokerId{7}, ""};
  for (const uint32_t shard : {0u, 8u}) {
    hello.lane = LaneName{9, ShardId(shard), 10};
    const Slice bytes = encode_greeting(hello);
    EXPECT_FALSE(decode_greeting(bytes.view().subspan(4))) << shard;
  }
  const Slice good = encode_lane_switch({ShardId(2), 10, true});
  EXPECT_FALSE(decode_lane_switch(good.sub(0, good.size() - 1)));
  EXPECT_FALSE(decode_lane_switch(as_bytes(std::string(good.size(), '\2'))));
  EXPECT_EQ(decode_offer("link=x").link, 0u);
}

}  // namespace
}  // namespace taffrail
