#include "partition/producers/first_batches.h"

namespace taffrail {
namespace {

// Sequences wrap to 0, so the nearer way round decides.
bool comes_before(Sequence a, Sequence b) {
  const int32_t ahead = (b.value - a.value) & INT32_MAX;
  return ahead > 0 && ahead < INT32_MAX / 2;
}

}  // namespace

void FirstBatches::note(const BatchView& batch, Instant now) {
  if (batch.base_sequence().value < 0) return;
  if (seen_.size() >= kProducersMax && !seen_.contains(batch.producer_id()))
    seen_.erase(seen_.begin());
  const Seen now_seen{batch.producer_epoch(), batch.base_sequence(), now};
  Seen& seen = seen_.try_emplace(batch.producer_id(), now_seen).first->second;
  if (now_seen.epoch != seen.epoch || comes_before(now_seen.lowest, seen.lowest)) seen = now_seen;
  if (now_seen.lowest == seen.lowest) seen.at = now;
}

FirstBatches::Verdict FirstBatches::judge(const BatchView& batch, Instant now) {
  if (batch.base_sequence().value < 0) return Verdict::kTake;
  note(batch, now);
  Seen& seen = seen_.at(batch.producer_id());
  if (seen.lowest != batch.base_sequence()) return Verdict::kOutOfOrder;
  if (seen.sent_back || seen.lowest == Sequence(0)) return Verdict::kTake;
  seen.sent_back = true;
  return Verdict::kSendAgain;
}

void FirstBatches::forget_before(Instant then) {
  std::erase_if(seen_, [then](const auto& seen) { return seen.second.at < then; });
}

}  // namespace taffrail
