// Goal: a planned promotion leaves one writable cluster with all records, wherever it is
// interrupted or cancelled, and health names what is wrong with a mirror.
// Method: west follows east's topic "t" in one simulated world.
#include <gmock/gmock.h>

#include "admin/mirror/mirrors.h"
#include "admin/mirror/report.h"
#include "client/admin/admin.h"
#include "client/admin/cluster_admin.h"
#include "client/producer/transactional_producer.h"
#include "mirror/support/sites.h"

namespace taffrail::admin {
namespace {

using client::Cluster;
using testing::HasSubstr;

template <class T>
std::string outcome_of(const Result<T>& result) {
  return result ? "ok" : result.error().text();
}

struct Switch {
  Task& task;
  Cluster& east;
  Cluster& west;

  Instant in(Duration wait = 60_s) const { return west.runtime().now() + wait; }
  void let_pass(Duration wait) const { EXPECT_TRUE(west.runtime().sleep_until(task, in(wait))); }
  PromotionOptions planned() const {
    return {.which = {"east"}, .source = &east, .reverse = "west"};
  }
  std::string promote(const PromotionOptions& options, Duration wait = 60_s) const {
    return outcome_of(promote_mirror(task, west, options, in(wait)));
  }
  /// The new record's offset, or -1.
  int64_t write(Cluster& site) const {
    client::Producer producer(site, {});
    const auto sent = producer.send(task, "t", 0, {"k", "v"});
    const Offset offset = sent.value().wait(task, in()).value_or(kNoOffset);
    producer.close(task);
    return offset.value;
  }
  int64_t end_of(Cluster& site) const {
    return client::Admin(site).offsets(task, {"t", 0}, in()).value().end.value;
  }
};

/// East has one record when the mirror is added.
void with_mirror(uint64_t seed, const std::function<void(Switch&)>& body,
                 MirrorFrom from = MirrorFrom::kStart) {
  SCOPED_TRACE(seed);
  test::Sites(seed).run([&](Task& task, Cluster& east, Cluster& west) {
    Switch s{task, east, west};
    ASSERT_TRUE(client::Admin(east).create_topic(task, {"t", 2, 3}, s.in()));
    ASSERT_EQ(s.write(east), 0);
    const MirrorSpec spec{.name = "east", .source = "east", .topics = ".*", .from = from};
    ASSERT_EQ(outcome_of(add_mirror(task, west, spec, s.in())), "ok");
    s.let_pass(12_s);
    body(s);
  });
}

TEST(Promotion, CanBeRepeatedAfterAnyInterruption) {
  int interrupted = 0;
  for (int64_t step = 1; step <= 25; ++step)
    with_mirror(static_cast<uint64_t>(step), [&](Switch& s) {
      EXPECT_EQ(s.write(s.east), 1);
      interrupted += s.promote(s.planned(), 1_ms * step * step) != "ok";
      s.let_pass(1_s);
      ASSERT_EQ(s.promote(s.planned()), "ok");
      EXPECT_EQ(s.write(s.east), -1);
      EXPECT_EQ(s.write(s.west), 2);
      s.let_pass(3_s);
      EXPECT_EQ(s.end_of(s.east), 3);
    });
  EXPECT_GT(interrupted, 3);
  EXPECT_LT(interrupted, 25);
}

TEST(Promotion, RacesACancellationAndLeavesOneWriter) {
  int promoted = 0;
  for (int64_t step = 1; step <= 25; ++step)
    with_mirror(static_cast<uint64_t>(step), [&](Switch& s) {
      Runtime& runtime = s.west.runtime();
      Scope racing;
      runtime.spawn(racing, "test/cancel", [&](Task& t) {
        Cluster east(runtime, s.east.options());
        Cluster west(runtime, s.west.options());
        EXPECT_TRUE(runtime.sleep_until(t, s.in(2_ms * step)));
        (void)cancel_promotion(t, west, {"east"}, &east, s.in());
        east.close(t);
        west.close(t);
      });
      const bool has_won = s.promote(s.planned()) == "ok";
      racing.join(s.task);
      promoted += has_won;
      EXPECT_EQ(s.write(s.east), has_won ? -1 : 1);
      EXPECT_EQ(s.write(s.west), has_won ? 1 : -1);
    });
  EXPECT_GT(promoted, 0);
  EXPECT_LT(promoted, 25);
}

TEST(Promotion, NamesAnOpenTransactionAndLetsItCommit) {
  with_mirror(1, [](Switch& s) {
    client::TransactionalProducer writer(s.east, {"x"});
    EXPECT_TRUE(writer.init(s.task, s.in()) && writer.begin());
    EXPECT_TRUE(writer.send(s.task, "t", 0, {"k", "v"}).value().wait(s.task));
    EXPECT_THAT(s.promote(s.planned(), 5_s), HasSubstr("open transaction"));
    std::string said;
    PromotionOptions preview{.which = {"east"}, .is_forced = true, .is_dry_run = true};
    preview.on_progress = [&](Task&, const std::string& text) { said += text; };
    EXPECT_EQ(s.promote(preview), "ok");
    EXPECT_THAT(said, HasSubstr("from offset 1 will be aborted"));
    EXPECT_TRUE(writer.commit(s.task, s.in()));
    writer.close(s.task);
    EXPECT_EQ(s.promote(s.planned()), "ok");
    EXPECT_EQ(s.write(s.west), 3);
  });
}

TEST(Promotion, WaitsUntilAnUnsealedSourceStandsStill) {
  with_mirror(1, [](Switch& s) {
    Scope writing;
    s.west.runtime().spawn(writing, "test/write", [&](Task& t) {
      const Switch other{t, s.east, s.west};
      for (int i = 1; i <= 3; ++i) {
        other.let_pass(8_s);
        EXPECT_EQ(other.write(s.east), i);
      }
    });
    EXPECT_EQ(s.promote({.which = {"east"}}), "ok");
    writing.join(s.task);
    EXPECT_EQ(s.write(s.west), 4);
  });
}

TEST(Promotion, IncludesATopicThatNoRoundHasSeen) {
  with_mirror(1, [](Switch& s) {
    ASSERT_TRUE(client::Admin(s.east).create_topic(s.task, {"new", 1, 3}, s.in()));
    const auto done = promote_mirror(s.task, s.west, s.planned(), s.in());
    ASSERT_EQ(outcome_of(done), "ok");
    EXPECT_EQ(done->after.topics.size(), 2u);
  });
}

TEST(Promotion, KeepsHistoryThatOnlyTheSourceHas) {
  const auto body = [](Switch& s) {
    EXPECT_THAT(s.promote(s.planned()), HasSubstr("would delete them"));
    EXPECT_EQ(s.write(s.east), 1);
    s.let_pass(12_s);
    EXPECT_EQ(s.promote({.which = {"east"}, .is_forced = true}), "ok");
    const auto topics = rejoin_mirror(s.task, s.east, {"west", "west", ".*"}, s.in());
    ASSERT_EQ(outcome_of(topics), "ok");
    EXPECT_FALSE(topics->topics.at(0).follows);
    EXPECT_EQ(topics->topics.at(0).rescue_from, MirrorFrom::kStart);
  };
  with_mirror(1, body, MirrorFrom::kEnd);
}

TEST(Promotion, ForceRefusesAnIncompletePartition) {
  with_mirror(1, [](Switch& s) {
    client::TransactionalProducer writer(s.east, {"x"});
    EXPECT_TRUE(writer.init(s.task, s.in()) && writer.begin());
    EXPECT_TRUE(writer.send(s.task, "t", 0, {"k", "v"}).value().wait(s.task));
    // The copy begins with a gap, and the transaction keeps its first round from completing.
    const MirrorSpec spec{"late", "east", "t", "", "", "late.", MirrorFrom::kEnd};
    EXPECT_EQ(outcome_of(add_mirror(s.task, s.west, spec, s.in())), "ok");
    s.let_pass(5_s);
    PromotionOptions options{.which = {"late"}, .is_forced = true};
    EXPECT_THAT(s.promote(options), HasSubstr("in late.t-0; --accept-gap"));
    options.accepts_gap = true;
    EXPECT_EQ(s.promote(options), "ok");
    writer.close(s.task);
  });
}

TEST(Rejoin, DoesNotSealThePresentPrimary) {
  with_mirror(1, [](Switch& s) {
    ASSERT_EQ(s.promote(s.planned()), "ok");
    EXPECT_EQ(s.write(s.west), 1);
    s.let_pass(12_s);
    ASSERT_TRUE(promote_mirror(s.task, s.east, {.which = {"west"}, .is_forced = true}, s.in()));
    EXPECT_THAT(outcome_of(rejoin_mirror(s.task, s.east, {"west", "west", ".*"}, s.in())),
                HasSubstr("old primary"));
    EXPECT_EQ(s.write(s.east), 2);
    for (int repeat = 0; repeat < 2; ++repeat) {
      const auto topics = rejoin_mirror(s.task, s.west, {"east", "east", ".*"}, s.in());
      ASSERT_EQ(outcome_of(topics), "ok");
      EXPECT_TRUE(topics->topics.at(0).follows);
    }
  });
}

TEST(Rejoin, WarnsOfRecordsThatARescueFromTheForkWouldLeaveOut) {
  with_mirror(1, [](Switch& s) {
    ASSERT_EQ(s.promote({.which = {"east"}, .is_forced = true}), "ok");
    EXPECT_EQ(s.write(s.east), 1);
    const auto rejoin = [&] {
      const Rejoin done = rejoin_mirror(s.task, s.east, {"west", "west", ".*"}, s.in()).value();
      EXPECT_EQ(done.topics.at(0).rescue_from, MirrorFrom::kFork);
      return done.warnings;
    };
    EXPECT_THAT(rejoin(), testing::IsEmpty());
    ASSERT_TRUE(client::ClusterAdmin(s.west).trim(s.task, {"t", 0}, Offset(1), s.in()));
    EXPECT_THAT(rejoin(), testing::ElementsAre(HasSubstr("records before offset 1")));
  });
}

TEST(MirrorHealth, FailsForLagButNotForAPause) {
  MirrorReply reply;
  MirrorStatus& status = reply.mirrors.emplace_back();
  reply.topics.push_back({"t", {1, 1}, 1, {.role = MirrorRole::kFollowing, .mirror = "east"}});
  reply.partitions.push_back({.key = {{1, 1}, 0}, .leader = BrokerId(1), .lag_ms = 60'000});
  reply.partitions[0].state.round_end = Offset(0);
  const auto problems = [&] {
    Findings findings;
    judge_mirrors(reply, findings);
    std::string text;
    for (const Finding& one : findings.all) text += one.wrong ? one.what : "";
    return text;
  };
  EXPECT_EQ(problems(), "");
  reply.partitions[0].lag_ms = 60'001;
  EXPECT_EQ(problems(), "mirror behind");
  reply.topics[0].mirror.is_paused = true;
  status.remarks.push_back({MirrorRemark::Kind::kBehind});
  EXPECT_EQ(problems(), "");
  status.round_age_ms = 60'001;
  Findings stuck;
  judge_mirrors(reply, stuck);
  EXPECT_TRUE(stuck.all.back().why.contains("may grow"));
  EXPECT_EQ(problems(), "mirror behind");
}

}  // namespace
}  // namespace taffrail::admin
