#include "client/share/session.h"

#include <algorithm>

namespace taffrail::client {
namespace {

using protocol::AcknowledgementBatch;
using protocol::AcknowledgeType;

void append_range(AcknowledgementBatches& batches, Offset first, Offset last, AcknowledgeType type,
                  int64_t delay_ms = -1) {
  if (!batches.empty() && batches.back().last_offset + 1 == first &&
      batches.back().acknowledge_types.front() == type &&
      batches.back().release_delay_ms == delay_ms)
    batches.back().last_offset = last;
  else
    batches.push_back({first, last, {type}, delay_ms});
}

// A broker refuses all renewals of a partition if one of them names a finished record.
void cancel_renewals(Acknowledgements& renewals, const ShareKey& key, Offset first, Offset end) {
  const auto own = renewals.find(key);
  if (own == renewals.end()) return;
  AcknowledgementBatches kept;
  for (const AcknowledgementBatch& batch : own->second) {
    if (batch.first_offset < first)
      append_range(kept, batch.first_offset, std::min(batch.last_offset, first - 1),
                   AcknowledgeType::kRenew);
    if (batch.last_offset >= end)
      append_range(kept, std::max(batch.first_offset, end), batch.last_offset,
                   AcknowledgeType::kRenew);
  }
  own->second = std::move(kept);
  if (own->second.empty()) renewals.erase(own);
}

// A broker refuses ranges that descend or overlap. They overlap if a record was renewed twice, or
// was delivered again before its first acknowledgement had left.
Acknowledgements take_in_order(Acknowledgements& pending) {
  for (auto& [key, batches] : pending) {
    if (batches.size() < 2) continue;
    std::multimap<Offset, const AcknowledgementBatch*> by_first;
    for (const AcknowledgementBatch& batch : batches) by_first.emplace(batch.first_offset, &batch);
    AcknowledgementBatches ordered;
    for (const auto& [first, batch] : by_first) {
      const Offset from = ordered.empty() ? first : std::max(first, ordered.back().last_offset + 1);
      if (from <= batch->last_offset)
        append_range(ordered, from, batch->last_offset, batch->acknowledge_types.front(),
                     batch->release_delay_ms);
    }
    batches = std::move(ordered);
  }
  return std::exchange(pending, {});
}

std::vector<protocol::ShareTopic> share_topics(const Acknowledgements& partitions) {
  std::vector<protocol::ShareTopic> topics;
  for (const auto& [key, batches] : partitions) {
    if (topics.empty() || topics.back().topic_id != key.first)
      topics.emplace_back().topic_id = key.first;
    topics.back().partitions.push_back({key.second, batches, {}});
  }
  return topics;
}

}  // namespace

std::vector<ShareKey> ShareSession::held_partitions() const {
  std::vector<ShareKey> keys;
  for (const auto& [key, ranges] : held_)
    if (!ranges.empty()) keys.push_back(key);
  return keys;
}

void ShareSession::hold(const ShareKey& key, Offset first, Offset end) {
  std::map<Offset, Offset>& ranges = held_[key];
  // A record whose lock has run out may be acquired again while it still counts as held.
  for (auto range = ranges.upper_bound(first); range != ranges.end() && range->second < end;) {
    first = std::min(first, range->second);
    end = std::max(end, range->first);
    range = ranges.erase(range);
  }
  ranges.emplace(end, first);
}

int64_t ShareSession::acknowledge(const ShareKey& key, Offset first, Offset end,
                                  AcknowledgeType type, int64_t delay_ms) {
  const auto held = held_.find(key);
  if (held == held_.end() || first >= end) return 0;
  std::map<Offset, Offset>& ranges = held->second;
  const bool renews = type == AcknowledgeType::kRenew;
  int64_t count = 0;
  for (auto next = ranges.upper_bound(first); next != ranges.end() && next->second < end;) {
    const auto range = next++;
    const Offset from = std::max(first, range->second);
    const Offset to = std::min(end, range->first);
    append_range((renews ? renewals_ : outcomes_)[key], from, to - 1, type, delay_ms);
    count += to - from;
    if (renews) continue;
    if (range->second < from) ranges.emplace_hint(range, from, range->second);
    if (to < range->first)
      range->second = to;
    else
      ranges.erase(range);
  }
  if (!renews) cancel_renewals(renewals_, key, first, end);
  return count;
}

void ShareSession::renew_all() {
  for (const auto& [key, ranges] : held_)
    for (const auto& [end, first] : ranges)
      append_range(renewals_[key], first, end - 1, AcknowledgeType::kRenew);
}

Acknowledgements ShareSession::drop(const ShareKey& key) {
  held_.erase(key);
  Acknowledgements lost;
  for (Acknowledgements* pending : {&outcomes_, &renewals_})
    if (auto own = pending->extract(key))
      std::ranges::move(own.mapped(), std::back_inserter(lost[key]));
  return lost;
}

Acknowledgements ShareSession::reset() {
  Acknowledgements lost = std::move(outcomes_);
  for (auto& [key, batches] : renewals_) std::ranges::move(batches, std::back_inserter(lost[key]));
  *this = ShareSession();
  return lost;
}

int32_t ShareSession::next_epoch() {
  return std::exchange(epoch_, epoch_ == INT32_MAX ? 1 : epoch_ + 1);
}

Acknowledgements ShareSession::fill(protocol::ShareFetchRequest& request,
                                    std::vector<ShareKey> wanted) {
  request.share_session_epoch = next_epoch();
  has_renewed_ = false;
  Acknowledgements sent = take_in_order(outcomes_);
  Acknowledgements named = sent;
  for (const ShareKey& key : wanted)
    if (!std::ranges::binary_search(fetched_, key)) named.try_emplace(key);
  request.topics = share_topics(named);
  // Acknowledgements add their partition to the session, unless it is also forgotten.
  for (const ShareKey& key : fetched_)
    if (!std::ranges::binary_search(wanted, key)) named.try_emplace(key);
  auto& forgotten = request.forgotten_topics_data;
  for (const auto& [key, batches] : named) {
    if (std::ranges::binary_search(wanted, key)) continue;
    if (forgotten.empty() || forgotten.back().topic_id != key.first)
      forgotten.emplace_back().topic_id = key.first;
    forgotten.back().partitions.push_back(key.second);
  }
  fetched_ = std::move(wanted);
  return sent;
}

Acknowledgements ShareSession::fill(protocol::ShareAcknowledgeRequest& request, bool closes) {
  request.share_session_epoch = closes ? protocol::kCloseShareSession : next_epoch();
  has_renewed_ = request.is_renew_ack = !closes && renews_next();
  Acknowledgements sent = take_in_order(has_renewed_ ? renewals_ : outcomes_);
  request.topics = share_topics(sent);
  if (closes) *this = ShareSession();
  return sent;
}

}  // namespace taffrail::client
