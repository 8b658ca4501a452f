// Goal: what is too old or too much leaves a topic soon, whether it is busy, idle or small, and
// nothing else does. Method: three replicas in a simulated world, asked directly, whose configs
// change as clients change them; brokers start again.
#include <gtest/gtest.h>

#include <map>

#include "partition/support/partition_world.h"

namespace taffrail::test {
namespace {

// The files of the partition's segments on one broker, with their sizes.
std::map<std::string, uint64_t> segment_files(PartitionWorld& w, uint32_t broker) {
  std::map<std::string, uint64_t> found;
  const std::string log = w.replica(broker)->key().text();
  for (const auto& [name, file] : w.world.disk(w.cluster.broker(broker)).image().files())
    if (name.find(log) != std::string::npos && name.ends_with(".log")) found[name] = file->size();
  return found;
}

// "Set retention.ms=1000, wait, set it back", with so many records of so many bytes.
void is_emptied_and_goes_on(uint64_t seed, int count, size_t size) {
  PartitionWorld w(seed);
  const int64_t now = w.wall_ms(0);
  for (int i = 0; i < count; ++i)
    ASSERT_FALSE(w.write(*w.leader(), timed_batch(now, size)).has_value());
  w.world.run_for(60_s);
  ASSERT_TRUE(w.starts_at(Offset(0))) << "a week is the default";
  w.set("retention.ms", "1000");
  EXPECT_TRUE(w.world.run_until([&] { return w.starts_at(Offset(count)); }, 5_s));
  w.set("retention.ms", std::nullopt);
  // The records are gone from the disk, too.
  EXPECT_TRUE(w.world.run_until(
      [&] {
        for (uint32_t i = 0; i < 3; ++i)
          if (!segment_files(w, i).empty() || w.replica(i)->size_bytes() > 200) return false;
        return true;
      },
      5_s));
  for (int round = 0; round < 2; ++round) {
    Offset at;
    ASSERT_FALSE(w.write(*w.leader(), timed_batch(w.wall_ms(0)), &at).has_value());
    EXPECT_EQ(at, Offset(count + round));
    w.world.power_cut_all();
    for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
    ASSERT_TRUE(w.cluster.await_serving(60_s));
    w.settle();
    w.world.run_for(5_s);
    EXPECT_TRUE(w.starts_at(Offset(count)));
    for (uint32_t i = 0; i < 3; ++i) EXPECT_EQ(w.replica(i)->view().log_end, Offset(at.value + 1));
  }
}

TEST(Retention, ATopicOfThreeRecordsIsEmptiedThoughNobodyWrites) {
  is_emptied_and_goes_on(71, 3, 1);
}

TEST(Retention, ATopicOfManySegmentsIsEmptiedThoughNobodyWrites) {
  is_emptied_and_goes_on(72, 60, 800);
}

TEST(Retention, ABusyTopicLosesOnlyExpiredRecords) {
  constexpr int64_t kKeptMs = 5'000;
  constexpr int64_t kSegmentMs = 2'000;
  PartitionWorld w(
      73, {{"retention.ms", std::to_string(kKeptMs)}, {"segment.ms", std::to_string(kSegmentMs)}});
  const uint32_t leader = *w.leader();
  std::vector<int64_t> times;
  for (int i = 0; i < 300; ++i) {
    times.push_back(w.wall_ms(leader));
    ASSERT_FALSE(w.write(leader, timed_batch(times.back(), 200)).has_value());
    w.world.run_for(100_ms);
    const auto start = static_cast<size_t>(w.replica(leader)->view().log_start.value);
    const int64_t now = w.wall_ms(leader);
    if (start > 0) {
      ASSERT_GT(now - times[start - 1], kKeptMs) << "record " << start - 1 << " had to stay";
    }
    // A segment is kept until its newest record is too old, and looked at once a second.
    ASSERT_LT(now - times[std::min(start, times.size() - 1)], kKeptMs + kSegmentMs + 2'000);
  }
  EXPECT_GT(w.replica(leader)->view().log_start, Offset(100));
}

TEST(Retention, BytesHoldWithinOneSegment) {
  constexpr ByteCount kKept = 2'000'000;
  constexpr ByteCount kSegment = 1'048'576;
  PartitionWorld w(
      74, {{"retention.bytes", std::to_string(kKept)}, {"segment.bytes", std::to_string(kSegment)}},
      10'000, 256_KiB, 1_GiB);
  const uint32_t leader = *w.leader();
  const int64_t now = w.wall_ms(leader);
  for (int i = 0; i < 90; ++i)
    ASSERT_FALSE(w.write(leader, timed_batch(now, 100'000)).has_value()) << i;
  w.world.run_for(5_s);
  EXPECT_GT(w.replica(leader)->view().log_start, Offset(50));
  for (uint32_t i = 0; i < 3; ++i) {
    EXPECT_GE(w.replica(i)->size_bytes(), kKept) << "broker " << i + 1;
    EXPECT_LE(w.replica(i)->size_bytes(), kKept + kSegment) << "broker " << i + 1;
    ByteCount files = 0;
    for (const auto& [name, size] : segment_files(w, i)) {
      EXPECT_LE(size, kSegment + 64_KiB) << name;
      files += size;
    }
    EXPECT_LE(files, kKept + 2 * kSegment) << "broker " << i + 1;
  }
}

TEST(Retention, BytesAreThoseOfRecordsAlone) {
  const ByteCount batch_bytes = timed_batch(0, 100).size();
  PartitionWorld w(76,
                   {{"retention.bytes", std::to_string(batch_bytes + 1)}, {"segment.ms", "100"}});
  const uint32_t leader = *w.leader();
  const int64_t now = w.wall_ms(leader);
  for (int i = 0; i < 3; ++i)
    ASSERT_FALSE(w.write(leader, timed_batch(now + i * 1'000, 100)).has_value());
  // The command that deletes the first batch does not make up for the second.
  w.world.run_for(10_s);
  EXPECT_TRUE(w.starts_at(Offset(1)));
}

// Over restarts, too: a new leader writes the time down behind what was there.
TEST(Retention, RecordsWithoutATimeGoByWhenTheyCame) {
  PartitionWorld w(75, {{"retention.ms", "20000"}});
  const int64_t written = w.wall_ms(0);
  for (int i = 0; i < 3; ++i) ASSERT_FALSE(w.write(*w.leader(), timed_batch(-1)).has_value());
  for (int round = 0; round < 5 && !w.starts_at(Offset(3)); ++round) {
    w.world.run_for(6_s);
    for (uint32_t i = 0; i < 3; ++i) w.world.kill(w.cluster.broker(i));
    for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
    ASSERT_TRUE(w.cluster.await_serving(60_s));
    w.settle();
    if (w.wall_ms(0) - written < 20'000) {
      EXPECT_TRUE(w.starts_at(Offset(0))) << round;
    }
  }
  EXPECT_TRUE(w.world.run_until([&] { return w.starts_at(Offset(3)); }, 5_s));
}

// The newest acknowledged record below `start` is too old at `now_ms`.
void expect_old(const std::map<Offset, int64_t>& written, Offset start, int64_t now_ms,
                int64_t kept_ms) {
  // As far as the brokers' clocks differ.
  constexpr int64_t kClocksMs = 50;
  const auto next = written.lower_bound(start);
  if (next == written.begin()) return;
  const auto& [offset, time_ms] = *std::prev(next);
  EXPECT_GT(now_ms - time_ms, kept_ms - kClocksMs) << "record " << offset.value << " had to stay";
}

// Each second another broker dies, loses power or is cut off, mostly the leader.
TEST(Retention, UnderFaultsNothingGoesTooEarlyAndNothingStays) {
  constexpr int64_t kKeptMs = 8'000;
  for (uint64_t seed = 81; seed <= 84; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    PartitionWorld w(seed, {{"retention.ms", std::to_string(kKeptMs)}, {"segment.ms", "4000"}}, 20);
    std::map<Offset, int64_t> written;
    for (uint64_t round = 0; round < 30; ++round) {
      const uint32_t victim =
          round % 3 == 2 ? static_cast<uint32_t>(round + seed) % 3 : w.leader().value_or(0);
      const sim::NodeId node = w.cluster.broker(victim);
      const uint64_t fault = (round + seed) % 4;
      if (fault == 0) w.world.kill(node);
      if (fault == 1) w.world.power_cut(node);
      if (fault == 2) w.world.isolate(node);
      const uint32_t leader = fault == 3 ? *w.leader() : w.await_leader_but(victim);
      for (int i = 0; i < 5; ++i) {
        const int64_t now_ms = w.wall_ms(leader);
        Offset at;
        if (!w.write(leader, timed_batch(now_ms, 300), &at)) written[at] = now_ms;
        w.world.run_for(100_ms);
      }
      w.world.heal();
      if (!w.world.up(node)) w.world.restart(node);
      ASSERT_TRUE(w.cluster.await_serving(60_s));
      w.settle();
      const int64_t now_ms = w.wall_ms(0);
      for (uint32_t i = 0; i < 3; ++i)
        expect_old(written, w.replica(i)->view().log_start, now_ms, kKeptMs);
    }
    ASSERT_GT(written.size(), 100u);
    EXPECT_GT(w.replica(0)->view().log_start, Offset(0)) << "nothing went meanwhile";
    const Offset end = w.replica(0)->view().log_end;
    EXPECT_GT(end, written.rbegin()->first);
    EXPECT_TRUE(w.world.run_until([&] { return w.starts_at(end); }, 20_s));
    w.world.power_cut_all();
    for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
    ASSERT_TRUE(w.cluster.await_serving(60_s));
    w.settle();
    EXPECT_TRUE(w.starts_at(end));
    for (uint32_t i = 0; i < 3; ++i) EXPECT_EQ(w.replica(i)->view().log_end, end);
  }
}

TEST(Retention, AStartWithinABatchKeepsTheWholeEntry) {
  PartitionWorld w(76);
  const uint32_t leader = *w.leader();
  // Each of these batches fills a chunk.
  for (int batch = 0; batch < 2; ++batch) {
    BatchBuilder builder;
    for (int i = 0; i < 5; ++i) builder.add(w.wall_ms(leader), "k", std::string(2'000, 'v'));
    ASSERT_FALSE(w.write(leader, builder.finish()).has_value());
  }
  // These push them out of memory, so that only a read tells their offsets.
  for (int i = 0; i < 40; ++i)
    ASSERT_FALSE(w.write(leader, timed_batch(w.wall_ms(leader), 40'000)).has_value());
  w.on(leader, [&](Task& task, Runtime& runtime) {
    EXPECT_TRUE(w.replica(leader)->delete_records(task, Offset(7), runtime.now() + 10_s));
  });
  ASSERT_TRUE(w.world.run_until([&] { return w.starts_at(Offset(7)); }, 5_s));
  for (uint32_t i = 0; i < 3; ++i) EXPECT_EQ(w.replica(i)->log().prefix_offset(), Offset(5));
}

// It is in no segment yet, and stays away.
TEST(Retention, DeletedRecordsInTheWriteAheadLogStayDeleted) {
  PartitionWorld w(76);
  const uint32_t leader = *w.leader();
  const int64_t now = w.wall_ms(leader);
  for (int i = 0; i < 5; ++i) ASSERT_FALSE(w.write(leader, timed_batch(now)).has_value());
  const LogIndex fourth = w.replica(leader)->log().last_index() - 1;
  w.on(leader, [&](Task& task, Runtime& runtime) {
    const auto start = w.replica(leader)->delete_records(task, Offset(3), runtime.now() + 10_s);
    ASSERT_TRUE(start.has_value()) << start.error().message;
    EXPECT_EQ(*start, Offset(3));
  });
  EXPECT_TRUE(w.world.run_until([&] { return w.starts_at(Offset(3)); }, 5_s));
  for (uint32_t i = 0; i < 3; ++i) {
    EXPECT_TRUE(segment_files(w, i).empty());
    EXPECT_EQ(w.replica(i)->log().first_index(), fourth) << "broker " << i + 1;
  }
  w.world.power_cut_all();
  for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
  ASSERT_TRUE(w.cluster.await_serving(60_s));
  w.settle();
  EXPECT_TRUE(w.starts_at(Offset(3)));
  for (uint32_t i = 0; i < 3; ++i) EXPECT_EQ(w.replica(i)->view().log_end, Offset(5));
}

}  // namespace
}  // namespace taffrail::test
