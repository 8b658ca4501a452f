// Which records a queue parks, and how they come back. A queue with order per key parks by key, and
// any other by time. If its configs stop fitting its rule, it admits all parked records by offset
// before it looks at a new one, which is called unparking.
#include <fmt/core.h>

#include <utility>

#include "queue/decider.h"

namespace taffrail::queue {
namespace {

constexpr int64_t kSearchRecordsMax = 512;
constexpr size_t kSearchKeysMax = 64;

Place place_in_time(const Run& run, Offset offset) {
  return {static_cast<uint64_t>(run.deliver_at_ms), offset};
}

}  // namespace

// --- The rule. ---

bool Decider::is_unparking() const {
  if (queue_.parking.rule.by == ParkedBy::kKey) return !config_.orders_by_key;
  return queue_.parking.is_on() && (config_.orders_by_key || !rules_->obeys_headers);
}

// The records beyond examined_ cannot be delivered, so a wait for their places would never end.
int64_t Decider::unparking_space() const {
  return config_.waiting_max - static_cast<int64_t>(ready_.ranges() + backoffs_.size() +
                                                    delivery_times_.size() + queue_.dying.ranges());
}

Offset Decider::next_to_examine(Offset from) const {
  return is_unparking() ? queue_.first_unfinished(from) : queue_.first_listed(from);
}

Span Decider::parked_part(const Run& run) const {
  if (!run.can_park) return {};
  return run.span.within({queue_.parking.parked_from(run.deliver_at_ms, run.key), queue_.next});
}

void Decider::set_row(uint64_t key, Offset from) {
  parking_update_.keys[key] = from;
  if (from < kOffsetLimit) return void(queue_.parking.keys[key] = from);
  queue_.parking.keys.erase(key);
  free_keys_.erase(key);
  keys_meanwhile_.erase(key);
  if (awaited_key_ == key) awaited_key_ = 0;
}

void Decider::raise_parked_from(Offset from) {
  Parking& parking = queue_.parking;
  if (!parking.is_on()) return;
  parking.rule.from = std::max(parking.rule.from, from);
  parking.rule.records = std::min(parking.rule.records, queue_.next - parking.rule.from);
  if (parking.rule.from < queue_.next &&
      (parking.rule.by == ParkedBy::kTime || !parking.keys.empty()))
    return;
  while (!parking.keys.empty()) set_row(parking.keys.begin()->first, kOffsetLimit);
  parking.rule = {};
}

// Records that are admitted early must not fill the queue.
uint64_t Decider::admission_time(const Conditions& at, Duration lead) const {
  const bool leads = std::ssize(delivery_times_) < waiting_limit(at) / 4;
  return static_cast<uint64_t>(std::max<int64_t>(at.wall.ms, 0) + (leads ? lead.ms() : 0));
}

// --- Parking. `run` begins at the queue's `next`. ---

// The horizon passes a record that is due soon and before all parked ones, which saves a search.
bool Decider::should_park(const Run& run, const Conditions& at) {
  Parking& parking = queue_.parking;
  if (!run.can_park || !(at.may_park || parking.is_on())) return false;
  if (config_.orders_by_key)
    return parking.keys.contains(run.key) ||
           (space(at) * 2 <= waiting_limit(at) && keys_.has(run.key));
  if (!parking.is_on())
    return rules_->obeys_headers && run.deliver_at_ms > std::max<int64_t>(at.wall.ms, 0) &&
           std::ssize(delivery_times_) >= std::min(waiting_limit(at), kOwnRanges) / 2;
  if (parking.parked_from(run.deliver_at_ms, 0) == kOffsetLimit) return false;
  const Place end = place_in_time(run, run.span.end);
  if (end > earliest_parked_ || end.value > admission_time(at, kAdmissionLead)) return true;
  parking.rule.horizon = std::max(parking.rule.horizon, end);
  return false;
}

void Decider::park(const Run& run, const Conditions& at) {
  Parking& parking = queue_.parking;
  const Offset first = run.span.first;
  if (config_.orders_by_key) {
    if (!parking.is_on()) parking.rule = {ParkedBy::kKey, first};
    // The update restates the row, which a table that was rewound may lack.
    set_row(run.key, parking.keys.try_emplace(run.key, first).first->second);
    keys_meanwhile_.try_emplace(run.key, first);
  } else {
    const Place place = place_in_time(run, first);
    if (!parking.is_on()) {
      parking.rule = {ParkedBy::kTime, first, {admission_time(at, {}) + 1}};
      earliest_parked_ = oldest_parked_ = place;
    }
    earliest_parked_ = std::min(earliest_parked_, place);
    parked_meanwhile_ = std::min(parked_meanwhile_, place);
  }
  parking.rule.records += run.span.size();
  turns_owed_ -= run.span.size();
  examined_ = queue_.next = run.span.end;
}

// --- Admitting. ---

// Either all of `span` is cancelled, or none of it. The caller moves the rule past it. After an
// unclean election, a parked record may also be listed already.
void Decider::unpark(Span span, const Run& run, const Conditions& at) {
  if (span.empty()) return;
  if (queue_.parking.cancelled.contains(span.first))
    return record(span, Status::finished(Reason::kCancelled));
  if (run.skip != Reason::kNone) return;
  queue_.parking.rule.records -= std::min(queue_.parking.rule.records, span.size());
  while (!span.empty()) {
    const Offset listed = std::min(queue_.first_listed(span.first), span.end);
    if (span.first < listed) make_waiting({span.first, listed}, run, at);
    span.first = listed + 1;
  }
}

// A parked key has its place in the queue, so its next record needs no space.
bool Decider::wants_search(const Conditions& at) const {
  if (!queue_.parking.is_on() || is_unparking() || !rules_->filter_error.empty()) return false;
  if (config_.orders_by_key) return !free_keys_.empty() && examined_ >= queue_.next;
  return earliest_parked_.value <= admission_time(at, kAdmissionLead / 2) && space(at) > 0 &&
         (turns_owed_ <= 0 || (ready_.empty() && !may_examine(at)));
}

Search Decider::begin_search(const Conditions& at) {
  const Parking& parking = queue_.parking;
  Search search{rules_, parking.rule.by, {parking.rule.from, queue_.next}};
  parked_meanwhile_ = kLastPlace;
  keys_meanwhile_.clear();
  if (search.by == ParkedBy::kTime)
    search.ranges.push_back({parking.rule.horizon, {admission_time(at, kAdmissionLead) + 1}});
  // The keys that have waited longest go first.
  std::erase_if(free_keys_, [this](uint64_t key) { return keys_.has(key); });
  for (const uint64_t key : free_keys_)
    search.ranges.push_back({{key, parking.keys.at(key)}, {key, kOffsetLimit}});
  std::ranges::stable_sort(search.ranges, {},
                           [](const Places& range) { return range.first.offset; });
  search.ranges.resize(std::min(search.ranges.size(), kSearchKeysMax));
  const int64_t sharers = std::max<int64_t>(std::ssize(parking.keys), 1);
  search.most = static_cast<size_t>(
      std::max<int64_t>(std::min(space(at) / 2, kSearchRecordsMax) / sharers, 1));
  return search;
}

// I-Q10: the index knows nothing of what was parked during the search, so the rule stops before
// that.
void Decider::admit_found(const Search& search, const Places& range, const FoundPlaces& found,
                          std::span<const Run> runs, const Conditions& at) {
  follow_log_start(at);
  Parking& parking = queue_.parking;
  if (search.rules != rules_ || parking.rule.by != search.by) return;
  const Span parked{parking.rule.from, queue_.next};
  if (search.by == ParkedBy::kTime) {
    earliest_parked_ = std::min(found.rest, parked_meanwhile_);
    // The horizon does not pass a record that compaction has removed before it was indexed.
    if (oldest_parked_ < earliest_parked_) oldest_parked_ = kLastPlace;
    for (size_t i = 0; i < runs.size() && found.places[i] < earliest_parked_; ++i) {
      const Place place = found.places[i];
      if (place < parking.rule.horizon) continue;
      unpark(runs[i].span.within(parked), runs[i], at);
      parking.rule.horizon = {place.value, place.offset + 1};
    }
    // Due records and new ones get equally many turns.
    turns_owed_ = 2 * std::ssize(runs);
    if (earliest_parked_ == kLastPlace) raise_parked_from(queue_.next);
    return;
  }
  const uint64_t key = range.first.value;
  // A trim may have ended the row, and a later record may have begun another.
  const auto row = parking.keys.find(key);
  if (row == parking.keys.end() || row->second != range.first.offset) return;
  for (const Run& run : runs) unpark(run.span.within(parked), run, at);
  const auto meanwhile = keys_meanwhile_.find(key);
  set_row(key, found.rest < range.end               ? found.rest.offset
               : meanwhile != keys_meanwhile_.end() ? meanwhile->second
                                                    : kOffsetLimit);
  if (keys_.has(key)) free_keys_.erase(key);
  if (range.first != search.ranges.back().first) return;
  Offset oldest = kOffsetLimit;
  for (const auto& [other, from] : parking.keys) oldest = std::min(oldest, from);
  raise_parked_from(oldest);
}

// --- The oldest parked record, which holds retention back. ---

std::optional<Span> Decider::wanted_for_oldest() const {
  const ParkingRule& rule = queue_.parking.rule;
  if (rule.by != ParkedBy::kTime || is_unparking()) return std::nullopt;
  const bool is_known = oldest_parked_.offset == rule.from && oldest_parked_ >= rule.horizon &&
                        !queue_.parking.cancelled.contains(rule.from);
  return is_known ? std::nullopt : std::optional(Span{rule.from, queue_.next});
}

void Decider::offer_for_oldest(const BatchFacts& facts) {
  if (facts.rules != rules_ || !wanted_for_oldest()) return;
  for (const Run& run : facts.runs) {
    Span parked = run.skip == Reason::kNone ? parked_part(run) : Span{};
    if (const auto cancelled = queue_.parking.cancelled.first_in(parked);
        cancelled && cancelled->span.first == parked.first)
      parked.first = cancelled->span.end;
    if (parked.empty()) continue;
    oldest_parked_ = place_in_time(run, parked.first);
    return raise_parked_from(parked.first);
  }
  raise_parked_from(facts.span().end);
}

// --- For operators. ---

RangeSet Decider::pending_in(const Run& run) const {
  RangeSet pending;
  if (run.skip != Reason::kNone) return pending;
  pending.assign(parked_part(run));
  pending.assign(run.span.within({queue_.next, kOffsetLimit}));
  queue_.waiting.for_each(run.span, [&](Span span, const Status&) { pending.assign(span); });
  const auto leave_out = [&](Span span, const auto&) { pending.erase(span); };
  queue_.locked.for_each(run.span, leave_out);
  queue_.dying.for_each(run.span, leave_out);
  queue_.parking.cancelled.for_each(run.span, leave_out);
  return pending;
}

std::expected<void, Refusal> Decider::cancel(const Run& run, const Conditions& at) {
  const Offset offset = run.span.first;
  const auto refuse = [&](Refusal::Kind kind, std::string_view why) {
    return std::unexpected(
        Refusal{kind, fmt::format("offset {} cannot be cancelled: {}", offset.value, why)});
  };
  advance(at);
  if (!at.may_park) return refuse(Refusal::Kind::kInvalid, "that needs taffrail.version 5");
  // The queue would learn only at its time that compaction has removed the record.
  if (run.skip != Reason::kNone) {
    finish_waiting(run.span, run.skip);
    if (oldest_parked_.offset == offset) oldest_parked_ = kLastPlace;
    follow_log_start(at);
  }
  if (pending_in(run).empty())
    return refuse(Refusal::Kind::kNotHeld, queue_.locked.contains(offset)
                                               ? "a worker holds it"
                                               : "it is finished or cancelled already");
  if (queue_.waiting.contains(offset)) {
    finish(run.span, Reason::kCancelled);
    follow_log_start(at);
    return {};
  }
  Parking& parking = queue_.parking;
  if (parking.cancelled.ranges() >= (at.has_memory ? kCancelledRangesMax : size_t{kOwnRanges}))
    return refuse(
        Refusal::Kind::kInvalid,
        at.has_memory
            ? fmt::format("the partition has {} cancelled records whose time has not come",
                          kCancelledRangesMax)
            : "the queues have used up share.memory_bytes");
  parking.cancelled.assign(run.span);
  parking_update_.cancelled.assign(run.span);
  if (offset < queue_.next && parking.rule.records > 0) --parking.rule.records;
  ++counters_.finished[static_cast<size_t>(Reason::kCancelled)];
  return {};
}

}  // namespace taffrail::queue
