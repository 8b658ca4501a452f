// Goal: whatever damage and crashes do, a start never rolls back a term, vote, membership or
// deletion that was reported durable, and never hides that it lost a reported entry (I-S18). It may
// refuse only if the write-ahead log and both copies of the journal were hit. Method: random
// operations, a stop at a random step, and then flipped, zeroed, reverted and cut pages in drawn
// files.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "storage/promises.h"
#include "storage/recovery/inspect.h"
#include "storage/support/test_world.h"

namespace taffrail {
namespace {

const std::string kFirstCopy = "shard-0/promises-1";
const std::string kSecondCopy = "shard-0/promises-2";

WalSequence append_config(Log& log, Term term) {
  Entry entry = batch_entry(log.last_index() + 1, term, log.next_offset(), 0, 40);
  entry.meta.kind = EntryKind::kConfig;
  return log.append(std::span(&entry, 1));
}

LogIndex promised_index(const Log& log) {
  return log.promise().config() ? log.promise().config()->meta.index : LogIndex(0);
}

Result<> try_open(TestWorld& world, const StoreOptions& options) {
  Result<> result = fail(Errc::kCancelled);
  world.run([&](Task& task) {
    auto opened = Store::open(task, world.runtime(), options);
    if (!opened) return void(result = std::unexpected(opened.error()));
    world.store = *std::move(opened);
    result = {};
  });
  return result;
}

class PromiseStory {
 public:
  struct Seen {
    int losses = 0;
    int refusals = 0;
    int beyond_the_end = 0;
    int interrupted = 0;
  };
  PromiseStory(uint64_t seed, Seen& seen) : seen_(seen), world_(seed), random_(mix64(seed, 19)) {
    if (random_.chance(1, 2)) options_ = ample();
  }

  std::string run() {
    for (int life = 0; life < 5; ++life) {
      if (random_.chance(1, 2)) world_.disk.stop_at = world_.disk.steps + 1 + random_.below(200);
      const Result<> opened = try_open(world_, options_);
      if (!opened && !world_.disk.stopped()) {
        ++seen_.refusals;
        return opened.error().cause == Cause::kUnusableDirectory && log_hit_ &&
                       (copies_hit_.size() == 2 || (!copies_hit_.empty() && rewriting_) ||
                        !ever_opened_)
                   ? ""
                   : opened.error().text();
      }
      if (opened) {
        if (std::string problem = compare(); !problem.empty()) return problem;
        for (int i = 0; i < 40 && !world_.disk.stopped(); ++i) step();
        note_reported();
      }
      seen_.interrupted += !opened;
      // A stop may meet a copy while it is written anew.
      rewriting_ = rewriting_ || world_.disk.stopped();
      if (!world_.disk.stopped() && random_.chance(1, 2)) world_.pass(2_s);
      const bool rested = !world_.disk.stopped() && opened && runtime_rested();
      rewriting_ = rewriting_ || world_.disk.stopped() || !rested;
      world_.crash(true);
      for (uint64_t n = random_.below(4); n > 0; --n) damage(rested);
    }
    return "";
  }

 private:
  struct Reported {
    LogHardState hard;
    LogIndex config;
    LogIndex last;
  };

  // Half of the undisturbed lives end with a clean stop.
  bool runtime_rested() {
    return random_.chance(1, 2) && world_.run([&](Task& task) { world_.store->close(task); });
  }

  void note_reported() {
    while (!queued_.empty() && queued_.begin()->first <= world_.store->wal().durable()) {
      const auto& [n, state] = queued_.begin()->second;
      reported_[n] = state;
      queued_.erase(queued_.begin());
    }
  }

  void step() {
    const auto n = static_cast<int>(random_.below(3));
    Log* log = world_.store->find_log(test_key(n));
    const uint64_t what = random_.below(20);
    if (log == nullptr) {
      deleted_.erase(n);
      log = *world_.store->create_log(test_key(n), Store::Past::kNone, n + 1);
    } else if (what == 0) {
      note_reported();
      reported_.erase(n);
      std::erase_if(queued_, [&](const auto& one) { return one.second.first == n; });
      if (world_.run([&](Task& task) { (void)world_.store->remove_log(task, test_key(n)); }))
        deleted_.insert(n);
      return;
    } else if (what < 4) {
      const LogHardState hard = log->promise().hard_state();
      log->save_hard_state(hard.vote ? LogHardState{hard.term + 1, {}}
                                     : LogHardState{hard.term, ReplicaId{BrokerId(n), {}}});
    } else if (what < 7) {
      append_config(*log, Term(1));
    } else if (what < 12) {
      append_batches(*log, Term(1), 1, random_.below(900));
    } else if (what == 12) {
      log->settle();
    } else {
      if (what == 13) log->set_committed(log->durable_index());
      world_.run([&](Task& task) {
        (void)(what == 13 ? world_.store->checkpoint(task)
                          : world_.store->wal().wait_durable(task, log->last_sequence()));
      });
      if (what == 14 && !world_.disk.stopped()) remember_files();
      return;
    }
    queued_[log->last_sequence()] = {n, state_of(*log)};
  }

