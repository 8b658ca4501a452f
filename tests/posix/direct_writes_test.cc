// Goal: what is written past the page cache and what goes through it is one file, whatever begins
// and ends where, and on a file system that has no such way too. Method: writes of all sizes and
// places over one another, in several pieces, each compared with a copy in memory as a reader sees
// it; and the plan of each write, step by step.
#include "posix/direct_writes.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <gtest/gtest.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <random>
#include <thread>

#include "posix/disk.h"
#include "posix/disk_queue.h"
#include "posix/support/world.h"
#include "support/refused_call.h"

namespace {
std::atomic<int> data_syncs = 0;
}  // namespace

// Replaces the C library's function in this program, to count the calls.
extern "C" int fdatasync(int fd) {
  ++data_syncs;
  return static_cast<int>(syscall(SYS_fdatasync, fd));
}

namespace taffrail::posix {
namespace {

void write_over_and_over(Task& task, Shard& shard, uint64_t seed) {
  std::mt19937_64 draw(seed);
  const auto file = *shard.runtime.disk().open(task, "f", OpenMode::kOpenOrCreate);
  std::string model;
  const auto below = [&](uint64_t n) { return draw() % n; };
  for (int i = 0; i < 60; ++i) {
    // Blocks, pages, and what ends anywhere; small ones, and more than a buffer holds.
    const uint64_t unit = std::array<uint64_t, 4>{1, 512, 4096, 1}[below(4)];
    const uint64_t size = (1 + below(below(3) == 0   ? 2'500'000
                                     : below(2) == 0 ? 200'000
                                                     : 3'000) /
                                   unit) *
                          unit;
    const uint64_t at =
        below(4) == 0 ? model.size() / unit * unit : below(model.size() + 1) / unit * unit;
    std::string bytes(size, '\0');
    for (char& c : bytes) c = static_cast<char>(draw());
    std::vector<ByteView> parts;
    for (uint64_t from = 0; from < size;) {
      const uint64_t piece = std::min(size - from, 1 + below(below(2) == 0 ? 100 : 500'000));
      parts.push_back(as_bytes(bytes).subspan(from, piece));
      if (below(8) == 0) parts.push_back({});
      from += piece;
    }
    const Result<> written =
        below(2) == 0 ? file->write_and_sync(task, at, parts) : file->write_at(task, at, parts);
    ASSERT_TRUE(written.has_value()) << written.error().text();
    model.resize(std::max(model.size(), at + size));
    model.replace(at, size, bytes);
    // What lies around it as well, which a reader may have brought into the cache before.
    const uint64_t from = at - std::min<uint64_t>(at, below(10'000));
    std::string seen(std::min<uint64_t>(size + 20'000, model.size() - from), '\0');
    const auto got =
        file->read_at(task, from, {reinterpret_cast<uint8_t*>(seen.data()), seen.size()});
    ASSERT_TRUE(got.has_value());
    ASSERT_EQ(*got, seen.size());
    ASSERT_TRUE(seen == std::string_view(model).substr(from, seen.size()))
        << "write " << i << " of seed " << seed << " at " << at;
  }
  ASSERT_EQ(*file->size(task), model.size());
}

TEST(CacheAllowance, AdmitsAModerateRateAndNothingOfAHighOne) {
  CacheAllowance allowance;
  Instant now;
  const auto cached_of_1000 = [&](Duration between) {
    int cached = 0;
    for (int i = 0; i < 1000; ++i, now = now + between)
      cached += allowance.take(1'000'000, now) ? 1 : 0;
    return cached;
  };
  EXPECT_EQ(cached_of_1000(10_ms), 1000);
  EXPECT_LT(cached_of_1000(2_ms), 100);
  EXPECT_EQ(cached_of_1000(2_ms), 0);
  now = now + 1_s;  // The disk stalls.
  EXPECT_EQ(cached_of_1000(6_ms), 0);
  EXPECT_GT(cached_of_1000(10_ms), 300);
  EXPECT_EQ(cached_of_1000(10_ms), 1000);
}

TEST(DirectWrites, MixWithBufferedWritesInOneFile) {
  for (uint64_t seed = 1; seed <= 5; ++seed)
    TestWorld().run([&](Task& task, Shard& shard) { write_over_and_over(task, shard, seed); });
}

// Also what has not reached the disk yet, and the end that is no whole block.
TEST(DirectReads, SeeWhatWasWrittenThroughTheCache) {
  TestWorld().run([&](Task& task, Shard& shard) {
    std::mt19937_64 draw(7);
    for (const uint64_t size : {kReadPastCache, kReadPastCache + 4096, kReadPastCache + 5'001}) {
      std::string bytes(size, '\0');
      for (size_t i = 0; i < size; i += 97) bytes[i] = static_cast<char>(draw());
      const auto file =
          *shard.runtime.disk().open(task, fmt::format("f{}", size), OpenMode::kCreate);
      ASSERT_TRUE(file->write_at(task, 0, as_bytes(bytes)));
      ASSERT_TRUE(file->write_at(task, 300'001, as_bytes("through the cache")));
      bytes.replace(300'001, 17, "through the cache");
      for (const uint64_t from : {0, 4'096, 777}) {
        std::string seen(size + 10'000, '?');
        const auto got =
            file->read_at(task, from, {reinterpret_cast<uint8_t*>(seen.data()), seen.size()});
        ASSERT_TRUE(got.has_value()) << got.error().text();
        EXPECT_EQ(*got, size - from);
        EXPECT_TRUE(seen.substr(0, *got) == bytes.substr(from)) << size << " from " << from;
      }
    }
  });
}

TEST(DirectReads, ACachedCopyDoesNotHideAnUnreadableSector) {
  TemporaryDirectory directory{tests::binary_dir() + "/tmp"};
  const std::string path = directory.path() + "/f";
  const Fd fd(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666));
  ASSERT_EQ(::write(fd.get(), "cached", 6), 6);
  if (!Fd(::open(path.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC)).valid())
    GTEST_SKIP() << "this file system has no direct reads";
  // With EINVAL the file system only refuses the direct read, so the cache may answer.
  for (const int error : {EIO, EILSEQ, ENODATA, EINVAL}) {
    SCOPED_TRACE(error);
    std::array<uint8_t, 6> into{};
    DiskOp op;
    op.kind = DiskOp::Kind::kRead;
    op.fd = fd.get();
    op.into = into;
    op.past_cache = true;
    // The filter ends with its thread. Only the direct read asks for a whole block.
    std::thread([&] {
      tests::refuse_call(SYS_pread64, error, 4096);
      perform(op);
    }).join();
    EXPECT_EQ(op.error, error == EINVAL ? 0 : error);
    EXPECT_EQ(as_text(ByteView(into).first(op.bytes)), error == EINVAL ? "cached" : "");
  }
}

// After a failed read, a sweep looks for the bad sector in smaller reads.
TEST(DirectReads, ASweepAvoidsTheCacheOfAFileThatHasFailed) {
  TestWorld world;
  const std::string path = world.directory.path() + "/f";
  if (!Fd(::open(path.c_str(), O_RDWR | O_CREAT | O_DIRECT | O_CLOEXEC, 0666)).valid())
    GTEST_SKIP() << "this file system has no direct reads";
  std::ofstream(path) << std::string(4096, 'x');
  // The node's threads inherit the filter.
  std::thread([&] {
    tests::refuse_call(SYS_pread64, EIO, 4096);
    world.run([](Task& task, Shard& shard) {
      const auto file = *shard.runtime.disk().open(task, "f", OpenMode::kOpenOrCreate);
      std::array<uint8_t, 4096> page{};
      const MutableBytes sector = MutableBytes(page).first(512);
      {
        const Sweep sweep(task);
        EXPECT_TRUE(file->read_at(task, 0, sector));
        EXPECT_FALSE(file->read_at(task, 0, page));
        EXPECT_FALSE(file->read_at(task, 0, sector));
      }
      EXPECT_TRUE(file->read_at(task, 0, sector)) << "clients may still use the cached copy";
    });
  }).join();
}

TEST(DirectWrites, WorkOnAMemoryFileSystem) {
  if (!std::filesystem::is_directory("/dev/shm")) GTEST_SKIP() << "no file system in memory here";
  TemporaryDirectory memory{"/dev/shm"};
  TestWorld world;
  world.options.data_dirs = {memory.path()};
  world.run([&](Task& task, Shard& shard) { write_over_and_over(task, shard, 6); });
}

// With RWF_DSYNC, some kernels do not sync a file's new size, or the first use of its blocks.
TEST(DirectWrites, OnlyAnOverwriteSyncsItself) {
  TemporaryDirectory directory{tests::binary_dir() + "/tmp"};
  const Fd fd(::open((directory.path() + "/probe").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666));
  DirectWrites direct;
  (void)direct.next_step(fd.get(), 0, 4096, 0);
  if (!direct.can_sync()) GTEST_SKIP() << "RWF_DSYNC is not used on this file system";
  TestWorld world;
  world.options.data_dirs = {directory.path()};
  world.run([&](Task& task, Shard& shard) {
    const auto file = *shard.runtime.disk().open(task, "f", OpenMode::kCreate);
    const auto separate_syncs = [&](uint64_t position, size_t size) {
      const std::string bytes(size, 'x');
      const ByteView part = as_bytes(bytes);
      const int before = data_syncs;
      EXPECT_TRUE(file->write_and_sync(task, position, std::span(&part, 1)));
      return data_syncs - before;
    };
    EXPECT_EQ(separate_syncs(0, 8192), 1);
    EXPECT_EQ(separate_syncs(4096, 8192), 1) << "a write across the end";
    EXPECT_EQ(separate_syncs(8192, 4096), 0);
    EXPECT_EQ(separate_syncs(100, 100), 1) << "a write through the cache";

    ASSERT_TRUE(file->allocate(task, 4_MiB));
    EXPECT_EQ(separate_syncs(12288, 4096), 1) << "a write to allocated blocks";
    EXPECT_EQ(separate_syncs(1_MiB, 4096), 1);
    EXPECT_EQ(separate_syncs(64_KiB, 4096), 1) << "a write to a gap between earlier writes";

    ASSERT_TRUE(file->write_at(task, 0, as_bytes(std::string(3_MiB, 'y'))));
    EXPECT_EQ(separate_syncs(3_MiB - 4096, 4096), 0);
    EXPECT_EQ(separate_syncs(0, 3_MiB), 1) << "a write in two pieces";

    ASSERT_TRUE(file->truncate(task, 2_MiB));
    ASSERT_TRUE(file->allocate(task, 4_MiB));
    EXPECT_EQ(separate_syncs(2_MiB, 4096), 1) << "a write to a range that was truncated";
    ASSERT_TRUE(file->punch(task, 1_MiB, 64_KiB));
    EXPECT_EQ(separate_syncs(1_MiB, 4096), 1) << "a write to a hole";
    EXPECT_EQ(separate_syncs(0, 4096), 0);
  });
}

// Whole blocks go past the cache; of other pieces, large ones do between their first page and their
// last.
TEST(DirectWrites, TakeWholeBlocksAndTheMiddleOfWhatIsLarge) {
  TemporaryDirectory directory{tests::binary_dir() + "/tmp"};
  const std::string path = directory.path() + "/f";
  const Fd fd(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666));
  DirectWrites direct;
  const bool has_way = direct.next_step(fd.get(), 0, 4096, 0).direct;
  if (!has_way) GTEST_SKIP() << "this file system has no such way";
  std::mt19937_64 draw(7);
  for (int i = 0; i < 20'000; ++i) {
    const uint64_t total = 1 + draw() % (draw() % 2 == 0 ? 300'000 : 3'000);
    const uint64_t position = draw() % 100'000;
    uint64_t through = 0;
    for (uint64_t done = 0; done < total;) {
      const DirectWrites::Step step = direct.next_step(fd.get(), position, total, done);
      ASSERT_GT(step.size, 0u);
      ASSERT_LE(done + step.size, total);
      if (step.direct) {
        ASSERT_EQ((position + done) % 512, 0u);
        ASSERT_EQ(step.size % 512, 0u);
        ASSERT_TRUE(total >= DirectWrites::kWorthSplitting ||
                    (position % 512 == 0 && total % 512 == 0));
      } else {
        through += step.size;
      }
      done += step.size;
    }
    if (total >= DirectWrites::kWorthSplitting) {
      ASSERT_LE(through, 2 * 4096u) << total << " at " << position;
    }
  }
}

}  // namespace
}  // namespace taffrail::posix
