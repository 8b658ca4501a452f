// Rules for the responses to Fetch and ListOffsets.
#include "client/consumer/fetched.h"
#include "sim/kafka/audit/items.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;
using protocol::FetchRequest;
using protocol::FetchResponse;
using protocol::ListOffsetsTimestamp;

/// The part of a response that is about one partition.
struct Reading {
  const Exchange& call;
  const Ledger& log;
  Window window;
  bool committed_only = false;

  Violation wrong(Rule rule, std::string answer, std::string truth, Offset about) const {
    return refuted(rule, call, std::move(answer), log, std::move(truth))
        .about(offsets_in(log, about, about));
  }
  Bounds stable_at(LogIndex index) const {
    const Bounds stable = log.stable_at(index);
    const Bounds start = log.start_at(index);
    return {std::max(stable.least, start.least), std::max(stable.most, start.most)};
  }
  Bounds readable_at(LogIndex index) const {
    return committed_only ? stable_at(index) : Bounds{log.end_at(index), log.end_at(index)};
  }
  Verdict check_within(Rule rule, std::string_view what, Offset told, Offset least,
                       Offset most) const {
    if (least <= told && told <= most) return std::nullopt;
    return wrong(rule, fmt::format("reports the {} {}", what, told.value),
                 told < least ? fmt::format("had reached {} before the request", least.value)
                              : fmt::format("had reached at most {}", most.value),
                 std::min(told, least));
  }
};

Verdict check_leader_epoch(const Reading& read, int32_t epoch, ErrorCode code) {
  const Term asked(epoch);
  const bool is_old = epoch >= 0 && asked < read.window.first_term;
  const bool is_new = epoch >= 0 && asked > read.window.last_term;
  const bool is_current = read.window.steady && (epoch < 0 || asked == read.window.first_term);
  const bool is_fenced =
      code == ErrorCode::kFencedLeaderEpoch || code == ErrorCode::kUnknownLeaderEpoch;
  if (code == ErrorCode::kNone ? !is_old && !is_new : !is_fenced || !is_current)
    return std::nullopt;
  return refuted(is_fenced ? Rule::kWronglyRefused : Rule::kNotRefused, read.call,
                 fmt::format("answers a request for leader epoch {} with {}", epoch,
                             protocol::error_name(code)),
                 read.log, fmt::format("was in epoch {} there", read.window.first_term.value))
      .about(subject::log(read.log.name()));
}

Verdict check_watermarks(const Reading& read, const FetchResponse::Partition& answer) {
  const Ledger& log = read.log;
  // Followers, and leaders that have just been elected, may be behind.
  const LogIndex first = read.window.steady ? read.window.first : LogIndex{};
  const LogIndex last = read.window.last;
  if (Verdict wrong = read.check_within(Rule::kFalseFetch, "high watermark", answer.high_watermark,
                                        log.end_at(first), Offset(INT64_MAX)))
    return wrong;
  if (Verdict wrong =
          read.check_within(Rule::kFalseFetch, "last stable offset", answer.last_stable_offset,
                            read.stable_at(first).least, read.stable_at(last).most))
    return wrong;
  if (read.call.version < 5) return std::nullopt;
  return read.check_within(Rule::kFalseFetch, "log start", answer.log_start_offset,
                           log.start_at(first).least, log.start_at(last).most);
}

// Whether a producer has sent the record, and has asked to commit it if a reader needs that.
bool was_offered(const Evidence& evidence, const Reading& read,
                 const client::ConsumedRecord& given) {
  const auto is_given = [&](const LedgerRecord& one) {
    return one.key == given.key && one.value == given.value;
  };
  for (const auto& call : evidence.calls<protocol::ProduceRequest>())
    for (const auto& item : items_of(call.request.topic_data)) {
      const Slice bytes = item.fields->records.flat();
      const Result<BatchView> sent = BatchView::parse(bytes);
      if (!sent || std::ranges::none_of(records_of(*sent), is_given)) continue;
      if (!read.committed_only || !sent->is_transactional() ||
          is_asked_to_commit(evidence, sent->producer_id(), sent->producer_epoch()))
        return true;
    }
  return false;
}

