// Goal: what the log has erased leaves the bucket within about one retention of backups, and no
// other record leaves with it. Method: each object of a simulated store is searched for the text.
#include "partition/tier/tiering.h"
#include "tier/support/ways_back.h"

namespace taffrail::test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

struct BucketErasure : WaysBack {
  static constexpr Duration kRetention = 400_s;

  BucketErasure() : WaysBack(real_objects()) {
    on([](const Bench& b) {
      b.configure("taffrail.backup.interval.ms", "10000");
      b.configure("taffrail.backup.retention.ms", std::to_string(kRetention.ms()));
    });
  }
  static void trim(const Bench& b, int64_t start) {
    ASSERT_TRUE(client::ClusterAdmin(b.at).trim(b.task, {"t", 0}, Offset(start), b.in()));
  }
  /// The other keys keep the objects below twice the size of the log.
  static void write_and_replace_a_secret(const Bench& b) {
    b.create("t", {{"cleanup.policy", "compact"},
                   {"segment.ms", "1000"},
                   {"min.cleanable.dirty.ratio", "0"}});
    client::Producer producer(b.at, {});
    ASSERT_TRUE(producer.send(b.task, "t", 0, {"large", large()}).value().wait(b.task));
    producer.close(b.task);
    b.write("t", {"secret"});
    b.let_pass(30_s);
    b.write("t", {"public"});
    b.let_pass(40_s);
    ASSERT_THAT(b.read("t"), ElementsAre(large(), "public"));
  }
  static std::string large() { return std::string(100'000, 'v'); }
};

TEST_F(BucketErasure, TakesTrimmedRecordsOutOfAnObjectThatHasLiveOnes) {
  on([&](const Bench& b) {
    b.create("t");
    b.write("t", {"secret-1", "secret-2", "public"});
    b.back_up();
    for (const int64_t start : {1, 2}) {
      const std::string text = fmt::format("secret-{}", start);
      trim(b, start);
      b.let_pass(kRetention - 20_s);
      EXPECT_THAT(holders_of(text), testing::Not(IsEmpty()));
      b.let_pass(kRetention / 4 + 60_s);
      EXPECT_THAT(holders_of(text), IsEmpty());
    }
    EXPECT_THAT(b.problems(), IsEmpty());
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("public"));
  });
}

TEST_F(BucketErasure, IsNotDelayedByARemainderThatIsNewerThanTheDeletion) {
  on([&](const Bench& b) {
    b.create("t");
    b.write("t", {"secret-1", "secret-2", "public"});
    b.back_up();
    trim(b, 1);
    b.let_pass(kRetention / 2);
    trim(b, 2);
    b.let_pass(kRetention * 5 / 4 + 30_s);
    EXPECT_THAT(holders_of("secret"), IsEmpty());
  });
}

// The operator of the source has not kept the backup.
TEST_F(BucketErasure, ABorrowerDoesNotTakeARemainderForItsHistory) {
  on([&](const Bench& b) {
    b.create("t", {{"remote.storage.enable", "true"}});
    b.write("t", {"secret", "public"});
    b.back_up();
  });
  sim::SimCluster& other = add_second(real_objects());
  store.refuses_puts = "second/";
  on(other, [&](const Bench& b) { b.restore({.source = "prod", .topics = "t"}); });
  on([&](const Bench& b) {
    trim(b, 1);
    b.let_pass(kRetention * 3 / 2);
  });
  store.refuses_puts.reset();
  on(other, [&](const Bench& b) {
    b.let_pass(120_s);
    EXPECT_FALSE(b.back_up().is_whole);
    EXPECT_THAT(b.problems(),
                testing::Contains(testing::HasSubstr("has lost the offsets below 1")));
  });
}

TEST_F(BucketErasure, GoesOnPastAnObjectThatTheStoreDoesNotRelease) {
  on([&](const Bench& b) {
    b.create("t");
    for (const char* text : {"held", "whole"}) {
      b.write("t", {text + large() + large()});
      b.write("t", Values(5, large() + large()));
      b.back_up();
    }
    b.write("t", {"secret", "public"});
    b.back_up();
    store.held = holders_of("held").at(0);
    trim(b, 13);
    b.let_pass(kRetention * 2);
    EXPECT_THAT(holders_of("whole"), IsEmpty());
    EXPECT_THAT(holders_of("secret"), IsEmpty());
    EXPECT_THAT(b.problems(), testing::Contains(testing::HasSubstr("AccessDenied")));
    store.held.clear();
    b.let_pass(kRetention);
    EXPECT_THAT(holders_of("held"), IsEmpty());
  });
}

TEST_F(BucketErasure, TakesTrimmedRecordsThatAreDamagedInTheBucket) {
  on([&](const Bench& b) {
    b.create("t");
    b.write("t", {"secret" + std::string(900'000, 'v'), std::string(900'000, 'v'), "public"});
    b.back_up();
    trim(b, 2);
    b.back_up();
    ASSERT_EQ(holders_of("secret"), holders_of("public"));
    store.objects.at(holders_of("secret").at(0)).bytes[1000] ^= 1;
    b.let_pass(kRetention * 3 / 2);
    EXPECT_THAT(holders_of("secret"), IsEmpty());
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("public"));
  });
}

