// The divergence check (I-F1). A verdict of divergence is final, so it needs positive evidence. An
// error, an unknown epoch or a lower high watermark may all pass, and prove nothing.
#include <fmt/core.h>

#include <algorithm>

#include "client/offset_query.h"
#include "mirror/copy/broker_source.h"
#include "protocol/messages/offset_for_leader_epoch.h"
#include "record/batch.h"

namespace taffrail::mirror {

class BrokerSource::Verifier {
 public:
  Verifier(BrokerSource& source, const std::vector<CopiedTail>& tails) : source_(source) {
    for (const CopiedTail& tail : tails) checks_.try_emplace(place_of(tail.at), Check{&tail});
  }

  Result<> read(Task& task, ByteCount max) {
    TRY(read_epochs(task));
    TRY(read_starts(task));
    // Only the first batch of a response may exceed its limit, and the sizes are unknown.
    for (ByteCount each = 4_KiB; TRY(read_batches(task, each, max));)
      each = std::min(4 * each, max);
    for (auto& [place, check] : checks_) {
      if (check.is_read || check.error || check.end <= check.probe()) continue;
      ReadPosition at = check.tail->at;
      at.offset = check.probe();
      check.is_read = source_.has_empty_tail(task, at, check.end);
    }
    // Epochs and starts are asked for by name, so the ids are read last.
    std::set<std::string> topics;
    for (const auto& [place, check] : checks_) topics.insert(place.first);
    ids_ = TRY(source_.read_ids(task, topics));
    return {};
  }

  Result<TailVerdict> judge(const CopiedTail& tail) const {
    const Check& check = checks_.at(place_of(tail.at));
    if (check.tail != &tail) return fail(Errc::kBusy, "an earlier copy still reads the partition");
    TRY(check_id(ids_, tail.at));
    if (has_lost_epoch(check))
      return TailVerdict{
          .divergence = fmt::format("The source no longer has offset {} in its leader epoch {}.",
                                    tail.batch_end.value - 1, tail.batch_epoch)};
    if (has_other_batch(check))
      return TailVerdict{.divergence = fmt::format("The source has other records at offset {}.",
                                                   tail.batch_end.value - 1)};
    if (check.error) return std::unexpected(*check.error);
    if (tail.batch_epoch >= 0 && check.epoch_end < Offset(0))
      return fail(Errc::kUnavailable,
                  fmt::format("the source does not know its leader epoch {}", tail.batch_epoch));
    if (!check.is_read) return fail(Errc::kUnavailable, "the source did not return its records");
    const Offset from = std::max(check.floor(), tail.at.offset);
    if (check.end < from)
      return fail(Errc::kUnavailable, fmt::format("the source ends at offset {}, below offset {}",
                                                  check.end.value, from.value));
    const Offset first = check.batch ? std::min(from, Offset(check.batch->base_offset)) : from;
    TailVerdict verdict{
        .start = check.start, .end = check.end, .read_from = from, .skip_to = first};
    if (check.overlaps() && check.batch_end() == tail.at.offset)
      verdict.last_crc = check.batch->crc;
    return verdict;
  }

 private:
  struct Check {
    const CopiedTail* tail;
    std::optional<Error> error = {};
    int32_t epoch = -1;
    Offset epoch_end = kNoOffset;
    Offset start = kNoOffset;
    Offset end = kNoOffset;
    bool is_read = false;
    std::optional<BatchHeader> batch = {};  ///< The first that a fetch of probe() returns.

    Offset floor() const { return std::max(start, tail->first_wanted); }
    Offset batch_end() const { return Offset(batch->base_offset) + batch->last_offset_delta + 1; }
    bool rereads() const { return tail->batch_end > floor(); }
    Offset probe() const {
      return rereads() ? tail->batch_end - 1 : std::max(floor(), tail->at.offset);
    }
    /// Whether `batch` has records in the place of the last copied batch.
    bool overlaps() const {
      return rereads() && batch && batch->record_count > 0 && batch->base_offset <= probe().value;
    }
  };

  // Compaction can remove a whole epoch, so an older one counts only if it has taken the place.
  static bool has_lost_epoch(const Check& check) {
    // A restored source may not have reached the epoch again, and then cannot say where it ends.
    if (check.overlaps() && check.batch->leader_epoch >= 0 &&
        check.batch->leader_epoch < check.tail->batch_epoch)
      return true;
    // The fetch was accepted in a lower epoch, which has committed the offset.
    if (check.epoch < 0 || check.epoch_end < Offset(0))
      return check.is_read && !check.overlaps() && check.end >= check.tail->batch_end &&
             check.tail->at.leader_epoch >= 0 &&
             check.tail->at.leader_epoch < check.tail->batch_epoch;
    return check.epoch_end < check.tail->batch_end ||
           (check.epoch < check.tail->batch_epoch && check.overlaps());
  }

