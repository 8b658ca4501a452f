// Goal: for every set of logs, every sequence of starts with whatever numbers of shards, and every
// step at which one of them may be cut short: each log is found once, on the shard where shard_of()
// says, with the same entries, holes, promises and snapshot as before, with no doubt less, and
// nothing that was set aside as damaged is gone. Method: drawn logs on a simulated disk, some torn
// or rotten; one start says what there is; then starts that are killed or lose power at a drawn
// event, the identity's file rotting now and then, and whoever gets to the end looks.
#include <fmt/core.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <map>
#include <set>

#include "base/plant.h"
#include "base/random.h"
#include "node/startup/shard_count.h"
#include "sim/world/world.h"
#include "storage/promises.h"
#include "storage/recovery/reshard.h"
#include "storage/store.h"
#include "storage/support/test_world.h"

namespace taffrail {
namespace {

/// All that is known of a log.
struct Facts {
  LogHardState hard;
  EntryId prefix;
  Offset start;
  EntryId last;
  Offset next;
  LogIndex committed;
  int64_t joined = 0;
  bool longer = false;
  bool doubtful = false;
  std::optional<EntryId> snapshot_id;
  std::string snapshot;
  std::vector<std::pair<LogIndex, LogIndex>> holes;
  std::vector<std::pair<EntryMeta, std::string>> entries;
  bool operator==(const Facts&) const = default;

  std::string text() const {
    return fmt::format(
        "term {}{}, prefix {}/{}, start {}, last {}/{}, next {}, committed {}, joined {}, longer "
        "{}, doubtful {}, "
        "{} holes, {} entries, snapshot of {} bytes",
        hard.term.value, hard.vote ? "v" : "", prefix.index.value, prefix.term.value, start.value,
        last.index.value, last.term.value, next.value, committed.value, joined, longer, doubtful,
        holes.size(), entries.size(), snapshot.size());
  }
};

/// A whole directory.
struct Directory {
  std::map<PartitionKey, Facts> logs;
  uint32_t doubted = 0;  ///< Shards that know that logs may have been lost.
  size_t set_aside = 0;  ///< Files.
};

Result<Facts> facts_of(Task& task, Log& log) {
  Facts f{.hard = log.promise().hard_state(),
          .prefix = log.prefix(),
          .start = log.start_offset(),
          .last = log.last(),
          .next = log.next_offset(),
          .committed = log.committed(),
          .joined = log.promise().joined(),
          .longer = log.promise().possibly_longer(),
          .doubtful = log.promise().hard_state_doubtful(),
          .snapshot_id = log.snapshot().id(),
          .snapshot = {},
          .holes = {},
          .entries = {}};
  for (LogIndex next = log.first_index(); next <= log.last_index();) {
    const auto read = log.read_entries(task, next, 1 << 20, 1000);
    if (!read) {
      const auto holes = log.holes();
      const auto hole = std::find_if(holes.begin(), holes.end(), [&](const auto& h) {
        return h.first <= next && next < h.second;
      });
      if (hole == holes.end()) return std::unexpected(read.error());
      next = hole->second;
      continue;
    }
    for (const Entry& entry : *read)
      f.entries.emplace_back(entry.meta, as_text(entry.payload.view()));
    next = read->back().meta.index + 1;
  }
  if (f.snapshot_id)
    if (const auto snapshot = log.snapshot().read(task))
      f.snapshot = as_text(snapshot->state.view());
  f.holes = log.holes();
  return f;
}

using Stores = std::vector<std::unique_ptr<Store>>;

class ReshardStory {
 public:
  // What came about: a law that is never put to the test holds too.
  struct Seen {
    int given_up = 0;
    int moves = 0;
    int interrupted = 0;
    int uncommitted_moves = 0;
    int committed_moves = 0;
    int longer = 0;
    int holes = 0;
    int uncommitted = 0;
    int segments = 0;
    int set_aside = 0;
    int lost_journals = 0;
  };

