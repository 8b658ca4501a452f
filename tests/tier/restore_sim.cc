// Goal: a restore gives the records, transactions and offsets of its backup, whatever fails
// meanwhile, and never makes a topic writable that lacks records.
// Method: a second simulated cluster restores from the bucket of the first.
#include <gmock/gmock.h>

#include "admin/mirror/site.h"
#include "admin/tier/tiers.h"
#include "client/admin/admin.h"
#include "client/admin/cluster_admin.h"
#include "client/admin/config_admin.h"
#include "client/admin/queue_admin.h"
#include "client/consumer/group_member.h"
#include "client/consumer/group_offsets.h"
#include "client/producer/transactional_producer.h"
#include "client/share/consumer.h"
#include "tier/backup/manifest.h"
#include "tier/support/site.h"

namespace taffrail::test {
namespace {

using client::Cluster;
using testing::HasSubstr;
using KeysByOffset = std::map<int64_t, std::string>;

const std::vector<std::string> kRestoredTopics = {"tiered", "plain"};

struct Restoring {
  Task& task;
  Cluster& cluster;

  Instant in(Duration wait = 60_s) const { return cluster.runtime().now() + wait; }
  void let_pass(Duration wait) const { EXPECT_TRUE(cluster.runtime().sleep_for(task, wait)); }
  std::string restore(const RestoreRecord& what = {.source = "prod"}, Duration wait = 200_s) const {
    const Result<TierReply> done = admin::restore_backup(task, cluster, what, {}, in(wait));
    return done ? "ok" : done.error().text();
  }
  int64_t write(const std::string& topic) const {
    client::Producer producer(cluster, {});
    const auto sent = producer.send(task, topic, 0, {"new", "v"});
    const Offset offset = sent.value().wait(task, in()).value_or(kNoOffset);
    producer.close(task);
    return offset.value;
  }
  KeysByOffset read(const std::string& topic) const {
    const Offset end = client::Admin(cluster).offsets(task, {topic, 0}, in()).value().end;
    client::Consumer consumer(cluster, {.isolation = protocol::IsolationLevel::kReadCommitted});
    consumer.assign({topic, 0}, client::StartAt::start());
    KeysByOffset keys;
    for (int polls = 0; consumer.position({topic, 0}) < end && polls < 100; ++polls) {
      const auto polled = consumer.poll(task, in(1_s));
      for (const client::Polled& some : polled.value())
        for (const client::ConsumedRecord& one : some.records) keys[one.offset.value] = *one.key;
    }
    EXPECT_EQ(consumer.position({topic, 0}), end) << topic;
    consumer.close(task);
    return keys;
  }
};

// Every fourth of 30 transactions is aborted. The last is open at the cut, and commits after it.
// Each takes four offsets, and the topics begin within the second.
struct SiteToRestore : Site {
  explicit SiteToRestore(uint64_t seed = 1) : Site(seed) {
    for (int64_t offset = 5; offset < 29 * 4; ++offset)
      if (offset % 4 != 3 && offset / 4 % 4 != 3) saved[offset] = std::to_string(offset / 4);
    on(cluster, [&](const Restoring& r) {
      client::Admin topics(r.cluster);
      ASSERT_TRUE(topics.create_topic(r.task, {"tiered", 2, 3, {{"remote.storage.enable", "true"}}},
                                      r.in()));
      plain = topics.create_topic(r.task, {"plain", 1, 3, {{"taffrail.backup", "true"}}}, r.in())
                  .value()
                  .id;
      ASSERT_TRUE(topics.create_topic(r.task, {"scratch", 1, 3}, r.in()));
      EXPECT_EQ(r.write("scratch"), 0);
      EXPECT_TRUE(client::GroupAdmin(r.cluster).set_offsets(
          r.task, "ahead", {{{"plain", 0}, Offset(999)}, {{"scratch", 0}, Offset(1)}}, r.in()));
      transact(r);
    });
  }

