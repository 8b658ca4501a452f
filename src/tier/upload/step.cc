#include "tier/upload/step.h"

#include "base/check.h"

namespace taffrail::tier {
namespace {

bool is_step_due(const UploadFacts& facts, UploadStep step) {
  const bool needs_check =
      facts.may_check && (!facts.is_checked || facts.has_failed_check || facts.may_lose_objects);
  switch (step) {
    case UploadStep::kNone:
      break;
    case UploadStep::kTrim:
      return facts.is_unsure;
    case UploadStep::kRetire:
      return !facts.belongs_in_bucket && facts.has_objects && !facts.has_cold_records;
    case UploadStep::kLearnReach:
      return needs_check && !facts.knows_reach;
    case UploadStep::kRenew:
      return facts.needs_renewal();
    case UploadStep::kCheck:
      return needs_check;
    case UploadStep::kRepair:
      // A reader can find damage that a check cannot see.
      return facts.may_upload && facts.has_failed_read && facts.has_cold_records &&
             facts.can_repair;
    case UploadStep::kDrop:
      return facts.may_upload && facts.is_tiered && facts.has_expired_records &&
             facts.trusts_objects();
    case UploadStep::kUpload:
      return facts.needs_upload();
  }
  return false;
}

}  // namespace

UploadStep next_step(const UploadFacts& facts, UploadStep last) {
  CHECK(facts.belongs_in_bucket || !facts.may_upload);
  CHECK(facts.knows_reach || !facts.is_passed);
  if (last == UploadStep::kRetire || last == UploadStep::kRepair) return UploadStep::kNone;
  for (UploadStep step = last; step != UploadStep::kUpload;) {
    step = static_cast<UploadStep>(static_cast<uint8_t>(step) + 1);
    if (is_step_due(facts, step)) return step;
  }
  return UploadStep::kNone;
}

bool only_checks(UploadFacts facts) {
  facts.is_checked = true;
  facts.may_check = false;
  return next_step(facts) == UploadStep::kNone;
}

}  // namespace taffrail::tier