// Reads the response as a consumer would, and compares the result with the log.
Verdict check_records(const Evidence& evidence, const Reading& read, Offset from,
                      const FetchResponse::Partition& answer) {
  const Ledger& log = read.log;
  const auto wrong = [&](Offset offset, const char* verb, const char* truth) {
    return read.wrong(
        Rule::kFalseFetch,
        fmt::format("{} the record at {} in a {} fetch from {}", verb, offset.value,
                    read.committed_only ? "read_committed" : "read_uncommitted", from.value),
        truth, offset);
  };
  std::vector<client::AbortedRange> aborted;
  if (answer.aborted_transactions)
    for (const auto& one : *answer.aborted_transactions)
      aborted.push_back({one.producer_id, one.first_offset});
  const Slice bytes = answer.records.flat();
  Result<client::Fetched> fetched = client::read_fetched(bytes, from, aborted);
  if (!fetched) return wrong(from, "damages", "has a batch that can be read");
  const Offset bound = read.committed_only ? answer.last_stable_offset : answer.high_watermark;
  if (fetched->next > std::max(from, bound))
    return wrong(bound, "returns", "is readable only below that offset, by the same response");
  // The log has other records from the first one on that was delivered from memory and lost.
  for (const auto& [key, stored] : evidence.delivered) {
    const BatchView lost = BatchView::parse(stored).value();
    const auto first =
        std::ranges::find_if(fetched->records, [&](const client::ConsumedRecord& one) {
          return one.leader_epoch == lost.leader_epoch() && one.offset >= lost.base_offset();
        });
    if (key != log.key || read.committed_only || first == fetched->records.end()) continue;
    fetched->next = first->offset;
    fetched->records.erase(first, fetched->records.end());
  }
  if (fetched->next > log.end_at(Ledger::kEnd)) return std::nullopt;  // It is not applied yet.
  std::erase_if(fetched->records, [&](const client::ConsumedRecord& record) {
    if (!log.is_in_hole(record.offset, GivenUp::kUnconfirmed)) return false;
    const LedgerRecord* committed = log.find(record.offset);
    return (committed == nullptr || log.batches[committed->batch].is_lost) &&
           was_offered(evidence, read, record);
  });
  auto given = fetched->records.begin();
  for (const LedgerRecord& record : log.between(from, fetched->next)) {
    const LedgerBatch& batch = log.batches[record.batch];
    const bool is_visible = !batch.marker && (!read.committed_only || log.is_committed(batch));
    if (given == fetched->records.end() || given->offset != record.offset) {
      if (is_visible && !(read.committed_only && batch.may_vanish) &&
          record.offset >= log.start_at(read.window.last).most &&
          log.must_stay(record, read.window.last))
        return wrong(record.offset, "skips", "has that record, and nothing allows its removal");
      continue;
    }
    if (!is_visible && !batch.may_appear)
      return wrong(record.offset, "returns", "does not commit its transaction");
    if (given->key != record.key || given->value != record.value ||
        given->timestamp_ms != record.timestamp || given->leader_epoch != batch.term.value)
      return wrong(record.offset, "alters", "has another key, value, time or leader epoch there");
    ++given;
  }
  if (given == fetched->records.end()) return std::nullopt;
  return wrong(given->offset, "repeats", "has each offset once, in order");
}

size_t first_batch_bytes(const FetchResponse::Partition& answer) {
  const Slice bytes = answer.records.flat();
  const Result<BatchView> batch = BatchView::parse(bytes);
  return batch ? batch->size_bytes() : 0;
}

// It stands in for a position that the session has remembered.
Offset first_offset(const FetchResponse::Partition& answer) {
  const Slice bytes = answer.records.flat();
  const Result<BatchView> batch = BatchView::parse(bytes);
  return batch ? batch->last_offset() : Offset(0);
}

// `is_empty`: the whole response has no records, although no quota or lack of memory limits it.
Verdict check_position(const Reading& read, const FetchRequest::Partition& asked,
                       const FetchResponse::Partition& answer, bool is_empty) {
  const Ledger& log = read.log;
  const Offset from = asked.fetch_offset;
  if (Verdict wrong = check_leader_epoch(read, asked.current_leader_epoch, answer.error_code))
    return wrong;
  // What any replica had applied counts, because the broker may have been deposed.
  if (answer.error_code == ErrorCode::kOffsetOutOfRange &&
      from >= log.start_at(read.window.last).most &&
      from <= log.end_at(log.index_by(read.call.sent)))
    return read.wrong(Rule::kWronglyRefused,
                      fmt::format("calls offset {} out of range", from.value),
                      "includes that offset", from);
  if (answer.error_code != ErrorCode::kNone) return std::nullopt;
  if (read.window.steady && (from < log.start_at(read.window.first).least ||
                             (read.window.idle && from > log.end_at(read.window.last))))
    return read.wrong(Rule::kNotRefused, fmt::format("accepts a fetch from {}", from.value),
                      "does not include that offset", from);
  if (answer.records.size_bytes() >
      std::max<size_t>(first_batch_bytes(answer), std::max(asked.partition_max_bytes, 0)))
    return read.wrong(Rule::kFalseFetch,
                      fmt::format("returns {} bytes in several batches for a limit of {}",
                                  answer.records.size_bytes(), asked.partition_max_bytes),
                      "has a first batch that is smaller", from);
  if (is_empty && read.window.steady && from < read.readable_at(read.window.first).least &&
      from >= log.start_at(read.window.last).most)
    return read.wrong(
        Rule::kFalseFetch, fmt::format("returns nothing from {}", from.value),
        fmt::format("is readable up to {}", read.readable_at(read.window.first).least.value), from);
  return std::nullopt;
}

