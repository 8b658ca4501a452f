// One queue without a broker: a log of real batches in memory, a leader's decider, and the table
// that its entries make once the test commits them.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "queue/decider.h"
#include "record/builder.h"
#include "record/control.h"
#include "record/recompress.h"

namespace taffrail::queue::test {

using enum AcknowledgeType;

struct Sent {
  std::optional<std::string> key = {};
  std::vector<std::pair<std::string, std::string>> headers = {};
  std::string value = "v";
};

inline Slice batch_of(const std::vector<Sent>& records, int64_t time_ms,
                      BatchOptions options = {}) {
  BatchBuilder builder(options);
  for (const Sent& sent : records) {
    std::vector<RecordHeader> headers;
    for (const auto& [name, value] : sent.headers)
      headers.push_back({as_bytes(name), as_bytes(value)});
    builder.add(time_ms, sent.key ? std::optional(as_bytes(*sent.key)) : std::nullopt,
                as_bytes(sent.value), headers);
  }
  return builder.finish();
}

inline Slice bytes_of(const Change& change) {
  ByteWriter out;
  change.encode(out);
  return Slice(out.view());
}

struct Delivery {
  std::vector<Acquired> acquired;
  std::vector<Slice> batches;
  bool is_last_attempt = false;

  std::vector<int64_t> offsets() const {
    std::vector<int64_t> all;
    for (const Acquired& range : acquired)
      for (Offset at = range.span.first; at < range.span.end; ++at) all.push_back(at.value);
    return all;
  }
  /// "0..4 5x2": the delivery count follows an x unless it is 1.
  std::string text() const {
    std::string out;
    for (const auto& [span, deliveries] : acquired) {
      out += (out.empty() ? "" : " ") + std::to_string(span.first.value);
      if (span.size() > 1) out += ".." + std::to_string(span.end.value - 1);
      if (deliveries != 1) out += "x" + std::to_string(deliveries);
    }
    return out;
  }
};

class QueueWorld {
 public:
  explicit QueueWorld(Config c = {}, bool headers = false)
      : config(std::move(c)), obeys_headers(headers) {
    table.apply({.kind = Change::Kind::kOpen, .group = "g", .serial = 1});
    fail_over();
  }

  // --- The log. ---

  void store(const Slice& batch, bool aborted = false) {
    set_base_offset(batch.mutable_view(), at.high_watermark);
    at.last_stable = at.high_watermark = BatchView::parse(batch)->next_offset();
    log.push_back({batch, at.high_watermark, aborted});
  }
  void produce(const std::vector<Sent>& records, BatchOptions options = {}) {
    store(batch_of(records, at.wall.ms, options));
  }
  void produce_many(size_t count) { produce(std::vector<Sent>(count)); }
  void produce_keys(std::string_view letters) {
    std::vector<Sent> records;
    for (const char letter : letters) records.push_back({std::string(1, letter)});
    produce(records);
  }
  void marker() { store(make_end_marker({ProducerId(1), ProducerEpoch(0), true}, at.wall.ms)); }
  /// Removes one record as a pass does, which keeps the last batch even if it is empty.
  void compact(int64_t offset) {
    const auto it = batch_at(Offset(offset));
    const BatchView old = *BatchView::parse(it->bytes);
    Slice kept = *filter_records(it->bytes, [&](auto& r) { return r.offset.value != offset; });
    if (kept.empty() && it + 1 != log.end()) return void(log.erase(it));
    it->bytes = !kept.empty() ? kept
                              : BatchBuilder({.base_offset = old.base_offset(),
                                              .last_offset_delta = old.last_offset_delta()})
                                    .finish();
  }
  void delete_below(int64_t offset) {
    at.log_start = std::max(at.log_start, Offset(offset));
    decider->advance(at);
    settle();
  }

  // --- Members. Their decisions are committed at once, unless `commits_at_once` is false. ---

  Delivery fetch(std::string_view member, const FetchLimits& limits) {
    Selection selection{limits, member_of(member)};
    std::vector<Slice> batches;
    decider->advance(at);
    while (const std::optional<Span> wanted = decider->wanted(selection, at)) {
      const Stored& stored = *batch_at(wanted->first);
      const BatchView batch = *BatchView::parse(stored.bytes);
      Inspection how = decider->inspection_of(batch, wanted->first);
      how.aborted = stored.aborted && config.read_committed;
      ++reads;
      unpacked += must_unpack(batch, *decider->rules(), how);
      if (decider->offer(selection, *inspect(batch, decider->rules(), how), at))
        batches.push_back(stored.bytes);
    }
    Delivery delivery{decider->lock(selection, at), {}, selection.is_last_attempt};
    for (const Slice& batch : batches)
      delivery.batches.push_back(part_to_deliver(batch, delivery.acquired));
    settle();
    return delivery;
  }
  Delivery fetch(std::string_view member, int64_t records) {
    return fetch(member, {.records = records, .is_exact = true, .bytes = 50_MiB});
  }
  std::string take(std::string_view member, int64_t records = 500) {
    return fetch(member, records).text();
  }
  /// "ok", "invalid" or "not held".
  std::string acknowledge(std::string_view member, const std::vector<Acknowledgement>& all,
                          bool may_renew = true) {
    const auto done = decider->acknowledge(member_of(member), all, may_renew, at);
    settle();
    return done ? "ok" : done.error().kind == Refusal::Kind::kInvalid ? "invalid" : "not held";
  }
  std::string acknowledge(std::string_view member, int64_t first, int64_t last,
                          AcknowledgeType type) {
    return acknowledge(member, {{Offset(first), Offset(last), {static_cast<int8_t>(type)}}});
  }
  void end_session(std::string_view member, SessionEnd how) {
    decider->end_session(member_of(member), how, at);
    settle();
  }