  ReshardStory(uint64_t seed, Seen& to) : seen(to), world(seed), random_(mix64(seed, 31)) {
    options_ = tiny_options();
    if (random_.chance(1, 3)) options_.wal_segment_bytes = 16384;
    if (random_.chance(1, 3)) options_.arena_bytes = 0;
    if (random_.chance(1, 3)) options_.wal_segments_kept = 1;
    options_.data_file_bytes = 0;
    if (seed % 2 == 0) options_ = with_tiny_data_files(options_);
    // Space is given back while a start is still being looked at.
    options_.spare_kept = options_.holes_after = 10_ms;
    node = world.add_node();
    shards_ = 1 + static_cast<uint32_t>(random_.below(3));
    world.set_shards(node, shards_);
    world.start(node);
  }

  // Logs of all kinds; in the end everything is durable, or the power goes in the middle.
  void write() {
    const auto ended = std::make_shared<bool>(false);
    world.spawn(node, "write", [this, ended](Task& task, Runtime& runtime) {
      Stores stores = *open(task, runtime);
      for (const auto& store : stores) store->allow_data_files();
      for (int i = 0; i < 80; ++i) step(task, stores);
      for (const auto& store : stores) store->close(task);
      *ended = true;
    });
    const uint64_t end =
        random_.chance(1, 2) ? UINT64_MAX : world.events() + 300 + random_.below(2000);
    EXPECT_TRUE(world.run_until([&] { return *ended || world.events() >= end; }, 600_s));
    crash();
    if (random_.chance(1, 3))
      for (uint64_t n = 1 + random_.below(3); n > 0; --n) rot("shard-");
  }

  // One start with `count` shards, which may be cut short so many events after it began, or after a
  // file of the identity said that logs are being moved. Empty: all is well, as far as it got.
  std::string start(uint32_t count, uint64_t events = UINT64_MAX, std::string_view after = "") {
    world.set_shards(node, count);
    world.restart(node);
    const auto ended = std::make_shared<bool>(false);
    std::string problem;
    Directory found;
    world.spawn(node, "start", [&, ended, count](Task& task, Runtime& runtime) {
      problem = look(task, runtime, count, found);
      *ended = true;
    });
    if (!after.empty()) {
      EXPECT_TRUE(world.run_until([&] { return *ended || says_moving(after); }, 600_s));
    }
    const uint64_t until = events == UINT64_MAX ? events : world.events() + events;
    const bool in_time = world.run_until([&] { return *ended || world.events() >= until; }, 600_s);
    if (!*ended) {
      crash();
      ++seen.interrupted;
      disturbed_ = true;
      const auto names = world.disk(node).image().list("");
      const bool prepared = std::ranges::any_of(
          *names, [](const std::string& name) { return name.starts_with("reshard-"); });
      seen.uncommitted_moves += prepared && !says_moving(kIdentityFile);
      seen.committed_moves += says_moving(kIdentityFile);
      return in_time ? "" : "the start does not end";
    }
    if (!problem.empty()) return problem;
    const bool moved = count != shards_;
    seen.moves += moved;
    shards_ = count;
    if (!truth_) {
      truth_ = found;
      for (const auto& [key, facts] : found.logs) {
        seen.longer += facts.longer;
        seen.holes += !facts.holes.empty();
        seen.uncommitted += facts.last.index > facts.committed;
        seen.segments += facts.committed > facts.prefix.index;
      }
      seen.set_aside += found.set_aside > 0;
    }
    if (truth_->doubted > 0 && found.doubted < (moved ? count : 1))
      return "a shard does not know that logs may be lost";
    if (found.set_aside < truth_->set_aside) return "what was set aside is gone";
    for (auto& [key, facts] : truth_->logs) {
      const auto here = found.logs.find(key);
      if (here == found.logs.end()) return "a log is gone: " + key.text();
      // A recovery that was cut short may leave what looks like a torn group: then there is more
      // doubt than before.
      if (disturbed_) {
        facts.longer = facts.longer || here->second.longer;
        facts.doubtful = facts.doubtful || here->second.doubtful;
      }
      if (!(here->second == facts))
        return key.text() + " is " + here->second.text() + "\n and was " + facts.text();
    }
    disturbed_ = false;
    if (found.logs.size() != truth_->logs.size()) return "a log is there that was not";
    return "";
  }