  static void transact(const Restoring& r) {
    client::TransactionalProducer producer(r.cluster, {"teller"});
    EXPECT_TRUE(producer.init(r.task, r.in()));
    for (int n = 0; n < 30; ++n) {
      EXPECT_TRUE(producer.begin());
      for (const std::string& topic : kRestoredTopics)
        for (int i = 0; i < 3; ++i)
          EXPECT_TRUE(producer.send(r.task, topic, 0, {std::to_string(n), std::string(300, 'v')}));
      EXPECT_TRUE(producer.send_offsets(r.task, "g", {}, {{{"tiered", 0}, Offset(n)}}, r.in()));
      r.let_pass(500_ms);
      if (n < 29) {
        EXPECT_TRUE(n % 4 == 3 ? producer.abort(r.task, r.in()) : producer.commit(r.task, r.in()));
      }
    }
    for (const std::string& topic : kRestoredTopics)
      EXPECT_TRUE(client::ClusterAdmin(r.cluster).trim(r.task, {topic, 0}, Offset(5), r.in()));
    const TierRequest create{.action = TierRequest::Action::kCreate, .name = "open"};
    EXPECT_TRUE(admin::ask_tiers(r.task, r.cluster, create, r.in()).value().backups.at(0).is_whole);
    EXPECT_TRUE(producer.commit(r.task, r.in()));
    producer.close(r.task);
  }

  void on(sim::SimCluster& which, const std::function<void(const Restoring&)>& body) {
    run(which, [&](Task& task, Cluster& client) { body({task, client}); }, 5000_s);
  }
  void destroy_first() {
    for (uint32_t i = 0; i < 3; ++i) world.kill(cluster.broker(i));
  }
  void expect_restored(const Restoring& r) const {
    for (const std::string& topic : kRestoredTopics) EXPECT_EQ(r.read(topic), saved) << topic;
    client::GroupAdmin groups(r.cluster);
    EXPECT_EQ(groups.committed(r.task, "g", r.in()).value().at({"tiered", 0}).offset, Offset(28));
    const auto ahead = groups.committed(r.task, "ahead", r.in()).value();
    ASSERT_EQ(ahead.size(), 1u);
    EXPECT_EQ(ahead.begin()->second.offset, Offset(119));
  }

