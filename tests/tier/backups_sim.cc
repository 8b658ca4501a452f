// Goal: a cut splits no transaction, and the bucket loses only what no backup or partition needs.
// Method: an operator's requests to a simulated cluster, judged by the objects in its store.
#include <gmock/gmock.h>

#include <algorithm>

#include "admin/health/health.h"
#include "admin/tier/tiers.h"
#include "base/internal_topics.h"
#include "client/admin/admin.h"
#include "client/producer/transactional_producer.h"
#include "tier/backup/manifest.h"
#include "tier/object/object.h"
#include "tier/service.h"
#include "tier/support/site.h"

namespace taffrail::test {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::IsEmpty;
using enum TierRequest::Action;

struct BackedUp : Site {
  /// Backups come every 5 s, and expire after 30 s.
  explicit BackedUp(uint32_t brokers = 3) : Site(1, tiny_objects(brokers)) {
    configure("taffrail.backup.interval.ms", "5000");
    configure("taffrail.backup.retention.ms", "30000");
  }

  static Instant soon(client::Cluster& c) { return c.runtime().now() + 60_s; }
  void must(const std::function<Result<>(Task&, client::Cluster&)>& body) {
    run([&](Task& task, client::Cluster& c) {
      const Result<> done = body(task, c);
      EXPECT_TRUE(done) << done.error().text();
    });
  }
  void configure(const std::string& name, const std::optional<std::string>& value) {
    must([&](Task& task, client::Cluster& c) {
      return client::ClusterAdmin(c).alter_configs(task, {}, {{name, value}}, soon(c));
    });
  }
  TopicId id_of(std::string_view topic) {
    return cluster.newest_controller()->image().find_topic(topic)->id;
  }
  TopicId create(const std::string& name, int32_t partitions = 1, int16_t replicas = -1) {
    must([&](Task& task, client::Cluster& c) -> Result<> {
      const client::NewTopic topic{name, partitions, replicas, {{"taffrail.backup", "true"}}};
      TRY(client::Admin(c).create_topic(task, topic, soon(c)));
      return {};
    });
    return id_of(name);
  }
  /// Writes ten records, and then deletes those below `start`.
  void write(const std::string& topic, int64_t start = 0) {
    must([&](Task& task, client::Cluster& c) -> Result<> {
      client::Producer producer(c, {});
      for (int i = 0; i < 10; ++i) EXPECT_TRUE(producer.send(task, topic, 0, {"k", "v"}));
      EXPECT_TRUE(producer.flush(task));
      producer.close(task);
      TRY(client::ClusterAdmin(c).trim(task, {topic, 0}, Offset(start), soon(c)));
      return {};
    });
  }
  Result<TierReply> ask(TierRequest::Action action, const std::string& name = "") {
    Result<TierReply> reply;
    run([&](Task& task, client::Cluster& c) {
      reply = admin::ask_tiers(task, c, {.action = action, .name = name}, soon(c));
    });
    return reply;
  }
  std::string refusal(TierRequest::Action action, const std::string& name = "") {
    const Result<TierReply> reply = ask(action, name);
    return reply ? "" : reply.error().message;
  }
  static std::string key_of(const BackupRecord& backup) {
    return "prod/" + tier::backups_folder(backup.archive) + backup.id;
  }
  tier::Manifest manifest_of(const BackupRecord& backup) {
    return tier::decode_manifest(as_bytes(store.objects.at(key_of(backup)).bytes)).value();
  }
  tier::Manifest back_up() {
    return manifest_of(ask(kCreate, std::to_string(++created)).value().backups.at(0));
  }
  /// The ends of the topic's objects.
  std::set<int64_t> ends(const TopicId& topic) {
    std::set<int64_t> found;
    for (const auto& [key, object] : store.objects)
      if (const auto name = tier::parse_key(key.substr(5)); name && name->partition.topic == topic)
        found.insert(name->id.end.value);
    return found;
  }
  std::set<std::string> findings() {
    std::set<std::string> names;
    must([&](Task& task, client::Cluster& c) -> Result<> {
      const admin::Health health = TRY(admin::check_health(task, c, soon(c)));
      for (const admin::Finding& one : health.findings.all) names.insert(one.what);
      return {};
    });
    return names;
  }
  void alter(const std::string& name, const std::string& value) {
    must([&](Task& task, client::Cluster& c) {
      return client::Admin(c).alter_topic(task, "t", {{name, value}}, soon(c));
    });
  }
  void create_tiered() {
    create("t");
    alter("remote.storage.enable", "true");
    alter("taffrail.backup", "false");
    write("t");
    first = back_up();
  }
  /// Restarts t-0 empty, and returns its broker.
  sim::NodeId lose_only_disk() {
    const PartitionKey key{id_of("t"), 0};
    const sim::NodeId leader = cluster.broker(*cluster.leader_of(key));
    world.kill(leader);
    world.wipe(leader);
    world.restart(leader);
    world.run_for(30_s);
    if (!cluster.leader_of(key))
      must([&](Task& task, client::Cluster& c) {
        return client::Admin(c).elect_unclean(task, {"t", 0}, soon(c));
      });
    return leader;
  }
  bool lists(const std::string& id) {
    return std::ranges::count(ask(kBackups).value().backups, id, &BackupRecord::id) > 0;
  }
  static std::string first_line(const tier::Manifest& of) {
    const TierPartition& p = of.partitions.at(0);
    return fmt::format("{:016x}", tier::line_id(p.key, p.line));
  }
  static std::string newest_object(const tier::Manifest& of) {
    const TierPartition& p = of.partitions.at(0);
    return "prod/" + tier::folder_of(of.backup.archive, p.key) + tier::name_of(p.line, p.newest);
  }
  /// Leaves the objects that end at 10 and 20, of which only `first` needs the former.
  TopicId delete_first_object() {
    const TopicId topic = create("t");
    write("t");
    first = back_up();
    write("t", 10);
    back_up();
    return topic;
  }

