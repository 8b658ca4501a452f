// Goal: one client, one topic or one lost object neither delays nor spoils the way back of the
// others, and that way takes seconds with a distant store. Method: a simulated cluster is given
// each such situation, and time is the simulator's.
#include "admin/mirror/mirrors.h"
#include "admin/retention_preview.h"
#include "base/conditional_append.h"
#include "client/admin/group_admin.h"
#include "client/consumer/group_offsets.h"
#include "client/producer/transactional_producer.h"
#include "partition/tier/tiering.h"
#include "protocol/messages/list_offsets.h"
#include "tier/backup/manifest.h"
#include "tier/object/object.h"
#include "tier/support/ways_back.h"

namespace taffrail::test {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;

TEST_F(WaysBack, AnOpenTransactionNeitherDelaysABackupNorKeepsRecordsOutOfIt) {
  on([](const Bench& b) {
    b.create("first");
    b.create("later", {{"remote.storage.enable", "true"}});
    b.write("later", {"before"});
    b.back_up();
    client::TransactionalProducer producer(b.at, {"open", 15_min});
    ASSERT_TRUE(producer.init(b.task, b.in()) && producer.begin());
    for (const char* topic : {"first", "later"})
      ASSERT_TRUE(producer.send(b.task, topic, 0, {"k", "open"}).value().wait(b.task));
    for (const char* value : {"1", "2"}) {
      for (const char* topic : {"first", "later"}) b.write(topic, {value});
      const auto made = admin::create_backup(b.task, b.at, false, b.in(2_s));
      EXPECT_TRUE(made && made->is_whole);
    }
    ASSERT_TRUE(producer.commit(b.task, b.in()));
    producer.close(b.task);
    b.restore({.topics = "first|later", .prefix = "a."});
    EXPECT_THAT(b.read("a.first"), ElementsAre("1", "2"));
    EXPECT_THAT(b.read("a.later"), ElementsAre("before", "1", "2"));
    b.back_up();
    b.restore({.topics = "first", .prefix = "b."});
    EXPECT_THAT(b.read("b.first"), ElementsAre("open", "1", "2"));
  });
}

// A restore borrows the stable objects, and the footer of the first tail does not know the abort.
TEST_F(WaysBack, ATailIsNotUsedAgainOnceItsTransactionHasEnded) {
  on([](const Bench& b) {
    b.create("t", {{"remote.storage.enable", "true"}});
    b.write("t", {"0"});
    client::TransactionalProducer producers[]{{b.at, {"first", 15_min}},
                                              {b.at, {"second", 15_min}}};
    for (client::TransactionalProducer& producer : producers) {
      ASSERT_TRUE(producer.init(b.task, b.in()) && producer.begin());
      ASSERT_TRUE(producer.send(b.task, "t", 0, {"k", "open"}).value().wait(b.task));
      EXPECT_TRUE(b.back_up().is_whole);
    }
    ASSERT_TRUE(producers[0].abort(b.task, b.in()));
    b.write("t", {"1"});
    EXPECT_TRUE(b.back_up().is_whole);
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_THAT(b.read("old.t"), ElementsAre("0", "1"));
    for (client::TransactionalProducer& producer : producers) producer.close(b.task);
  });
}

TEST_F(WaysBack, ATopicIsWholeAlthoughTheUploadsOfAnotherFail) {
  on([&](const Bench& b) {
    b.configure("taffrail.backup.interval.ms", "5000");
    b.create("good");
    b.write("good", {"1"});
    const TopicId refused = b.create("refused");
    b.back_up();
    store.refuses_puts = refused.text();
    const std::string whole = b.back_up().id;
    for (const char* topic : {"refused", "good"}) b.write(topic, {"2"});
    EXPECT_FALSE(b.back_up().is_whole);
    for (const std::string source : {"", "prod"}) {
      const Values remarks =
          b.restore({.source = source, .topics = "good", .prefix = source + "x"});
      EXPECT_THAT(remarks, testing::Not(Contains(HasSubstr("partial"))));
      EXPECT_THAT(b.read(source + "xgood"), ElementsAre("1", "2"));
      for (const char* topics : {"", "refused", "good|refused"}) {
        RestoreRecord what{.source = source, .topics = topics};
        EXPECT_EQ(admin::choose_backup(b.task, b.at, what, {}, b.in()).value().id, whole);
      }
    }
  });
}

// Every third of 30 transactions is aborted. Each has two records and a marker.
TEST_F(WaysBack, EachLostObjectCostsExactlyTheRecordsThatTheVerificationNames) {
  const auto value_at = [](int64_t offset) { return fmt::format("{:<900}", offset); };
  TopicId id;
  on([&](const Bench& b) {
    id = b.create("t", {{"remote.storage.enable", "true"}});
    client::TransactionalProducer producer(b.at, {"teller"});
    ASSERT_TRUE(producer.init(b.task, b.in()));
    for (int64_t n = 0; n < 30; ++n) {
      ASSERT_TRUE(producer.begin());
      for (const int64_t offset : {3 * n, 3 * n + 1})
        ASSERT_TRUE(producer.send(b.task, "t", 0, {"k", value_at(offset)}).value().wait(b.task));
      ASSERT_TRUE(n % 3 == 2 ? producer.abort(b.task, b.in()) : producer.commit(b.task, b.in()));
    }
    producer.close(b.task);
    ASSERT_TRUE(client::GroupAdmin(b.at).set_offsets(b.task, "g", {{{"t", 0}, Offset(7)}}, b.in()));
    b.back_up();
  });
  Values keys = objects_of(id);
  ASSERT_GT(keys.size(), 10U);
  const ClusterImage& image = cluster.newest_controller()->image();
  keys.push_back(objects_of(image.find_topic(std::string_view("__consumer_offsets"))->id).at(0));
  world.kill(cluster.broker(0));
  on(add_second(tiny_objects(1)), [&](const Bench& b) {
    RestoreRecord what{.source = "prod", .topics = "t"};
    ASSERT_TRUE(admin::choose_backup(b.task, b.at, what, {}, b.in()));
    EXPECT_EQ(admin::verify_backup(b.task, b.at, what, b.in()).value().findings.size(), 0U);
    for (size_t i = 0; i < keys.size(); ++i) {
      SCOPED_TRACE(i);
      auto lost = store.objects.extract(keys[i]);
      const TierRow row = tier::parse_object(as_bytes(lost.mapped().bytes)).value().rows.back();
      const bool is_of_records = i + 1 < keys.size();
      what.prefix = fmt::format("c{}.", i);
      const TierReply verified = admin::verify_backup(b.task, b.at, what, b.in()).value();
      ASSERT_FALSE(verified.findings.empty());
      EXPECT_THAT(verified.findings.back().subject,
                  HasSubstr(is_of_records ? "t-0" : "__consumer"));
      EXPECT_THAT(verified.findings.back().text,
                  HasSubstr(fmt::format("offsets {} to {}", row.base.value, row.end.value - 1)));
      b.restore(verified.restores.at(0));
      Values owed;
      for (int64_t at = 0; at < 90; ++at)
        if (at % 3 != 2 && at / 3 % 3 != 2 &&
            !(is_of_records && row.base.value <= at && at < row.end.value))
          owed.push_back(value_at(at));
      EXPECT_TRUE(b.read(what.prefix + "t") == owed);
      const auto offsets = client::GroupAdmin(b.at).committed(b.task, "g", b.in()).value();
      EXPECT_EQ(offsets.contains({what.prefix + "t", 0}), is_of_records);
      store.objects.insert(std::move(lost));
    }
  });
}

TEST_F(WaysBack, ADeletionThatOvertakesAnUploadLeadsToANewCut) {
  on([&](const Bench& b) {
    b.create("t");
    b.write("t", {"1"});
    b.back_up();
    b.write("t", {"2"});
    store.refuses_puts = "";
    const TierRequest create{.action = TierRequest::Action::kCreate, .name = "overtaken"};
    EXPECT_FALSE(admin::ask_tiers(b.task, b.at, create, b.in(1_s)));
    b.write("t", {"3"});
    ASSERT_TRUE(client::ClusterAdmin(b.at).trim(b.task, {"t", 0}, Offset(2), b.in()));
    store.refuses_puts.reset();
    const auto made = admin::ask_tiers(b.task, b.at, create, b.in(60_s));
    EXPECT_TRUE(made && made->backups.at(0).is_whole);
  });
}

TEST_F(WaysBack, ConfigsThatConflictOnlyOnceTheyArePinnedAreAdjusted) {
  on([](const Bench& b) {
    b.configure("log.cleaner.min.compaction.lag.ms", "7200000");
    b.create("t", {{"max.compaction.lag.ms", "3600000"}});
    b.write("t", {"1"});
    b.back_up();
    EXPECT_THAT(b.restore({.topics = "t", .prefix = "old."}),
                Contains(HasSubstr("max.compaction.lag.ms")));
    EXPECT_THAT(b.read("old.t"), ElementsAre("1"));
  });
}

TEST_F(WaysBack, ARestoreBeginsSoonAfterThirtyDaysOfBackups) {
  BackupRecord newest;
  on([&](const Bench& b) {
    b.create("t");
    b.write("t", {"1"});
    newest = b.back_up();
  });
  world.kill(cluster.broker(0));
  const std::string folder = "prod/" + tier::backups_folder(newest.archive);
  tier::Manifest older =
      tier::decode_manifest(as_bytes(store.objects.at(folder + newest.id).bytes)).value();
  older.partitions.clear();
  for (int i = 0; i < 30 * 288; ++i) {
    older.backup.id = fmt::format("20250101T{:09}Z-old", i);
    older.backup.time = WallTime{1'735'689'600'000 + i};
    store.objects[folder + older.backup.id].bytes = as_text(tier::encode_manifest(older));
  }
  on(add_second(tiny_objects(1)), [&](const Bench& b) {
    store.latency = 40_ms;
    const Instant began = b.now();
    b.restore({.source = "prod"});
    EXPECT_LT(b.now() - began, 5_s);
    EXPECT_THAT(b.read("t"), ElementsAre("1"));
    // A listing reads them all, and keeps its progress from one attempt to the next.
    store.latency = 150_ms;
    const TierRequest list{.action = TierRequest::Action::kBackups, .restore = {.source = "prod"}};
    EXPECT_EQ(admin::ask_tiers(b.task, b.at, list, b.in()).value_or(TierReply()).backups.size(),
              30U * 288 + 1);
  });
}

TEST_F(WaysBack, ARestoreReadsTheHistoryOfGroupsOnceAndAtOnce) {
  on([&](const Bench& b) {
    b.create("t");
    b.write("t", Values(30, "v"));
    client::GroupAdmin groups(b.at);
    for (int64_t round = 1; round <= 30; ++round) {
      for (char name = 'a'; name < 'k'; ++name)
        ASSERT_TRUE(groups.set_offsets(b.task, {name}, {{{"t", 0}, Offset(round)}}, b.in()));
      b.back_up();
    }
    store.latency = 40_ms;
    const Instant began = b.now();
    b.restore({.topics = "t", .prefix = "old."});
    EXPECT_LT(b.now() - began, 5_s);
    for (char name = 'a'; name < 'k'; ++name)
      EXPECT_EQ(groups.committed(b.task, {name}, b.in()).value().at({"old.t", 0}).offset,
                Offset(30));
  });
}

TEST_F(WaysBack, ACopyIsDeniedToThoseWhoAreDeniedItsOriginal) {
  security::Rule denial{.name = "sal",
                        .principal = "User:ann",
                        .operation = security::Operation::kRead,
                        .permission = security::Permission::kDeny};
  denial.pattern = security::PatternType::kPrefixed;
  world.run_fiber(cluster.broker(0), [&](Task& task, Runtime& runtime) {
    ASSERT_TRUE(cluster.node(0)->context().controller().submit(task, CreateRulesCommand{{denial}},
                                                               runtime.now() + 10_s));
  });
  on([](const Bench& b) {
    b.create("salaries");
    b.back_up();
  });
  denial.pattern = security::PatternType::kLiteral;
  denial.name = "old.salaries";
  for (sim::SimCluster* where : {&cluster, &add_second(tiny_objects(1))}) {
    on(*where, [&](const Bench& b) {
      const char* source = where == &cluster ? "" : "prod";
      EXPECT_THAT(b.restore({.source = source, .topics = "salaries", .prefix = "old."}),
                  Contains(HasSubstr("does not enforce")));
    });
    EXPECT_TRUE(where->newest_controller()->image().rules().contains(denial));
  }
}

TEST_F(WaysBack, TheRegistryOfASecondSiteIsRestoredWritable) {
  const std::string checks_offsets(kCheckOffsetsConfig);
  on([&](const Bench& b) {
    b.create("_schemas", {{"cleanup.policy", "compact"}, {checks_offsets, "true"}});
  });
  add_second(tiny_objects(1)).mirror_sources = [this](uint32_t, const std::string&) {
    return Result<client::ClusterOptions>(cluster.bootstrap());
  };
  on(*second, [&](const Bench& b) {
    const auto is_writable = [&](const std::string& topic) {
      const ConfigMap& configs = second->newest_controller()->image().find_topic(topic)->configs;
      return is_config_true(configs, checks_offsets);
    };
    ASSERT_TRUE(admin::add_mirror(b.task, b.at, {"east", "east", ".*"}, b.in()));
    b.let_pass(12_s);
    ASSERT_FALSE(is_writable("_schemas"));
    b.back_up();
    b.restore({.topics = "_schemas", .prefix = "a."});
    EXPECT_TRUE(is_writable("a._schemas"));
  });
}

TEST_F(WaysBack, LoweringTheRetentionOfBackupsIsALoss) {
  on([](const Bench& b) {
    b.create("t");
    b.back_up();
    b.let_pass(1900_s);
    const auto loss = [&](const char* ms) {
      return admin::preview_broker_change(b.task, b.at, {}, {{"taffrail.backup.retention.ms", ms}})
          .value()
          .text;
    };
    EXPECT_THAT(loss("1200000"), HasSubstr("backups"));
    EXPECT_EQ(loss("3600000"), "");
  });
}

TEST_F(WaysBack, AStoreThatRefusesUploadsGetsAboutOneAMinute) {
  on([&](const Bench& b) {
    b.create("t", {}, 100);
    b.back_up();
    store.refuses_puts = "";
    b.write("t", Values(3, std::string(3000, 'v')), 100);
    b.let_pass(300_s);
    const uint64_t before = store.received_bytes;
    b.let_pass(600_s);
    EXPECT_LT(store.received_bytes - before, 12U * 4_KiB);
    store.refuses_puts.reset();
    b.let_pass(70_s);
    EXPECT_TRUE(b.back_up().is_whole);
  });
}

TEST_F(WaysBack, ARefusedPartitionHoldsUpNoOther) {
  on([&](const Bench& b) {
    const TopicId id = b.create("t", {}, 2);
    b.back_up();
    store.refuses_puts = tier::folder_of("", {id, 0});
    b.write("t", Values(3, std::string(3000, 'v')));
    b.let_pass(200_s);
    b.write("t", Values(3, std::string(3000, 'v')), 2);
    b.let_pass(2_s);
    EXPECT_FALSE(objects_of(id).empty());
  });
}

TEST_F(WaysBack, ATrickleOfOldRecordsGetsFewObjects) {
  on([&](const Bench& b) {
    const TopicId id =
        b.create("t", {{"remote.storage.enable", "true"}, {"local.retention.ms", "3600000"}});
    client::Producer producer(b.at, {});
    for (int i = 0; i < 40; ++i) {
      const int64_t old_ms = b.at.runtime().wall_now().ms - 86'400'000;
      ASSERT_TRUE(producer.send(b.task, "t", 0, {{}, "v", {}, old_ms}).value().wait(b.task));
      b.let_pass(2_s);
    }
    producer.close(b.task);
    EXPECT_LE(objects_of(id).size(), 3U);
    b.let_pass(320_s);
    EXPECT_EQ(cluster.node(0)->find_partition({id, 0})->tiering().local_start(), Offset(40));
  });
}

TEST_F(WaysBack, ACopyLagDelaysAllUploadsButThoseOfABackup) {
  on([&](const Bench& b) {
    b.configure("taffrail.backup.interval.ms", "3600000");
    const TopicId id = b.create("t", {{"remote.storage.enable", "true"},
                                      {"remote.copy.lag.ms", "600000"},
                                      {"segment.ms", "1000"}});
    b.let_pass(5_s);
    const Values records(8, std::string(3000, 'v'));
    b.write("t", records);
    b.let_pass(590_s);
    EXPECT_EQ(objects_of(id).size(), 0U);
    b.let_pass(20_s);
    const size_t lagged = objects_of(id).size();
    EXPECT_GE(lagged, 7U);
    b.write("t", records);
    b.let_pass(20_s);
    EXPECT_LE(objects_of(id).size(), lagged + 1);
    EXPECT_TRUE(b.back_up().is_whole);
    EXPECT_EQ(objects_of(id).size(), 16U);
  });
}

TEST_F(WaysBack, TheCheckTriesWhatStoresDoDifferently) {
  const auto check = [&] {
    std::string text;
    on([&](const Bench& b) {
      const TierRequest request{TierRequest::Action::kCheck};
      const TierFinding one =
          admin::ask_tiers(b.task, b.at, request, b.in()).value().findings.at(0);
      text = one.is_problem ? one.text : "";
    });
    return text;
  };
  store.refuses_overwrites = true;
  EXPECT_EQ(check(), "");
  store.checks = sim::ObjectStore::Checks::kMd5;
  EXPECT_EQ(check(), "");
  EXPECT_THAT(store.objects, testing::IsEmpty());
  store.hides_absence = true;
  EXPECT_THAT(check(), HasSubstr("missing object"));
}

TEST(Encryption, IsAskedForInEachUploadAndMustBeConfirmed) {
  const auto check = [](const char* demanded, const char* asked) {
    sim::ClusterOptions options = tiny_objects(1);
    options.config.tier.encryption = asked;
    if (asked == std::string("aws:kms")) options.config.tier.encryption_key = "alias/logs";
    Site site(1, options);
    site.store.encryption = demanded;
    TierFinding found;
    site.run([&](Task& task, client::Cluster& at) {
      const Bench b{task, at};
      found = admin::ask_tiers(task, at, {TierRequest::Action::kCheck}, b.in())->findings.at(0);
      EXPECT_TRUE(found.is_problem || b.back_up().is_whole);
    });
    return found.is_problem ? found.text : "";
  };
  EXPECT_EQ(check("AES256", "AES256"), "");
  EXPECT_EQ(check("aws:kms", "aws:kms"), "");
  EXPECT_THAT(check("aws:kms", "bucket"), HasSubstr("AccessDenied"));
  EXPECT_THAT(check("", "AES256"), HasSubstr("does not confirm"));
}

struct ColdHistory : WaysBack {
  ColdHistory() : WaysBack(real_objects()) {}