  KeysByOffset saved;
  TopicId plain;
};

TEST(Restore, GivesTheCutAndThenNeedsNoSource) {
  for (const std::string bucket : {"second", ""}) {
    SCOPED_TRACE(bucket);
    SiteToRestore site;
    site.destroy_first();
    site.on(site.add_second(tiny_objects(1), bucket), [&](const Restoring& r) {
      ASSERT_EQ(r.restore(), "ok");
      site.expect_restored(r);
      const TierReply status = admin::ask_tiers(r.task, r.cluster, {}, r.in()).value();
      EXPECT_THAT(status.restores.at(0).remarks, testing::Contains(HasSubstr("empty: scratch")));
      const Result<Offset> local =
          client::Admin(r.cluster).find_offset(r.task, {"tiered", 0}, -4, r.in());
      EXPECT_EQ(local.value() > Offset(5), !bucket.empty());
      r.let_pass(3700_s);
      EXPECT_TRUE(admin::ask_tiers(r.task, r.cluster, {}, r.in()).value().restores.empty());
    });
    std::erase_if(site.store.objects,
                  [](const auto& one) { return one.first.starts_with("prod/"); });
    site.world.restart(site.second->broker(0));
    site.on(*site.second, [&](const Restoring& r) {
      site.expect_restored(r);
      EXPECT_EQ(r.write("tiered"), 120);
      EXPECT_EQ(r.write("scratch"), 0);
    });
  }
}

TEST(Restore, ContinuesAfterAllBrokersAreKilled) {
  int interrupted = 0;
  for (int64_t step = 1; step <= 12; ++step) {
    SCOPED_TRACE(step);
    SiteToRestore site(static_cast<uint64_t>(step));
    site.destroy_first();
    RestoreRecord what{.id = "same", .source = "prod"};
    site.on(site.add_second(), [&](const Restoring& r) {
      ASSERT_TRUE(admin::choose_backup(r.task, r.cluster, what, {}, r.in()));
      const TierRequest begin{.action = TierRequest::Action::kRestore, .restore = what};
      ASSERT_TRUE(admin::ask_tiers(r.task, r.cluster, begin, r.in()));
      r.let_pass(2_ms * step * step);
      interrupted +=
          !admin::ask_tiers(r.task, r.cluster, {}, r.in()).value().restores.at(0).has_ended();
    });
    for (uint32_t i = 0; i < 3; ++i) site.world.restart(site.second->broker(i));
    site.store.suffer(sim::ObjectStore::Trouble::kErrors, 10_s);
    site.on(*site.second, [&](const Restoring& r) {
      ASSERT_EQ(r.restore(what), "ok");
      site.expect_restored(r);
    });
  }
  EXPECT_GT(interrupted, 5);
}

TEST(Restore, IsNotRepeatedByALeaderThatHasNotAppliedItsEnd) {
  SiteToRestore site;
  sim::SimCluster& cluster = site.cluster;
  // Without offsets of groups, whose coordinator would have to know the restored topic.
  site.on(cluster, [](const Restoring& r) {
    ASSERT_TRUE(client::Admin(r.cluster).create_topic(
        r.task, {"unread", 1, 3, {{"taffrail.backup", "true"}}}, r.in()));
    ASSERT_TRUE(admin::create_backup(r.task, r.cluster, false, r.in()));
  });
  const uint32_t leader = cluster.leader_of(kMetadataPartition).value();
  const uint32_t late = (leader + 1) % 3;
  bool is_held = false;
  site.world.on_note = [&](const NoteKind& kind, sim::NodeId node, Task* applier) {
    if (kind.name() == "controller.apply" && node == cluster.broker(late) &&
        !restores_in(cluster.node(leader)->controller()->image()).empty() &&
        !std::exchange(is_held, true))
      site.world.hold(node, *applier, 100_s);
  };
  const Instant began = site.world.now();
  site.on(cluster, [&](const Restoring& r) {
    ASSERT_EQ(r.restore({.topics = "unread", .prefix = "a."}), "ok");
    ASSERT_TRUE(client::Admin(r.cluster).delete_topic(r.task, "a.unread", r.in()));
  });
  ASSERT_LT(site.world.now(), began + 80_s);
  ASSERT_FALSE(restores_in(cluster.node(late)->controller()->image()).at(0).has_topics);
  site.world.run_fiber(cluster.broker(leader), [&](Task&, Runtime&) {
    cluster.replica(leader, kMetadataPartition)
        ->transfer_leadership(cluster.replica(late, kMetadataPartition)->raft().self());
  });
  site.world.run_for(2_s);
  ASSERT_EQ(cluster.leader_of(kMetadataPartition), late);
  site.world.run_for(150_s);
  site.world.on_note = nullptr;
  EXPECT_EQ(cluster.node(leader)->controller()->image().find_topic("a.unread"), nullptr);
}

TEST(Restore, StallsAtADamagedObjectUntilItIsMendedOrCancelled) {
  SiteToRestore site;
  site.destroy_first();
  auto object = std::ranges::find_if(
      site.store.objects, [&](const auto& one) { return one.first.contains(site.plain.text()); });
  ASSERT_NE(object, site.store.objects.end());
  std::advance(object, 2);
  object->second.bytes.at(100) ^= 1;
  site.on(site.add_second(), [&](const Restoring& r) {
    const RestoreRecord other{.id = "other", .source = "prod", .topics = "plain", .prefix = "x."};
    EXPECT_THAT(r.restore(other, 20_s), HasSubstr(object->first.substr(5)));
    EXPECT_TRUE(client::Admin(r.cluster).delete_topic(r.task, "x.plain", r.in()));
    EXPECT_THAT(r.restore(other), HasSubstr("its topics were deleted"));
    EXPECT_THAT(r.restore({.source = "prod"}, 20_s), HasSubstr("plain-0"));
    EXPECT_EQ(r.write("tiered"), -1);
    object->second.bytes.at(100) ^= 1;
    ASSERT_EQ(r.restore(), "ok");
    site.expect_restored(r);
  });
}

TEST(Restore, RefusesMistakesBeforeItChangesAnything) {
  SiteToRestore site;
  site.on(site.cluster, [&](const Restoring& r) {
    EXPECT_THAT(r.restore({}), HasSubstr("already exists"));
    EXPECT_THAT(r.restore({.topics = "("}), HasSubstr("regular expression"));
    EXPECT_THAT(r.restore({.topics = "none"}), HasSubstr("no such topic"));
    EXPECT_THAT(r.restore({.backup = "none"}), HasSubstr("no backup none"));
    EXPECT_THAT(r.restore({.archive = "..", .backup = "a"}), HasSubstr("invalid"));
    EXPECT_THAT(r.restore({.topics = "plain", .prefix = "__"}), HasSubstr("prefix"));
    EXPECT_TRUE(admin::ask_tiers(r.task, r.cluster, {}, r.in()).value().restores.empty());
    ASSERT_EQ(r.restore({.topics = "t.*", .prefix = "old."}), "ok");
    EXPECT_EQ(r.read("old.tiered"), site.saved);
    const auto offsets = client::GroupAdmin(r.cluster).committed(r.task, "g", r.in()).value();
    EXPECT_EQ(offsets.at({"tiered", 0}).offset, Offset(29));
    EXPECT_EQ(offsets.at({"old.tiered", 0}).offset, Offset(28));
  });
}

TEST(Restore, AddsACopyToAQueueOnlyIfTheOriginalIsGone) {
  SiteToRestore site;
  site.on(site.cluster, [&](const Restoring& r) {
    client::QueueAdmin queues(r.cluster);
    ASSERT_TRUE(queues.set_offsets(r.task, "q", {{{"plain", 0}, Offset(8)}}, r.in()));
    const std::string id = admin::create_backup(r.task, r.cluster, true, r.in()).value().id;
    ASSERT_EQ(r.restore({.backup = id, .topics = "plain", .prefix = "a."}), "ok");
    ASSERT_TRUE(client::Admin(r.cluster).delete_topic(r.task, "plain", r.in()));
    ASSERT_EQ(r.restore({.backup = id, .topics = "plain", .prefix = "b."}), "ok");
    const auto states = queues.states(r.task, "q", r.in()).value();
    EXPECT_FALSE(states.contains({"a.plain", 0}));
    EXPECT_TRUE(states.contains({"b.plain", 0}));
  });
}

// The topic "t" has ten records. The group "g" and the queue "q" have read four.
struct Interrupted : Site {
  Interrupted() {
    run([](Task& task, Cluster& at) {
      const Restoring r{task, at};
      ASSERT_TRUE(
          client::Admin(at).create_topic(task, {"t", 1, 3, {{"taffrail.backup", "true"}}}, r.in()));
      for (int n = 0; n < 10; ++n) EXPECT_EQ(r.write("t"), n);
      EXPECT_TRUE(client::GroupAdmin(at).set_offsets(task, "g", {{{"t", 0}, Offset(4)}}, r.in()));
      EXPECT_TRUE(client::QueueAdmin(at).set_offsets(task, "q", {{{"t", 0}, Offset(4)}}, r.in()));
      EXPECT_TRUE(client::ConfigAdmin(at).alter(task, {protocol::ConfigResourceType::kGroup, "q"},
                                                {{"taffrail.share.backoff.ms", "7"}}, r.in()));
      EXPECT_TRUE(admin::create_backup(task, at, true, r.in()));
    });
    const ClusterImage& first = cluster.newest_controller()->image();
    folder = first.find_topic(std::string_view("t"))->id.text();
    offsets_folder = first.find_topic(std::string_view("__consumer_offsets"))->id.text();
    for (uint32_t i = 0; i < 3; ++i) world.kill(cluster.broker(i));
    add_second();
  }