  std::string run() {
    write();
    std::string problem = start(shards_);
    if (problem.contains("could vote twice in one election") && has_lost_a_journal()) {
      ++seen.lost_journals;
      return "";
    }
    for (int life = 0; life < 6 && problem.empty(); ++life) {
      if (random_.chance(1, 4)) rot("node.identity");
      const uint32_t count =
          random_.chance(1, 3) ? shards_ : 1 + static_cast<uint32_t>(random_.below(4));
      const bool late = random_.chance(1, 4);
      const uint64_t length = random_.below(late ? 60 : random_.chance(1, 3) ? 3000 : 600);
      problem = start(count, random_.chance(1, 4) ? UINT64_MAX : length, late ? kIdentityFile : "");
    }
    return problem.empty() ? start(1 + static_cast<uint32_t>(random_.below(4))) : problem;
  }

  // A move is given up when the identity's copy speaks of it and the file does not; later the file
  // rots. Whoever believed the copy would remove a shard.
  std::string give_up(uint64_t events) {
    write();
    std::string problem = start(shards_);
    if (problem.empty()) problem = start(shards_ == 1 ? 2 : shards_ - 1, events, kIdentityCopyFile);
    if (says_moving(kIdentityFile)) return problem;
    ++seen.given_up;
    if (problem.empty()) problem = start(shards_);
    rot("node.identity");
    return problem.empty() ? start(shards_) : problem;
  }

  // The node is killed when the identity speaks of a move, before that name is durable. The next
  // start goes on with the move, and loses power after so many events.
  std::string resume(uint64_t events) {
    write();
    std::string problem = start(shards_);
    by_power_cut_ = false;
    if (problem.empty()) problem = start(shards_ == 1 ? 2 : shards_ - 1, 0, kIdentityFile);
    by_power_cut_ = true;
    if (problem.empty()) problem = start(shards_, events);
    return problem.empty() ? start(shards_) : problem;
  }

  Seen& seen;
  sim::World world;
  sim::NodeId node;

 private:
  Result<Stores> open(Task& task, Runtime& runtime) {
    NodeIdentity identity = TRY(load_identity(task, runtime, BrokerId(1)));
    StoreOptions options = options_;
    options.owner.disk = identity.replica.disk;
    TRY(match_shards(task, runtime, identity, options));
    if (identity.shards != runtime.shard_count() || identity.moving != 0)
      return fail(Errc::kInvalid, "the identity says other shards");
    Stores stores;
    for (uint32_t i = 0; i < runtime.shard_count(); ++i) {
      options.directory = shard_directory(i);
      options.owner.shard = i;
      Result<std::unique_ptr<Store>> store = Store::open(task, runtime, options);
      if (!store) {
        for (const auto& one : stores) one->close(task);
        return std::unexpected(store.error());
      }
      stores.push_back(*std::move(store));
    }
    return stores;
  }

  std::string look(Task& task, Runtime& runtime, uint32_t count, Directory& found) {
    Result<Stores> stores = open(task, runtime);
    if (!stores) return "no start: " + stores.error().text();
    std::string problem;
    std::vector<std::string> wanted;
    for (uint32_t i = 0; i < count; ++i) {
      const std::string directory = shard_directory(i);
      wanted.push_back(directory);
      for (Log* log : (*stores)[i]->logs()) {
        if (shard_of(log->key(), count) != ShardId(i))
          problem = "a log on a shard that it does not belong to";
        const Result<Facts> facts = facts_of(task, *log);
        if (!facts)
          problem = facts.error().text();
        else if (!found.logs.emplace(log->key(), *facts).second)
          problem = "a log is there twice";
      }
      size_t kept = 0;
      const std::vector<std::string> damaged = *runtime.disk().list(task, directory + "/damaged");
      for (const std::string& name : damaged)
        kept += name != "logs-lost" && !name.ends_with(".new");
      found.set_aside += kept;
      found.doubted += std::ranges::count(damaged, "logs-lost") > 0;
    }
    std::vector<std::string> there;
    const std::vector<std::string> root = *runtime.disk().list(task, "");
    for (const std::string& name : root)
      if (!name.starts_with("node.identity")) there.push_back(name);
    if (there != wanted) problem = fmt::format("{} directories for {} shards", there.size(), count);
    for (const auto& store : *stores) store->close(task);
    return problem;
  }