// The time in which a broker reads and sends the response. Batches may lie apart on the disk, and a
// batch that is sent from its file is read twice: once to verify it, and once by the kernel.
Duration time_to_deliver(const Evidence& evidence, const FetchResponse& response) {
  int64_t bytes = 0;
  int64_t batches = 0;
  for (const auto& item : items_of(response.responses)) {
    Slice rest = item.fields->records.flat();
    bytes += static_cast<int64_t>(rest.size());
    for (; const Result<BatchView> batch = BatchView::parse(rest); ++batches)
      rest = rest.sub(batch->size_bytes(), rest.size() - batch->size_bytes());
  }
  // The bytes pass the disk twice and the link once.
  const Duration transfer = 1_s * (3 * bytes) / static_cast<int64_t>(evidence.bytes_per_second);
  return evidence.round_trip * (3 + 2 * bytes / evidence.window_bytes) + evidence.sync * 2 +
         evidence.read * (2 * batches) + transfer;
}

// A fetch ends when it has waited for max_wait_ms, or when a single byte is enough and has come.
Verdict check_wait(const Evidence& evidence, const Call<FetchRequest>& call, const Reading& read,
                   Offset from) {
  if (!read.window.steady || !evidence.is_calm(call.sent, call.answered)) return std::nullopt;
  Instant due = call.turn + at_most(Duration::from_ms(call.request.max_wait_ms));
  for (LogIndex index = read.window.first; index <= read.window.last; index = index + 1) {
    if (call.request.min_bytes > 1) break;
    if (from >= read.readable_at(index).least) continue;
    const auto entry = std::ranges::lower_bound(read.log.entries, index, {}, &Applied::index);
    due = std::min(due, std::max(call.turn, entry->by) + 100_ms);
    break;
  }
  // A read that compaction or the log's start overtakes has read batches that the response lacks.
  const bool is_trimmed =
      read.log.start_at(read.window.first).least < read.log.start_at(read.window.last).most;
  if (read.log.may_be_compacted() || is_trimmed)
    due = due + evidence.read * (2 * std::ssize(read.log.batches));
  if (call.answered <= due || call.answered <= due + time_to_deliver(evidence, *call.response))
    return std::nullopt;
  return read.wrong(
      Rule::kTooLate,
      fmt::format("answers a fetch from {} after {} ms", from.value,
                  (call.answered - call.turn).ms()),
      fmt::format("had records, or the wait had ended, after {} ms", (due - call.turn).ms()), from);
}

Verdict check_fetch(const Evidence& evidence, const Call<FetchRequest>& call) {
  if (call.response->error_code != ErrorCode::kNone) return std::nullopt;
  const auto asked = items_of(call.request.topics);
  const auto answers = items_of(call.response->responses);
  // Within a session, both omit what has not changed. A throttled response may omit everything.
  if (call.request.session_epoch <= 0 && (!answers.empty() || call.response->throttle_time_ms == 0))
    if (Verdict wrong = check_places(evidence, call, "Fetch", asked, answers)) return wrong;
  size_t bytes = 0;
  size_t largest = 0;
  for (const auto& item : answers) {
    bytes += item.fields->records.size_bytes();
    largest = std::max(largest, first_batch_bytes(*item.fields));
  }
  const bool committed = call.request.isolation_level == protocol::IsolationLevel::kReadCommitted;
  for (const auto& item : answers) {
    const FetchResponse::Partition& answer = *item.fields;
    const Ledger* log = item.log(evidence);
    if (log == nullptr || answer.preferred_read_replica != kNoBroker) continue;
    const Reading read{call, *log, call.window(*log), committed};
    // Each shard may exceed its share by one batch.
    if (bytes > std::max(call.request.max_bytes, 0) + (largest + 1) * call.shards)
      return read.wrong(
          Rule::kFalseFetch,
          fmt::format("returns {} bytes for a limit of {}", bytes, call.request.max_bytes),
          fmt::format("begins with a batch of at most {} bytes", largest), answer.high_watermark);
    const FetchRequest::Partition* question = counterpart(asked, item);
    const bool is_empty = bytes == 0 && call.response->throttle_time_ms == 0;
    Verdict wrong = question ? check_position(read, *question, answer, is_empty) : std::nullopt;
    if (!wrong && answer.error_code == ErrorCode::kNone) wrong = check_watermarks(read, answer);
    if (!wrong && answer.records.size_bytes() > 0)
      wrong = check_records(evidence, read,
                            question ? question->fetch_offset : first_offset(answer), answer);
    if (!wrong && question) wrong = check_wait(evidence, call, read, question->fetch_offset);
    if (wrong) return wrong;
  }
  return std::nullopt;
}

