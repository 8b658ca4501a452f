// Removes from a history the claims about records that no disk holds any more.
#include <algorithm>

#include "sim/kafka/checkers/history.h"

namespace taffrail {

bool History::Loss::takes(const Seen& record, Instant told) const {
  const auto lost = records.find(record.offset);
  return (lost != records.end() && lost->second == record.id) ||
         (end && record.offset >= end->first && told <= end->second);
}

void History::lose(const Loss& loss) {
  for (const auto& [id, send] : sends_)
    if (send.to == loss.at && loss.takes({send.offset, id}, send.acked_at))
      excuse_loss(id, send.offset);
  if (loss.has_command) deleted_.erase(loss.at);
  if (loss.end) return lose_polled_end(loss);
  // A broker may serve a damaged record from memory for a while, or never again.
  const auto is_lost = [&](const Seen& seen) { return loss.takes(seen, {}); };
  // A stand-in may have a later epoch. A reader whose last record it replaces is then told once
  // that the log was truncated.
  std::set<uint32_t> after_loss;
  for (Poll& poll : polls_) {
    if (poll.at != loss.at) continue;
    if (poll.from == kNoOffset && after_loss.erase(poll.reader) > 0) poll.next = kNoOffset;
    if (poll.records.empty()) continue;
    after_loss.erase(poll.reader);
    if (is_lost(poll.records.back())) after_loss.insert(poll.reader);
    std::erase_if(poll.records, is_lost);
  }
  if (finals_.contains(loss.at)) std::erase_if(finals_.at(loss.at).records, is_lost);
}

// Earlier polls end where the log does now. A reader that was further may lose its place once.
void History::lose_polled_end(const Loss& loss) {
  const auto [end, when] = *loss.end;
  std::set<uint32_t> ahead;
  // A reader also loses its place if it finds that the topic was created again.
  if (end == Offset(0))
    for (Poll& poll : polls_)
      if (poll.at == loss.at && poll.from == kNoOffset && poll.next == end) poll.next = kNoOffset;
  std::vector<Poll> kept;
  for (Poll& poll : polls_) {
    const auto is_lost = [&](const Seen& seen) { return loss.takes(seen, poll.when); };
    if (poll.at != loss.at) {
      kept.push_back(std::move(poll));
      continue;
    }
    if (poll.from == kNoOffset) {
      if (ahead.erase(poll.reader) > 0) poll.next = kNoOffset;
    } else if (poll.when <= when || std::ranges::any_of(poll.records, is_lost)) {
      if (poll.next > end || poll.log_start > end) ahead.insert(poll.reader);
      std::erase_if(poll.records, [&](const Seen& seen) { return seen.offset >= loss.end->first; });
      for (Offset* offset : {&poll.from, &poll.next, &poll.high_watermark})
        *offset = std::min(*offset, end);
    } else if (ahead.erase(poll.reader) > 0) {
      kept.push_back({poll.reader, poll.at, kNoOffset, kNoOffset, {}, kNoOffset, kNoOffset, {}});
    }
    kept.push_back(std::move(poll));
  }
  polls_ = std::move(kept);
}

}  // namespace taffrail