  static Reported state_of(const Log& log) {
    return {log.promise().hard_state(), promised_index(log), log.last_index()};
  }

  void remember_files() {
    for (const std::string& path : world_.disk.paths()) earlier_[path] = world_.disk.contents(path);
  }

  // A reverted page of the log is noticed only below the journal's sequence, and one of the journal
  // only by the other copy. So pages are reverted after a clean stop, and in one of the three.
  void damage(bool rested) {
    std::vector<std::string> paths = world_.disk.paths();
    std::erase_if(paths, [](const std::string& path) {
      return !path.ends_with(".wal") && !path.contains("promises");
    });
    if (paths.empty() || reverted_) return;
    const std::string path = paths[random_.below(paths.size())];
    std::string bytes = world_.disk.contents(path);
    const size_t used = std::min<size_t>(bytes.size(), 24_KiB);
    if (used == 0) return;
    const uint64_t at = random_.below(used);
    const uint64_t unit = random_.chance(1, 2) ? 512 : 4096;
    const uint64_t page = at / unit * unit;
    const uint64_t count = std::min(unit, bytes.size() - page);
    const uint64_t how = random_.below(9);
    if (how < 3) {
      bytes[at] ^= 4;
    } else if (how < 5) {
      bytes.replace(page, count, count, '\0');
    } else if (how < 7) {
      if (!rested || log_hit_ || !copies_hit_.empty() || earlier_[path].size() != bytes.size())
        return;
      bytes.replace(page, count, earlier_[path], page, count);
      reverted_ = true;
    } else {
      bytes.resize(page);
    }
    world_.disk.overwrite(path, bytes);
    if (how == 8) world_.remove({path});
    if (path.ends_with(".wal"))
      log_hit_ = true;
    else
      copies_hit_.insert(path);
  }

  std::string compare() {
    const bool no_journal = copies_hit_.size() == 2 || (!copies_hit_.empty() && rewriting_);
    // Without a journal, nothing tells a log that ends early from one that is whole.
    if (no_journal && log_hit_) reported_.clear(), deleted_.clear();
    for (const int n : deleted_)
      if (world_.store->find_log(test_key(n)) != nullptr) return "a deleted log is back";
    for (const auto& [n, was] : reported_) {
      const Log* log = world_.store->find_log(test_key(n));
      if (log == nullptr) return "a log is gone";
      const LogHardState hard = log->promise().hard_state();
      if (hard.term < was.hard.term || (hard.term == was.hard.term && was.hard.vote && !hard.vote))
        return "a term or vote is rolled back";
      // A log that settles, or is refilled with other entries, may promise an earlier membership.
      LogIndex config = was.config;
      for (const auto& [sequence, one] : queued_)
        if (one.first == n) config = std::min(config, one.second.config);
      if (promised_index(*log) < config) return "a membership is rolled back";
      if (log->promise().joined() != n + 1) return "the revision is lost";
      if (log->promise().hard_state_doubtful() && !no_journal && !ever_without_)
        return "a vote is doubted";
      if (log->last_index() < was.last && !log->promise().possibly_longer())
        return "a loss is hidden";
      seen_.losses += log->last_index() < was.last;
      seen_.beyond_the_end += promised_index(*log) > log->last_index();
    }
    if (!log_hit_ && !world_.store->recovery().damage.empty())
      return "damage where there was none: " + world_.store->recovery().damage.front().text();
    ever_without_ = ever_without_ || no_journal;
    reported_.clear();
    queued_.clear();
    for (int n = 0; n < 3; ++n)
      if (const Log* log = world_.store->find_log(test_key(n));
          log && log->promise().joined() == n + 1)
        reported_[n] = state_of(*log);
    copies_hit_.clear();
    log_hit_ = reverted_ = rewriting_ = false;
    ever_opened_ = true;
    remember_files();
    return "";
  }

  Seen& seen_;
  TestWorld world_;
  CounterRandom random_;
  StoreOptions options_ = tiny_options();
  std::map<WalSequence, std::pair<int, Reported>> queued_;
  std::map<int, Reported> reported_;
  std::set<int> deleted_;
  std::map<std::string, std::string> earlier_;
  std::set<std::string> copies_hit_;
  bool log_hit_ = false;
  bool reverted_ = false;
  bool rewriting_ = false;
  bool ever_opened_ = false;
  bool ever_without_ = false;
};

TEST(Promises, SurviveDamageAndCrashesAnywhere) {
  PromiseStory::Seen seen;
  for (uint64_t seed = 1; seed <= 1500; ++seed)
    ASSERT_EQ(PromiseStory(seed, seen).run(), "") << "seed " << seed;
  EXPECT_GT(seen.losses, 200);
  EXPECT_GT(seen.beyond_the_end, 100);
  EXPECT_GT(seen.refusals, 10);
  EXPECT_GT(seen.interrupted, 100);
}

// One log that has voted in term 5, and whose second membership is entry 3.
class Promised : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(world.open(ample()));
    ASSERT_TRUE(world.store->create_log(test_key(0), Store::Past::kNone, 7));
    append_config(log(), Term(1));
    append_batches(log(), Term(1), 1, 100);
    append_config(log(), Term(2));
    log().save_hard_state(vote);
    world.pass(1_ms);
  }
  Log& log() { return *world.store->find_log(test_key(0)); }
  void lose_the_log() {
    world.crash(true);
    std::vector<std::string> paths = world.disk.paths();
    std::erase_if(paths, [](const std::string& path) { return !path.contains("/wal/"); });
    world.remove(paths);
  }
  const LogHardState vote{Term(5), ReplicaId{BrokerId(2), Uuid{3, 4}}};
  TestWorld world;
};

