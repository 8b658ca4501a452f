// Goal: the requests to the store follow the bytes, as the manual's formula says, and the bundles
// that save them hold all that a backup owes. Method: a simulated store counts the requests.
#include "client/producer/transactional_producer.h"
#include "partition/tier/tiering.h"
#include "tier/support/ways_back.h"

namespace taffrail::test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

struct Bundles : WaysBack {
  Bundles() : WaysBack(real_objects()) {}
  Values bundles() const {
    Values keys;
    for (const auto& [key, object] : store.objects)
      if (key.contains("/bundles/")) keys.push_back(key);
    return keys;
  }
};

/// The formula of docs/operate/bucket.md for one shard, for any number of backups.
uint64_t requests_by_the_manual(uint64_t backups, uint64_t objects) {
  return (20'000 + 2'500) * backups / 288 + 3 * objects;
}

// Version 0.5 made two requests for each partition at each backup.
TEST_F(Bundles, AThousandPartitionsWithOneRecordEachCostAFewRequests) {
  constexpr int32_t kPartitions = 1000;
  constexpr uint64_t kBackups = 12;
  on([&](const Bench& b) {
    b.create("t", {}, kPartitions);
    Values written{"first"};
    b.write("t", written, kPartitions);
    b.back_up();
    store.latency = 40_ms;
    const uint64_t before = store.requests;
    for (uint64_t round = 0; round < kBackups; ++round) {
      b.write("t", {written.emplace_back(std::to_string(round))}, kPartitions);
      b.let_pass(300_s);
    }
    EXPECT_LE(store.requests - before, requests_by_the_manual(kBackups, 0));
    EXPECT_LE(store.requests - before, kBackups * 2 * kPartitions / 50);
    EXPECT_THAT(b.problems(), IsEmpty());
    store.latency = {};
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_EQ(b.read("old.t"), written);
  });
}

// A node of version 0.5 could not read the manifest, and the restore would hold the upgrade up.
TEST_F(Bundles, AreNotRestoredIntoAClusterThatIsStillBeingUpgraded) {
  on([&](const Bench& b) {
    b.create("t");
    for (const char* value : {"1", "2"}) {
      b.write("t", {value});
      b.back_up();
    }
  });
  ASSERT_FALSE(bundles().empty());
  sim::ClusterOptions older = real_objects();
  older.config.format_limit = 5;
  on(add_second(older), [&](const Bench& b) {
    const auto done = admin::restore_backup(b.task, b.at, {.source = "prod"}, {}, b.in());
    ASSERT_FALSE(done);
    EXPECT_THAT(done.error().message, testing::HasSubstr("runs version 0.6"));
  });
}

