// Goal: rounds copy topics, configs, offsets and rules, and offsets never overtake records (I-F5).
// Method: clients change the cluster east, and look at what its mirror west shows afterwards.
#include "admin/mirror/mirrors.h"
#include "base/text/strings.h"
#include "client/admin/access_admin.h"
#include "client/admin/admin.h"
#include "client/admin/config_admin.h"
#include "client/admin/queue_admin.h"
#include "client/producer/transactional_producer.h"
#include "mirror/support/sites.h"
#include "protocol/messages/delete_records.h"

namespace taffrail::test {
namespace {

using client::Cluster;
using Kind = MirrorRemark::Kind;
using Of = protocol::ConfigResourceType;

template <class T>
T must(Result<T> result) {
  EXPECT_TRUE(result) << result.error().text();
  if constexpr (!std::is_void_v<T>) return std::move(result).value_or(T{});
}

/// The subjects of the remarks of one kind, each followed by a semicolon.
std::string subjects(const std::vector<MirrorRemark>& remarks, Kind kind) {
  std::string all;
  for (const MirrorRemark& remark : remarks)
    if (remark.kind == kind) all += remark.subject + ";";
  return all;
}

struct Stage {
  Task& task;
  Cluster& east;
  Cluster& west;
  MirrorSpec spec = {"east", "east", ".*", "", ".*"};