TEST_F(Promised, ALogWithoutFramesOpensEmptyAndInDoubtWithItsPromises) {
  lose_the_log();
  // The first copy is enough, and then the log alone.
  for (const auto& lost : {std::vector{kSecondCopy}, std::vector{kFirstCopy, kSecondCopy}}) {
    world.remove(lost);
    ASSERT_TRUE(world.open(ample()));
    EXPECT_EQ(log().last_index(), LogIndex(0));
    EXPECT_TRUE(log().promise().possibly_longer());
    EXPECT_FALSE(log().promise().hard_state_doubtful());
    EXPECT_EQ(log().promise().hard_state(), vote);
    EXPECT_EQ(log().promise().joined(), 7);
    ASSERT_EQ(promised_index(log()), LogIndex(3));
    EXPECT_EQ(log().promise().config()->payload,
              batch_entry(LogIndex(3), Term(2), {}, 0, 40).payload);
    world.crash(true);
  }
}

TEST_F(Promised, AMembershipStaysUntilTheLogReachesItOrSettles) {
  for (const bool settles : {false, true}) {
    lose_the_log();
    ASSERT_TRUE(world.open(ample()));
    const LogIndex before = promised_index(log());
    if (settles) append_batches(log(), Term(1), 1, 100);
    append_config(log(), Term(1));
    append_batches(log(), Term(1), settles ? 0 : 5, 100);
    if (!settles) {
      EXPECT_EQ(promised_index(log()), before)
          << "a longer log of an older term has not reached it";
      append_config(log(), Term(3));
    } else {
      EXPECT_EQ(promised_index(log()), LogIndex(7));
      log().settle();
    }
    EXPECT_EQ(promised_index(log()), LogIndex(settles ? 2 : 7));
    world.pass(1_ms);
  }
}

TEST_F(Promised, ADirectoryWithoutItsLogAndBothCopiesIsRefused) {
  lose_the_log();
  world.remove({kFirstCopy, kSecondCopy});
  for (int start = 0; start < 2; ++start) {
    const Result<> opened = try_open(world, ample());
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, Errc::kCorrupt);
    EXPECT_TRUE(opened.error().message.contains("replace the disk"));
  }
}

TEST_F(Promised, ZerosAtTheEndOfBothCopiesAreNotTakenForTheirEnd) {
  lose_the_log();
  for (const std::string& path : {kFirstCopy, kSecondCopy}) {
    std::string bytes = world.disk.contents(path);
    std::fill(bytes.begin() + kPromiseSector, bytes.end(), '\0');
    world.disk.overwrite(path, bytes);
  }
  EXPECT_FALSE(try_open(world, ample()));
}

TEST_F(Promised, VotesNeedNoSpace) {
  world.pass(2_s);
  world.disk.free_bytes = 0;
  for (int64_t term = 6; term < 36; ++term) {
    const WalSequence saved = log().save_hard_state({Term(term), {}});
    world.pass(1_ms);
    ASSERT_EQ(world.store->wal().durable(), saved);
  }
}

TEST_F(Promised, InspectShowsTheVoteAndAnyDamage) {
  for (const bool damaged : {false, true}) {
    if (damaged) world.disk.spoil(kFirstCopy, 3000);
    world.run([&](Task& task) {
      const InspectReport report = inspect_file(task, world.disk, kFirstCopy, 100).value();
      EXPECT_EQ(report.damage.size(), damaged ? 1u : 0u);
      const auto row = std::ranges::find(report.rows, "vote", &InspectRow::kind);
      ASSERT_NE(row, report.rows.end());
      EXPECT_EQ(row->meta.term, Term(5));
    });
  }
}

// The first start is killed, and the second loses power, each within its last few steps.
TEST(Promises, OneCopyStaysWholeWhenAStartFollowsAKilledOne) {
  for (uint64_t seed = 0; seed < 1000; ++seed) {
    TestWorld world(seed);
    uint64_t steps = 0;
    for (int start = 0; start < 2; ++start) {
      const uint64_t before = world.disk.steps;
      ASSERT_TRUE(world.open(tiny_options()));
      steps = world.disk.steps - before;
      world.crash(false);
    }
    for (const bool power_cut : {false, true}) {
      world.disk.stop_at = world.disk.steps + steps - world.random.below(6);
      world.open(tiny_options());
      world.crash(power_cut);
    }
    bool complete = false;
    ASSERT_TRUE(world.run(
        [&](Task& task) { complete = read_promises(task, world.disk, tiny_options())->complete; }));
    ASSERT_TRUE(complete) << "seed " << seed;
  }
}

}  // namespace
}  // namespace taffrail