TEST_F(Bundles, GiveWayToAnObjectOnceTheyHaveRepeatedAMebibyteOr128Times) {
  on([&](const Bench& b) {
    const TopicId small = b.create("small");
    const TopicId large = b.create("large");
    const uint64_t before = store.requests;
    for (int round = 0; round < 130; ++round) {
      b.write("small", {"v"});
      b.write("large", {std::string(100'000, 'v')});
      b.back_up();
    }
    EXPECT_EQ(objects_of(small).size(), 2U);
    // Four parts have 1, 2, 3 and 4 records.
    EXPECT_EQ(objects_of(large).size(), 1U + 129 / 5);
    EXPECT_LE(store.requests - before, requests_by_the_manual(130, 2 + 26));
  });
}

TEST_F(Bundles, AStoreThatRefusesUploadsGetsNoMoreRequestsThanTheFormulaAllows) {
  on([&](const Bench& b) {
    b.create("t", {}, 100);
    b.write("t", {"1"}, 100);
    b.back_up();
    store.refuses_puts = "";
    b.write("t", {"2"}, 100);
    b.let_pass(600_s);
    const uint64_t before = store.requests;
    b.let_pass(3600_s);
    // Each minute has one refused upload with its lookup, and twelve reads of the marker.
    EXPECT_LE(store.requests - before, requests_by_the_manual(12, 0) + 60 * (2 + 12));
    store.refuses_puts.reset();
    b.let_pass(70_s);
    EXPECT_TRUE(b.back_up().is_whole);
  });
}

TEST_F(Bundles, CarryAnOpenTransactionThatARestoreAborts) {
  on([&](const Bench& b) {
    const TopicId id = b.create("t", {{"remote.storage.enable", "true"}});
    b.write("t", {"0"});
    b.back_up();
    client::TransactionalProducer producer(b.at, {"open", 15_min});
    ASSERT_TRUE(producer.init(b.task, b.in()) && producer.begin());
    ASSERT_TRUE(producer.send(b.task, "t", 0, {"k", "open"}).value().wait(b.task));
    b.write("t", {"1"});
    EXPECT_TRUE(b.back_up().is_whole);
    ASSERT_TRUE(producer.commit(b.task, b.in()));
    producer.close(b.task);
    EXPECT_EQ(objects_of(id).size(), 1U);
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("0", "1"));
  });
}

TEST_F(Bundles, ALostOneCostsOnlyItsRecordsAndOnlyItsBackup) {
  on([&](const Bench& b) {
    b.create("t");
    for (const char* value : {"0", "1"}) {
      b.write("t", {value});
      b.back_up();
    }
    store.objects.erase(bundles().at(0));
    RestoreRecord what{.topics = "t", .prefix = "a."};
    ASSERT_TRUE(admin::choose_backup(b.task, b.at, what, {}, b.in()));
    const TierReply verified = admin::verify_backup(b.task, b.at, what, b.in()).value();
    EXPECT_THAT(verified.findings.at(0).text, testing::HasSubstr("offsets 1 to 1"));
    b.restore(verified.restores.at(0));
    EXPECT_THAT(b.read("a.t"), ElementsAre("0"));
    b.back_up();
    b.restore({.topics = "t", .prefix = "b."});
    EXPECT_THAT(b.read("b.t"), ElementsAre("0", "1"));
  });
}

TEST_F(Bundles, GoWithTheirBackups) {
  on([&](const Bench& b) {
    b.configure("taffrail.backup.retention.ms", "1200000");
    b.create("t");
    b.write("t", {"0"});
    b.back_up();
    b.write("t", {"1"});
    const std::string kept = admin::create_backup(b.task, b.at, /*keeps=*/true, b.in())->id;
    b.let_pass(4000_s);
    EXPECT_LE(bundles().size(), 1U + 6);
    b.restore({.backup = kept, .topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("0", "1"));
  });
}

TEST_F(Bundles, TheirRecordsStayInBackupsWhenUploadsAreStopped) {
  on([&](const Bench& b) {
    b.create("t", {{"remote.storage.enable", "true"}});
    for (const char* value : {"0", "1"}) {
      b.write("t", {value});
      b.back_up();
    }
    ASSERT_TRUE(b.alter("t", "remote.log.copy.disable", "true"));
    b.let_pass(5_s);
    EXPECT_EQ(b.back_up().trouble, "");
    b.write("t", {"private"});
    EXPECT_THAT(b.back_up().trouble, testing::HasSubstr("t-0: remote.log.copy.disable"));
    EXPECT_THAT(holders_of("private"), IsEmpty());
  });
}

TEST_F(Bundles, TheirRecordsStayInBackupsWhenALaterLeaderStopsItsUploads) {
  on([&](const Bench& b) {
    b.create("t", {{"remote.storage.enable", "true"}});
    for (const char* value : {"0", "1"}) {
      b.write("t", {value});
      b.back_up();
    }
  });
  ASSERT_EQ(bundles().size(), 1U);
  world.kill(cluster.broker(0));
  world.restart(cluster.broker(0));
  ASSERT_TRUE(cluster.await_serving(60_s));
  on([&](const Bench& b) {
    ASSERT_TRUE(b.alter("t", "remote.log.copy.disable", "true"));
    b.configure("taffrail.backup.retention.ms", "1200000");
    b.let_pass(4000_s);
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("0", "1"));
  });
}

TEST_F(Bundles, HoldUpACompactionOnlyUntilTheNextBackup) {
  on([&](const Bench& b) {
    b.create("t", {{"cleanup.policy", "compact"}, {"segment.ms", "1000"}});
    b.write("t", {"0"});
    b.back_up();
    b.write("t", Values(20, "replaced"));
    b.write("t", {"last"});
    b.let_pass(400_s);
    EXPECT_THAT(b.read("t"), ElementsAre("last"));
  });
}

}  // namespace
}  // namespace taffrail::test
