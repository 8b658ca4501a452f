// Goal: a scan reads no more than it needs, and gives all committed records or an error.
// Method: the fetches of a simulated client are counted, and the cluster changes after a first row.
#include <gmock/gmock.h>

#include "client/admin/admin.h"
#include "client/admin/cluster_admin.h"
#include "client/producer/transactional_producer.h"
#include "query/support/query_world.h"

namespace taffrail::test {
namespace {

using testing::HasSubstr;

Collected then(std::function<void(Task&)> step) {
  Collected rows;
  rows.after_first_row = std::move(step);
  return rows;
}

TEST(Scans, ConditionsNarrowTheFetches) {
  QueryWorld w;
  w.run([&](Task& task) {
    // Each record is a batch. A partition's first fetch gets one of them, and later fetches three.
    w.fill(task, "t", 3, 9, 300'000);
    const auto counted = [&](const std::string& condition) {
      const std::string count = w.ask(task, "select count(*) from t where " + condition);
      return fmt::format("{} in {}", count, w.fetches);
    };
    EXPECT_EQ(counted("partition = 1 and offset = 4"), "1 in 1");
    EXPECT_EQ(counted("partition in (0, '2', 7, null) and offset >= 8"), "2 in 2");
    EXPECT_EQ(counted("partition = 0 and offset in (1, 8)"), "2 in 2");
    EXPECT_EQ(counted("(partition = 0 and offset = 1) or (partition = 2 and offset = 7)"),
              "2 in 2");
    EXPECT_EQ(counted("offset < 0.5"), "3 in 3");
    EXPECT_EQ(counted("offset > 7.5"), "3 in 3");
    EXPECT_EQ(counted(fmt::format("timestamp >= {}", w.epoch_ms + 8)), "3 in 3");
    for (const char* never : {"offset = 1.5", "offset > 8", "offset = null", "partition > 'a'",
                              "partition = 3", "timestamp > now()"})
      EXPECT_EQ(counted(never), "0 in 0") << never;
    EXPECT_EQ(counted("key in ('1', '2', '3')"), "9 in 12");
    EXPECT_EQ(counted("offset < 'a'"), "27 in 12");
  });
}

TEST(Scans, TimestampsNeedNoOrder) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    for (const int64_t ms : {1, 9, 2, 8, 3}) w.write(task, "t", {{{}, "", {}, w.epoch_ms + ms}});
    EXPECT_EQ(w.ask(task, fmt::format("select offset from t where timestamp - {0} < 9 and "
                                      "timestamp between {0} + 3 and {0} + 8",
                                      w.epoch_ms)),
              "3;4");
  });
}

TEST(Scans, AJoinReadsItsInnerTopicTwiceAtMost) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.fill(task, "a", 1, 300);
    w.fill(task, "b", 1, 200);
    for (const char* sql :
         {"select count(*) from a join b using (key)",
          "select count(*) from a join b on a.offset = b.offset",
          "select count(*) from a join b on a.value->>'n' = b.value->>'n'",
          "select count(b.key) from a left join b on b.value->>'n' = a.key",
          "select count(b.key) from a left join b on b.key = a.value or b.key = a.key",
          "select count(b.key) from a left join b on b.key = cast(a.key as real)",
          "select count(*) from a join b on abs(a.offset - b.offset) < 1",
          "select count(*) from a where exists (select 1 from b where b.offset = a.offset)"}) {
      EXPECT_EQ(w.ask(task, sql), "200") << sql;
      // Each branch of an OR is a scan of its own.
      EXPECT_LE(w.fetches, std::string_view(sql).contains(" or ") ? 5 : 3) << sql;
    }
    w.create(task, "c");
    w.write(task, "c", {{"1.0", {}}, {"2e0", {}}, {" 3", {}}});
    EXPECT_EQ(w.ask(task, "select count(*) from b cross join c on c.key = b.offset"), "3");
  });
}

TEST(Scans, AJoinOnFieldsTakesLinearTime) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.fill(task, "a", 1, 5000);
    // The simulated clock advances with each look at it, so this limits the steps.
    w.limits.time_max = 200_ms;
    EXPECT_EQ(w.ask(task, "select count(*) from a x left join a y on y.value->>'n' = x.key"),
              "5000");
    EXPECT_THAT(
        w.ask(task, "select count(*) from a x left join a y on y.value->>'n' + 0 = x.key + 0"),
        HasSubstr("time limit"));
  });
}

TEST(Scans, OfOneQuerySeeTheSameEnds) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.fill(task, "t", 1, 2);
    EXPECT_EQ(w.ask(task, "select count(*) from t union all select count(*) from t",
                    then([&](Task& own) { w.write(own, "t", {{"new", {}}}); })),
              "2;2");
    EXPECT_EQ(w.ask(task, "select count(*) from t"), "3");
  });
}

