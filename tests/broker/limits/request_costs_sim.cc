// Goal: no request takes more memory than docs/internals/bounds.md says, or works long without
// letting others run. Method: every request is generated from its list of fields, with long names,
// repeated items and long lists, and handed to a broker's dispatcher. The heap is metered
// meanwhile, and the allocations of one event of the world stand for the time that it holds its
// shard.
#include <gtest/gtest.h>

#include "api/dispatch.h"
#include "api/table.h"
#include "broker/support/broker_world.h"
#include "broker/support/heap_meter.h"
#include "broker/support/hostile.h"
#include "broker/support/outsized.h"

namespace taffrail::test {
namespace {

// The work around an allocation takes 100 to 200 ns, and fresh memory about 0.5 ms for each MiB.
constexpr int64_t kAllocationsPerTurn = 150'000;
constexpr int64_t kBytesPerTurn = 40_MiB;

struct RequestCost {
  HeapMeter::Counts heap;
  ByteCount counted = 0;  ///< What the budget counted for it.
  ByteCount answer = 0;
  std::string closed_because;
};

class RequestCosts : public testing::TestWithParam<protocol::ApiKey> {
 protected:
  static NodeConfig config() {
    NodeConfig config = small_config();
    config.shards = 2;
    config.auto_create_topics = false;
    config.groups.offsets_partitions = 2;
    config.transactions.partitions = 2;
    return config;
  }

  void SetUp() override {
    topic = w.create_topic("t", 32);
    w.run([](Wire& wire) {
      using protocol::CoordinatorType;
      for (const auto type : {CoordinatorType::kGroup, CoordinatorType::kTransaction})
        (void)wire.ask(protocol::FindCoordinatorRequest{.key = "g", .key_type = type}, 3);
    });
    w.world.run_for(5_s);
  }

  // The network is left out: the simulated one keeps copies of its own.
  RequestCost cost_of(const Slice& frame) {
    BrokerContext& shard = *w.cluster.node(0)->shards().front();
    RequestCost cost;
    bool done = false;
    const sim::DiskStats& disk = w.world.disk(w.cluster.broker(0)).stats();
    const uint64_t written_before = disk.written_bytes;
    HeapMeter meter;
    shard.run("test/request", [&](Task& task) {
      ConnectionInfo connection;
      connection.listener = shard.config().listeners.begin()->first;
      const auto dispatcher = make_request_handler(shard);
      Begun begun = dispatcher->begin(task, connection, frame);
      if (begun.finish) {
        task.scheduler().yield(task);
        begun.answer = begun.finish(task);
      }
      cost.counted = begun.holds.value_or(0);
      cost.answer = begun.answer ? begun.answer->size() : 0;
      cost.closed_because = begun.close_because + connection.close_because;
      done = true;
    });
    const bool ended = w.world.run_until(
        [&] {
          meter.end_turn();
          return done;
        },
        600_s);
    CHECK(ended, "a request ends");
    cost.heap = meter.counts();
    // The simulated disk keeps its files on the heap.
    cost.heap.peak_bytes -= static_cast<int64_t>(disk.written_bytes - written_before);
    return cost;
  }

  BrokerWorld w{81, 1, config()};
  TopicId topic;
};

void expect_within_limits(const Outsized& request, const RequestCost& cost) {
  EXPECT_TRUE(cost.answer > 0 || !cost.closed_because.empty()) << "it is answered or refused";
  if (request.is_past_limit) {
    EXPECT_EQ(cost.answer, 0u);
  }
  // The generator is right if the only requests that do not decode are too large.
  if (cost.closed_because.contains("could not be decoded")) {
    EXPECT_TRUE(cost.closed_because.contains("more than")) << cost.closed_because;
  }
  // An answer is held as structs, and once more as bytes.
  constexpr ByteCount kAnswerFactor = 4;
  const ByteCount allowed =
      16 * request.body.size() + 1_MiB + cost.counted + kAnswerFactor * cost.answer;
  EXPECT_LE(cost.heap.peak_bytes, static_cast<int64_t>(allowed))
      << request.body.size() << " bytes asked, " << cost.counted << " counted, " << cost.answer
      << " answered";
  EXPECT_LE(cost.heap.turn_allocations, kAllocationsPerTurn);
  EXPECT_LE(cost.heap.turn_bytes, kBytesPerTurn);
}

TEST_P(RequestCosts, StayWithinTheLimits) {
  if (!HeapMeter::works()) GTEST_SKIP() << "the heap cannot be metered under sanitizers";
  const protocol::ApiInfo& info = protocol::api_of(GetParam());
  const size_t items_max = handlers::find_served(info.key)->lists.items_max;
  int answered = 0;
  // The oldest version names topics by name, and the newest by id if any does.
  for (const int16_t version : std::set{info.defined.min, info.advertised.max})
    for_each_outsized(info.key, version, topic, items_max, [&](const Outsized& request) {
      SCOPED_TRACE(fmt::format("{} v{} {}", info.name, version, request.what));
      const RequestCost cost = cost_of(hostile_frame(info.key, version, as_text(request.body)));
      expect_within_limits(request, cost);
      answered += cost.answer > 0 ? 1 : 0;
    });
  EXPECT_GT(answered, 0);
  EXPECT_TRUE(w.world.stops().empty());
}

std::vector<protocol::ApiKey> keys_of_served_apis() {
  std::vector<protocol::ApiKey> keys;
  for (const handlers::ServedApi& api : handlers::served_apis()) keys.push_back(api.key);
  return keys;
}

INSTANTIATE_TEST_SUITE_P(Every, RequestCosts, testing::ValuesIn(keys_of_served_apis()),
                         [](const auto& key) { return protocol::api_of(key.param).name; });

}  // namespace
}  // namespace taffrail::test
