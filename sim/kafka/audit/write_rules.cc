// Rules for the responses to Produce, DeleteRecords and DescribeProducers.
#include <ranges>

#include "sim/kafka/audit/items.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;

std::string text_of_batch(const BatchView& batch) {
  return fmt::format("the batch of producer {} with epoch {} and sequence {}",
                     batch.producer_id().value, batch.producer_epoch().value,
                     batch.base_sequence().value);
}

bool is_same_record(const LedgerRecord& a, const LedgerRecord& b) {
  return a.key == b.key && a.value == b.value;
}

bool holds_batch(const Ledger& log, const LedgerBatch& stored, const BatchView& sent) {
  if (stored.marker || stored.producer != sent.producer_id() ||
      stored.next - stored.base != sent.record_count())
    return false;
  // A duplicate is recognised by these numbers, whatever its records are.
  if (sent.has_producer())
    return stored.epoch == sent.producer_epoch() && stored.first == sent.base_sequence();
  return std::ranges::equal(log.between(stored.base, stored.next), records_of(sent),
                            is_same_record);
}

bool is_excused_loss(const Evidence& evidence, const Ledger& log, const BatchView& sent,
                     Offset base) {
  return std::ranges::any_of(evidence.excused, [&](const auto& excused) {
    const BatchView lost = BatchView::parse(excused.second).value();
    if (excused.first != log.key || lost.base_offset() != base ||
        lost.producer_id() != sent.producer_id())
      return false;
    if (!sent.has_producer())
      return std::ranges::equal(records_of(lost), records_of(sent), is_same_record);
    return lost.producer_epoch() == sent.producer_epoch() &&
           lost.base_sequence() == sent.base_sequence();
  });
}

Verdict check_acknowledged(const Exchange& call, const Ledger& log, const BatchView& sent,
                           const protocol::ProduceResponse::Partition& answer) {
  const Offset base = answer.base_offset;
  const auto wrong = [&](Rule rule, std::string truth) {
    return refuted(rule, call,
                   fmt::format("acknowledges {} at offset {}", text_of_batch(sent), base.value),
                   log, std::move(truth))
        .about(offsets_in(log, base, base))
        .about(subject::producer(sent.producer_id().value));
  };
  // A batch may be acknowledged before it is applied.
  if (base >= log.end_at(Ledger::kEnd) || log.is_in_hole(base)) return std::nullopt;
  const LedgerRecord* first = log.find(base);
  const LedgerBatch* stored = first == nullptr ? nullptr : &log.batches[first->batch];
  if (stored == nullptr || stored->base != base || !holds_batch(log, *stored, sent))
    return wrong(Rule::kFalseAck, "has another batch there");
  if (!log.config_changed && log.config.timestamp_type == TimestampType::kLogAppendTime &&
      answer.log_append_time_ms != first->timestamp)
    return wrong(Rule::kFalseAck, fmt::format("has the append time {}, not {}", first->timestamp,
                                              answer.log_append_time_ms));
  const Window window = call.window(log);
  if (!window.steady || !sent.has_producer() || stored->index > window.first) return std::nullopt;
  const LedgerProducer producer = log.producers_at(window.first)[sent.producer_id()];
  // An expiry ends neither. A leader that has appended a later batch still knows the earlier ones.
  const auto ends_it = [&](const LedgerBatch& later) {
    return later.producer == stored->producer && later.index > stored->index &&
           later.index <= window.first && (later.marker || later.epoch > stored->epoch);
  };
  if (stored->index <= producer.forgotten || std::ranges::none_of(log.batches, ends_it))
    return std::nullopt;
  return wrong(Rule::kNotRefused, "had ended the epoch or the transaction of that batch");
}

// The next batch of a producer, and a retry of its last five, are never out of order. A deposed
// leader cannot tell.
Verdict check_out_of_order(const Exchange& call, const Ledger& log, const BatchView& sent) {
  constexpr size_t kRetriable = 5;
  const Window window = call.window(log);
  if (std::ranges::any_of(log.entries, [&](const Applied& entry) {
        return entry.term > window.last_term && entry.by < call.sent;
      }))
    return refuted(Rule::kWronglyRefused, call,
                   fmt::format("refuses {} as out of order in term {}", text_of_batch(sent),
                               window.last_term.value),
                   log, "had entries of a later term")
        .about(subject::producer(sent.producer_id().value));
  const auto producers = log.producers_at(window.last);
  const auto known = producers.find(sent.producer_id());
  if (!window.idle || known == producers.end() || known->second.is_unknown ||
      known->second.newest > window.first || sent.producer_epoch() < known->second.epoch)
    return std::nullopt;
  const LedgerProducer& producer = known->second;
  const bool is_same_epoch = sent.producer_epoch() == producer.epoch;
  const auto is_original = [&](const LedgerBatch* batch) {
    return batch->first == sent.base_sequence() && batch->last == sent.last_sequence();
  };
  const bool is_retry = is_same_epoch && std::ranges::any_of(producer.recent | std::views::reverse |
                                                                 std::views::take(kRetriable),
                                                             is_original);
  if (!is_retry && sent.base_sequence() != (is_same_epoch ? producer.expected() : Sequence(0)))
    return std::nullopt;
  return refuted(Rule::kWronglyRefused, call,
                 fmt::format("refuses {} as out of order", text_of_batch(sent)), log,
                 is_retry ? "has it among the producer's last five" : "needs that sequence next")
      .about(subject::producer(sent.producer_id().value));
}

