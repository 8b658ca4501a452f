#include "registry/reading.h"

#include <fmt/core.h>

namespace taffrail::registry {
namespace {

uint64_t digest_of(Offset offset) { return mix64(0, static_cast<uint64_t>(offset.value)); }

// Decodes a page in pieces, which bounds the memory that a compressed batch can take.
Result<> for_each_piece(const client::Page& page, Offset from, const auto& visit) {
  do {
    const client::Fetched piece =
        TRY(client::read_fetched(page.batches, from, page.aborted, nullptr, 1_MiB));
    if (piece.next <= from) break;
    visit(piece);
    from = piece.next;
    // The list of aborted transactions is right only for the offset that was fetched.
  } while (page.aborted.empty());
  return {};
}

}  // namespace

Result<Reading::Continuity> Reading::check(Task& task, const TopicLeader& leader, Offset end,
                                           Instant deadline) const {
  if (end < position_) return Continuity::kCut;
  if (follows(leader)) return Continuity::kWhole;
  if (record_epoch_ >= 0 && !TRY(leader.has_epoch_until(task, record_epoch_, position_, deadline)))
    return Continuity::kCut;
  // Replicas compact at different times, so only the one that skipped offsets can end the doubt.
  return doubt_ ? Continuity::kUnprovable : Continuity::kWhole;
}

Result<> Reading::take(const TopicLeader& leader, const client::Page& page,
                       const std::function<void(const Records&)>& deliver) {
  CHECK(!doubt_ || follows(leader));
  leader_epoch_ = leader.epoch();
  const Doubt earlier{position_, digest_, start_};
  return for_each_piece(page, position_, [&](const client::Fetched& piece) {
    if (piece.next - position_ != std::ssize(piece.records) && earlier.end > start_)
      doubt_ = earlier;
    for (const client::ConsumedRecord& record : piece.records) digest_ += digest_of(record.offset);
    position_ = piece.next;
    if (piece.leader_epoch >= 0) record_epoch_ = piece.leader_epoch;
    deliver(piece.records);
  });
}

Result<bool> Reading::resolve_doubt(Task& task, const TopicLeader& leader, Instant deadline) {
  if (!doubt_) return true;
  CHECK(follows(leader));
  while (doubt_->checked < doubt_->end) {
    const Offset from = doubt_->checked;
    const client::Page page = TRY(leader.fetch(task, from, Duration(), deadline));
    if (page.start > from) return false;
    TRY(for_each_piece(page, from, [&](const client::Fetched& piece) {
      for (const client::ConsumedRecord& record : piece.records)
        if (record.offset < doubt_->end) doubt_->digest -= digest_of(record.offset);
      doubt_->checked = piece.next;
    }));
    if (doubt_->checked == from)
      return fail(Errc::kUnavailable, fmt::format("offset {} cannot be read again", from.value));
  }
  if (doubt_->digest == 0) doubt_.reset();
  return !doubt_;
}

}  // namespace taffrail::registry