  const ClusterImage& image() { return second->newest_controller()->image(); }
  void on_second(const std::function<void(const Restoring&)>& body) {
    run(*second, [&](Task& task, Cluster& at) { body({task, at}); }, 5000_s);
  }
  /// Damages the objects with this text in their keys, or mends them again.
  void flip(const std::string& text) {
    for (auto& [key, object] : store.objects)
      if (key.starts_with("prod/") && key.contains(text)) object.bytes.at(30) ^= 1;
  }
  /// Returns the offsets that `poll` gives before, during and after a slow restore.
  std::vector<int64_t> read_throughout(const Restoring& r, const auto& poll, bool is_early) {
    std::vector<int64_t> got;
    bool goes_on = true;
    Scope scope;
    r.cluster.runtime().spawn(scope, "reader", [&](Task& task) {
      for (Duration pause = is_early ? 1_ms : 12_s;
           r.cluster.runtime().sleep_for(task, pause) && goes_on; pause = 100_ms)
        if (const auto polled = poll(task))
          for (const auto& some : *polled)
            for (const auto& one : some.records) got.push_back(one.offset.value);
    });
    r.let_pass(10_s);
    flip(folder);
    EXPECT_THAT(r.restore({.source = "prod"}, 20_s), HasSubstr("t-0"));
    flip(folder);
    EXPECT_EQ(r.restore(), "ok");
    r.let_pass(20_s);
    goes_on = false;
    scope.join(r.task);
    return got;
  }