  void make(int32_t partitions, const Values& values) {
    on([&](const Bench& b) {
      const TopicId id = b.create("t", {{"remote.storage.enable", "true"}}, partitions);
      b.write("t", values, partitions);
      b.back_up();
      ASSERT_TRUE(
          client::Admin(b.at).alter_topic(b.task, "t", {{"local.retention.ms", "1"}}, b.in()));
      b.let_pass(60_s);
      const Partition* last = cluster.node(0)->find_partition({id, partitions - 1});
      ASSERT_EQ(last->tiering().local_start().value, std::ssize(values));
    });
    restart();
  }
  void restart() {
    world.restart(cluster.broker(0));
    world.run_for(40_s);
  }
  /// Gives up after 100 s.
  Duration time_to_read(int32_t partitions, size_t records) {
    Duration time;
    on([&](const Bench& b) {
      client::Consumer consumer(b.at, {});
      for (int32_t p = 0; p < partitions; ++p) consumer.assign({"t", p}, client::StartAt::start());
      const Instant began = b.now();
      for (size_t read = 0; read < records && b.now() < began + 100_s;)
        if (const auto polled = consumer.poll(b.task, b.in(1_s)))
          for (const client::Polled& some : *polled) read += some.records.size();
      time = b.now() - began;
      consumer.close(b.task);
    });
    return time;
  }
};

TEST_F(ColdHistory, ALookupByTimeTakesAboutAsLongAsReading) {
  constexpr int32_t kPartitions = 200;
  make(kPartitions, Values(3, "v"));
  store.latency = 40_ms;
  const Duration reading = time_to_read(kPartitions, size_t{3} * kPartitions);
  restart();
  on([&](const Bench& b) {
    protocol::ListOffsetsRequest request{.topics = {{.name = "t"}}};
    for (int32_t p = 0; p < kPartitions; ++p)
      request.topics[0].partitions.push_back({p, -1, 1, {}});
    ASSERT_TRUE(b.at.topic(b.task, "t", b.in()));
    const Instant began = b.now();
    const auto response = b.at.call_any(b.task, request, b.in()).value();
    EXPECT_LT(b.now() - began, reading * 2);
    ASSERT_EQ(std::ssize(response.topics.at(0).partitions), kPartitions);
    for (int32_t p = 0; const auto& one : response.topics.at(0).partitions) {
      EXPECT_EQ(one.partition_index, p++);
      EXPECT_EQ(one.offset, Offset(0));
    }
  });
}

TEST_F(ColdHistory, AVerificationEndsOverASlowLink) {
  make(16, Values(4, std::string(500'000, 'v')));
  store.download_bytes_per_second = 500'000;
  on([](const Bench& b) {
    RestoreRecord what;
    ASSERT_TRUE(admin::choose_backup(b.task, b.at, what, {}, b.in()));
    const auto verified = admin::verify_backup(b.task, b.at, what, b.in(200_s));
    EXPECT_TRUE(verified && verified->findings.empty());
  });
}

TEST_F(ColdHistory, ASlowLinkDeliversAtItsSpeed) {
  make(32, Values(2, std::string(500'000, 'v')));
  store.latency = 40_ms;
  store.download_bytes_per_second = 2'000'000;
  EXPECT_LT(time_to_read(32, 64), 16_s * 10 / 8);
}

}  // namespace
}  // namespace taffrail::test