Verdict check_lookup(const Reading& read, int64_t time,
                     const protocol::ListOffsetsResponse::Partition& answer) {
  const Ledger& log = read.log;
  const bool wants_newest = time == ListOffsetsTimestamp::kMaxTimestamp;
  const auto wrong = [&](Offset offset, std::string truth) {
    return read.wrong(Rule::kFalseOffset,
                      fmt::format("finds offset {} with time {} in a lookup of {}",
                                  answer.offset.value, answer.timestamp, time),
                      std::move(truth), offset);
  };
  Offset end = read.readable_at(read.window.first).least;
  if (answer.offset != kNoOffset) {
    if (answer.offset >= log.end_at(Ledger::kEnd) && !read.committed_only) return std::nullopt;
    if (log.is_in_hole(answer.offset)) return std::nullopt;  // A stand-in may be a marker.
    const LedgerRecord* found = log.find(answer.offset);
    if (found == nullptr || found->timestamp != answer.timestamp || found->timestamp < time)
      return wrong(answer.offset, "has no such record");
    if (read.committed_only && answer.offset >= read.stable_at(read.window.last).most)
      return wrong(answer.offset, "is not stable there");
    if (!wants_newest && read.window.steady &&
        answer.offset < log.start_at(read.window.first).least)
      return wrong(answer.offset, "starts after that offset");
    if (!wants_newest) end = answer.offset;
  } else if (wants_newest && read.committed_only) {
    return std::nullopt;  // The newest record may not be stable.
  }
  const int64_t better = wants_newest ? answer.timestamp + 1 : time;
  for (const LedgerRecord& record : log.between(log.start_at(read.window.last).most, end))
    if (record.timestamp >= better && log.must_stay(record, read.window.last))
      return wrong(record.offset, fmt::format("has the time {} at offset {}", record.timestamp,
                                              record.offset.value));
  return std::nullopt;
}

Verdict check_listed(const Reading& read, const protocol::ListOffsetsRequest::Partition& asked,
                     const protocol::ListOffsetsResponse::Partition& answer) {
  const auto [first, last] = std::pair(read.window.first, read.window.last);
  if (Verdict wrong = check_leader_epoch(read, asked.current_leader_epoch, answer.error_code))
    return wrong;
  if (answer.error_code != ErrorCode::kNone) return std::nullopt;
  if (asked.timestamp >= 0 || asked.timestamp == ListOffsetsTimestamp::kMaxTimestamp)
    return check_lookup(read, asked.timestamp, answer);
  if (asked.timestamp == ListOffsetsTimestamp::kLatest)
    return read.check_within(
        Rule::kFalseOffset, "latest offset", answer.offset, read.readable_at(first).least,
        read.committed_only || read.window.idle ? read.readable_at(last).most : Offset(INT64_MAX));
  if (asked.timestamp == ListOffsetsTimestamp::kEarliest ||
      asked.timestamp == ListOffsetsTimestamp::kEarliestLocal)
    return read.check_within(Rule::kFalseOffset, "earliest offset", answer.offset,
                             read.log.start_at(first).least, read.log.start_at(last).most);
  return std::nullopt;
}

Verdict check_list(const Evidence& evidence, const Call<protocol::ListOffsetsRequest>& call) {
  const auto asked = items_of(call.request.topics);
  const auto answers = items_of(call.response->topics);
  if (Verdict wrong = check_places(evidence, call, "ListOffsets", asked, answers)) return wrong;
  const bool committed = call.request.isolation_level == protocol::IsolationLevel::kReadCommitted;
  for (const auto& item : answers) {
    const auto* question = counterpart(asked, item);
    const Ledger* log = item.log(evidence);
    if (question == nullptr || log == nullptr) continue;
    if (Verdict wrong =
            check_listed({call, *log, call.window(*log), committed}, *question, *item.fields))
      return wrong;
  }
  return std::nullopt;
}

}  // namespace

Verdict check_reads(const Evidence& evidence) {
  for (const auto& call : evidence.answered<FetchRequest>())
    if (Verdict wrong = check_fetch(evidence, call)) return wrong;
  for (const auto& call : evidence.answered<protocol::ListOffsetsRequest>())
    if (Verdict wrong = check_list(evidence, call)) return wrong;
  return std::nullopt;
}

}  // namespace taffrail::sim
