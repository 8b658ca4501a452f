// Goal: no flipped bit of a connection between nodes goes unnoticed, and nodes without checksums
// still work. Method: two simulated machines exchange a message, a message in pieces and a call,
// once for each byte of that conversation.
#include <gtest/gtest.h>

#include "net/peers.h"
#include "sim/world/world.h"

namespace taffrail::test {
namespace {

struct SummedTalk {
  size_t bytes = 0;
  size_t greeting_bytes = 0;
  size_t delivered = 0;
  uint64_t counted = 0;
  bool is_logged = false;
};

SummedTalk talk_with_flip(size_t position, std::array<bool, 2> sums = {true, true}) {
  SummedTalk talk;
  sim::World world(1);
  world.net().on_the_way = [&](uint32_t, uint32_t, Slice& bytes) {
    bytes = Slice(bytes.view());
    if (position >= talk.bytes && position - talk.bytes < bytes.size())
      bytes.mutable_view()[position - talk.bytes] ^= static_cast<uint8_t>(1U << position % 8);
    talk.bytes += bytes.size();
  };
  world.on_warning = [&](sim::NodeId, std::string_view line) {
    talk.is_logged |= line.contains("damaged in transit");
  };
  const std::string small(10, 's');
  const std::string large(100, 'l');
  const auto take = [&](const Slice& body) {
    EXPECT_EQ(as_text(body), talk.delivered++ == 1 ? large : small);
  };
  const std::array machines{world.add_node(), world.add_node()};
  std::array<std::unique_ptr<Peers>, 2> peers;
  for (size_t i = 0; i < 2; ++i) {
    world.start(machines[i]);
    world.run_fiber(machines[i], [&](Task& task, Runtime& runtime) {
      peers[i] = std::make_unique<Peers>(runtime, PeerOptions{.piece_bytes = 20, .sums = sums[i]});
      peers[i]->on_greeting = [](const PeerIdentity& who, const Endpoint&) {
        EXPECT_TRUE(who.cluster == (ClusterId{1, 1}) && who.replica.disk == (DiskId{2, 2}));
      };
      peers[i]->on_message = [&](const PeerIdentity&, PeerKind, const Slice& body) { take(body); };
      peers[i]->serve("echo",
                      [](Task&, const PeerIdentity&, const Slice& body) { return Chain{body}; });
      const PeerIdentity self{{1, 1}, {BrokerId(static_cast<int32_t>(i)), {2, 2}}};
      EXPECT_TRUE(peers[i]->start(task, {world.name(machines[i]), 9093}, self).has_value());
      if (i == 1) peers[i]->set_address(BrokerId(0), {world.name(machines[0]), 9093});
    });
  }
  EXPECT_TRUE(world.run_until([&] { return peers[1]->connected(BrokerId(0)); }, 5_s));
  talk.greeting_bytes = talk.bytes;
  world.run_fiber(machines[1], [&](Task& task, Runtime& runtime) {
    peers[1]->send(BrokerId(0), PeerKind::kLeaders, {Slice(small)});
    peers[1]->send(BrokerId(0), PeerKind::kRaft, {Slice(large)});
    const auto echo =
        peers[1]->call(task, BrokerId(0), "echo", {Slice(small)}, runtime.now() + 1_s);
    if (echo) return take(*echo);
    EXPECT_EQ(echo.error().code, Errc::kClosed);
  });
  talk.counted = peers[0]->lanes().damaged + peers[1]->lanes().damaged;
  for (size_t i = 0; i < 2; ++i)
    world.run_fiber(machines[i], [&](Task& task, Runtime&) { peers[i]->stop(task); });
  return talk;
}

TEST(LinkSums, EveryFlippedBitEndsTheConnection) {
  const SummedTalk whole = talk_with_flip(SIZE_MAX);
  ASSERT_EQ(whole.delivered, 3U);
  for (size_t position = 0; position < whole.bytes && !HasFailure(); ++position) {
    SCOPED_TRACE(position);
    const SummedTalk talk = talk_with_flip(position);
    if (position < whole.greeting_bytes) {
      EXPECT_GT(talk.greeting_bytes, whole.greeting_bytes) << "the link is dialled again";
    } else {
      EXPECT_TRUE(talk.delivered < 3 && talk.counted == 1 && talk.is_logged);
    }
  }
}

TEST(LinkSums, AreLeftOutUnlessBothEndsSupportThem) {
  EXPECT_EQ(talk_with_flip(SIZE_MAX, {true, false}).delivered, 3U);
  EXPECT_EQ(talk_with_flip(SIZE_MAX, {false, true}).delivered, 3U);
}

}  // namespace
}  // namespace taffrail::test