  Instant soon() { return west.runtime().now() + 30_s; }
  void pass_rounds() { must(west.runtime().sleep_for(task, 12_s)); }
  void add() {
    must(admin::add_mirror(task, west, spec, soon()));
    pass_rounds();
  }
  void write(const std::string& topic, int count, size_t size = 1) {
    client::Producer producer(east, {});
    client::Record record;
    record.value = std::string(size, 'v');
    for (int i = 0; i < count; ++i) EXPECT_TRUE(producer.send(task, topic, 0, record));
    EXPECT_TRUE(producer.flush(task, soon()));
    producer.close(task);
  }
  void create(const std::string& topic, int records) {
    must(client::Admin(east).create_topic(task, {topic, 1}, soon()));
    must(west.runtime().sleep_for(task, 1_s));
    write(topic, records);
  }
  void commit(Cluster& at, const std::string& group, const std::string& topic, int64_t offset) {
    must(client::GroupAdmin(at).set_offsets(task, group, {{{topic, 0}, Offset(offset)}}, soon()));
  }
  int64_t copied(const std::string& group, const std::string& topic) {
    const auto all = must(client::GroupAdmin(west).committed(task, group, soon()));
    return all.contains({topic, 0}) ? all.at({topic, 0}).offset.value : -1;
  }
  int64_t start_of(const std::string& topic) {
    return must(client::Admin(west).offsets(task, {topic, 0}, soon())).begin.value;
  }
  void set(const client::ConfigResource& of, const std::string& key,
           std::optional<std::string> to) {
    must(client::ConfigAdmin(east).alter(task, of, {{key, std::move(to)}}, soon()));
  }
  std::string config(const client::ConfigResource& of, const std::string& key) {
    for (const auto& one : must(client::ConfigAdmin(west).describe(task, of, soon())))
      if (one.name == key) return one.value.value_or("");
    return "";
  }
  std::string remarked(Kind kind) {
    const MirrorReply seen = must(admin::describe_mirrors(task, west, "east", soon()));
    return seen.mirrors.empty() ? "?" : subjects(seen.mirrors[0].remarks, kind);
  }
  std::vector<MirrorRemark> final_round() {
    const MirrorRequest request{MirrorRequest::Action::kFinalRound, "east", {}, 3000};
    return must(admin::ask_about_mirrors(task, west, request, soon())).remarks;
  }
  std::string checked(Kind kind) {
    return subjects(must(admin::check_mirror(task, west, spec, soon())).remarks, kind);
  }
};

void play(Sites& sites, const std::function<void(Stage&)>& body) {
  sites.run([&](Task& task, Cluster& east, Cluster& west) {
    Stage stage{task, east, west};
    body(stage);
  });
}

TEST(MirrorRounds, CopyNewTopicsPartitionsEffectiveConfigsAndStarts) {
  Sites sites;
  play(sites, [](Stage& s) {
    s.spec.exclude = "secret";
    s.create("secret", 0);
    s.add();
    s.create("t", 10);
    s.pass_rounds();
    s.set({Of::kBroker, ""}, "log.retention.ms", "-1");
    must(client::Admin(s.east).grow_topic(s.task, "t", 3, s.soon()));
    const protocol::DeleteRecordsRequest deletion{{{"t", {{0, Offset(4)}}}}, 5000};
    const BrokerId leader = must(s.east.leader(s.task, {"t", 0}, s.soon())).broker;
    must(s.east.call(s.task, leader, deletion, s.soon()));
    s.pass_rounds();
    const auto topics = must(s.west.list_topics(s.task, s.soon()));
    ASSERT_EQ(joined(topics, " ", &client::TopicView::name), "t");
    EXPECT_EQ(topics[0].partitions.size(), 3U);
    EXPECT_EQ(s.config({Of::kTopic, "t"}, "retention.ms"), "-1");
    EXPECT_EQ(s.start_of("t"), 4);
  });
}

TEST(MirrorRounds, OffsetsWaitForATransactionInAnotherTopicWhileConfigsDoNot) {
  Sites sites;
  play(sites, [](Stage& s) {
    s.create("in", 10);
    s.create("out", 0);
    s.commit(s.east, "g", "in", 2);
    s.add();
    client::TransactionalProducer producer(s.east, {"p"});
    must(producer.init(s.task, s.soon()));
    must(producer.begin());
    EXPECT_TRUE(producer.send(s.task, "out", 0, {}));
    s.pass_rounds();
    s.commit(s.east, "g", "in", 8);
    s.set({Of::kTopic, "in"}, "retention.ms", "-1");
    s.pass_rounds();
    EXPECT_EQ(s.remarked(Kind::kBehind), "out;");
    EXPECT_EQ(s.config({Of::kTopic, "in"}, "retention.ms"), "-1");
    EXPECT_EQ(subjects(s.final_round(), Kind::kOpenTransaction), "out;");
    EXPECT_EQ(s.copied("g", "in"), 2);
    must(producer.commit(s.task, s.soon()));
    producer.close(s.task);
    s.pass_rounds();
    EXPECT_EQ(s.copied("g", "in"), 8);
  });
}

TEST(MirrorRounds, AControllerCopiesOffsetsCapsThemAndLeavesMovedGroupsAlone) {
  Sites sites(1, {.brokers = 4, .seeds = 1, .config = {}, .shards = {1, 2, 3}, .controllers = 1});
  play(sites, [](Stage& s) {
    s.create("t", 10);
    s.spec.groups = "far|moved";
    for (const char* group : {"far", "moved", "other"}) s.commit(s.east, group, "t", 2);
    s.add();
    s.commit(s.west, "moved", "t", 5);
    s.pass_rounds();
    EXPECT_EQ(s.remarked(Kind::kMovedGroup), "moved;");
    s.commit(s.east, "far", "t", 99);
    EXPECT_EQ(joined(s.final_round(), " ", &MirrorRemark::text), "");
    EXPECT_EQ(s.copied("far", "t"), 10);
    EXPECT_EQ(s.copied("moved", "t"), 5);
    EXPECT_EQ(s.copied("other", "t"), -1);
  });
}

TEST(MirrorRounds, PausedAndRecreatedTopicsAndFirstCopiesHoldNoRoundUp) {
  Sites sites;
  play(sites, [](Stage& s) {
    for (const char* topic : {"t", "paused", "again"}) s.create(topic, 10);
    s.spec.rate_bytes = 16'384;
    s.add();
    must(admin::pause_mirror(s.task, s.west, {"east", "paused"}, s.soon()));
    must(client::Admin(s.east).delete_topic(s.task, "again", s.soon()));
    s.create("again", 0);
    s.set({Of::kTopic, "again"}, "retention.ms", "1");
    s.pass_rounds();
    s.pass_rounds();
    s.spec.exclude = "big";
    s.add();
    s.create("big", 0);
    s.write("big", 80, 50'000);
    s.spec.exclude = "";
    s.add();
    for (const char* topic : {"t", "paused", "again", "big"}) s.commit(s.east, "g", topic, 0);
    s.pass_rounds();
    EXPECT_EQ(s.remarked(Kind::kOutsideRounds), "again;big;paused;");
    EXPECT_EQ(s.copied("g", "t"), 0);
    for (const char* topic : {"paused", "again", "big"}) EXPECT_EQ(s.copied("g", topic), -1);
    EXPECT_EQ(s.config({Of::kTopic, "again"}, "retention.ms"), "604800000");
    EXPECT_EQ(subjects(s.final_round(), Kind::kBehind), "big;");
  });
}

TEST(MirrorRounds, CopyAQueuesStartAndTheRemovalOfItsFilter) {
  Sites sites;
  play(sites, [](Stage& s) {
    const client::ConfigResource queue{Of::kGroup, "q"};
    const std::string filter = "taffrail.share.filter";
    s.create("t", 10);
    s.set(queue, filter, "key=a");
    s.add();
    for (const Offset start : {Offset(3), Offset(7)}) {
      must(client::QueueAdmin(s.east).set_offsets(s.task, "q", {{{"t", 0}, start}}, s.soon()));
      s.pass_rounds();
      auto states = must(client::QueueAdmin(s.west).states(s.task, "q", s.soon()));
      EXPECT_EQ(must(states[{"t", 0}]).start, start);
      EXPECT_EQ(s.config(queue, filter), start == Offset(3) ? "key=a" : "");
      s.set(queue, filter, std::nullopt);
    }
  });
}

TEST(MirrorRounds, TheSourcesStartSparesTheUnfinishedRecordsOfALocalQueue) {
  for (const bool is_compacted : {false, true}) {
    Sites sites(1, {.brokers = 1, .config = {}});
    play(sites, [&](Stage& s) {
      const auto delete_below = [&](int64_t offset) {
        const protocol::DeleteRecordsRequest deletion{{{"t", {{0, Offset(offset)}}}}, 5000};
        const BrokerId leader = must(s.east.leader(s.task, {"t", 0}, s.soon())).broker;
        must(s.east.call(s.task, leader, deletion, s.soon()));
        s.pass_rounds();
      };
      const auto finish_below = [&](int64_t offset) {
        client::QueueAdmin queues(s.west);
        must(queues.set_offsets(s.task, "q", {{{"t", 0}, Offset(offset)}}, s.soon()));
        s.pass_rounds();
      };
      s.create("t", 10);
      if (is_compacted) s.set({Of::kTopic, "t"}, "cleanup.policy", "compact,delete");
      s.add();
      must(client::Admin(s.west).alter_topic(s.task, "t", {{"taffrail.share.retain", "true"}},
                                             s.soon()));
      finish_below(3);
      delete_below(8);
      EXPECT_EQ(s.start_of("t"), 3);
      must(admin::pause_mirror(s.task, s.west, {"east"}, s.soon()));
      s.set({Of::kTopic, "t"}, "cleanup.policy", "delete");
      s.pass_rounds();
      s.write("t", 10);
      if (is_compacted) s.set({Of::kTopic, "t"}, "cleanup.policy", "compact,delete");
      delete_below(20);
      must(admin::resume_mirror(s.task, s.west, {"east"}, false, s.soon()));
      s.pass_rounds();
      EXPECT_EQ(s.start_of("t"), 3);
      EXPECT_EQ(s.remarked(Kind::kOutsideRounds), is_compacted ? "t;" : "");
      if (is_compacted) must(admin::resume_mirror(s.task, s.west, {"east"}, true, s.soon()));
      finish_below(is_compacted ? 3 : 20);
      EXPECT_EQ(s.start_of("t"), 20);
    });
  }
}

TEST(MirrorRounds, OnlyTheFirstTopicsBeginAtTheEnd) {
  Sites sites;
  play(sites, [](Stage& s) {
    s.create("first", 10);
    s.spec.from = MirrorFrom::kEnd;
    s.spec.prefix = "e.";
    s.add();
    s.create("later", 10);
    s.commit(s.east, "g", "later", 6);
    s.pass_rounds();
    EXPECT_EQ(s.start_of("e.first"), 10);
    EXPECT_EQ(s.start_of("e.later"), 0);
    EXPECT_EQ(s.copied("g", "e.later"), 6);
  });
}

TEST(MirrorRounds, ASourceThatGrowsAfterThePromotionIsReported) {
  Sites sites;
  play(sites, [](Stage& s) {
    s.create("t", 10);
    s.add();
    must(admin::promote_mirror(s.task, s.west, {.which = {"east"}}, s.soon()));
    s.pass_rounds();
    EXPECT_EQ(s.remarked(Kind::kSourceWritten), "");
    s.write("t", 1);
    s.pass_rounds();
    EXPECT_EQ(s.remarked(Kind::kSourceWritten), "t;");
  });
}

TEST(MirrorRounds, ACheckNamesTakenNamesMissingRightsAndAWrongSource) {
  using security::Operation;
  using security::ResourceType;
  sim::ClusterOptions options{.brokers = 1, .config = {}};
  options.config.security.acls = security::AclMode::kEnforce;
  options.config.security.allow_without_rules = true;
  Sites sites(1, options);
  play(sites, [](Stage& s) {
    const auto allow = [&](Cluster& at, ResourceType type, const std::string& name,
                           Operation what) {
      const security::Rule rule{
          .type = type, .name = name, .principal = "User:*", .operation = what};
      must(client::AccessAdmin(at).add_rules(s.task, {rule}, s.soon()));
    };
    s.create("t", 0);
    s.create("taken", 0);
    must(client::Admin(s.west).create_topic(s.task, {"taken"}, s.soon()));
    EXPECT_EQ(s.checked(Kind::kNameTaken), "taken;");
    allow(s.east, ResourceType::kTopic, "t", Operation::kDescribe);
    allow(s.east, ResourceType::kGroup, "*", Operation::kDescribeConfigs);
    EXPECT_EQ(s.checked(Kind::kMissingRight), "t;t;.*;");
    s.spec.source = "west";
    EXPECT_EQ(s.checked(Kind::kSourceFailed), ";");
  });
}

TEST(MirrorRounds, RulesFollowTheSourceUnlessItRefusesToListThem) {
  int made = 0;
  const auto options = [&](sim::World&) {
    sim::ClusterOptions site{.brokers = 1, .config = {}};
    site.config.security.acls = security::AclMode::kEnforce;
    site.config.security.allow_without_rules = true;
    if (++made == 2) site.config.security.super_users = {"User:ANONYMOUS"};
    return site;
  };
  Sites sites(options, 1);
  play(sites, [](Stage& s) {
    client::AccessAdmin east(s.east);
    client::AccessAdmin west(s.west);
    const std::vector<security::Rule> old{{.name = "a", .principal = "User:a"}};
    const std::vector<security::Rule> next{{.name = "b", .principal = "User:b"}};
    s.spec.copies_access = true;
    must(west.add_rules(s.task, old, s.soon()));
    EXPECT_EQ(s.checked(Kind::kNotCopied), ";");
    must(east.add_rules(s.task, old, s.soon()));
    must(east.change_passwords(s.task, "b", {{.password = "secret"}}, s.soon()));
    s.add();
    EXPECT_EQ(s.remarked(Kind::kMissingUser), "b;");
    must(east.add_rules(s.task, next, s.soon()));
    must(east.remove_rules(s.task, {{.name = "a"}}, s.soon()));
    s.pass_rounds();
    const security::Rule closing{
        .type = security::ResourceType::kCluster, .name = "kafka-cluster", .principal = "User:b"};
    must(east.add_rules(s.task, {closing}, s.soon()));
    s.pass_rounds();
    EXPECT_EQ(s.remarked(Kind::kMissingRight), ";;") << "the groups, and the rules";
    EXPECT_EQ(must(west.rules(s.task, {}, s.soon())), next);
  });
}

}  // namespace
}  // namespace taffrail::test
