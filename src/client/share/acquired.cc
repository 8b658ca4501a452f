#include "client/share/acquired.h"

#include <algorithm>

#include "client/consumer/fetched.h"
#include "protocol/messages/unseen_release.h"

namespace taffrail::client {
namespace {

using AcquiredRanges = std::span<const protocol::ShareFetchResponse::AcquiredRecords>;

bool are_ascending(AcquiredRanges ranges) {
  Offset next(0);
  for (const auto& range : ranges) {
    if (range.first_offset < next || range.last_offset < range.first_offset ||
        range.last_offset.value == INT64_MAX)
      return false;
    next = range.last_offset + 1;
  }
  return true;
}

/// Visits the acquired offsets in order.
struct AcquiredCursor {
  ShareSession& session;
  ShareKey key;
  AcquiredRanges ranges;  ///< Those that do not end before `next`.
  Offset next;            ///< It is acquired, unless `ranges` is empty.

  void step_to(Offset offset) {
    next = offset;
    if (next <= ranges.front().last_offset) return;
    ranges = ranges.subspan(1);
    if (!ranges.empty()) next = ranges.front().first_offset;
  }

  void acknowledge_before(Offset end, AcknowledgeType type, int64_t delay_ms = -1) {
    while (!ranges.empty() && next < end) {
      const Offset to = std::min(end, ranges.front().last_offset + 1);
      session.acknowledge(key, next, to, type, delay_ms);
      step_to(to);
    }
  }
};

}  // namespace

Result<> read_acquired(const protocol::ShareFetchResponse::Partition& part, ShareSession& session,
                       CodecScratch& scratch, size_t& bytes_left, SharedRecords& out,
                       MemoryAccount* memory) {
  const AcquiredRanges acquired = part.acquired_records;
  if (!are_ascending(acquired)) return mismatched_response("ShareFetch");
  AcquiredCursor at{
      session, {out.topic_id, out.from.partition}, acquired, acquired[0].first_offset};
  for (const auto& range : acquired)
    session.hold(at.key, range.first_offset, range.last_offset + 1);
  const Offset end = acquired.back().last_offset + 1;
  const auto& bytes = part.records.flat();
  Result<> result;
  while (!at.ranges.empty() && bytes_left > 0) {
    Result<Fetched> read = read_fetched(bytes, at.next, {}, &scratch, bytes_left, end, memory);
    if (!read) result = std::unexpected(read.error());
    if (!read && read.error().cause == Cause::kMemoryLimit) {
      // A record that can never fit must not keep the later ones from being read.
      const Offset until = read.error().code == Errc::kBusy ? end : at.next + 1;
      at.acknowledge_before(until, AcknowledgeType::kRelease, protocol::kUnseenRelease);
      continue;
    } else if (!read && read.error().code == Errc::kTooLarge) {
      at.acknowledge_before(at.next + 1, AcknowledgeType::kRelease);
      continue;
    }
    if (!read || read->next <= at.next) break;
    out.records.reserve(read->records.size());
    out.delivery_counts.reserve(read->records.size());
    for (ConsumedRecord& record : read->records) {
      at.acknowledge_before(record.offset, AcknowledgeType::kGap);
      if (at.ranges.empty() || record.offset != at.next) continue;
      bytes_left -= std::min(bytes_left, held_bytes(record));
      out.delivery_counts.push_back(at.ranges.front().delivery_count);
      out.records.push_back(std::move(record));
      at.step_to(at.next + 1);
    }
    at.acknowledge_before(read->next, AcknowledgeType::kGap);
  }
  // Records that are unreadable must use up their attempts, unlike those that only did not fit.
  at.acknowledge_before(end, AcknowledgeType::kRelease,
                        bytes_left == 0 ? protocol::kUnseenRelease : -1);
  return result;
}

}  // namespace taffrail::client