TEST(Scans, GiveOnlyCommittedRecords) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    client::TransactionalProducer producer(*w.kafka, {.id = "x"});
    EXPECT_TRUE(producer.init(task, w.soon()));
    for (const std::string_view key : {"aborted", "committed", "open"}) {
      EXPECT_TRUE(producer.begin());
      EXPECT_TRUE(producer.send(task, "t", 0, {std::string(key), {}})->wait(task));
      if (key == "open") break;
      EXPECT_TRUE(key == "aborted" ? producer.abort(task, w.soon())
                                   : producer.commit(task, w.soon()));
    }
    w.write(task, "t", {{"after the open one", {}}});
    EXPECT_EQ(w.ask(task, "select key from t"), "\"committed\"");
    EXPECT_THAT(w.progress.warnings,
                testing::ElementsAre("the open transaction x hides offsets 4 to 5 of t-0"));
    EXPECT_EQ(w.ask(task, "select count(*) from t where offset < 4"), "1");
    EXPECT_THAT(w.progress.warnings, testing::IsEmpty());
    producer.close(task);
  });
}

TEST(Scans, ReportRecordsThatWereDeletedMeanwhile) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.fill(task, "t", 1, 12, 300'000);
    const auto trim = [&](Task& own) {
      EXPECT_TRUE(client::ClusterAdmin(*w.kafka).trim(own, {"t", 0}, Offset(11), w.soon()));
    };
    EXPECT_THAT(w.ask(task, "select offset from t", then(trim)),
                HasSubstr("to 10 of t-0 were deleted before the query had read them"));
    EXPECT_EQ(w.ask(task, "select offset from t"), "11");
  });
}

TEST(Scans, ReportATopicThatWasCreatedAgain) {
  QueryWorld w;
  w.run([&](Task& task) {
    for (const std::string_view rest : {"", " where timestamp > 1"}) {
      const std::string topic = rest.empty() ? "a" : "b";
      w.fill(task, topic, 1, 3);
      const auto replace = [&](Task& own) {
        EXPECT_TRUE(client::Admin(*w.kafka).delete_topic(own, topic, w.soon()));
        w.fill(own, topic, 1, rest.empty() ? 5 : 0);
      };
      EXPECT_THAT(w.ask(task, fmt::format("select 1 union all select key from {}{}", topic, rest),
                        then(replace)),
                  HasSubstr("was deleted and created again"));
    }
  });
}

TEST(Scans, OutliveALeaderButNotAPartitionWithoutOne) {
  QueryWorld w(3);
  w.run([&](Task& task) {
    w.fill(task, "safe", 1, 12, 300'000, 3);
    w.fill(task, "single", 3, 2);
    const BrokerId leader = w.kafka->find_topic("safe")->partitions[0].leader;
    const auto kill = [&](Task&) {
      w.world.power_cut(w.cluster->broker(static_cast<uint32_t>(leader.value) - 1));
    };
    const auto partitions = w.kafka->find_topic("single")->partitions;
    w.limits.broker_time_max = 20_s;
    EXPECT_EQ(w.ask(task, "select offset from safe", then(kill)), "0;1;2;3;4;5;6;7;8;9;10;11");
    for (const client::PartitionView& partition : partitions)
      EXPECT_THAT(
          w.ask(task,
                fmt::format("select count(*) from single where partition = {}", partition.index)),
          testing::StartsWith(partition.leader != leader
                                  ? "2"
                                  : fmt::format("unavailable: partition single-{} cannot be read",
                                                partition.index)));
    EXPECT_THAT(w.ask(task, "select count(*) from single"), HasSubstr("cannot be read"));
  });
}

TEST(Following, MatchesEveryRowOfASubquery) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t", {{"a", "1"}, {"b", "2"}, {"c", "3"}});
    Collected rows;
    EXPECT_TRUE(query::follow(task, *w.kafka, nullptr,
                              "select key from t where (partition, offset) in "
                              "(select 0, value from json_each('[0, 2]')) limit 2",
                              {.time_max = 5_s}, rows));
    EXPECT_EQ(rows.text, R"("a";"c")");
  });
}

TEST(Following, GoesOnWithNewRecordsAndPartitions) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.fill(task, "t", 1, 2);
    Collected rows = then([&](Task& own) {
      w.write(own, "t", {{"x", R"({"n":0})"}, {"y", R"({"n":5})"}});
      EXPECT_TRUE(client::Admin(*w.kafka).grow_topic(own, "t", 2, w.soon()));
      client::Cluster other(w.kafka->runtime(), w.cluster->bootstrap());
      client::Cluster* usual = std::exchange(w.kafka, &other);
      EXPECT_TRUE(other.runtime().sleep_for(own, 2_s));
      w.write(own, "t", {{"z", R"({"n":6})"}}, 1);
      other.close(own);
      w.kafka = usual;
    });
    EXPECT_TRUE(query::follow(task, *w.kafka, nullptr,
                              "select key from t where value->>'n' > 0 limit 3", w.limits, rows));
    EXPECT_EQ(rows.text, R"("1";"y";"z")");
    for (const char* sql :
         {"select count(*) from t", "select key from t group by 1", "select key from t order by 1",
          "select distinct key from t", "select 1 from t a, t b", "select 1",
          "select sum(offset) over () from t", "select * from (select * from t)",
          "select 1 from t join (select 1)", "select 1 from t join ((select 1))",
          "select 1 from t, (select 0 k union all select 1) j where key = j.k",
          "select 1 from t union select 2"}) {
      const auto refused = query::follow(task, *w.kafka, nullptr, sql, {.time_max = 5_s}, rows);
      ASSERT_FALSE(refused) << sql;
      EXPECT_THAT(refused.error().error.message, HasSubstr("cannot be followed")) << sql;
    }
  });
}

}  // namespace
}  // namespace taffrail::test