TEST_F(BucketErasure, SparesWhatAKeptBackupHas) {
  on([&](const Bench& b) {
    b.create("t");
    b.write("t", {"secret", "kept", "public"});
    b.back_up();
    trim(b, 1);
    const std::string kept = admin::create_backup(b.task, b.at, /*keeps=*/true, b.in())->id;
    trim(b, 2);
    b.let_pass(kRetention * 2);
    EXPECT_THAT(holders_of("secret"), IsEmpty());
    b.restore({.backup = kept, .topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("kept", "public"));
  });
}

TEST_F(BucketErasure, LeavesColdRecordsReadableThroughAFooterThatWasKept) {
  on([&](const Bench& b) {
    const TopicId id = b.create("t", {{"remote.storage.enable", "true"}});
    b.write("t", {"secret", "public"});
    b.back_up();
    ASSERT_TRUE(b.alter("t", "local.retention.ms", "1"));
    b.let_pass(60_s);
    ASSERT_EQ(cluster.node(0)->find_partition({id, 0})->tiering().local_start(), Offset(2));
    EXPECT_THAT(b.read("t"), ElementsAre("secret", "public"));
    trim(b, 1);
    b.let_pass(kRetention * 3 / 2);
    EXPECT_THAT(holders_of("secret"), IsEmpty());
    EXPECT_THAT(b.read("t"), ElementsAre("public"));
    EXPECT_THAT(admin::verify_objects(b.task, b.at, "t", b.in())->findings, IsEmpty());
    EXPECT_THAT(b.problems(), IsEmpty());
  });
}

TEST_F(BucketErasure, ReachesTheObjectsOfARestoredCopy) {
  on([&](const Bench& b) {
    b.create("t", {{"remote.storage.enable", "true"}});
    b.write("t", {"secret", "public"});
    b.back_up();
    trim(b, 1);
    b.back_up();
    b.restore({.topics = "t", .prefix = "old."});
    // The restore's record keeps its backup for an hour.
    b.let_pass(3600_s + kRetention * 2);
    EXPECT_THAT(holders_of("secret"), IsEmpty());
    EXPECT_THAT(b.read("old.t"), ElementsAre("public"));
  });
}

TEST_F(BucketErasure, TakesAValueThatCompactionHasRemoved) {
  on([&](const Bench& b) {
    write_and_replace_a_secret(b);
    b.let_pass(kRetention / 4 + 20_s);
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre(large(), "public"));
    b.let_pass(kRetention * 5 / 4 + 20_s);
    EXPECT_THAT(holders_of("secret"), IsEmpty());
  });
}

TEST_F(BucketErasure, ATopicThatIsTieredAfterItsCompactionServesNoRemovedValue) {
  on([&](const Bench& b) {
    b.configure("taffrail.backup.retention.ms", "86400000");
    write_and_replace_a_secret(b);
    ASSERT_TRUE(client::Admin(b.at).alter_topic(b.task, "t",
                                                {{"cleanup.policy", "delete"},
                                                 {"remote.storage.enable", "true"},
                                                 {"local.retention.ms", "1"}},
                                                b.in()));
    b.write("t", {"more"});
    b.let_pass(120_s);
    const TopicId id = cluster.newest_controller()->image().find_topic(std::string_view("t"))->id;
    ASSERT_GE(cluster.node(0)->find_partition({id, 0})->tiering().local_start(), Offset(3));
    EXPECT_THAT(b.read("t"), ElementsAre(large(), "public", "more"));
  });
}

}  // namespace
}  // namespace taffrail::test