  // A source that was restored from disks repeats its epochs.
  static bool has_other_batch(const Check& check) {
    if (!check.tail->batch_crc || !check.overlaps() || was_compacted(*check.batch)) return false;
    return check.batch_end() != check.tail->batch_end || check.batch->crc != check.tail->batch_crc;
  }

  Result<> read_epochs(Task& task) {
    protocol::OffsetForLeaderEpochRequest request{.replica_id = kNoBroker};
    for (const auto& [place, check] : checks_) {
      if (check.tail->batch_epoch < 0) continue;
      if (request.topics.empty() || request.topics.back().topic != place.first)
        request.topics.push_back({.topic = place.first});
      request.topics.back().partitions.push_back(
          {place.second, check.tail->at.leader_epoch, check.tail->batch_epoch, {}});
    }
    if (request.topics.empty()) return {};
    const auto response = TRY(source_.connection_->call(task, request, Instant::never()));
    for (const auto& topic : response.topics)
      for (const auto& part : topic.partitions) {
        const auto found = checks_.find({topic.topic, part.partition});
        if (found == checks_.end()) continue;
        Check& check = found->second;
        if (part.error_code != protocol::ErrorCode::kNone) {
          check.error = client::kafka_error(part.error_code, "OffsetForLeaderEpoch");
          continue;
        }
        check.epoch = part.leader_epoch;
        check.epoch_end = part.end_offset;
      }
    return {};
  }

  Result<> read_starts(Task& task) {
    client::OffsetQuery query(protocol::ListOffsetsTimestamp::kEarliest);
    for (const auto& [place, check] : checks_)
      query.add({place.first, place.second}, check.tail->at.leader_epoch);
    const auto starts =
        query.offsets(TRY(source_.connection_->call(task, query.request(), Instant::never())));
    auto start = starts.begin();
    for (auto& [place, check] : checks_) {
      if (*start)
        check.start = Offset((*start)->offset);
      else
        check.error = start->error();
      ++start;
    }
    return {};
  }

  /// Returns whether it has settled any partition.
  Result<bool> read_batches(Task& task, ByteCount each, ByteCount max) {
    client::FetchQuery query({.max = max});
    std::vector<Check*> open;
    for (auto& [place, check] : checks_) {
      if (check.is_read || check.error) continue;
      client::FetchPosition position = position_of(check.tail->at, each);
      position.offset = check.probe();
      query.add(position);
      open.push_back(&check);
    }
    if (query.empty()) return false;
    const auto response = TRY(source_.send(task, query));
    TRY(client::check_code(response.error_code, "Fetch"));
    const auto pages = query.pages(response);
    for (size_t i = 0; i < open.size(); ++i) {
      const ReadPosition& at = open[i]->tail->at;
      const auto page = client::in_range(pages[i], {at.topic, at.key.partition});
      if (!page)
        open[i]->error = page.error();
      else if (page->end != kNoOffset)
        take_batch(*open[i], page->batches, page->end);
    }
    return std::ranges::any_of(open,
                               [](const Check* check) { return check->is_read || check->error; });
  }

  static void take_batch(Check& check, const Slice& records, Offset end) {
    check.end = end;
    check.is_read = check.probe() >= end || check.probe() == check.tail->at.offset;
    if (check.is_read) return;
    const Result<BatchView> batch = BatchView::parse(records);
    if (batch && batch->check_crc() && batch->next_offset() > check.probe()) {
      check.batch = batch->header();
      check.is_read = true;
    } else if (!batch && batch.error().code == Errc::kUnsupported) {
      check.is_read = true;  // The append will stop the partition.
    } else if (batch || batch.error().code != Errc::kOutOfRange) {
      check.error = {Errc::kCorrupt, fmt::format("the source's batch at offset {} is damaged",
                                                 check.probe().value)};
    }
  }

  BrokerSource& source_;
  std::map<Place, Check> checks_;
  std::map<std::string, TopicId> ids_;
};

Result<std::vector<TailVerdict>> BrokerSource::verify(Task& task,
                                                      const std::vector<CopiedTail>& tails,
                                                      ByteCount max) {
  Verifier verifier(*this, tails);
  TRY(verifier.read(task, max));
  std::vector<TailVerdict> verdicts;
  for (const CopiedTail& tail : tails) {
    const Result<TailVerdict> verdict = verifier.judge(tail);
    verdicts.push_back(verdict ? *verdict : TailVerdict{.error = verdict.error()});
  }
  return verdicts;
}

}  // namespace taffrail::mirror