  std::string folder;
  std::string offsets_folder;
  const std::vector<int64_t> unread = {4, 5, 6, 7, 8, 9};
};

TEST(Restore, AGroupThatJoinsMeanwhileContinuesAtItsOffset) {
  Interrupted site;
  site.on_second([&](const Restoring& r) {
    client::GroupMember member(
        r.cluster, {.group = "g", .topics = {"t"}, .consumer = {.reset = client::ResetTo::kEnd}});
    const auto poll = [&](Task& task) {
      auto polled = member.poll(task, r.in(1_s));
      if (polled && !polled->empty())
        (void)member.commit(task, {{{"t", 0}, member.position({"t", 0})}}, r.in());
      return polled;
    };
    EXPECT_EQ(site.read_throughout(r, poll, false), site.unread);
    member.close(r.task);
  });
}

TEST(Restore, AcceptsNoPositionFromAnEarlierTopic) {
  Interrupted site;
  site.flip(site.folder);
  site.on_second([&](const Restoring& r) {
    ASSERT_TRUE(client::Admin(r.cluster).create_topic(r.task, {"own", 1, 3}, r.in()));
    EXPECT_THAT(r.restore({.source = "prod"}, 20_s), HasSubstr("t-0"));
    client::GroupAdmin groups(r.cluster);
    EXPECT_FALSE(groups.set_offsets(r.task, "g", {{{"t", 0}, Offset(99)}}, r.in(10_s)));
    client::GroupMember member(r.cluster, {.group = "g", .topics = {"own"}});
    EXPECT_TRUE(member.poll(r.task, r.in(1_s)));
    const Result<> stored =
        member.commit(r.task, {{{"own", 0}, Offset(0)}, {{"t", 0}, Offset(99)}}, r.in());
    EXPECT_TRUE(!stored && stored.error().code == Errc::kFenced);
    member.close(r.task);
    site.flip(site.folder);
    EXPECT_EQ(r.restore(), "ok");
    const auto offsets = groups.committed(r.task, "g", r.in()).value();
    EXPECT_EQ(offsets.at({"t", 0}).offset, Offset(4));
    EXPECT_TRUE(offsets.contains({"own", 0}));
  });
}

TEST(Restore, TellsOffsetsOnceTheyAreStoredAndBeforeTheRecords) {
  Interrupted site;
  site.flip(site.folder);
  site.flip(site.offsets_folder);
  site.on_second([&](const Restoring& r) {
    client::CoordinatorLink link(r.cluster, "g");
    const std::vector<client::TopicPartition> restored = {{"t", 0}};
    const auto ask = [&] {
      EXPECT_THAT(r.restore({.source = "prod"}, 20_s), HasSubstr("has not finished"));
      return link.ask(r.task, client::committed_question("g", restored), r.in(), 9)
          .value()
          .groups.at(0);
    };
    EXPECT_EQ(ask().error_code, protocol::ErrorCode::kCoordinatorLoadInProgress);
    site.flip(site.offsets_folder);
    EXPECT_EQ(ask().topics.at(0).partitions.at(0).committed_offset, Offset(4));
    EXPECT_TRUE(
        client::GroupAdmin(r.cluster).set_offsets(r.task, "g", {{{"t", 0}, Offset(4)}}, r.in()));
    link.close(r.task);
  });
}

TEST(Restore, NamesAnUnreadableNewerBackupAndADroppedConfig) {
  SiteToRestore site;
  site.on(site.cluster, [&](const Restoring& r) {
    ASSERT_TRUE(client::Admin(r.cluster).alter_topic(
        r.task, "scratch", {{"remote.log.copy.disable", "true"}}, r.in()));
    ASSERT_TRUE(admin::create_backup(r.task, r.cluster, true, r.in()));
    const std::string id = admin::create_backup(r.task, r.cluster, false, r.in()).value().id;
    for (auto& [key, object] : site.store.objects)
      if (key.ends_with(id)) object.bytes.at(30) ^= 1;
    RestoreRecord what{.source = "prod", .topics = "scratch", .prefix = "old."};
    EXPECT_THAT(admin::choose_backup(r.task, r.cluster, what, {}, r.in()).value().trouble,
                HasSubstr(id + " is unreadable"));
    EXPECT_THAT(
        admin::restore_backup(r.task, r.cluster, what, {}, r.in()).value().restores.at(0).remarks,
        testing::Contains(HasSubstr("remote.log.copy.disable: scratch")));
  });
}

// Its coordinator cannot know what the controller has begun meanwhile.
TEST(Restore, NoGroupIsToldOfNoOffsetByOldMetadata) {
  sim::ClusterOptions options = tiny_objects(4);
  options.controllers = 1;
  Site site(1, options);
  site.run([&](Task& task, Cluster& at) {
    const Restoring r{task, at};
    ASSERT_TRUE(client::Admin(at).create_topic(task, {"own", 1, 3}, r.in()));
    ASSERT_TRUE(client::GroupAdmin(at).set_offsets(task, "g", {{{"own", 0}, Offset(0)}}, r.in()));
    client::CoordinatorLink link(at, "g");
    const std::vector<client::TopicPartition> unknown = {{"t", 0}};
    const auto ask = [&] {
      const auto answer = link.ask(task, client::committed_question("g", unknown), r.in(), 9);
      return answer.value().groups.at(0).error_code;
    };
    EXPECT_EQ(ask(), protocol::ErrorCode::kNone);
    for (uint32_t i = 1; i < 4; ++i)
      site.world.block(site.cluster.broker(0), site.cluster.broker(i));
    EXPECT_EQ(ask(), protocol::ErrorCode::kCoordinatorLoadInProgress);
    link.close(task);
  });
}

TEST(Restore, AClusterWithoutBackupsTellsOfNoOffsetWithoutItsController) {
  sim::ClusterOptions options = tiny_objects(4);
  options.controllers = 1;
  Site site;
  sim::SimCluster& plain = site.second.emplace(site.world, options);
  ASSERT_TRUE(plain.await_serving(60_s));
  site.run(plain, [&](Task& task, Cluster& at) {
    const Restoring r{task, at};
    ASSERT_TRUE(client::Admin(at).create_topic(task, {"own", 1, 3}, r.in()));
    ASSERT_TRUE(client::GroupAdmin(at).set_offsets(task, "g", {{{"own", 0}, Offset(0)}}, r.in()));
    client::CoordinatorLink link(at, "g");
    const std::vector<client::TopicPartition> unknown = {{"t", 0}};
    for (uint32_t i = 1; i < 4; ++i) site.world.block(plain.broker(0), plain.broker(i));
    const auto answer = link.ask(task, client::committed_question("g", unknown), r.in(), 9);
    EXPECT_EQ(answer.value().groups.at(0).error_code, protocol::ErrorCode::kNone);
    link.close(task);
  });
}

TEST(Restore, AReaderIsToldNoEndBeforeTheLast) {
  for (const bool has_position : {true, false}) {
    Interrupted site;
    site.on_second([&](const Restoring& r) {
      client::Consumer reader(r.cluster, {});
      reader.assign({"t", 0},
                    has_position ? client::StartAt::offset(Offset(4)) : client::StartAt::end());
      const auto poll = [&](Task& task) { return reader.poll(task, r.in(1_s)); };
      EXPECT_EQ(site.read_throughout(r, poll, false).size(), has_position ? 6u : 0u);
      EXPECT_EQ(reader.position({"t", 0}), Offset(10));
      reader.close(r.task);
    });
  }
}

TEST(Restore, WaitingWorkersGetTheQueuesStartAndConfigs) {
  for (const bool is_early : {true, false}) {
    Interrupted site;
    site.on_second([&](const Restoring& r) {
      client::ShareConsumer worker(r.cluster, {"q", {"t"}});
      const auto poll = [&](Task& task) { return worker.poll(task, 100, r.in(1_s)); };
      EXPECT_EQ(site.read_throughout(r, poll, is_early), site.unread);
      worker.close(r.task);
    });
    EXPECT_FALSE(site.image().settings().configs_of_group("q").empty());
  }
}

TEST(Restore, GivesNoConfigsToALocalQueue) {
  Interrupted site;
  site.on_second([&](const Restoring& r) {
    ASSERT_TRUE(client::Admin(r.cluster).create_topic(r.task, {"own", 1, 3}, r.in()));
    EXPECT_TRUE(
        client::QueueAdmin(r.cluster).set_offsets(r.task, "q", {{{"own", 0}, Offset(0)}}, r.in()));
    ASSERT_EQ(r.restore(), "ok");
    EXPECT_THAT(admin::ask_tiers(r.task, r.cluster, {}, r.in()).value().restores.at(0).remarks,
                testing::Contains(HasSubstr("q keeps its own configs")));
  });
  EXPECT_TRUE(site.image().settings().configs_of_group("q").empty());
}

TEST(Restore, ProducerIdsBeginAboveThoseOfTheBackup) {
  constexpr int64_t kFloor = int64_t{1} << 52;
  Interrupted site;
  for (auto& [key, object] : site.store.objects) {
    if (!key.contains("/backups/")) continue;
    tier::Manifest manifest = tier::decode_manifest(as_bytes(object.bytes)).value();
    manifest.floors.producer_id = kFloor;
    object.bytes = as_text(tier::encode_manifest(manifest));
  }
  site.on_second([&](const Restoring& r) { EXPECT_EQ(r.restore(), "ok"); });
  EXPECT_GT(site.image().next_producer_id(), kFloor);
}

TEST(Restore, FailsAndSparesATopicThatTakesItsNameMeanwhile) {
  Interrupted site;
  site.on_second([&](const Restoring& r) {
    Scope scope;
    r.cluster.runtime().spawn(scope, "rival", [&](Task& task) {
      const Restoring rival{task, r.cluster};
      while (!site.image().archive_items().contains("restore/x")) rival.let_pass(1_ms / 100);
      site.flip("/backups/");
      EXPECT_TRUE(client::Admin(r.cluster).create_topic(task, {"t", 1, 3}, r.in()));
      EXPECT_EQ(rival.write("t"), 0);
      site.flip("/backups/");
    });
    EXPECT_THAT(r.restore({.id = "x", .source = "prod"}), HasSubstr("already exists"));
    scope.join(r.task);
    EXPECT_EQ(r.write("t"), 1);
    EXPECT_TRUE(client::Admin(r.cluster).delete_topic(r.task, "t", r.in()));
    EXPECT_EQ(r.restore(), "ok");
    EXPECT_EQ(r.write("t"), 10);
  });
}

TEST(Restore, NoClientPromotesItsTopics) {
  Interrupted site;
  site.flip(site.folder);
  site.on_second([&](const Restoring& r) {
    EXPECT_THAT(r.restore({.source = "prod"}, 20_s), HasSubstr("t-0"));
    const TopicRecord topic = *site.image().find_topic(std::string_view("t"));
    const MirrorChange promotion{.kind = MirrorChange::Kind::kPromote,
                                 .topics = {{"t", topic.id, 1, topic.mirror}},
                                 .is_forced = true};
    EXPECT_FALSE(admin::MirrorSite(r.cluster, r.in()).change(r.task, promotion));
    EXPECT_THAT(r.restore({.source = "prod"}, 20_s), HasSubstr("t-0"));
  });
}

TEST(Restore, IsTheOnlyActionWithADryRun) {
  Site().run([](Task& task, Cluster& at) {
    const TierRequest create{
        .action = TierRequest::Action::kCreate, .name = "a", .is_dry_run = true};
    EXPECT_FALSE(admin::ask_tiers(task, at, create, at.runtime().now() + 60_s));
  });
}

}  // namespace
}  // namespace taffrail::test
