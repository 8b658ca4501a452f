// Goal: the index of parked records answers as a sorted set does, and the records outlast retention
// and a power cut. Method: a queue on three simulated replicas.
#include <gtest/gtest.h>

#include "partition/queues/place_files.h"
#include "partition/support/queue_world.h"
#include "queue/headers.h"

namespace taffrail::test {
namespace {

void schedule_jobs(QueueWorld& w, int64_t count, int64_t first_ms) {
  BatchBuilder builder;
  const int64_t now = w.wall_ms(*w.leader());
  for (int64_t i = 0; i < count; ++i) {
    const std::string due = std::to_string(now + first_ms + i);
    const RecordHeader header{as_bytes(queue::kDeliverAtHeader), as_bytes(due)};
    builder.add(now, std::nullopt, as_bytes("v"), {&header, 1});
  }
  ASSERT_FALSE(w.write(*w.leader(), builder.finish()));
}

TEST(PlaceFiles, FindWhatASortedSetHasAfterTwoLevelsOfMerges) {
  QueueWorld w(340);
  w.on(0, [](Task& task, Runtime& runtime) {
    Mutex naming;
    PlaceFiles files(runtime, "places", naming);
    std::set<queue::Place> wanted;
    const queue::Span offsets{Offset(100), Offset(7'520)};
    queue::Places range{{50}, {900}};
    for (int64_t i = 0; i < 7'550; ++i) {
      const queue::Place place{static_cast<uint64_t>(i * 7'919 % 1'009), Offset(i)};
      files.add(place);
      if (i >= 100 && i < 7'520 && place >= range.first && place < range.end) wanted.insert(place);
      ASSERT_TRUE(i % 100 != 99 || files.flush(task, offsets.first));
    }
    std::vector<queue::Place> got;
    while (range.first < range.end) {
      const queue::FoundPlaces found = files.find(task, range, offsets, 300).value();
      EXPECT_LE(found.places.size(), 300u);
      got.insert(got.end(), found.places.begin(), found.places.end());
      range.first = found.rest;
    }
    EXPECT_TRUE(std::ranges::equal(got, wanted));
    EXPECT_FALSE(runtime.disk().exists(task, "places").value());
  });
}

TEST(ParkedJobs, OutlastRetentionAndAPowerCut) {
  QueueWorld w(341, {{"taffrail.share.headers", "true"},
                     {"taffrail.share.retain", "true"},
                     {"retention.ms", "100"},
                     {"segment.ms", "100"}});
  schedule_jobs(w, 32, 2'000);
  schedule_jobs(w, 1, 100'000);
  for (int batch = 0; batch < 20; ++batch) schedule_jobs(w, 1'000, 86'400'000);
  EXPECT_EQ(w.take("x"), "");
  w.world.run_for(3_s);
  EXPECT_EQ(w.take("x"), "0..31");
  ASSERT_TRUE(w.acknowledge("x", 0, 31, QueueWorld::Type::kAccept));
  w.world.run_for(60_s);
  EXPECT_EQ(w.describe().start, Offset(32));
  EXPECT_EQ(w.describe().waiting, 20'001);
  EXPECT_EQ(w.hosts[*w.leader()].budget.table_bytes, 0u);
  w.cut_power();
  EXPECT_EQ(w.take("x"), "");
  w.world.run_for(40_s);
  EXPECT_EQ(w.take("x"), "32");
  ASSERT_TRUE(w.acknowledge("x", 32, 32, QueueWorld::Type::kAccept));
  EXPECT_EQ(w.describe().start, Offset(33));
  w.expect_equal_tables();
}

TEST(ParkedJobs, AreListedAndCancelledLikeWaitingAndUnreadOnes) {
  QueueWorld w(342, {{"taffrail.share.headers", "true"}});
  schedule_jobs(w, 40, 20'000);
  EXPECT_EQ(w.take("x"), "");
  schedule_jobs(w, 2, 10'000);
  w.with_leader([](Task& task, Runtime& runtime, Queues& queues) {
    for (const int64_t offset : {0, 35, 40})
      ASSERT_TRUE(
          queues.wait(task, queues.cancel(task, "g", Offset(offset)).value(), runtime.now() + 5_s));
    for (const int64_t offset : {-1, 35, 42})
      EXPECT_EQ(fault_in(queues.cancel(task, "g", Offset(offset))), QueueFault::kNotHeld);
    const ScheduledRecords listed = queues.scheduled(task, "g", Offset(0), 2).value();
    EXPECT_EQ(listed.count, 39);
    EXPECT_EQ(listed.earliest.begin()->offset, Offset(41));
    EXPECT_EQ(listed.earliest.rbegin()->offset, Offset(1));
  });
  EXPECT_EQ(w.describe().lag, 39);
  w.cut_power();
  EXPECT_EQ(w.take("x"), "");
  w.world.run_for(30_s);
  std::string got = w.take("x");
  w.world.run_for(1_s);
  EXPECT_EQ(got + "," + w.take("x"), "1..31 41,32..34 36..39");
}

}  // namespace
}  // namespace taffrail::test
