// Goal: a pass leaves the newest record of each key at its offset, whatever the input, the disk or
// a crash does. Method: one log on a disk that can stop at any step; passes are run by hand.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "record/builder.h"
#include "record/control.h"
#include "storage/compaction/compactor.h"
#include "storage/compaction/key_map.h"
#include "storage/support/test_world.h"

namespace taffrail {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class CompactedLog : public TestWorld {
 public:
  using Text = std::optional<std::string>;
  using Lines = std::vector<std::string>;

  explicit CompactedLog(uint64_t seed = 1) : TestWorld(seed) {
    EXPECT_TRUE(open(tiny_options()));
    EXPECT_TRUE(store->create_log(test_key(0)));
  }
  Log& log() { return *store->find_log(test_key(0)); }

  void append(const Slice& bytes) {
    set_base_offset(bytes.mutable_view(), log().next_offset());
    const BatchView batch = *BatchView::parse(bytes);
    const Entry entry{{log().last_index() + 1, Term(1), EntryKind::kBatch, batch.base_offset(),
                       batch.last_offset_delta() + 1, batch.max_timestamp()},
                      bytes};
    const WalSequence sequence = log().append(std::span(&entry, 1));
    run([&](Task& task) { EXPECT_TRUE(store->wal().wait_durable(task, sequence)); });
    log().set_committed(entry.meta.index);
  }
  /// One batch. A record's time is 1000 more than its offset.
  void write(const std::vector<std::pair<Text, Text>>& records, const BatchOptions& options = {}) {
    const auto bytes = [](const Text& t) { return t ? std::optional(as_bytes(*t)) : std::nullopt; };
    BatchBuilder builder(options);
    for (const auto& [key, value] : records)
      builder.add(1000 + log().next_offset().value + builder.record_count(), bytes(key),
                  bytes(value));
    append(builder.finish());
  }
  void put(const Text& key, const Text& value, const BatchOptions& options = {}) {
    write({std::pair(key, value)}, options);
  }
  void put_keys(int count, int keys) {
    for (int i = 0; i < count; ++i) put(std::to_string(i % keys), std::string(200, 'v'));
  }

  Result<CompactionPass> compact() {
    Result<CompactionPass> done = fail(Errc::kCancelled);
    plan.through = log().committed();
    run([&](Task& task) {
      CompactedWriter writer(log());
      done = compact_log(task, runtime(), log(), plan, writer);
      if (done)
        (void)store->wal().wait_durable(task,
                                        log().install_compacted(done->last, std::move(done->file)));
      writer.close(task);
    });
    pass(10_ms);
    return done;
  }
  /// "offset:key=value" for each record, as a consumer gets them; last, why it could not go on.
  Lines read(Offset from = {}) {
    Lines lines;
    run([&](Task& task) {
      while (from < log().next_offset()) {
        const auto batches = log().read_batches(task, from, log().next_offset(), 700);
        if (!batches || batches->empty()) return lines.push_back(batches ? "stuck" : "error");
        for (const Slice& bytes : *batches) from = describe(*BatchView::parse(bytes), lines);
      }
    });
    return lines;
  }
  Lines files(std::string_view ending) {
    Lines found = disk.paths();
    std::erase_if(found, [&](const std::string& path) { return !path.ends_with(ending); });
    return found;
  }
  void restart(bool power_cut = true) {
    crash(power_cut);
    EXPECT_TRUE(open(tiny_options()));
    log().set_committed(log().last_index());
  }

  CompactionPlan plan{
      .through = {}, .forget_below = Offset(INT64_MAX), .delete_retention_ms = 5000};