  void step(Task& task, Stores& stores) {
    const auto n = static_cast<int>(random_.below(7));
    const PartitionKey key = n == 6 ? kMetadataPartition : test_key(n);
    Store& store = *stores[shard_of(key, static_cast<uint32_t>(stores.size())).value];
    Log* log = store.find_log(key);
    if (log == nullptr)
      return void(
          store.create_log(key, Store::Past::kNone, static_cast<int64_t>(random_.below(3))));
    switch (random_.below(10)) {
      case 0:
      case 1:
      case 2:
      case 3: {
        const Term term =
            std::max(log->last().term, Term(1)) + static_cast<int64_t>(random_.below(6) == 0);
        for (uint64_t i = 1 + random_.below(5); i > 0; --i) {
          const auto offsets = static_cast<int32_t>(random_.below(3));
          Entry entry = batch_entry(log->last_index() + 1, term, log->next_offset(), offsets,
                                    random_.below(300));
          if (entry.meta.offset_count == 0) {
            entry.meta.kind = random_.chance(1, 3) ? EntryKind::kConfig : EntryKind::kCommand;
            entry.meta.max_timestamp = -1;
          }
          log->append(std::span(&entry, 1));
        }
        break;
      }
      case 4:
        if (log->last_index() > log->committed())
          (void)log->truncate_from(log->committed() + 1 +
                                   static_cast<int64_t>(random_.below(static_cast<uint64_t>(
                                       log->last_index() - log->committed()))));
        break;
      case 5: {
        LogHardState hard{Term(log->promise().hard_state().term.value + 1), std::nullopt};
        if (random_.chance(1, 2)) hard.vote = ReplicaId{BrokerId(1), Uuid{1, 2}};
        log->save_hard_state(hard);
        break;
      }
      case 6:
        log->set_committed(log->durable_index());
        break;
      case 7:
        if (random_.chance(1, 2))
          (void)log->set_log_start(log->start_offset(), log->committed() + 1);
        else if (log->committed() > log->prefix().index)
          (void)log->save_snapshot(
              task, {{log->committed(), log->term_at(log->committed()).value_or(Term(1))},
                     log->committed_offset(),
                     Slice(std::string(random_.below(3000), 's'))});
        break;
      case 8:
        (void)store.checkpoint(task);
        break;
      default:
        (void)store.wal().wait_durable(task, store.wal().last());
        break;
    }
  }

  bool says_moving(std::string_view file) {
    const auto identity = world.disk(node).image().find(file);
    return identity && (*identity)->read_durable(0, 4096).find("\nmoving ") != std::string::npos;
  }

  void crash() {
    if (by_power_cut_.value_or(random_.chance(2, 3)))
      world.power_cut(node);
    else
      world.kill(node);
  }

  // Rots a drawn file whose name begins so; the identity's copy is spared.
  void rot(const std::string& prefix) {
    std::vector<std::pair<std::string, sim::InodeRef>> files;
    for (const auto& [path, file] : world.disk(node).image().files())
      if (path.starts_with(prefix) && path != kIdentityCopyFile &&
          !sim::DiskImage::pages_at_rest(*file).empty())
        files.emplace_back(path, file);
    if (files.empty()) return;
    const auto& [path, file] = files[random_.below(files.size())];
    const std::vector<uint64_t> pages = sim::DiskImage::pages_at_rest(*file);
    sim::DiskImage::rot(*file, pages[random_.below(pages.size())], 3,
                        world.stream(sim::StreamKind::kFault, 1));
    rotten_.insert(path);
  }

  // A shard that loses both copies of its journal and part of its write-ahead log must refuse to
  // start (I-S18), so there is nothing to move.
  bool has_lost_a_journal() const {
    for (uint32_t shard = 0; shard < shards_; ++shard)
      if (std::ranges::all_of(kPromiseFiles, [&](std::string_view name) {
            return rotten_.contains(fmt::format("{}/{}", shard_directory(shard), name));
          }))
        return true;
    return false;
  }