Verdict check_produce(const Evidence& evidence, const Call<protocol::ProduceRequest>& call) {
  const auto asked = items_of(call.request.topic_data);
  auto answers = items_of(call.response->responses);
  if (Verdict wrong = check_places(evidence, call, "Produce", asked, answers)) return wrong;
  for (const auto& item : asked) {
    // A partition that is named twice is answered twice, in order.
    const auto found =
        std::ranges::find_if(answers, [&](const auto& one) { return one.place() == item.place(); });
    if (found == answers.end()) continue;
    const protocol::ProduceResponse::Partition& answer = *found->fields;
    answers.erase(found);
    const Ledger* log = item.log(evidence);
    const Slice bytes = item.fields->records.flat();
    const Result<BatchView> sent = BatchView::parse(bytes);
    if (log == nullptr || !sent) continue;
    Verdict wrong;
    if (answer.error_code == ErrorCode::kOutOfOrderSequenceNumber)
      wrong = check_out_of_order(call, *log, *sent);
    if (answer.error_code == ErrorCode::kNone &&
        (call.request.acks == -1 || sent->is_transactional()) &&
        !is_excused_loss(evidence, *log, *sent, answer.base_offset))
      wrong = check_acknowledged(call, *log, *sent, answer);
    if (wrong) return wrong;
  }
  return std::nullopt;
}

Verdict check_deletion(const Evidence& evidence, const Call<protocol::DeleteRecordsRequest>& call) {
  const auto asked = items_of(call.request.topics);
  const auto answers = items_of(call.response->topics);
  if (Verdict wrong = check_places(evidence, call, "DeleteRecords", asked, answers)) return wrong;
  for (const auto& item : answers) {
    const auto* question = counterpart(asked, item);
    const Ledger* log = item.log(evidence);
    if (question == nullptr || log == nullptr) continue;
    // What any replica had applied counts, because the broker may have been deposed.
    const Offset end = log->end_at(log->index_by(call.sent));
    const Offset wanted = question->offset == kNoOffset ? end : question->offset;
    if (item.fields->error_code == ErrorCode::kOffsetOutOfRange && wanted >= Offset(0) &&
        wanted <= end)
      return refuted(Rule::kWronglyRefused, call,
                     fmt::format("finds a deletion below offset {} out of range", wanted.value),
                     *log, fmt::format("ended at {}", end.value));
    if (item.fields->error_code != ErrorCode::kNone) continue;
    const Window window = call.window(*log);
    const Offset low = item.fields->low_watermark;
    if (wanted <= low && low <= log->start_at(window.last).most) continue;
    return refuted(Rule::kFalseAck, call,
                   fmt::format("acknowledges a deletion below offset {} with the log start {}",
                               wanted.value, low.value),
                   *log, fmt::format("starts at {}", log->start_at(window.last).most.value))
        .about(offsets_in(*log, wanted, low));
  }
  return std::nullopt;
}

std::string text_of_producer(ProducerId id, int32_t epoch, int32_t sequence, Offset open) {
  return fmt::format("[producer {}, epoch {}, sequence {}, open from {}]", id.value, epoch,
                     sequence, open.value);
}

// A producer that a replica may have forgotten in part is compared by its epoch and sequence, once
// it has written again. Returns what the replica has told, and what the log has.
std::pair<std::string, std::string> texts_of_producers(const auto& told, const Ledger& log,
                                                       LogIndex index) {
  const auto producers = log.producers_at(index);
  std::pair<std::string, std::string> texts;
  for (const auto& one : told) {
    const auto known = producers.find(one.producer_id);
    const bool is_whole = known == producers.end() || known->second.forgotten == LogIndex{};
    if (is_whole || !known->second.is_unknown)
      texts.first += text_of_producer(one.producer_id, one.producer_epoch, one.last_sequence,
                                      is_whole ? one.current_txn_start_offset : known->second.open);
  }
  for (const auto& [id, one] : producers)
    if (!one.is_unknown)
      texts.second += text_of_producer(id, one.epoch.value, one.last.value, one.open);
  return texts;
}

Verdict check_description(const Evidence& evidence,
                          const Call<protocol::DescribeProducersRequest>& call) {
  const auto answers = items_of(call.response->topics);
  if (Verdict wrong =
          check_places(evidence, call, "DescribeProducers", items_of(call.request.topics), answers))
    return wrong;
  for (const auto& item : answers) {
    const Ledger* log = item.log(evidence);
    if (log == nullptr || item.fields->error_code != ErrorCode::kNone) continue;
    const Window window = call.window(*log);
    bool fits = !window.steady;
    std::pair<std::string, std::string> texts;
    for (LogIndex index = window.last; !fits && index >= window.first; index = index - 1) {
      texts = texts_of_producers(item.fields->active_producers, *log, index);
      fits = texts.first == texts.second;
    }
    if (!fits)
      return refuted(Rule::kFalseDescription, call, "describes the producers " + texts.first, *log,
                     "has " + texts.second)
          .about(subject::entries(log->name(), window.first.value, window.last.value));
  }
  return std::nullopt;
}

}  // namespace

Verdict check_writes(const Evidence& evidence) {
  for (const auto& call : evidence.answered<protocol::ProduceRequest>())
    if (Verdict wrong = check_produce(evidence, call)) return wrong;
  for (const auto& call : evidence.answered<protocol::DeleteRecordsRequest>())
    if (Verdict wrong = check_deletion(evidence, call)) return wrong;
  for (const auto& call : evidence.answered<protocol::DescribeProducersRequest>())
    if (Verdict wrong = check_description(evidence, call)) return wrong;
  return std::nullopt;
}

}  // namespace taffrail::sim
