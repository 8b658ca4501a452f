// Goal: a change of shards keeps what shards hold in separate copies of one data file, and carries
// the promises. Method: a simulated disk; tests/broker/cluster/reshard_prop.cc has the crashes.
#include "storage/recovery/reshard.h"

#include <gtest/gtest.h>

#include "sim/world/world.h"
#include "storage/support/test_world.h"

namespace taffrail {
namespace {

class CopiedShards : public testing::Test {
 protected:
  static constexpr int kLogs = 6;
  static constexpr size_t kBytes = 20'000;
  CopiedShards() {
    options.data_file_bytes = 1_MiB;
    world.start(node);
  }
  void in_shard(uint32_t shard, const std::function<void(Task&, Runtime&, Store&)>& body) {
    ASSERT_TRUE(world.run_fiber(node, [&](Task& task, Runtime& runtime) {
      StoreOptions mine = options;
      mine.directory = shard_directory(shard);
      mine.owner.shard = shard;
      const std::unique_ptr<Store> store = Store::open(task, runtime, mine).value();
      body(task, runtime, *store);
      store->close(task);
    }));
  }
  void reshard(uint32_t from, uint32_t to) {
    ASSERT_TRUE(world.run_fiber(node, [&](Task& task, Runtime& runtime) {
      ASSERT_TRUE(prepare_reshard(task, runtime, options, from, to));
      ASSERT_TRUE(finish_reshard(task, runtime, from, to));
    }));
  }
  void fill_one_shard() {
    in_shard(0, [&](Task& task, Runtime&, Store& store) {
      store.allow_data_files();
      for (int n = 0; n < kLogs; ++n) {
        Log& log = **store.create_log(test_key(n));
        log.save_hard_state({Term(3), {}});
        ASSERT_TRUE(store.wal().wait_durable(task, append_batches(log, Term(1), 1, kBytes)));
        log.set_committed(log.last_index());
      }
      ASSERT_TRUE(store.checkpoint(task));
    });
  }
  sim::World world{1};
  const sim::NodeId node = world.add_node();
  StoreOptions options = with_tiny_data_files(ample());
};

TEST_F(CopiedShards, AFailedStoreFailsOnlyItsDirectory) {
  in_shard(0, [&](Task& task, Runtime&, Store& store) {
    store.allow_data_files();
    Log& log = **store.create_log(test_key(0));
    ASSERT_TRUE(store.wal().wait_durable(task, append_batches(log, Term(1), 1, kBytes)));
  });
  ASSERT_TRUE(world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    Disk& disk = runtime.disk();
    const std::vector<std::string> names = disk.list(task, "shard-0/data").value();
    Scope scope;
    runtime.spawn(scope, "damage", [&](Task& other) {
      while (!disk.exists(other, "reshard-0").value()) ASSERT_TRUE(runtime.sleep_for(other, 10_us));
      for (const std::string& name : names)
        ASSERT_TRUE(
            disk.open(other, "shard-0/data/" + name, OpenMode::kWrite).value()->truncate(other, 0));
    });
    const Result<> prepared = prepare_reshard(task, runtime, options, 1, 2);
    scope.join(task);
    ASSERT_FALSE(prepared);
    EXPECT_EQ(prepared.error().code, Errc::kIo);
  }));
  EXPECT_TRUE(world.stops().empty());
}

TEST_F(CopiedShards, LoseNoRecordWhenTheyAreJoined) {
  fill_one_shard();
  reshard(1, 2);
  world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    Disk& disk = runtime.disk();
    const std::vector<std::string> names = disk.list(task, "shard-1/data").value();
    ASSERT_FALSE(names.empty());
    for (const std::string& name : names) {
      const std::string path = "shard-1/data/" + name;
      ASSERT_TRUE(replace_file(task, disk, path, as_bytes(*read_file(task, disk, path, 8_MiB))));
    }
  });
  for (const uint32_t shard : {0u, 1u})
    in_shard(shard,
             [](Task& task, Runtime& runtime, Store&) { (void)runtime.sleep_for(task, 9_s); });
  ASSERT_GT(world.disk(node).stats().holes, 0u);
  reshard(2, 1);
  in_shard(0, [&](Task& task, Runtime&, Store& store) {
    ASSERT_EQ(store.logs().size(), size_t{kLogs});
    for (Log* log : store.logs()) {
      const auto read = log->read_entries(task, LogIndex(1), 1, 1);
      ASSERT_TRUE(read) << read.error().text();
      EXPECT_TRUE(read->front().payload ==
                  batch_entry(LogIndex(1), Term(1), {}, 1, kBytes).payload);
    }
  });
}

TEST_F(CopiedShards, DoNotBelieveTheJournalOfAnOldShard) {
  fill_one_shard();
  std::string old;
  world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    old = read_file(task, runtime.disk(), "shard-0/promises-1", 8_MiB).value();
  });
  reshard(1, 2);
  world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    ASSERT_TRUE(replace_file(task, runtime.disk(), "shard-0/promises-1", as_bytes(old)));
  });
  in_shard(0, [](Task&, Runtime&, Store& store) {
    EXPECT_LT(store.logs().size(), size_t{kLogs});
    for (const Log* log : store.logs()) EXPECT_FALSE(log->promise().possibly_longer());
  });
}

TEST_F(CopiedShards, HaveAJournalBeforeTheirFirstStart) {
  fill_one_shard();
  reshard(1, 2);
  world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    const std::vector<std::string> names = runtime.disk().list(task, "shard-1/wal").value();
    for (const std::string& name : names)
      ASSERT_TRUE(runtime.disk().remove(task, "shard-1/wal/" + name));
  });
  in_shard(1, [](Task&, Runtime&, Store& store) {
    ASSERT_FALSE(store.logs().empty());
    for (const Log* log : store.logs()) {
      EXPECT_TRUE(log->promise().possibly_longer());
      EXPECT_EQ(log->promise().hard_state().term, Term(3));
    }
  });
}

}  // namespace
}  // namespace taffrail
