// Goal: each condition of removal alone saves an object, and a manifest with any damage is refused.
// Method: examples for the pure functions.
#include <gtest/gtest.h>

#include "tier/backup/rule.h"

namespace taffrail::tier::backup {
namespace {

constexpr PartitionKey kRuled{TopicId{7, 7}, 0};
constexpr WallTime kEarly{1000};
constexpr WallTime kDated{2000};

TierPartition entry_of(int64_t start, int64_t end, int64_t generation = 2) {
  return {.key = kRuled,
          .leader = BrokerId(1),
          .start = Offset(start),
          .last_stable = Offset(end),
          .end = Offset(end),
          .line = 5,
          .generation = generation,
          .newest = {generation, Offset(end), 9}};
}
Manifest manifest_of(const TierPartition& entry) {
  return {.backup = {"b", "a"}, .topics = {{"t", kRuled.topic, 1}}, .partitions = {entry}};
}
ObjectKey ending_at(int64_t end, int64_t generation = 2) {
  return {kRuled, 5, {generation, Offset(end), 1}};
}
RemovalRule rule_after(const Manifest& expired) {
  RemovalRule rule;
  rule.add_expired(expired, kDated);
  return rule;
}

TEST(RemovalRule, NeedsEvidenceForTheObjectsOwnLine) {
  const RemovalRule rule = rule_after(manifest_of(entry_of(100, 200)));
  EXPECT_TRUE(rule.allows(ending_at(100), kEarly, nullptr));
  EXPECT_TRUE(rule.allows(ending_at(999, 1), kEarly, nullptr));
  EXPECT_FALSE(rule.allows(ending_at(101), kEarly, nullptr));
  EXPECT_FALSE(rule.allows(ending_at(10, 3), kEarly, nullptr));
  EXPECT_FALSE(rule.allows({kRuled, 6, ending_at(10).id}, kEarly, nullptr));
  EXPECT_FALSE(rule.allows({{kRuled.topic, 1}, 5, ending_at(10).id}, kEarly, nullptr));
  EXPECT_FALSE(rule.allows(ending_at(100), kDated, nullptr));
}

TEST(RemovalRule, TakesNoEvidenceFromRepeatedEntriesOrClaimedBackups) {
  Manifest expired = manifest_of(entry_of(100, 200));
  expired.partitions[0].is_repeated = true;
  EXPECT_FALSE(rule_after(expired).allows(ending_at(10), kEarly, nullptr));
  expired.deleted = {kRuled.topic};
  EXPECT_TRUE(rule_after(expired).allows(ending_at(999), kEarly, nullptr));
  expired.backup.is_claimed = true;
  EXPECT_FALSE(rule_after(expired).allows(ending_at(10), kEarly, nullptr));
}

TEST(RemovalRule, SparesExactlyWhatRemainingBackupsCover) {
  RemovalRule rule = rule_after(manifest_of(entry_of(100, 200)));
  for (const auto& [start, end] : {std::pair(60, 70), {10, 20}, {40, 50}, {45, 65}, {12, 14}})
    rule.add_remaining(manifest_of(entry_of(start, end)));
  for (int64_t end = 1; end <= 100; ++end) {
    const bool is_covered = (end > 10 && end <= 20) || (end > 40 && end <= 70);
    EXPECT_EQ(rule.allows(ending_at(end), kEarly, nullptr), !is_covered) << end;
  }
  TierPartition borrower = entry_of(0, 0);
  borrower.key.topic = TopicId{8, 8};
  borrower.is_borrowing = true;
  rule.add_remaining(manifest_of(borrower));
  EXPECT_FALSE(rule.allows(ending_at(5), kEarly, nullptr));
}

TEST(RemovalRule, SparesWhatALeaderMayNeed) {
  const RemovalRule rule = rule_after(manifest_of(entry_of(100, 200)));
  const TierPartition revived = entry_of(50, 80);
  const TierPartition silent{.key = kRuled};
  EXPECT_TRUE(rule.allows(ending_at(50), kEarly, &revived));
  EXPECT_FALSE(rule.allows(ending_at(51), kEarly, &revived));
  EXPECT_FALSE(rule.allows(ending_at(50), kEarly, &silent));
}

TEST(Manifest, RefusesEveryChangedOrMissingByte) {
  const std::string bytes(as_text(encode_manifest(manifest_of(entry_of(1, 2)))));
  ASSERT_EQ(as_text(encode_manifest(decode_manifest(as_bytes(bytes)).value())), bytes);
  for (size_t i = 0; i < bytes.size(); ++i) {
    std::string changed = bytes;
    changed[i] ^= 1;
    EXPECT_FALSE(decode_manifest(as_bytes(changed))) << i;
    EXPECT_FALSE(decode_manifest(as_bytes(bytes).first(i))) << i;
  }
  EXPECT_FALSE(decode_manifest(encode_manifest(manifest_of(entry_of(2, 1)))));
}

// It shares layouts with messages, and buckets keep it for years.
TEST(Manifest, KeepsItsSize) {
  EXPECT_EQ(encode_manifest(manifest_of(entry_of(1, 2))).size(), 292U);
}

}  // namespace
}  // namespace taffrail::tier::backup
