// Goal: a cluster notices by itself that its bucket has lost something, and has a way on from each
// such loss. Method: a simulated store loses objects, and the operator follows the messages.
#include "api/tiers.h"
#include "client/producer/transactional_producer.h"
#include "record/builder.h"
#include "tier/object/writer.h"
#include "tier/support/ways_back.h"

namespace taffrail::test {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

struct LostBucket : WaysBack {
  LostBucket() : WaysBack(real_objects()) {}
};

TEST_F(LostBucket, ANewArchiveHasAWholeBackupAtOnce) {
  on([&](const Bench& b) {
    b.create("t", {}, 20);
    b.write("t", {"1"}, 20);
    const std::string lost = b.back_up().archive;
    store.objects.clear();
    b.write("t", {"2"}, 20);
    EXPECT_FALSE(admin::create_backup(b.task, b.at, false, b.in(5_s)));
    EXPECT_THAT(b.problems(), Contains(HasSubstr("tier leave")));
    const auto listed = admin::ask_tiers(b.task, b.at, {TierRequest::Action::kBackups}, b.in());
    EXPECT_EQ(listed->findings.at(0).name, "bucket unreachable");
    EXPECT_FALSE(admin::ask_tiers(b.task, b.at, {TierRequest::Action::kClaim}, b.in(5_s)));
    ASSERT_TRUE(admin::leave_archive(b.task, b.at, b.in()));
    const BackupRecord made = b.back_up();
    EXPECT_TRUE(made.is_whole) << made.trouble;
    EXPECT_NE(made.archive, lost);
    EXPECT_THAT(b.problems(), IsEmpty());
    // A late repetition of the request spares the new archive.
    ASSERT_TRUE(admin::ask_tiers(b.task, b.at, {TierRequest::Action::kLeave, 1000, lost}, b.in()));
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("1", "2"));
  });
}

TEST_F(LostBucket, AClusterWithoutBackupsLeavesForGoodAndItsOldBackupsStayRestorable) {
  on([&](const Bench& b) {
    b.create("t");
    b.write("t", {"1"});
    b.back_up();
    ASSERT_TRUE(b.alter("t", "taffrail.backup", "false"));
    ASSERT_TRUE(admin::leave_archive(b.task, b.at, b.in()));
    b.let_pass(10_s);
    const uint64_t requests = store.requests;
    b.let_pass(4000_s);
    EXPECT_EQ(store.requests, requests);
    EXPECT_THAT(cluster.newest_controller()->image().archive_items(), IsEmpty());
    EXPECT_THAT(b.problems(), IsEmpty());
    b.restore({.source = "prod", .topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("1"));
  });
}

TEST_F(LostBucket, IsNotLeftWhileATopicIsTiered) {
  on([&](const Bench& b) {
    b.create("cold", {{"remote.storage.enable", "true"}});
    b.back_up();
    const auto left = admin::leave_archive(b.task, b.at, b.in());
    ASSERT_FALSE(left);
    EXPECT_THAT(left.error().text(), HasSubstr("cold"));
  });
  // The decision holds for a topic that is tiered after the leader has looked.
  world.run_fiber(cluster.broker(0), [&](Task& task, Runtime& runtime) {
    auto& controller = cluster.node(0)->context().controller();
    const ArchiveCommand erase{0,
                               {{"archive", controller.image().archive_items().at("archive"), ""}}};
    EXPECT_NE(controller.submit(task, erase, runtime.now() + 10_s)->items.at(0).error,
              protocol::ErrorCode::kNone);
  });
}

// A lifecycle rule has deleted the oldest objects.
TEST_F(LostBucket, AClaimWritesALostMarkerAndEachPartitionLooksForItsObjects) {
  on([&](const Bench& b) {
    const TopicId id = b.create("t");
    b.write("t", {"1"});
    store.objects.erase("prod/" + b.back_up().archive + "/marker");
    store.objects.erase(objects_of(id).at(0));
    EXPECT_FALSE(admin::create_backup(b.task, b.at, false, b.in(5_s)));
    ASSERT_TRUE(admin::ask_tiers(b.task, b.at, {TierRequest::Action::kClaim}, b.in()));
    (void)b.back_up();
    b.let_pass(5_s);
    EXPECT_TRUE(b.back_up().is_whole);
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("1"));
  });
}

struct MovedBucket : WaysBack {
  explicit MovedBucket(const std::shared_ptr<bool>& flag = std::make_shared<bool>())
      : WaysBack({.brokers = 1,
                  .config = {},
                  .adjust =
                      [flag](uint32_t, NodeConfig& config) {
                        if (*flag) config.tier.url = "s3://copy";
                      }}),
        is_moved(flag) {}
  std::shared_ptr<bool> is_moved;  ///< From the next start on.
};