 private:
  static Offset describe(const BatchView& batch, Lines& lines) {
    EXPECT_TRUE(batch.check_crc());
    const auto text = [](auto bytes) { return bytes ? as_text(*bytes).substr(0, 8) : "null"; };
    RecordWalk walk = RecordWalk::open(batch).value();
    while (const auto r = walk.next().value())
      lines.push_back(batch.is_control()
                          ? fmt::format("{}:marker", r->offset.value)
                          : fmt::format("{}:{}={}", r->offset.value, text(r->key), text(r->value)));
    return batch.next_offset();
  }
};

TEST(Compactor, KeepsTheNewestRecordOfEachKeyInEveryCodec) {
  for (const Codec codec :
       {Codec::kNone, Codec::kGzip, Codec::kSnappy, Codec::kLz4, Codec::kZstd}) {
    CompactedLog w;
    w.write({{"a", "1"}, {"b", "1"}, {"a", "2"}, {"", "1"}, {"c", "1"}}, {.codec = codec});
    w.put("c", "2");
    ASSERT_TRUE(w.compact());
    w.put("b", "2");
    EXPECT_THAT(w.read(), ElementsAre("1:b=1", "2:a=2", "3:=1", "5:c=2", "6:b=2"));
    ASSERT_TRUE(w.compact());
    w.restart();
    EXPECT_THAT(w.read(), ElementsAre("2:a=2", "3:=1", "5:c=2", "6:b=2"));
  }
}

TEST(Compactor, GivesTheSpaceBackAndFindsByOffsetAndTimeAcrossGaps) {
  CompactedLog w;
  w.put_keys(100, 2);
  ASSERT_TRUE(w.compact());
  EXPECT_THAT(w.files(".log"), IsEmpty());
  EXPECT_LT(w.log().size_bytes(), 600u);
  EXPECT_EQ(w.log().start_offset(), Offset(0));
  EXPECT_THAT(w.read(Offset(50)), ElementsAre("98:0=vvvvvvvv", "99:1=vvvvvvvv"));
  w.put("later", "1");
  w.run([&](Task& task) {
    for (const auto& [time, offset] : {std::pair(0, 98), {1099, 99}, {1100, 100}})
      EXPECT_EQ(w.log().find_batch_by_time(task, time, Offset(101))->value().meta.base_offset,
                Offset(offset));
  });
}

TEST(Compactor, ATombstoneGoesOnlyWhenItIsAgreedAndHasBeenKeptForItsTime) {
  CompactedLog w;
  w.write({{"a", "1"}, {"b", "1"}, {"b", "2"}});
  w.put("a", std::nullopt);
  w.pass(60_s);
  for (const Duration then : {4_s, 2_s}) {
    ASSERT_TRUE(w.compact());
    EXPECT_THAT(w.read(), ElementsAre("2:b=2", "3:a=null"));
    w.pass(then);
  }
  w.plan.forget_below = Offset(3);
  ASSERT_TRUE(w.compact());
  EXPECT_THAT(w.read(), ElementsAre("2:b=2", "3:a=null"));
  w.plan.forget_below = Offset(4);
  ASSERT_TRUE(w.compact());
  w.restart();
  EXPECT_THAT(w.read(), ElementsAre("2:b=2")) << "and the reader arrives at the end";
  EXPECT_EQ(w.log().next_offset(), Offset(4));
}

TEST(Compactor, AbortedRecordsReplaceNothingAndAMarkerStaysWithItsRecords) {
  CompactedLog w;
  const std::string like_a_marker("\0\0\0\1", 4);
  const BatchOptions in_transaction{.producer_id = ProducerId(7), .transactional = true};
  w.put(like_a_marker, "1");
  for (const bool commit : {true, false}) {
    w.put("a", commit ? "good" : "bad", in_transaction);
    w.append(make_end_marker({ProducerId(7), ProducerEpoch(0), commit, 1}, 0));
  }
  w.plan.is_aborted = [](ProducerId, Offset offset) { return offset == Offset(3); };
  const std::string first = "0:" + like_a_marker + "=1";
  ASSERT_TRUE(w.compact());
  EXPECT_THAT(w.read(), ElementsAre(first, "1:a=good", "2:marker", "4:marker"));
  w.pass(6_s);
  ASSERT_TRUE(w.compact());
  EXPECT_THAT(w.read(), ElementsAre(first, "1:a=good", "2:marker"));
}

TEST(Compactor, MoreKeysThanTheMapHoldsGiveTheSameResult) {
  CompactedLog small, large;
  small.plan.map_bytes = 400;
  for (const int keys : {70, 50}) {
    small.put_keys(100, keys);
    large.put_keys(100, keys);
    EXPECT_GE(small.compact().value().classes, 5u);
    EXPECT_EQ(large.compact().value().classes, 1u);
    EXPECT_EQ(small.read(), large.read());
    EXPECT_EQ(small.read().size(), 70u);
  }
  EXPECT_LE(KeyMap(KeyMap::capacity_of(64_MiB)).size_bytes(), 64_MiB);
  EXPECT_GT(KeyMap::capacity_of(64_MiB), 2'000'000u);
}

TEST(Compactor, ATurnMapsAtMost256Records) {
  struct Turns final : TurnWatch {
    void on_turn_end() override { ++count; }
    void on_turn_begin() override {}
    int count = 0;
  } turns;
  CompactedLog w;
  w.write(std::vector(256 * 100, std::pair(CompactedLog::Text("k"), CompactedLog::Text("v"))));
  w.plan.through = w.log().committed();
  w.run([&](Task& task) {
    CompactedWriter writer(w.log());
    task.watch_turns(&turns);
    EXPECT_TRUE(compact_log(task, w.runtime(), w.log(), w.plan, writer));
    task.watch_turns(nullptr);
    writer.close(task);
  });
  EXPECT_GE(turns.count, 100);
}

// The time of a pass that got its turn at once, while clients write and another pass waits.
Duration time_of_pass(Duration other_has_waited) {
  // Each turn takes time, so the pass owes the clients a pause after each read.
  struct SlowTurns final : TurnWatch {
    explicit SlowTurns(Runtime& of) : runtime(of) {}
    void on_turn_end() override {
      runtime.scheduler().hold(*runtime.scheduler().running(), runtime.now() + 1_ms);
    }
    void on_turn_begin() override { runtime.scheduler().note_write(runtime.now()); }
    Runtime& runtime;
  };
  CompactedLog w;
  w.put_keys(60, 5);
  w.plan.through = w.log().committed();
  Duration took;
  w.run([&](Task& task) {
    Scope other;
    {
      const Result<Mutex::Lock> turn = w.store->lock_compaction(task);
      task.scheduler().spawn(other, "other pass",
                             [&](Task& own) { EXPECT_TRUE(w.store->lock_compaction(own)); });
      EXPECT_TRUE(w.runtime().sleep_for(task, other_has_waited));
      SlowTurns turns(w.runtime());
      CompactedWriter writer(w.log());
      const Instant began = w.runtime().now();
      task.watch_turns(&turns);
      EXPECT_TRUE(compact_log(task, w.runtime(), w.log(), w.plan, writer));
      task.watch_turns(nullptr);
      took = w.runtime().now() - began;
      writer.close(task);
    }
    other.join(task);
  });
  return took;
}

TEST(Compactor, APassSpeedsUpWhileAnotherHasWaitedTenSeconds) {
  const Duration usual = time_of_pass(5_s);
  EXPECT_EQ(time_of_pass(9_s).ns, usual.ns);
  EXPECT_LT(time_of_pass(11_s).ns, usual.ns);
}

TEST(Compactor, KeysOfAMegabyteTakeNoMoreMemoryThanOthers) {
  CompactedLog w;
  const std::string key(1_MiB - 100, 'k');
  for (const char* end : {"a", "b", "a"}) w.put(key + end, end);
  EXPECT_LT(w.compact().value().memory_bytes, 1_KiB);
  EXPECT_THAT(w.read(), ElementsAre("1:kkkkkkkk=b", "2:kkkkkkkk=a"));
}

TEST(Compactor, RecordsWithoutAKeyStay) {
  CompactedLog w;
  w.write({{std::nullopt, "1"}, {"a", "1"}, {std::nullopt, std::nullopt}, {"a", "2"}});
  ASSERT_TRUE(w.compact());
  w.pass(6_s);
  EXPECT_EQ(w.compact().value().keyless_records, 2u);
  EXPECT_THAT(w.read(), ElementsAre("0:null=1", "2:null=null", "3:a=2"));
}

TEST(Compactor, ABatchThatUnpacksToTooMuchStaysWithTheTombstonesBehindIt) {
  CompactedLog w;
  w.plan.unpacking.max_bytes = 1000;
  w.put("a", std::string(100'000, 'v'), {.codec = Codec::kZstd});
  w.write({{"a", std::nullopt}, {"b", "1"}, {"b", "2"}});
  ASSERT_TRUE(w.compact());
  w.pass(6_s);
  EXPECT_EQ(w.compact().value().unreadable_batches, 1u);
  EXPECT_THAT(w.read(), ElementsAre("0:a=vvvvvvvv", "1:a=null", "3:b=2"));
}

TEST(Compactor, ADeletedKeyStaysDeletedWhenItsBatchCanBeUnpackedAtLast) {
  CompactedLog w;
  w.plan.unpacking.max_bytes = w.plan.unpacked_always = 1000;
  w.put("b", "1");
  w.write({{"a", std::string(100'000, 'v')}, {"b", "2"}}, {.codec = Codec::kZstd});
  w.put("a", std::nullopt);
  ASSERT_EQ(w.compact().value().unreadable_batches, 1u);
  w.pass(6_s);
  w.plan.unpacking.max_bytes = 1_MiB;
  w.put("c", "1");
  ASSERT_TRUE(w.compact());
  EXPECT_THAT(w.read(), ElementsAre("2:b=2", "4:c=1"));
}

TEST(Compactor, ANewValueReplacesOneInABatchThatIsUnpackedAtLast) {
  CompactedLog w;
  w.plan.unpacking.max_bytes = w.plan.unpacked_always = 1000;
  w.write({{"a", std::string(100'000, 'v')}, {"b", "1"}}, {.codec = Codec::kZstd});
  ASSERT_EQ(w.compact().value().unreadable_batches, 1u);
  w.plan.unpacking.max_bytes = 1_MiB;
  w.put("a", "2");
  ASSERT_TRUE(w.compact());
  EXPECT_THAT(w.read(), ElementsAre("1:b=1", "2:a=2"));
}

TEST(Compactor, ACrashAtAnyStepLeavesTheOldRecordsOrTheNew) {
  const auto prepare = [](CompactedLog& w) {
    w.put_keys(14, 12);
    EXPECT_TRUE(w.compact());
    w.put_keys(20, 5);
    w.pass(2_s);
    return w.read();
  };
  CompactedLog whole;
  const auto before = prepare(whole);
  const uint64_t first_step = whole.disk.steps;
  ASSERT_TRUE(whole.compact());
  const uint64_t steps = whole.disk.steps - first_step;
  const auto after = whole.read();
  ASSERT_EQ(after.size(), 12u);
  ASSERT_GT(steps, 10u);
  for (uint64_t seed = 0; seed < 4 * steps; ++seed) {
    SCOPED_TRACE(seed);
    CompactedLog w(seed);
    prepare(w);
    w.disk.stop_at = w.disk.steps + 1 + seed / 4;
    (void)w.compact();
    w.restart(/*power_cut=*/seed % 4 != 0);
    EXPECT_THAT(w.store->recovery().damage, IsEmpty());
    EXPECT_THAT(w.read(), testing::AnyOf(before, after));
    ASSERT_TRUE(w.compact());
    EXPECT_EQ(w.read(), after);
    EXPECT_EQ(w.files(".compacted").size(), 1u);
  }
}

TEST(Compactor, AFullDiskEndsThePassAndChangesNothing) {
  CompactedLog w;
  w.put_keys(40, 20);
  w.pass(2_s);
  const auto before = w.read();
  for (const uint64_t free : {0, 30, 100, 1'200, 5'000}) {
    w.disk.free_bytes = free;
    const auto done = w.compact();
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error().code, Errc::kNoSpace);
    EXPECT_THAT(w.files(".compacted"), IsEmpty());
    EXPECT_EQ(w.read(), before);
  }
  w.disk.free_bytes = UINT64_MAX;
  ASSERT_TRUE(w.compact());
  EXPECT_EQ(w.read().size(), 20u);
}

TEST(Compactor, DamageInASegmentEndsThePassAndBecomesAHole) {
  CompactedLog w;
  w.put_keys(60, 5);
  w.disk.spoil(w.files(".log").at(0), 500);
  const auto done = w.compact();
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, Errc::kCorrupt);
  EXPECT_EQ(w.log().holes().size(), 1u);
  EXPECT_THAT(w.files(".compacted"), IsEmpty());
}

TEST(Compactor, DamageInTheCompactedFileNeverPassesForAGap) {
  for (uint64_t position = 0; position < 3'000; position += 97) {
    SCOPED_TRACE(position);
    CompactedLog w;
    w.put_keys(12, 12);
    ASSERT_TRUE(w.compact());
    w.disk.spoil(w.files(".compacted").at(0), position);
    w.restart();
    EXPECT_THAT(w.read(), testing::Contains("error"));
    EXPECT_TRUE(w.log().compacted()->damaged());
    EXPECT_FALSE(w.compact());
    if (position >= kSegmentHeaderSize) {
      EXPECT_THAT(w.read(Offset(11)), ElementsAre("11:11=vvvvvvvv"));
    }
  }
}

TEST(Compactor, SurvivorsMayLieBillionsOfEntriesApart) {
  CompactedLog w;
  w.run([&](Task& task) {
    constexpr int64_t kFar = int64_t{1} << 33;
    CompactedWriter writer(w.log());
    ASSERT_TRUE(writer.open(task));
    for (const int64_t at : {int64_t{1}, kFar}) {
      Entry entry = batch_entry(LogIndex(at), Term(1), Offset(at), 1, 20);
      entry.meta.max_timestamp = 0;
      ASSERT_TRUE(writer.add(task, entry));
    }
    const auto file = writer.finish(task, {});
    ASSERT_TRUE(file);
    EXPECT_EQ((*file)->read_entries(task, LogIndex(2))->at(0).meta.base_offset, Offset(kFar));
  });
}

TEST(Compactor, TheFileGoesWhenTheLogsStartPassesIt) {
  CompactedLog w;
  w.put_keys(20, 12);
  ASSERT_TRUE(w.compact());
  EXPECT_LE(w.log().first_needed(Offset(15)), LogIndex(16)) << "other replicas go by it";
  const ByteCount size = w.log().size_bytes();
  ASSERT_TRUE(w.log().set_log_start(Offset(15), w.log().first_needed(Offset(15))));
  EXPECT_LE(w.log().size_bytes(), size / 2);
  EXPECT_EQ(w.read(Offset(15)).size(), 5u);
  ASSERT_TRUE(w.log().set_log_start(Offset(20), LogIndex(21)));
  w.pass(1_s);
  EXPECT_THAT(w.files(".compacted"), IsEmpty());
}

TEST(Compactor, ACrashAtAnyStepOfAnErasureLosesNothing) {
  for (uint64_t step = 1;; ++step) {
    CompactedLog w(step);
    w.put_keys(60, 3);
    w.put("a", "private");
    w.put("a", "public");
    ASSERT_TRUE(w.compact());
    w.put("b", "live");
    const CompactedLog::Lines before = w.read();
    w.disk.stop_at = w.disk.steps + step;
    w.store->erase_dropped_by(w.runtime().now());
    w.pass(5_s);
    if (!w.disk.stopped()) {
      for (const std::string& path : w.disk.paths())
        EXPECT_FALSE(w.disk.contents(path).contains("private")) << path;
      EXPECT_GT(step, 5u);
      break;
    }
    w.crash(/*power_cut=*/true);
    ASSERT_TRUE(w.open(tiny_options()));
    EXPECT_THAT(w.store->recovery().damage, IsEmpty()) << "step " << step;
    w.log().set_committed(w.log().last_index());
    EXPECT_EQ(w.read(), before) << "step " << step;
  }
}

TEST(Compactor, ABatchWhoseSurvivorsDoNotFitStaysWithTheTombstonesBehindIt) {
  CompactedLog w;
  size_t memory = 5'000;
  w.plan.unpacking.whole_bytes_max = w.plan.unpacked_always = 1000;
  w.plan.unpacking.may_hold = [&](size_t bytes) {
    return bytes <= memory ? Result<>() : fail(Errc::kTooLarge);
  };
  w.write({{"a", "1"}, {"b", std::string(100'000, 'v')}}, {.codec = Codec::kSnappy});
  w.put("a", std::nullopt);
  ASSERT_EQ(w.compact().value().unreadable_batches, 1u);
  w.pass(6_s);
  ASSERT_TRUE(w.compact());
  EXPECT_THAT(w.read(), ElementsAre("0:a=1", "1:b=vvvvvvvv", "2:a=null"));
  memory = 50'000;
  w.put("c", "1");
  ASSERT_TRUE(w.compact());
  EXPECT_THAT(w.read(), ElementsAre("1:b=vvvvvvvv", "3:c=1"));
}

}  // namespace
}  // namespace taffrail
