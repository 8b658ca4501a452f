// Goal: no state of an upload deletes local records that the bucket may lack, and every turn ends
// and makes progress. Method: next_step() on all combinations of the facts.
#include <gtest/gtest.h>

#include "tier/upload/step.h"

namespace taffrail::tier {
namespace {

constexpr bool UploadFacts::* kUploadFacts[] = {
    &UploadFacts::belongs_in_bucket,   &UploadFacts::may_upload,
    &UploadFacts::is_tiered,           &UploadFacts::has_objects,
    &UploadFacts::has_cold_records,    &UploadFacts::is_unsure,
    &UploadFacts::is_checked,          &UploadFacts::may_check,
    &UploadFacts::may_lose_objects,    &UploadFacts::knows_reach,
    &UploadFacts::is_passed,           &UploadFacts::is_renewed,
    &UploadFacts::has_failed_check,    &UploadFacts::has_failed_read,
    &UploadFacts::has_recorded_damage, &UploadFacts::can_repair,
    &UploadFacts::has_expired_records, &UploadFacts::has_waiting_records};
static_assert(std::size(kUploadFacts) == sizeof(UploadFacts), "a fact is not enumerated");

/// Returns how often `step` is taken. `is_allowed` must hold each time.
int count_allowed(UploadStep step, bool (*is_allowed)(const UploadFacts&)) {
  int taken = 0;
  for (uint32_t bits = 0; bits < 1U << std::size(kUploadFacts); ++bits) {
    UploadFacts facts;
    for (size_t i = 0; i < std::size(kUploadFacts); ++i)
      facts.*kUploadFacts[i] = (bits >> i & 1U) != 0;
    if ((facts.may_upload && !facts.belongs_in_bucket) || (facts.is_passed && !facts.knows_reach))
      continue;
    // The facts may change during any step, so every earlier step can precede this one.
    for (uint8_t last = 0; last <= static_cast<uint8_t>(UploadStep::kUpload); ++last) {
      const UploadStep next = next_step(facts, static_cast<UploadStep>(last));
      if (next != step) continue;
      ++taken;
      if (static_cast<uint8_t>(next) > last && is_allowed(facts)) continue;
      ADD_FAILURE() << "facts " << std::hex << bits << " after step " << int{last};
      return 0;
    }
  }
  return taken;
}

TEST(UploadSteps, OnlyACheckedAndUndamagedTableDropsRecords) {
  const auto is_safe = [](const UploadFacts& f) {
    return f.is_tiered && f.may_upload && f.has_expired_records && f.is_checked && !f.is_unsure &&
           !f.has_failed_check && !f.has_failed_read && !f.has_recorded_damage &&
           (!f.is_passed || f.is_renewed);
  };
  EXPECT_GT(count_allowed(UploadStep::kDrop, is_safe), 0);
}

TEST(UploadSteps, ATableWithColdRecordsIsNeverRetired) {
  const auto is_safe = [](const UploadFacts& f) {
    return !f.has_cold_records && !f.belongs_in_bucket;
  };
  EXPECT_GT(count_allowed(UploadStep::kRetire, is_safe), 0);
}

TEST(UploadSteps, ADropThatWaitsForACheckMakesThatCheckUrgent) {
  UploadFacts facts{.belongs_in_bucket = true,
                    .may_upload = true,
                    .is_tiered = true,
                    .has_objects = true,
                    .may_check = true};
  EXPECT_EQ(next_step(facts), UploadStep::kLearnReach);
  EXPECT_TRUE(only_checks(facts));
  facts.has_expired_records = true;
  EXPECT_FALSE(only_checks(facts));
  EXPECT_EQ(next_step(facts, UploadStep::kLearnReach), UploadStep::kCheck);
  EXPECT_EQ(next_step(facts, UploadStep::kCheck), UploadStep::kNone);
  facts.is_checked = true;
  EXPECT_EQ(next_step(facts, UploadStep::kCheck), UploadStep::kDrop);
}

TEST(UploadSteps, DamageDoesNotHoldUpUploads) {
  const UploadFacts facts{.belongs_in_bucket = true,
                          .may_upload = true,
                          .has_failed_read = true,
                          .has_recorded_damage = true,
                          .has_waiting_records = true};
  EXPECT_EQ(next_step(facts), UploadStep::kUpload);
}

}  // namespace
}  // namespace taffrail::tier