  // --- The leader. ---

  /// Returns the round that covers all decisions so far.
  uint64_t append() {
    if (decider->has_update()) uncommitted.push_back(bytes_of(decider->take_update(++appended)));
    return appended;
  }
  void commit(size_t entries = SIZE_MAX) {
    for (; entries > 0 && !uncommitted.empty(); --entries, uncommitted.pop_front()) {
      entry_bytes += uncommitted.front().size();
      table.apply(Change::decode(uncommitted.front()).value());
      history.push_back(uncommitted.front());
      decider->on_committed(++committed, at.now);
    }
    if (uncommitted.empty() && !decider->has_update()) {
      EXPECT_TRUE(queue() == decider->queue()) << "the entries must rebuild the leader's queue";
    }
  }
  void settle() {
    append();
    if (commits_at_once) commit();
  }
  /// A replica that has the committed entries, from a snapshot, takes over.
  void fail_over() {
    uncommitted.clear();
    committed = appended;
    table = Table::decode(table.encode()).value();
    const Queue before = queue();
    table.apply(Change::decode(bytes_of(restatement_of("g", before, before.configs))).value());
    EXPECT_TRUE(queue() == before);
    decider.emplace("g", queue(), config, obeys_headers, at);
    settle();
  }
  void reconfigure() {
    decider->reconfigure(config, obeys_headers, at);
    settle();
  }
  /// Time passes, and the decider is called only when it asks for that.
  void pass(Duration duration) {
    for (const Instant end = at.now + duration; at.now < end;) {
      const Instant due = decider->next_event(at);
      const Instant next = std::min(end, std::max(due, at.now + 1_ms));
      at.wall.ms += (next - at.now).ms();
      at.now = next;
      if (due <= next) decider->advance(at);
      settle();
    }
  }

  // --- Parked records. A scan of the log stands in for the index. ---

  BatchFacts facts_at(Offset offset, const std::shared_ptr<const Rules>& rules) {
    const Stored& stored = *batch_at(offset);
    return *inspect(*BatchView::parse(stored.bytes), rules,
                    {offset, stored.aborted && rules->read_committed});
  }
  Run run_at(Offset offset) { return facts_at(offset, decider->rules()).run_at(offset); }
  void end_search(const Search& search) {
    std::map<Place, Run> index;
    for (Offset offset = search.offsets.first; offset < search.offsets.end;)
      for (const BatchFacts facts = facts_at(offset, search.rules);
           offset < facts.span().within(search.offsets).end; ++offset) {
        const Run run = facts.run_at(offset);
        index[{search.by == ParkedBy::kKey ? run.key : static_cast<uint64_t>(run.deliver_at_ms),
               offset}] = run;
      }
    for (const Places& range : search.ranges) {
      FoundPlaces found;
      std::vector<Run> runs;
      auto it = index.lower_bound(range.first);
      for (; it != index.end() && it->first < range.end && runs.size() < search.most; ++it) {
        found.places.push_back(it->first);
        runs.push_back(it->second);
      }
      if (it != index.end()) found.rest = it->first;
      decider->admit_found(search, range, found, runs, at);
    }
    settle();
  }
  void admit_parked() {
    while (decider->wants_search(at)) end_search(decider->begin_search(at));
    while (const std::optional<Span> wanted = decider->wanted_for_oldest())
      decider->offer_for_oldest(facts_at(wanted->first, decider->rules()));
    settle();
  }
  bool cancel(int64_t offset) {
    const bool cancelled = decider->cancel(run_at(Offset(offset)), at).has_value();
    settle();
    return cancelled;
  }

  const Queue& queue() const { return *table.find("g"); }
  int64_t lag() const {
    return at.high_watermark - queue().next + queue().waiting.offsets() + queue().locked.offsets() +
           queue().dying.offsets() + queue().parking.rule.records;
  }
  uint64_t finished(Reason reason) const { return decider->counters().finished_as(reason); }
  Stall stall() const { return decider->stall(at); }
  bool has_work() const { return decider->has_work(at); }
  bool has_work(std::string_view member) const { return decider->has_work(at, member_of(member)); }

  struct Stored {
    Slice bytes;
    Offset end;
    bool aborted = false;
  };
  std::vector<Stored>::iterator batch_at(Offset offset) {
    return std::ranges::upper_bound(log, offset, {}, &Stored::end);
  }

  Config config;
  bool obeys_headers;
  Conditions at{Instant{1'000'000'000}, WallTime{1'700'000'000'000}, {}, {}, {}};
  std::vector<Stored> log;
  Table table;
  std::optional<Decider> decider;
  bool commits_at_once = true;
  std::deque<Slice> uncommitted;
  std::vector<Slice> history;  ///< All committed updates.
  uint64_t appended = 0;
  uint64_t committed = 0;
  uint64_t reads = 0;
  uint64_t unpacked = 0;
  uint64_t entry_bytes = 0;
};

}  // namespace taffrail::queue::test
