// Goal: the relay is refused where it cannot work, says when it is bypassed, and applies no section
// that was changed. Method: a simulated cluster in three racks, and sections that are damaged in
// every way. The relay's drill in default seeds judges its cost and its pauses.
#include <gmock/gmock.h>
#include <rapidcheck/gtest.h>

#include "admin/undelete.h"
#include "api/tiers.h"
#include "tier/support/relay_body.h"
#include "tier/support/ways_back.h"

namespace taffrail::test {
namespace {

using testing::HasSubstr;
using namespace tier::relay;

struct Racks : Site {
  using Adjust = std::function<void(uint32_t, NodeConfig&)>;

  explicit Racks(const Adjust& adjust = [](uint32_t, NodeConfig&) {}) : Site(1, options(adjust)) {}
  static sim::ClusterOptions options(const Adjust& adjust) {
    sim::ClusterOptions options;
    options.adjust = [adjust](uint32_t i, NodeConfig& config) {
      config.rack = std::to_string(i);
      adjust(i, config);
    };
    return options;
  }

  /// The refusal, if any.
  std::string create(const std::string& name, std::map<std::string, std::string> configs = {}) {
    std::string why;
    configs["taffrail.relay"] = "true";
    run([&](Task& task, client::Cluster& at) {
      const auto made =
          client::Admin(at).create_topic(task, {name, 1, 3, configs}, Bench{task, at}.in());
      if (!made) why = made.error().text();
    });
    return why;
  }
  /// Writes a batch of `bytes` every half second, and returns the findings afterwards.
  std::string load(int batches, size_t bytes = 400'000) {
    std::string findings;
    run([&](Task& task, client::Cluster& at) {
      const Bench bench{task, at};
      for (int i = 0; i < batches; ++i) {
        bench.write("t", {std::string(bytes, 'r')});
        bench.let_pass(500_ms);
      }
      const TierReply status = admin::ask_tiers(task, at, {}, bench.in()).value();
      for (const TierFinding& one : status.findings) findings += one.name + ": " + one.text + "\n";
    });
    return findings;
  }
  uint64_t relayed_bytes() {
    uint64_t sum = 0;
    for (uint32_t i = 0; i < 3; ++i)
      sum += cluster.node(i)->context().tiers().figures().value_or(TierFigures()).relayed_bytes;
    return sum;
  }
};

TEST(Relay, IsRefusedWhereItCannotWork) {
  EXPECT_THAT(Racks([](uint32_t i, NodeConfig& c) {
                if (i == 1) c.rack.reset();
              }).create("t"),
              HasSubstr("node.rack on every broker, and broker 2"));
  EXPECT_THAT(Racks([](uint32_t i, NodeConfig& c) {
                if (i == 2) c.tier = {};
              }).create("t"),
              HasSubstr("tier.url on every node, and node 3"));
  Racks site;
  EXPECT_THAT(site.create("t", {{"write.caching", "true"}}),
              HasSubstr("together with write.caching"));
  EXPECT_THAT(site.create("_schemas"), HasSubstr("_schemas"));
}

TEST(Relay, LeavesNeitherReadableRecordsNorAnArchiveAndPaysOnlyForLargeSections) {
  Racks site;
  ASSERT_EQ(site.create("t"), "");
  EXPECT_EQ(site.load(10), "");
  const uint64_t before = site.relayed_bytes();
  EXPECT_EQ(site.load(5), "");
  EXPECT_GE(site.relayed_bytes() - before, 2U * 5 * 400'000);
  for (const auto& [key, object] : site.store.objects) {
    EXPECT_THAT(key, testing::StartsWith("prod/relay/"));
    EXPECT_FALSE(object.bytes.contains("rrrrrrrr")) << key;
  }
  const uint64_t requests = site.store.requests;
  site.load(5, 100'000);
  EXPECT_EQ(site.store.requests, requests);
  site.world.run_for(70_s);
  EXPECT_TRUE(site.store.objects.empty());
}

TEST(Relay, EachBrokerTellsItsBytesByLinkAndByBucket) {
  Racks site;
  ASSERT_EQ(site.create("t"), "");
  site.load(15);
  site.load(5, 100'000);
  int64_t by_link = 0, by_bucket = 0;
  site.run([&](Task& task, client::Cluster& at) {
    ASSERT_TRUE(at.refresh(task, {"t"}, Bench{task, at}.in()));
    const auto replies = admin::ask_for_routes(task, at);
    EXPECT_EQ(replies.size(), 3U);
    for (const auto& [broker, reply] : replies) {
      by_link += reply.value().link_bytes;
      by_bucket += reply.value().bucket_bytes;
    }
  });
  EXPECT_EQ(by_bucket, site.relayed_bytes());
  EXPECT_GE(by_bucket, 2 * 5 * 400'000);
  EXPECT_GE(by_link, 2 * 5 * 100'000);
  EXPECT_LT(by_link + by_bucket, 2 * 7'000'000);
}

TEST(Relay, AnUndeleteLeavesOutAConfigThatTheClusterNowRefuses) {
  bool has_racks = true;
  Racks site([&](uint32_t, NodeConfig& config) {
    if (!has_racks) config.rack.reset();
  });
  ASSERT_EQ(site.create("t"), "");
  site.load(1, 10);
  site.run([&](Task& task, client::Cluster& at) {
    EXPECT_TRUE(client::Admin(at).delete_topic(task, "t", Bench{task, at}.in()));
  });
  has_racks = false;
  site.world.kill(site.cluster.broker(0));
  site.world.restart(site.cluster.broker(0));
  ASSERT_TRUE(site.cluster.await_serving(60_s));
  site.world.run_for(5_s);
  site.run([&](Task& task, client::Cluster& at) {
    std::string remark;
    const auto on_remark = [&](const std::string& text) { remark = text; };
    EXPECT_TRUE(admin::undelete(task, at, {.name = "t", .on_remark = on_remark}));
    EXPECT_THAT(remark, HasSubstr("lacks taffrail.relay"));
    EXPECT_EQ((Bench{task, at}.read("t")), Values{"rrrrrrrrrr"});
  });
}

TEST(Relay, SweepsAfterItsLastUseAndThenLeavesTheBucketAlone) {
  Racks site;
  ASSERT_EQ(site.create("t"), "");
  site.load(10);
  const auto left = *site.store.objects.begin();
  site.run([&](Task& task, client::Cluster& at) {
    EXPECT_TRUE((Bench{task, at}.alter("t", "taffrail.relay", "false")));
  });
  site.world.run_for(70_s);
  site.store.objects.insert(left);
  site.world.run_for(3_s * 3600);
  EXPECT_TRUE(site.store.objects.empty());
  const uint64_t requests = site.store.requests;
  site.world.run_for(4000_s);
  EXPECT_EQ(site.store.requests, requests);
}

TEST(Relay, ReportsItsBypassAndReturns) {
  Racks site;
  ASSERT_EQ(site.create("t"), "");
  site.load(10);
  site.store.suffer(sim::ObjectStore::Trouble::kAway, 20_s);
  EXPECT_THAT(site.load(6), HasSubstr("relay bypassed: records cross the racks directly"));
  const uint64_t before = site.relayed_bytes();
  EXPECT_EQ(site.load(80), "");
  EXPECT_GT(site.relayed_bytes(), before);
}

TEST(Relay, NamesABrokerWithAnotherBucket) {
  Racks site([](uint32_t i, NodeConfig& config) { config.tier.url += "/" + std::to_string(i); });
  ASSERT_EQ(site.create("t"), "");
  EXPECT_THAT(site.load(20), HasSubstr("cannot read from the bucket"));
}

TEST(Relay, BypassesABucketThatIsSlowOrKeepsObjects) {
  Racks slow;
  ASSERT_EQ(slow.create("t"), "");
  slow.load(10);
  slow.store.latency = 1'200_ms;
  EXPECT_THAT(slow.load(12), HasSubstr("too slow"));
  Racks locked;
  ASSERT_EQ(locked.create("t"), "");
  locked.load(10);
  locked.store.held = locked.store.objects.rbegin()->first;
  EXPECT_THAT(locked.load(140), HasSubstr("AccessDenied"));
}

TEST(Relay, ForgivesOneSectionThatFails) {
  Racks site;
  ASSERT_EQ(site.create("t"), "");
  site.load(10);
  site.store.suffer(sim::ObjectStore::Trouble::kMeddle, 400_ms);
  EXPECT_EQ(site.load(6), "");
  EXPECT_GT(site.world.noted(*NoteKind::find("tier.relay_give_up")), 0U);
  const uint64_t before = site.relayed_bytes();
  site.load(2);
  EXPECT_GT(site.relayed_bytes(), before);
}

TEST(Relay, AnOverloadCostsMoneyAndNoRecords) {
  Racks site;
  ASSERT_EQ(site.create("t"), "");
  site.load(10);
  site.store.latency = 450_ms;
  site.run([&](Task& task, client::Cluster& at) {
    const Bench bench{task, at};
    client::Producer producer(at, {.acks = 0, .idempotent = false, .linger = {}});
    for (int i = 0; i < 120; ++i) {
      ASSERT_TRUE(producer.send(task, "t", 0, {"k", std::string(600'000, 'r')}));
      bench.let_pass(10_ms);
    }
    producer.close(task);
    bench.let_pass(5_s);
    EXPECT_EQ(client::Admin(at).offsets(task, {"t", 0}, bench.in())->end, Offset(130));
  });
}

TEST(RelaySections, HaveNamesThatNoOtherProgramGives) {
  EXPECT_TRUE(is_object_key(object_key(std::string(16, 'x'))));
  EXPECT_FALSE(is_object_key("relay/" + std::string(32, 'a')));
}

TEST(RelaySections, OpenOnlyAsTheyWereSealed) {
  Section section;
  section.add({Slice(std::string(40, 'a')), Slice(), Slice(std::string(3, 'b'))});
  section.add({Slice(std::string(32, 'c'))});
  tier::relay::Notice notice{.kind = tier::relay::Notice::Kind::kStored,
                             .from = ShardId(0),
                             .to = ShardId(0),
                             .name = std::string(kNameBytes, 'n'),
                             .size_bytes = static_cast<uint32_t>(section.size_bytes),
                             .key = std::string(32, 'k')};
  std::vector<uint8_t> sealed(section.size_bytes);
  notice.tag = section.seal(notice.key, sealed.data(), [] {});
  notice = decode_notice(encode_notice(notice)).value();
  EXPECT_THAT(
      open_section(notice, sealed, [] {}).value(),
      testing::ElementsAre(Slice(std::string(40, 'a') + "bbb"), Slice(std::string(32, 'c'))));
  for (size_t i = 0; i < sealed.size(); ++i) {
    EXPECT_FALSE(open_section(notice, ByteView(sealed).first(i), [] {})) << i;
    sealed[i] ^= 1;
    EXPECT_FALSE(open_section(notice, sealed, [] {})) << i;
    sealed[i] ^= 1;
  }
  notice.key[0] = 'x';
  EXPECT_FALSE(open_section(notice, sealed, [] {}));
}

RC_GTEST_PROP(RelaySections, SurviveAnyBytes, (std::vector<uint8_t> bytes)) {
  bytes.resize(bytes.size() + 100);
  bytes[0] %= 3;
  bytes[5] = bytes[6] = bytes[7] = bytes[8] = bytes[13] = 0;
  read_relayed(bytes);
}

}  // namespace
}  // namespace taffrail::test
