// Goal: node.position keeps its fields, and no damaged file is taken for a position. Method: one
// file is encoded, and decoded whole, cut and with each byte changed.
#include "node/startup/position.h"

#include <gtest/gtest.h>

namespace taffrail {
namespace {

const PositionFile kFile{77,
                         true,
                         {{BrokerId(2), {{5, 6}, {1, 2}}}, {BrokerId(3), {{7, 8}}}},
                         {{9, 10}},
                         true,
                         11,
                         {{BrokerId(3), 12}},
                         13};

TEST(PositionFile, KeepsItsFields) {
  EXPECT_EQ(PositionFile::decode(kFile.encode().view()).value(), kFile);
}

TEST(PositionFile, ThePositionOfAForgottenDiskStays) {
  const BrokerId node(2);
  PositionFile file;
  EXPECT_TRUE(file.remember(node, {1, 500}));
  EXPECT_FALSE(file.remember(node, {1, 499}));
  for (uint64_t disk = 2; disk < 10; ++disk) EXPECT_TRUE(file.remember(node, {disk, 3}));
  EXPECT_EQ(file.seen_of(node).front(), (SeenPosition{kForgottenDisks, 500}));
  EXPECT_EQ(file.seen_of(node).back().disk, 9U);
  EXPECT_EQ(file.seen_of(node).size(), 4U);
}

TEST(PositionFile, DamageIsDetected) {
  const std::string whole(as_text(kFile.encode()));
  for (size_t at = 0; at < whole.size(); ++at) {
    std::string changed = whole;
    changed[at] = static_cast<char>(~changed[at]);
    EXPECT_FALSE(PositionFile::decode(as_bytes(changed))) << at;
    EXPECT_FALSE(PositionFile::decode(as_bytes(whole).first(at))) << at;
  }
}

}  // namespace
}  // namespace taffrail