  int created = 0;
  tier::Manifest first;
};
using Ends = std::set<int64_t>;

Result<> write_transaction(Task& task, client::TransactionalProducer& producer) {
  TRY(producer.begin());
  for (int32_t p = 0; p < 3; ++p) TRY(producer.send(task, "t", p, {"k", "v"}));
  return producer.commit(task, Instant::never());
}

TEST(Backups, HoldAllCommitMarkersOfATransactionOrNone) {
  BackedUp site;
  site.create("t", 3);
  site.configure("taffrail.backup.interval.ms", "10");
  site.run([&](Task& task, client::Cluster& c) {
    client::TransactionalProducer producer(c, {"id"});
    EXPECT_TRUE(producer.init(task, site.soon(c)));
    for (const Instant end = c.runtime().now() + 4_s; c.runtime().now() < end;)
      EXPECT_TRUE(write_transaction(task, producer));
    producer.close(task);
  });
  Ends commits;
  const TierReply listed = site.ask(kBackups).value();
  for (const BackupRecord& backup : listed.backups) {
    EXPECT_TRUE(backup.is_whole) << backup.trouble;
    Ends markers;  // Records and markers alternate.
    const tier::Manifest manifest = site.manifest_of(backup);
    for (const TierPartition& p : manifest.partitions)
      if (p.key.topic == site.id_of("t")) markers.insert(p.end.value / 2);
    EXPECT_EQ(markers.size(), 1U) << backup.id;
    commits.merge(markers);
  }
  EXPECT_GT(commits.size(), 20U);
}

TEST(Backups, AForgottenHoldOnlyDelaysACommitAndIsNotConfirmed) {
  BackedUp site(1);
  site.configure("taffrail.backup.retention.ms", "4000000");
  site.configure("taffrail.backup.interval.ms", "1000000");
  site.create("t", 3);
  site.back_up();
  std::vector<size_t> answers;
  const auto step = [&](TierRequest::Action action) {
    site.cluster.node(0)->context().run("test", [&, action](Task& task) {
      const TierRequest request{.action = action,
                                .timeout_ms = 250,
                                .cut = 1,
                                .topics = {site.id_of(kTransactionsTopic)}};
      answers.push_back(
          site.cluster.node(0)->context().tiers().serve(task, request).partitions.size());
    });
  };
  site.run([&](Task& task, client::Cluster& c) {
    client::TransactionalProducer producer(c, {"id"});
    EXPECT_TRUE(producer.init(task, site.soon(c)));
    EXPECT_TRUE(c.runtime().sleep_for(task, 3_s));
    const Instant began = c.runtime().now();
    step(kHold);
    EXPECT_TRUE(write_transaction(task, producer));
    EXPECT_GT((c.runtime().now() - began).ms(), 240);
    EXPECT_LT((c.runtime().now() - began).ms(), 400);
    step(kRelease);
    producer.close(task);
  });
  site.world.run_for(1_s);
  EXPECT_THAT(answers, testing::ElementsAre(testing::Gt(0U), 0U));
}

TEST(Backups, RepeatTheEntryOfASilentPartitionAndKeepTheLastWholeOne) {
  BackedUp site;
  const TopicId topic = site.create("t", 1, 1);
  site.write("t");
  site.back_up();
  const sim::NodeId leader = site.cluster.broker(*site.cluster.leader_of({topic, 0}));
  site.world.kill(leader);
  site.world.run_for(90_s);
  const tier::Manifest partial = site.back_up();
  EXPECT_FALSE(partial.backup.is_whole);
  EXPECT_EQ(partial.backup.trouble, "t-0: it has no leader");
  EXPECT_TRUE(partial.partitions.at(0).is_repeated);
  EXPECT_EQ(partial.partitions.at(0).end, Offset(10));
  EXPECT_THAT(site.findings(), Contains("backup old"));
  EXPECT_THAT(site.refusal(kRemove, site.ask(kBackups)->backups.at(0).id),
              HasSubstr("newest whole"));
  EXPECT_THAT(site.refusal(kPurge, BackedUp::first_line(partial)), HasSubstr("has no leader"));
  site.world.restart(leader);
  site.world.run_for(20_s);
  EXPECT_FALSE(site.findings().contains("backup old"));
}

TEST(Backups, RepeatedAndBadRequestsChangeNothing) {
  BackedUp site(1);
  EXPECT_THAT(site.refusal(kClaim), HasSubstr("no backups"));
  EXPECT_THAT(site.refusal(kCreate, "a/b"), HasSubstr("letters or digits"));
  EXPECT_TRUE(site.store.objects.empty());
  const std::string id = site.back_up().backup.id;
  EXPECT_EQ(site.ask(kCreate, "1")->backups.at(0).id, id);
  site.back_up();
  EXPECT_EQ(site.refusal(kRemove, id), "");
  EXPECT_EQ(site.refusal(kRemove, id), "");
  EXPECT_THAT(site.refusal(kKeep, id), HasSubstr("has expired"));
  EXPECT_THAT(site.refusal(kRemove, "x"), HasSubstr("does not exist"));
  EXPECT_THAT(site.refusal(kPurge, "x"), HasSubstr("hexadecimal"));
  EXPECT_THAT(site.refusal(kPurge, "1"), HasSubstr("no backup has"));
  site.world.run_for(22_min);
  EXPECT_FALSE(site.cluster.newest_controller()->image().archive_items().contains("backup/" + id));
}

TEST(Backups, ItemsChangeOnlyFromTheirPresentValueAndInThePresentTerm) {
  BackedUp site(1);
  BrokerContext& broker = site.cluster.node(0)->context();
  const int64_t term = site.cluster.replica(0, kMetadataPartition)->term().value;
  const std::vector<ArchiveCommand> commands{{term, {{"a", "", "1"}}},
                                             {term + 1, {{"a", "1", "2"}}},
                                             {term, {{"b", "", "1"}, {"a", "", "3"}}}};
  broker.run("test", [&](Task& task) {
    for (const ArchiveCommand& command : commands)
      EXPECT_TRUE(broker.controller().submit(task, command, broker.runtime().now() + 5_s));
  });
  site.world.run_for(20_s);
  EXPECT_EQ(ClusterImage::decode(broker.controller().image().encode()).value().archive_items(),
            (ConfigMap{{"a", "1"}}));
}

TEST(Backups, StayWholeBesideATopicWhoseUploadsAreDisabled) {
  BackedUp site(1);
  site.create_tiered();
  site.alter("remote.log.copy.disable", "true");
  EXPECT_TRUE(site.back_up().backup.is_whole);
  site.write("t");
  const tier::Manifest later = site.back_up();
  EXPECT_TRUE(later.backup.is_whole);
  EXPECT_FALSE(later.is_whole_in(later.partitions.at(0)));
  EXPECT_EQ(later.partitions.at(0).end, Offset(10));
  site.run([&](Task& task, client::Cluster& c) {
    const RestoreRecord what{.topics = "t", .prefix = "old."};
    const TierReply done = admin::restore_backup(task, c, what, {}, site.soon(c)).value();
    EXPECT_EQ(done.restores.at(0).backup, later.backup.id);
    EXPECT_THAT(done.restores.at(0).remarks, testing::Contains(HasSubstr("in an older state")));
  });
}

/// Damages a block of cold records that `first` does not need, and lets the leader find that.
std::string damage_second_object(BackedUp& site) {
  site.create_tiered();
  site.alter("segment.ms", "100");
  site.alter("local.retention.ms", "100");
  site.write("t");
  const std::string key = site.newest_object(site.back_up());
  site.world.run_for(10_s);
  site.store.objects.at(key).bytes.at(30) ^= 1;
  site.must([&](Task& task, client::Cluster& c) -> Result<> {
    TRY(admin::verify_objects(task, c, "t", site.soon(c)));
    return {};
  });
  return key;
}

TEST(Backups, DoNotExpireAfterDamageUntilAWholeOneFollows) {
  BackedUp site(1);
  damage_second_object(site);
  site.store.refuses_puts = site.create("other").text();
  site.write("other");
  site.write("t", 20);
  site.world.run_for(60_s);
  EXPECT_FALSE(site.findings().contains("object damaged"));
  EXPECT_TRUE(site.lists(site.first.backup.id));
  site.store.refuses_puts.reset();
  site.world.run_for(60_s);
  EXPECT_FALSE(site.lists(site.first.backup.id));
}

TEST(Backups, ArePartialWithoutUsersAndRules) {
  BackedUp site(1);
  site.delete_first_object();
  BrokerContext& broker = site.cluster.node(0)->context();
  broker.run("test", [&](Task& task) {
    EXPECT_TRUE(broker.controller().submit(task, RewindCommand{broker.id(), {}},
                                           broker.runtime().now() + 5_s));
  });
  site.world.run_for(10_s);
  EXPECT_FALSE(site.back_up().backup.is_whole);
  site.configure("taffrail.retention.paused", std::nullopt);
  EXPECT_TRUE(site.back_up().backup.is_whole);
}

TEST(Backups, ArePartialAndDoNotExpireWhileAnObjectIsDamaged) {
  BackedUp site(1);
  const std::string key = damage_second_object(site);
  site.world.kill(site.cluster.broker(0));
  site.world.restart(site.cluster.broker(0));
  EXPECT_FALSE(site.back_up().backup.is_whole);
  site.world.run_for(60_s);
  EXPECT_THAT(site.findings(), Contains("object damaged"));
  EXPECT_TRUE(site.lists(site.first.backup.id));
  site.store.objects.at(key).bytes.at(30) ^= 1;
  site.world.run_for(20_s);
  EXPECT_TRUE(site.back_up().backup.is_whole);
  EXPECT_FALSE(site.lists(site.first.backup.id));
}

TEST(Backups, DoNotExpireWhileTheNewestWholeOneIsUnreadable) {
  BackedUp site;
  const TopicId topic = site.create("t", 1, 1);
  site.write("t");
  const std::string good = site.back_up().backup.id;
  site.world.run_for(12_s);
  site.world.kill(site.cluster.broker(*site.cluster.leader_of({topic, 0})));
  site.world.run_for(5_s);
  std::vector<BackupRecord> whole = site.ask(kBackups).value().backups;
  std::erase_if(whole, [](const BackupRecord& one) { return !one.is_whole; });
  site.store.objects.erase(site.key_of(whole.back()));
  site.world.run_for(90_s);
  EXPECT_TRUE(site.lists(good));
}

TEST(Backups, KeepTheNewestOneAlthoughItTookTheWholeRetention) {
  BackedUp site(1);
  site.configure("taffrail.backup.retention.ms", "20000");
  site.store.refuses_puts = site.create("t").text();
  site.back_up();
  site.write("t");
  site.world.run_for(35_s);
  EXPECT_FALSE(site.ask(kBackups).value().backups.back().is_whole);
}

TEST(Backups, StayKeptWhenTheMetadataForgetsIt) {
  for (const std::string_view forgotten : {"keep", "write", "item"}) {
    BackedUp site(1);
    const TopicId topic = site.delete_first_object();
    BackupRecord old = site.first.backup;
    old.is_written = forgotten == "keep";
    EXPECT_EQ(site.refusal(kKeep, old.id), "");
    BrokerContext& broker = site.cluster.node(0)->context();
    const std::string key = "backup/" + old.id;
    const ArchiveCommand back{0,
                              {{key, broker.controller().image().archive_items().at(key),
                                forgotten == "item" ? "" : encode_tier(old)}}};
    broker.run("test", [&](Task& task) {
      EXPECT_TRUE(broker.controller().submit(task, back, broker.runtime().now() + 5_s));
    });
    site.world.run_for(1_s);
    EXPECT_EQ(site.refusal(kClaim), "");
    site.world.run_for(90_s);
    EXPECT_TRUE(site.lists(old.id)) << forgotten;
    EXPECT_EQ(site.ends(topic), (Ends{10, 20}));
    EXPECT_EQ(site.refusal(kRemove, old.id), "");
    site.world.run_for(20_s);
    for (const auto& [name, object] : site.store.objects) EXPECT_FALSE(name.ends_with(old.id));
  }
}

TEST(Backups, AreReportedAsOldAlthoughAWrongClockHasDatedOne) {
  BackedUp site(1);
  site.delete_first_object();
  site.first.backup.id += "twin";
  site.first.backup.time.ms += 86'400'000;
  site.store.objects[site.key_of(site.first.backup)].bytes =
      as_text(tier::encode_manifest(site.first));
  EXPECT_EQ(site.refusal(kClaim), "");
  site.world.run_for(90_s);
  EXPECT_FALSE(site.findings().contains("backup old"));
  site.store.suffer(sim::ObjectStore::Trouble::kAway, 200_s);
  site.world.run_for(90_s);
  EXPECT_THAT(site.findings(), Contains("backup old"));
}

TEST(Removal, TakesDeletedRecordsOnceNoBackupHasThem) {
  BackedUp site;
  site.store.page_keys = 2;
  const TopicId topic = site.delete_first_object();
  EXPECT_EQ(site.refusal(kKeep, site.first.backup.id), "");
  site.write("t", 20);
  site.world.run_for(20_s);
  EXPECT_EQ(site.ends(topic), (Ends{10, 20, 30}));
  site.world.run_for(40_s);
  EXPECT_EQ(site.ends(topic), (Ends{10, 30}));
  site.must([&](Task& task, client::Cluster& c) {
    return client::Admin(c).delete_topic(task, "t", site.soon(c));
  });
  site.world.run_for(60_s);
  EXPECT_EQ(site.ends(topic), Ends{10});
  EXPECT_EQ(site.refusal(kRemove, site.first.backup.id), "");
  site.world.run_for(20_s);
  EXPECT_THAT(site.ends(topic), IsEmpty());
  EXPECT_LE(site.store.objects.size(), 10U);
  EXPECT_THAT(site.findings(), IsEmpty());
}

TEST(Removal, TakesTheObjectsOfATopicThatIsNoLongerUploaded) {
  BackedUp site(1);
  const TopicId topic = site.delete_first_object();
  site.alter("taffrail.backup", "false");
  site.world.run_for(120_s);
  EXPECT_THAT(site.ends(topic), IsEmpty());
}

TEST(Removal, StopsAtAnotherClustersBackupUntilItIsClaimedAndExpired) {
  BackedUp site(1);
  const TopicId topic = site.delete_first_object();
  site.first.backup.id += "twin";
  site.store.objects[site.key_of(site.first.backup)].bytes =
      as_text(tier::encode_manifest(site.first));
  site.store.on_delete = [](const std::string& key) { ADD_FAILURE() << key; };
  site.world.run_for(60_s);
  EXPECT_THAT(site.findings(), Contains("bucket shared"));
  site.store.on_delete = nullptr;
  EXPECT_EQ(site.refusal(kClaim), "");
  site.world.run_for(20_s);
  EXPECT_FALSE(site.findings().contains("bucket shared"));
  EXPECT_EQ(site.ends(topic), (Ends{10, 20}));
  site.world.run_for(30_s);
  EXPECT_EQ(site.ends(topic), Ends{20});
}

TEST(Removal, ByALostHistoryKeepsBackupsPartialUntilEachColdObjectIsFound) {
  for (const bool loses_object : {false, true}) {
    BackedUp site(1);
    site.create_tiered();
    site.alter("local.retention.ms", "1");
    site.configure("taffrail.backup.retention.ms", "3600000");
    site.configure("taffrail.backup.interval.ms", "600000");
    std::vector<tier::Manifest> made;
    for (int i = 0; i < 4; ++i) {
      site.write("t");
      made.push_back(site.back_up());
    }
    site.world.run_for(30_s);
    tier::Manifest lost = site.back_up();
    lost.backup.id += "twin";
    lost.partitions.at(0).start = Offset(30);
    site.store.objects[site.key_of(lost.backup)].bytes = as_text(tier::encode_manifest(lost));
    for (int election = 0; election < 3; ++election) {
      site.world.kill(site.cluster.broker(0));
      site.world.restart(site.cluster.broker(0));
      site.world.run_for(19_min);
      EXPECT_THAT(site.back_up().backup.trouble, HasSubstr("may still be removed"));
    }
    if (loses_object) site.store.objects.erase(BackedUp::newest_object(made[1]));
    site.world.run_for(2_min);
    EXPECT_EQ(site.back_up().backup.is_whole, !loses_object);
    EXPECT_EQ(site.findings().contains("object damaged"), loses_object);
  }
}

TEST(Removal, StopsAfterARewindUntilTheClaimAndTheEndOfThePause) {
  for (const bool claims_first : {false, true}) {
    BackedUp site(1);
    const TopicId topic = site.delete_first_object();
    BrokerContext& broker = site.cluster.node(0)->context();
    broker.run("test", [&](Task& task) {
      EXPECT_TRUE(broker.controller().submit(task, RewindCommand{broker.id(), {}},
                                             broker.runtime().now() + 5_s));
    });
    for (const bool claims : {claims_first, !claims_first}) {
      site.world.run_for(60_s);
      EXPECT_EQ(site.ends(topic), (Ends{10, 20}));
      if (claims)
        EXPECT_EQ(site.refusal(kClaim), "");
      else
        site.configure("taffrail.retention.paused", std::nullopt);
    }
    site.world.run_for(20_s);
    EXPECT_EQ(site.ends(topic), Ends{20});
  }
}

TEST(Removal, StopsAtADamagedBackupUntilTheOperatorRemovesIt) {
  BackedUp site(1);
  const TopicId topic = site.delete_first_object();
  site.store.objects.at(site.key_of(site.first.backup)).bytes.back() ^= 1;
  site.world.run_for(60_s);
  EXPECT_THAT(site.findings(), Contains("removal stopped"));
  EXPECT_EQ(site.ends(topic), (Ends{10, 20}));
  EXPECT_EQ(site.refusal(kRemove, site.first.backup.id), "");
  site.world.run_for(5_s);
  EXPECT_EQ(site.ends(topic), Ends{20});
}

TEST(Removal, KeepsTheLineOfALostDiskUntilItIsPurged) {
  BackedUp site;
  const TopicId topic = site.create("t", 1, 1);
  site.write("t");
  const std::string line = BackedUp::first_line(site.back_up());
  EXPECT_THAT(site.refusal(kPurge, line), HasSubstr("t-0 uses it"));
  site.lose_only_disk();
  site.world.run_for(90_s);
  EXPECT_THAT(site.findings(), Contains("line kept"));
  const BackupRecord kept = site.ask(kBackups)->backups.at(0);
  EXPECT_EQ(site.manifest_of(kept).partitions.at(0).end, Offset(10));
  EXPECT_THAT(site.refusal(kRemove, kept.id), HasSubstr(line));
  EXPECT_EQ(site.ends(topic), Ends{10});
  EXPECT_EQ(site.refusal(kPurge, line), "");
  site.world.run_for(10_s);
  EXPECT_THAT(site.ends(topic), IsEmpty());
  EXPECT_FALSE(site.store.objects.contains(site.key_of(kept)));
  EXPECT_FALSE(site.findings().contains("line kept"));
  site.world.run_for(10_s);
  for (const auto& [key, object] : site.store.objects) EXPECT_FALSE(key.contains("/purged/"));
}

TEST(LostLine, IsReportedWhileRemovalsAreStopped) {
  BackedUp site;
  site.create("t", 1, 1);
  site.write("t");
  tier::Manifest twin = site.back_up();
  twin.backup.id += "twin";
  site.store.objects[site.key_of(twin.backup)].bytes = as_text(tier::encode_manifest(twin));
  site.lose_only_disk();
  site.world.run_for(30_s);
  EXPECT_THAT(site.findings(), testing::IsSupersetOf({"bucket shared", "line kept"}));
}

TEST(LostLine, IsReportedToARestoreThatFollowsItsBackupAtOnce) {
  BackedUp site;
  site.configure("taffrail.backup.retention.ms", "86400000");
  site.configure("taffrail.backup.interval.ms", "3600000");
  site.configure("taffrail.retention.paused", "true");
  site.create("t", 1, 1);
  site.write("t");
  site.back_up();
  EXPECT_THAT(site.ask(kLines)->findings, IsEmpty());
  site.lose_only_disk();
  site.write("t");
  site.back_up();
  EXPECT_THAT(site.ask(kLines)->findings,
              testing::ElementsAre(testing::Field(&TierFinding::name, "line kept")));
}

TEST(LostLine, IsNotRuledOutBeforeANewLeaderHasSearched) {
  BackedUp site;
  site.create("t");
  site.write("t");
  site.back_up();
  site.store.suffer(sim::ObjectStore::Trouble::kAway, 600_s);
  for (uint32_t i = 0; i < 3; ++i) {
    site.world.kill(site.cluster.broker(i));
    site.world.restart(site.cluster.broker(i));
  }
  site.world.run_for(10_s);
  EXPECT_THAT(site.ask(kLines)->findings,
              testing::ElementsAre(testing::Field(&TierFinding::name, "not checked")));
  site.store.heal();
  site.world.run_for(90_s);
  EXPECT_THAT(site.ask(kLines)->findings, IsEmpty());
}

TEST(LostLine, StaysReportedWhileItsPartitionIsSilent) {
  BackedUp site;
  site.create("t", 1, 1);
  site.write("t");
  site.back_up();
  const sim::NodeId broker = site.lose_only_disk();
  site.world.run_for(30_s);
  site.world.kill(broker);
  site.world.run_for(90_s);
  EXPECT_THAT(site.findings(), Contains("line kept"));
}

}  // namespace
}  // namespace taffrail::test