TEST_F(MovedBucket, IsNotClaimedWithoutItsMarker) {
  std::string marker;
  on([&](const Bench& b) {
    b.create("t");
    marker = "/" + b.back_up().archive + "/marker";
  });
  *is_moved = true;
  world.restart(cluster.broker(0));
  for (const auto& [key, object] : std::map(store.objects))
    store.objects["copy" + key.substr(key.find('/'))] = object;
  auto left_behind = store.objects.extract("copy" + marker);
  world.run_for(10_s);
  on([&](const Bench& b) {
    const auto claimed = admin::ask_tiers(b.task, b.at, {TierRequest::Action::kClaim}, b.in());
    ASSERT_FALSE(claimed);
    EXPECT_THAT(claimed.error().text(), HasSubstr("not a complete copy"));
    store.objects.insert(std::move(left_behind));
    EXPECT_TRUE(admin::ask_tiers(b.task, b.at, {TierRequest::Action::kClaim}, b.in()));
  });
}

struct RemovedBucket : WaysBack {
  explicit RemovedBucket(const std::shared_ptr<bool>& flag = std::make_shared<bool>())
      : WaysBack({.brokers = 1,
                  .config = {},
                  .adjust =
                      [flag](uint32_t, NodeConfig& config) {
                        if (*flag) config.tier = {};
                      }}),
        is_removed(flag) {}
  std::shared_ptr<bool> is_removed;  ///< From the next start on.
};

TEST_F(RemovedBucket, IsAProblemWhileBackupsAreOn) {
  on([&](const Bench& b) {
    b.create("t");
    b.back_up();
  });
  *is_removed = true;
  world.restart(cluster.broker(0));
  on([&](const Bench& b) {
    ASSERT_TRUE(admin::leave_archive(b.task, b.at, b.in()));
    EXPECT_THAT(b.problems(), Contains(HasSubstr("unset taffrail.backup")));
  });
  EXPECT_TRUE(cluster.node(0)->context().tiers().is_in_use());
  on([&](const Bench& b) {
    ASSERT_TRUE(b.alter("t", "taffrail.backup", "false"));
    EXPECT_THAT(b.problems(), IsEmpty());
  });
}

TEST_F(WaysBack, ALostTailIsUploadedAgainOnceAVerificationHasFoundIt) {
  on([&](const Bench& b) {
    const TopicId id = b.create("t");
    client::TransactionalProducer producer(b.at, {"open", 15_min});
    ASSERT_TRUE(producer.init(b.task, b.in()) && producer.begin());
    ASSERT_TRUE(producer.send(b.task, "t", 0, {"k", "open"}).value().wait(b.task));
    b.write("t", {"1"});
    const BackupRecord made = b.back_up();
    store.objects.erase(objects_of(id).at(0));
    const RestoreRecord what{.archive = made.archive, .backup = made.id};
    EXPECT_FALSE(admin::verify_backup(b.task, b.at, what, b.in())->findings.empty());
    b.let_pass(5_s);
    EXPECT_TRUE(b.back_up().is_whole);
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("1"));
    producer.close(b.task);
  });
}

// The table is lost, and an object of another history ends inside a batch of this one.
TEST_F(WaysBack, ARestoreSkipsABatchThatOverlapsAnObjectOfAnotherHistory) {
  on([&](const Bench& b) {
    const TopicId id = b.create("t");
    client::Producer producer(b.at, {});
    for (int batch = 0; batch < 3; ++batch) {
      for (const char* value : {"a", "b"}) ASSERT_TRUE(producer.send(b.task, "t", 0, {"k", value}));
      ASSERT_TRUE(producer.flush(b.task));
      b.back_up();
    }
    producer.close(b.task);
    const Values keys = objects_of(id);
    const tier::Footer own =
        tier::parse_object(as_bytes(store.objects.at(keys.at(0)).bytes)).value();
    for (const size_t lost : {0U, 2U}) store.objects.erase(keys.at(lost));
    TierState table{.line = own.line, .generation = own.id.generation};
    tier::ObjectWriter other(Offset(0), 1_KiB, 1_KiB, {});
    const Slice batch = BatchBuilder({.base_offset = Offset(0), .last_offset_delta = 2}).finish();
    ASSERT_TRUE(other.add(*BatchView::of(batch)));
    const Slice bytes = other.finish(table, 1, {});
    const std::string folder = keys[0].substr(0, keys[0].size() - own.name().size());
    store.objects[folder + tier::name_of(own.line, table.rows.back().object)].bytes =
        as_text(bytes);
    RestoreRecord what{.topics = "t", .prefix = "old."};
    ASSERT_TRUE(admin::choose_backup(b.task, b.at, what, {}, b.in()));
    const TierReply verified = admin::verify_backup(b.task, b.at, what, b.in()).value();
    EXPECT_THAT(verified.findings.back().text,
                AllOf(HasSubstr("offsets 3 to 5"), HasSubstr("overlaps")));
    b.restore(verified.restores.at(0));
  });
}