  CounterRandom random_;
  StoreOptions options_;
  std::set<std::string> rotten_;
  uint32_t shards_ = 1;
  bool disturbed_ = false;            ///< The last start did not get to its end.
  std::optional<bool> by_power_cut_;  ///< How the next crash comes; drawn if it is not set.
  std::optional<Directory> truth_;
};

std::string tell_reshard(uint64_t seed, ReshardStory::Seen& seen) {
  return ReshardStory(seed, seen).run();
}

std::string tell_reshard(uint64_t seed) {
  ReshardStory::Seen seen;
  return tell_reshard(seed, seen);
}

std::string tell_of_a_move_given_up(ReshardStory::Seen& seen) {
  for (uint64_t events = 0; events < 20; ++events)
    if (std::string problem = ReshardStory(5 + events, seen).give_up(events); !problem.empty())
      return problem;
  return "";
}

std::string tell_of_a_move_resumed(ReshardStory::Seen& seen) {
  for (uint64_t events = 20; events < 320; events += 5)
    if (std::string problem = ReshardStory(events, seen).resume(events); !problem.empty())
      return problem;
  return "";
}

TEST(Reshard, FindsEveryLogWhereItBelongsAndAsItWas) {
  ReshardStory::Seen seen;
  for (uint64_t seed = 1; seed <= 150; ++seed) {
    const std::string problem = tell_reshard(seed, seen);
    ASSERT_EQ(problem, "") << "seed " << seed;
  }
  EXPECT_GT(seen.moves, 150);
  EXPECT_GT(seen.interrupted, 150);
  EXPECT_GT(seen.uncommitted_moves, 50);
  EXPECT_GT(seen.committed_moves, 20);
  EXPECT_GT(seen.longer, 20);
  EXPECT_GT(seen.holes, 5);
  EXPECT_GT(seen.uncommitted, 100);
  EXPECT_GT(seen.segments, 100);
  EXPECT_GT(seen.set_aside, 5);
}

TEST(Reshard, AnAbandonedMoveLeavesNothing) {
  ReshardStory::Seen seen;
  EXPECT_EQ(tell_of_a_move_given_up(seen), "");
  EXPECT_GT(seen.given_up, 3);
}

TEST(Reshard, AMoveThatIsResumedAfterAKillSurvivesAPowerCut) {
  ReshardStory::Seen seen;
  EXPECT_EQ(tell_of_a_move_resumed(seen), "");
  EXPECT_GT(seen.committed_moves, 60);
}

// A bit changed in the format of a chunk: the whole broker asked for a newer version of the
// program.
TEST(Reshard, RegressionSeedsPass) {
  for (const uint64_t seed : {126991706ULL, 275217438053466ULL})
    EXPECT_EQ(tell_reshard(seed), "") << "seed " << seed;
}

TEST(Reshard, AShardThatHasLostItsJournalRefusesToStart) {
  ReshardStory::Seen seen;
  EXPECT_EQ(tell_reshard(7257, seen), "");
  EXPECT_EQ(seen.lost_journals, 1);
}

RC_GTEST_PROP(Reshard, HoldsForAnySeed, (uint64_t seed)) { RC_ASSERT(tell_reshard(seed) == ""); }

// However little space there is: the move is done, or refused with nothing changed and a word on
// what to do.
TEST(Reshard, ADiskThatIsFullLeavesEverythingAsItWas) {
  ReshardStory::Seen seen;
  int refused = 0;
  int done = 0;
  for (uint64_t space = 0; space < 400'000; space += 10'000) {
    ReshardStory story(7, seen);
    story.write();
    ASSERT_EQ(story.start(1), "");
    story.world.disk(story.node).limit_space(space);
    const std::string problem = story.start(3);
    if (problem.empty()) {
      ++done;
      continue;
    }
    // What opens the shards afterwards may find no space either, or wait for some: then the move is
    // through.
    if (problem.find("node.shards") != std::string::npos) ++refused;
    story.world.disk(story.node).unlimit_space();
    EXPECT_EQ(story.start(1), "") << "space for " << space;
    EXPECT_EQ(story.start(3), "") << "space for " << space;
  }
  EXPECT_GT(refused, 2);
  EXPECT_GT(done, 2);
}

#ifdef TAFFRAIL_PLANTS
class PlantedReshard : public testing::TestWithParam<const char*> {};
TEST_P(PlantedReshard, IsFoundByTheLaw) {
  select_plant(GetParam());
  ReshardStory::Seen seen;
  bool found = !tell_of_a_move_given_up(seen).empty() || !tell_of_a_move_resumed(seen).empty();
  for (uint64_t seed = 1; seed <= 600 && !found; ++seed) found = !tell_reshard(seed).empty();
  select_plant("");
  EXPECT_TRUE(found);
}
INSTANTIATE_TEST_SUITE_P(Storage, PlantedReshard, testing::Values("S71", "S72", "S73", "S99"));
#endif

}  // namespace
}  // namespace taffrail
