#include "queue/batches.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>

#include "base/check.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "queue/headers.h"
#include "record/recompress.h"

namespace taffrail::queue {
namespace {

void add_run(std::vector<Run>& runs, const Run& run) {
  if (run.span.empty()) return;
  Run joined = run;
  if (!runs.empty()) joined.span = runs.back().span;
  if (!runs.empty() && joined == runs.back())
    runs.back().span.end = run.span.end;
  else
    runs.push_back(run);
}

int64_t delivery_time(const RecordView& record) {
  const std::optional<RecordHeader> header = last_header(record, kDeliverAtHeader);
  if (!header) return 0;
  const std::string_view text = trimmed(as_text(header->value.value_or(ByteView())));
  // Python and JavaScript easily give a number a fraction.
  const size_t point = std::min(text.find('.'), text.size());
  const std::string_view fraction = text.substr(std::min(point + 1, text.size()));
  int64_t time_ms = std::ranges::all_of(fraction, is_digit)
                        ? parse_number(text.substr(0, point)).value_or(-1)
                        : -1;
  if (time_ms < 0)
    if (const std::optional<DateTime> date = parse_date_time(text)) time_ms = date->wall().ms;
  return time_ms >= 0 ? time_ms : Run::kMalformedTime;
}

bool is_for_another_group(const RecordView& record, ProducerId producer, std::string_view group) {
  const std::optional<RecordHeader> only = last_header(record, kGroupHeader);
  if (!only || !only->value || as_text(*only->value) == group) return false;
  const std::optional<RecordHeader> redrive = last_header(record, kRedriveHeader);
  return !redrive || as_text(redrive->value.value_or(ByteView())) == std::to_string(producer.value);
}

Run examine_record(const RecordView& record, ProducerId producer, const Rules& rules,
                   int64_t& work) {
  Run run{{record.offset, record.offset + 1}};
  // Two keys with one hash only wait for each other.
  if (rules.needs_keys() && record.key)
    run.key = std::max<uint64_t>(XXH3_64bits(record.key->data(), record.key->size()), 1);
  if (rules.obeys_headers && is_for_another_group(record, producer, rules.group))
    run.skip = Reason::kOtherGroup;
  if (run.skip == Reason::kNone && rules.filter && !rules.filter->passes(record, work))
    run.skip = Reason::kFiltered;
  if (rules.needs_times()) run.deliver_at_ms = delivery_time(record);
  return run;
}

Result<std::vector<Run>> runs_of_records(const BatchView& batch, const Rules& rules,
                                         const Inspection& how, const CodecLimits& limits) {
  std::vector<Run> runs;
  Offset reached = how.from;
  int64_t work = 0;
  RecordWalk records = TRY(RecordWalk::open(batch, limits));
  while (const std::optional<RecordView> record = TRY(records.next())) {
    if (record->offset < reached) continue;
    if (runs.size() >= BatchFacts::kRunsMax) return runs;
    add_run(runs, {{reached, record->offset}, Reason::kCompacted});
    reached = record->offset + 1;
    add_run(runs, how.examines ? examine_record(*record, batch.producer_id(), rules, work)
                               : Run{{record->offset, reached}});
    if (work < Regex::kWorkPerTurn) continue;
    work = 0;
    if (limits.keep_going && !limits.keep_going()) return fail(Errc::kCancelled);
  }
  add_run(runs, {{reached, batch.next_offset()}, Reason::kCompacted});
  return runs;
}

Reason skip_of_all(const BatchView& batch, const Inspection& how) {
  if (batch.is_control()) return Reason::kMarker;
  if (batch.record_count() == 0) return Reason::kCompacted;
  return how.aborted ? Reason::kAborted : Reason::kNone;
}

}  // namespace

Run BatchFacts::run_at(Offset offset) const {
  Run run =
      *std::ranges::upper_bound(runs, offset, {}, [](const Run& one) { return one.span.end; });
  run.span = {offset, offset + 1};
  return run;
}

bool must_unpack(const BatchView& batch, const Rules& rules, const Inspection& how) {
  if (skip_of_all(batch, how) != Reason::kNone) return false;
  const bool has_gaps = batch.record_count() <= batch.last_offset_delta();
  return has_gaps || (how.examines && rules.need_records());
}

Result<BatchFacts> inspect(const BatchView& batch, std::shared_ptr<const Rules> rules,
                           const Inspection& how, const CodecLimits& limits) {
  CHECK(how.from < batch.next_offset(), "the batch ends after the offset that it was read for");
  BatchFacts facts{
      std::move(rules), batch.base_offset(), batch.size_bytes(), batch.max_timestamp(), {}};
  if (must_unpack(batch, *facts.rules, how)) {
    Result<std::vector<Run>> runs = runs_of_records(batch, *facts.rules, how, limits);
    if (!runs && runs.error().code == Errc::kCancelled) return std::unexpected(runs.error());
    if (!runs && runs.error().code == Errc::kTooLarge && facts.rules->orders_by_key)
      return std::unexpected(runs.error());
    facts.is_too_large = !runs && runs.error().code == Errc::kTooLarge;
    if (runs) {
      facts.runs = *std::move(runs);
      return facts;
    }
  }
  const Offset first = std::max(how.from, batch.base_offset());
  add_run(facts.runs, {{how.from, first}, Reason::kCompacted});
  add_run(facts.runs, {{first, batch.next_offset()}, skip_of_all(batch, how)});
  return facts;
}

Slice part_to_deliver(const Slice& bytes, std::span<const Acquired> acquired) {
  constexpr size_t kWorthCutting = 1_KiB;
  const Result<BatchView> batch = BatchView::parse(bytes);
  CHECK(batch.has_value(), "a batch that was inspected parses");
  const Span all{batch->base_offset(), batch->next_offset()};
  auto range = std::ranges::upper_bound(acquired, all.first, {},
                                        [](const Acquired& one) { return one.span.end; });
  int64_t wanted = 0;
  Offset end;
  for (auto it = range; it != acquired.end() && it->span.first < all.end; ++it) {
    wanted += it->span.within(all).size();
    end = it->span.end;
  }
  if (wanted == 0) return {};
  if (batch->codec() != Codec::kNone || bytes.size() < kWorthCutting ||
      wanted * 2 > batch->record_count())
    return bytes;
  const Result<Slice> part = cut_records(*batch, end, [&](Offset offset) {
    while (range->span.end <= offset) ++range;
    return range->span.first <= offset;
  });
  return part && !part->empty() ? *part : bytes;
}

}  // namespace taffrail::queue