TEST_F(WaysBack, AVerificationReportsADamagedOrMissingManifestAndTheWayOn) {
  on([&](const Bench& b) {
    b.create("t");
    const BackupRecord made = b.back_up();
    const std::string key = "prod/" + made.archive + "/backups/" + made.id;
    store.objects.at(key).bytes.back() ^= 1;
    const RestoreRecord what{.archive = made.archive, .backup = made.id};
    for (int round = 0; round < 2; ++round, store.objects.erase(key)) {
      const auto verified = admin::verify_backup(b.task, b.at, what, b.in());
      ASSERT_TRUE(verified);
      EXPECT_TRUE(verified->findings.at(0).is_problem);
      EXPECT_THAT(verified->findings.at(0).text, HasSubstr("--id"));
    }
  });
}

struct LostBroker : WaysBack {
  LostBroker() : WaysBack(tiny_objects(3)) {}
};

TEST_F(LostBroker, ItsOnlyReplicaKeepsTheClusterFromLeavingTheBucket) {
  TopicId id;
  on([&](const Bench& b) {
    id = b.create("t");
    b.back_up();
  });
  world.kill(cluster.broker(cluster.leader_of({id, 0}).value()));
  world.run_for(20_s);
  on([&](const Bench& b) {
    const auto left = admin::leave_archive(b.task, b.at, b.in(20_s));
    ASSERT_FALSE(left);
    EXPECT_THAT(left.error().text(), HasSubstr("t-0 has no leader"));
  });
}

TEST_F(WaysBack, ABusyPartitionKeepsNoOtherFromBeingChecked) {
  on([&](const Bench& b) {
    b.configure("taffrail.backup.interval.ms", "10000");
    const TopicId quiet = b.create("quiet");
    b.create("busy");
    b.write("quiet", {"1"});
    for (int round = 0; round < 8; ++round) {
      b.write("busy", Values(30, std::string(3000, 'v')));
      b.let_pass(10_s);
      if (round == 2) store.objects.erase(objects_of(quiet).at(0));
    }
    EXPECT_EQ(objects_of(quiet).size(), 1U);
  });
}

TEST_F(LostBucket, TheClusterReportsAnObjectThatItMayNotRead) {
  on([&](const Bench& b) {
    const TopicId id = b.create("t");
    b.write("t", {"1"});
    b.back_up();
    store.hides_absence = true;
    store.objects.erase(objects_of(id).at(0));
    b.let_pass(620_s);
    EXPECT_THAT(b.problems(), Contains(AllOf(HasSubstr("backup damaged"), HasSubstr("403"))));
  });
}

// The object is neither the first nor the last, which a new leader would look for.
TEST_F(WaysBack, TheClusterFindsADamagedObjectOfItsNewestBackupAndUploadsItAgain) {
  on([&](const Bench& b) {
    const TopicId id = b.create("t");
    const Values records(30, std::string(3000, 'v'));
    b.write("t", records);
    b.back_up();
    store.objects.at(objects_of(id).at(20)).bytes[100] ^= 1;
    const uint64_t before = store.requests;
    const Instant began = b.now();
    while (b.problems().empty() && b.now() < began + 3600_s) b.let_pass(10_s);
    EXPECT_THAT(b.problems(), Contains(HasSubstr("backup damaged: t-0: offsets 20 to 20")));
    EXPECT_GT(b.now() - began, 300_s) << "one turn has read " << store.requests - before;
    b.let_pass(700_s);
    EXPECT_THAT(b.problems(), IsEmpty());
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_TRUE(b.read("old.t") == records);
  });
}

TEST_F(LostBucket, TheClusterReportsThatItsNewestManifestIsMissing) {
  on([&](const Bench& b) {
    b.create("t");
    store.on_put = [&](const std::string& key, const std::string&) {
      if (key.contains("/backups/")) world.after(1_s, [&, key] { store.objects.erase(key); });
    };
    b.back_up();
    b.let_pass(620_s);
    EXPECT_THAT(b.problems(), Contains(HasSubstr("backup damaged")));
    store.on_put = nullptr;
    b.let_pass(620_s);
    EXPECT_THAT(b.problems(), testing::Not(Contains(HasSubstr("backup damaged"))));
  });
}

}  // namespace
}  // namespace taffrail::test
