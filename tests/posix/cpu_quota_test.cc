// Goal: a container's limit counts, not its machine's cores. Method: files as the kernel shows
// them.
#include "posix/cpu_quota.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "support/temporary_directory.h"
#include "support/tree_paths.h"

namespace taffrail::posix {
namespace {

TEST(CpuQuota, IsTheLeastOfAGroupAndItsParents) {
  TemporaryDirectory directory(tests::binary_dir() + "/tmp");
  const std::string root = directory.path();
  const auto quota_with = [&](const std::string& file, const char* text) {
    std::filesystem::create_directories(std::filesystem::path(root + file).parent_path());
    std::ofstream(root + file) << text;
    return cpu_quota(root + "/own", root);
  };
  EXPECT_EQ(quota_with("/own", "0::/pods/one\n"), std::nullopt);
  EXPECT_EQ(quota_with("/pods/one/cpu.max", "max 100000\n"), std::nullopt);
  EXPECT_EQ(quota_with("/pods/cpu.max", "450000 100000\n"), 4u);
  EXPECT_EQ(quota_with("/cpu.max", "800000 100000\n"), 4u);
  EXPECT_EQ(quota_with("/cpu/cpu.cfs_period_us", "100000\n"), 4u);
  EXPECT_EQ(quota_with("/cpu/cpu.cfs_quota_us", "-1\n"), 4u);
  EXPECT_EQ(quota_with("/cpu/cpu.cfs_quota_us", "50000\n"), 1u);
}

TEST(MemoryQuota, IsTheLeastOfAGroupAndItsParents) {
  TemporaryDirectory directory(tests::binary_dir() + "/tmp");
  const std::string root = directory.path();
  const auto limit_with = [&](const std::string& file, const char* text) {
    std::filesystem::create_directories(std::filesystem::path(root + file).parent_path());
    std::ofstream(root + file) << text;
    return memory_quota(root + "/own", root);
  };
  EXPECT_EQ(limit_with("/own", "0::/pods/one\n"), std::nullopt);
  EXPECT_EQ(limit_with("/pods/one/memory.max", "max\n"), std::nullopt);
  EXPECT_EQ(limit_with("/memory/memory.limit_in_bytes", "9223372036854771712\n"), std::nullopt);
  EXPECT_EQ(limit_with("/pods/memory.max", "4000\n"), 4000u);
  EXPECT_EQ(limit_with("/memory.max", "8000\n"), 4000u);
  EXPECT_EQ(limit_with("/memory/pods/one/memory.limit_in_bytes", "2000\n"), 2000u);
}

}  // namespace
}  // namespace taffrail::posix
