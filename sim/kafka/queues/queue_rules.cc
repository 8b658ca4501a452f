#include "sim/kafka/queues/queue_rules.h"

#include <algorithm>
#include <functional>

#include "sim/kafka/audit/evidence.h"

namespace taffrail::sim {
namespace {

class QueueJudge {
 public:
  explicit QueueJudge(const QueueHistory& history)
      : h_(history), config_(history.config), configs_(history.configs) {
    if (configs_.empty()) configs_.push_back({config_, {}, {}});
  }

  std::vector<Violation> all() && {
    for (const auto& [at, story] : h_.stories) {
      for (const Delivery& delivery : story.deliveries) check_delivery(at, delivery);
      for (const Ack& ack : story.acks) check_renewal(at, ack);
    }
    check_sizes();
    for (const Period& period : periods()) {
      period_ = period;
      for (const auto& [at, story] : h_.stories) check_story(at, story);
      check_keys();
      if (period.until == Instant::never()) check_end();
    }
    if (std::ranges::all_of(h_.resets, is_refused)) check_dead_letters();
    return std::move(found_);
  }

 private:
  using Ack = QueueHistory::Ack;
  using Call = QueueHistory::Call;
  using Delivery = QueueHistory::Delivery;
  using Outcome = QueueHistory::Outcome;
  using Story = QueueHistory::Story;
  using Type = protocol::AcknowledgeType;

  struct Period {
    const QueueHistory::Reset* reset = nullptr;  ///< Null for the first period.
    Instant until = Instant::never();
  };

  /// The time in which a partition's leaders may have made a decision.
  struct During {
    int32_t partition = 0;
    Instant from = {};
    Instant to = Instant::never();

    bool has(const auto& setting) const {
      const auto until = setting.until.find(partition);
      return setting.since <= to && (until == setting.until.end() || until->second >= from);
    }
  };

  static During during(const QueuePlace& at, const Call& c) {
    return {at.partition, c.sent, c.answered};
  }
  /// Whether `holds` is true of each config that may have acted.
  bool always(const During& when, const auto& holds) const {
    return std::ranges::all_of(configs_, [&](const auto& setting) {
      return !when.has(setting) || std::invoke(holds, setting.value);
    });
  }
  bool headers_may_be(bool obeyed, const During& when) const {
    return std::ranges::any_of(h_.obeys_headers, [&](const auto& setting) {
      return when.has(setting) && setting.value == obeyed;
    });
  }
  Duration least_backoff(const During& when, const Ack& ack, int32_t failures) const;
  static bool is_refused(const QueueHistory::Reset& r) { return r.outcome == Outcome::kRefused; }
  std::vector<Period> periods() const;
  const Call& call(const auto& event) const { return h_.calls[event.call]; }
  bool is_within(const Call& c) const {
    return (period_.reset == nullptr || c.sent >= period_.reset->answered) &&
           c.answered < period_.until;
  }
  bool may_have_acted(const Call& c, Instant by) const {
    return c.sent <= by && (period_.reset == nullptr || c.answered >= period_.reset->sent);
  }
  const Story& story_of(const QueuePlace& at) const {
    const auto story = h_.stories.find(at);
    return story == h_.stories.end() ? no_story_ : story->second;
  }
  bool is_deliverable(const QueuePlace& at, const QueueRecord& record) const;
  std::optional<Offset> start_of(int32_t partition) const;
  bool may_have_sent(const QueuePlace& at, Type type, Instant by) const;
  bool may_be_given_up(const QueuePlace& at, Instant by) const;
  bool may_be_gone(const QueuePlace& at, const QueueRecord& record, Instant by) const;
  bool may_be_unlocked(const Story& story, const Delivery& held, Instant by) const;
  bool lasts(const Delivery& held, const Delivery& next) const;

  void check_delivery(const QueuePlace& at, const Delivery& delivery);
  void check_renewal(const QueuePlace& at, const Ack& ack);
  void check_sizes();
  void check_story(const QueuePlace& at, const Story& story);
  void check_after_acks(const QueuePlace& at, const Story& story, const Delivery& delivery);
  void check_pair(const QueuePlace& at, const Story& story, const Delivery& a, const Delivery& b);
  void check_keys();
  void check_key_order(const QueuePlace& older, const QueuePlace& at, const Delivery& delivery);
  void check_end();
  void check_dead_letters();

  std::string partition_name(const QueuePlace& at) const {
    return fmt::format("{}-{}", h_.topic, at.partition);
  }
  /// `what` has the record as its subject. Returns null if the invariant was reported before.
  Violation* report(std::string_view invariant, const QueuePlace& at, std::string_view what);
  void add_fact(Violation* to, const QueuePlace& at, const Delivery& delivery) const;
  void add_fact(Violation* to, const QueuePlace& at, const Ack& ack) const;

  const QueueHistory& h_;
  const queue::Config& config_;  ///< It is read only for the configs that no run changes.
  std::vector<QueueSetting<queue::Config>> configs_;
  const Story no_story_;
  std::map<size_t, int32_t> acquired_;  ///< The number of records in each response.
  Period period_;
  std::vector<Violation> found_;
};

constexpr std::string_view kAllFinish = "I-Q1 all finish";
constexpr std::string_view kAcceptanceIsFinal = "I-Q2 acceptance is final";
constexpr std::string_view kOneHolder = "I-Q3 one holder";
constexpr std::string_view kNothingTooSoon = "I-Q4 nothing too soon";
constexpr std::string_view kDeadLetters = "I-Q5 dead letters";
constexpr std::string_view kKeyOrder = "I-Q6 order per key";

// A confirmed reset supersedes an earlier one that was answered with an error, because the
// coordinator's log has them in that order.
std::vector<QueueJudge::Period> QueueJudge::periods() const {
  std::vector<Period> all{{}};
  for (const QueueHistory::Reset& reset : h_.resets) {
    if (is_refused(reset)) continue;
    all.back().until = std::min(all.back().until, reset.sent);
    if (reset.answered == Instant::never()) break;
    if (reset.outcome == Outcome::kConfirmed) all.push_back({&reset});
  }
  return all;
}

// A change of the configs, like a new leader, computes the end of a back-off from a wall time.
Duration QueueJudge::least_backoff(const During& when, const Ack& ack, int32_t failures) const {
  const auto may_act = [&](const auto& setting) { return when.has(setting); };
  if (std::ranges::count_if(configs_, may_act) != 1 ||
      std::ranges::count_if(h_.obeys_headers, may_act) != 1)
    return {};
  if (ack.release_delay_ms >= 0) return Duration::from_ms(ack.release_delay_ms);
  const queue::Config& config = std::ranges::find_if(configs_, may_act)->value;
  Duration backoff = config.backoff;
  for (; failures > 1; --failures) backoff = std::min(backoff * 2, config.backoff_max);
  return backoff;
}

bool QueueJudge::is_deliverable(const QueuePlace& at, const QueueRecord& record) const {
  const During life{at.partition, record.written};
  if (record.kind == QueueRecord::Kind::kMarker ||
      (record.names_other_group && headers_may_be(true, life)))
    return false;
  return always(life, [&](const queue::Config& config) {
    return !record.failed_filters.contains(config.filter) &&
           (record.kind == QueueRecord::Kind::kCommitted || !config.read_committed);
  });
}

// The queue began at this offset or before it.
std::optional<Offset> QueueJudge::start_of(int32_t partition) const {
  if (period_.reset != nullptr && period_.reset->starts.contains(partition))
    return period_.reset->starts.at(partition);
  if (config_.reset == queue::Config::Reset::kEarliest ||
      (period_.reset == nullptr && h_.added.contains(partition)))
    return Offset(0);
  for (const auto& [at, story] : h_.stories)
    for (const Delivery& delivery : story.deliveries)
      if (at.partition == partition && is_within(call(delivery))) return at.offset;
  return std::nullopt;
}

bool QueueJudge::may_have_sent(const QueuePlace& at, Type type, Instant by) const {
  return std::ranges::any_of(story_of(at).acks, [&](const Ack& ack) {
    return ack.type == type && ack.outcome != Outcome::kRefused && may_have_acted(call(ack), by);
  });
}

// Each failure needs a delivery, which a worker has seen or has missed with a response.
bool QueueJudge::may_be_given_up(const QueuePlace& at, Instant by) const {
  if (may_have_sent(at, Type::kReject, by) || may_have_sent(at, Type::kGap, by)) return true;
  const auto seen = std::ranges::count_if(story_of(at).deliveries, [&](const Delivery& delivery) {
    return may_have_acted(call(delivery), by);
  });
  int32_t highest = 0;
  Instant last = h_.records.at(at).written;
  for (const Delivery& delivery : story_of(at).deliveries) {
    if (!may_have_acted(call(delivery), by)) continue;
    highest = std::max(highest, delivery.count);
    if (is_within(call(delivery))) last = std::max(last, call(delivery).sent);
  }
  const auto missed_since = [&](Instant since) {
    return std::ranges::count_if(h_.calls, [&](const Call& c) {
      return c.unseen.contains(at.partition) && may_have_acted(c, by) && c.answered >= since;
    });
  };
  const int64_t failures = std::min(seen + missed_since({}), highest + missed_since(last));
  return !always({at.partition, std::min(last, by), by},
                 [&](const queue::Config& config) { return failures < config.delivery_limit; });
}

// With `retain`, retention must spare each record that was written while the queue was open, or
// to a partition that was added meanwhile.
bool QueueJudge::may_be_gone(const QueuePlace& at, const QueueRecord& record, Instant by) const {
  if (record.may_be_compacted) return true;
  if (record.deleted == Instant::never() || record.deleted > by) return false;
  if (!h_.keeps_unfinished || period_.reset != nullptr) return true;
  if (h_.added.contains(at.partition)) return false;
  for (const auto& [other, story] : h_.stories)
    for (const Delivery& delivery : story.deliveries)
      if (other.partition == at.partition && call(delivery).answered < record.written) return false;
  return true;
}

// Whether the worker may have given the record up, by an acknowledgement or by closing a session.
bool QueueJudge::may_be_unlocked(const Story& story, const Delivery& held, Instant by) const {
  const Call& got = call(held);
  const auto may_follow = [&](const Call& c) {
    return c.worker == got.worker && c.sent <= by && c.answered > got.sent;
  };
  return std::ranges::any_of(story.acks,
                             [&](const Ack& ack) {
                               return ack.type != Type::kRenew &&
                                      ack.outcome != Outcome::kRefused && may_follow(call(ack));
                             }) ||
         std::ranges::any_of(h_.calls, [&](const Call& c) {
           return c.epoch == protocol::kCloseShareSession && may_follow(c);
         });
}

// Whether the leader and the session of `held` certainly lasted until `next`. The end of an earlier
// session may release the locks of its successor, so only a worker's first session counts.
bool QueueJudge::lasts(const Delivery& held, const Delivery& next) const {
  const Call& got = call(held);
  return got.session == 0 && got.broker == call(next).broker && held.term_before >= 0 &&
         held.term_before == next.term_after && std::ranges::any_of(h_.calls, [&](const Call& c) {
           return c.worker == got.worker && c.broker == got.broker && c.session == 0 &&
                  c.succeeded && c.epoch > 0 && c.sent > call(next).answered;
         });
}

void QueueJudge::check_delivery(const QueuePlace& at, const Delivery& delivery) {
  using Kind = QueueRecord::Kind;
  const auto wrong = [&](std::string_view why) {
    add_fact(report(kNothingTooSoon, at, fmt::format("is acquired, although {}", why)), at,
             delivery);
  };
  const auto known = h_.records.find(at);
  if (known == h_.records.end()) return wrong("it is not committed");
  const QueueRecord& record = known->second;
  const Call& got = call(delivery);
  if (record.kind == Kind::kMarker) return wrong("it is a transaction's marker");
  if (!delivery.value) return wrong("the response lacks its record");
  if (*delivery.value != record.value) return wrong("the log has another value");
  const bool reads_committed = always(during(at, got), &queue::Config::read_committed);
  if (reads_committed && record.kind == Kind::kAborted) return wrong("it is aborted");
  if (reads_committed && (record.kind == Kind::kOpen || record.decided > got.answered))
    return wrong("its transaction is open");
  // The queue may have looked at the record's key and headers long before this delivery.
  const During examined{at.partition, record.written, got.answered};
  const bool obeys_headers = !headers_may_be(false, examined);
  const auto excludes = [&](const queue::Config& config) {
    return record.failed_filters.contains(config.filter);
  };
  if ((obeys_headers && record.names_other_group) || always(examined, excludes))
    return wrong("it is not meant for this group");
  if (h_.clocks_jump) return;
  // A delay also ends when it has passed since the batch arrived.
  int64_t due_ms = obeys_headers ? record.deliver_at_ms : 0;
  if (got.answered - record.written < at_least(config_.delay))
    due_ms = std::max(due_ms, record.timestamp_ms + config_.delay.ms());
  if (got.latest_wall_ms < due_ms)
    wrong(fmt::format("it is due {} ms later", due_ms - got.latest_wall_ms));
}

// The later leader knows nothing of the renewal, and ends the lock sooner than the worker expects.
void QueueJudge::check_renewal(const QueuePlace& at, const Ack& ack) {
  if (ack.type == Type::kRenew && ack.outcome == Outcome::kConfirmed && ack.term >= 0 &&
      ack.term < ack.committed_term)
    add_fact(report(kOneHolder, at, "has its lock renewed by a leader that was deposed before"), at,
             ack);
}

// The default mode may go on to the end of one batch.
void QueueJudge::check_sizes() {
  for (const auto& [at, story] : h_.stories)
    for (const Delivery& delivery : story.deliveries) {
      const Call& c = call(delivery);
      const int32_t most =
          c.max_records + (c.is_exact || config_.limits_records || c.max_records == 0
                               ? 0
                               : h_.batch_records_max - 1);
      if (!delivery.value || ++acquired_[delivery.call] <= most) continue;
      const std::string what =
          fmt::format("is record {} of a response to a fetch with MaxRecords {}",
                      acquired_[delivery.call], c.max_records);
      add_fact(report(kNothingTooSoon, at, what), at, delivery);
    }
}

void QueueJudge::check_story(const QueuePlace& at, const Story& story) {
  for (const Delivery& b : story.deliveries) {
    if (!is_within(call(b))) continue;
    if (const auto* reset = period_.reset; reset != nullptr &&
                                           reset->starts.contains(at.partition) &&
                                           at.offset < reset->starts.at(at.partition))
      add_fact(report(kAcceptanceIsFinal, at,
                      fmt::format("is acquired after a reset to offset {} was confirmed",
                                  reset->starts.at(at.partition).value)),
               at, b);
    check_after_acks(at, story, b);
    for (const Delivery& a : story.deliveries)
      if (&a != &b && is_within(call(a))) check_pair(at, story, a, b);
  }
}

// A fetch applies its own acknowledgements before it acquires.
void QueueJudge::check_after_acks(const QueuePlace& at, const Story& story,
                                  const Delivery& delivery) {
  const Call& got = call(delivery);
  // A new leader knows the end of a back-off only as a wall time, which its predecessor estimated.
  const auto has_same_leader = [&](const Ack& ack) {
    return std::ranges::any_of(story.deliveries, [&](const Delivery& other) {
      return other.count + 1 == delivery.count && call(other).answered <= call(ack).sent &&
             is_within(call(other)) && other.term_before >= 0 &&
             other.term_before == delivery.term_after;
    });
  };
  int32_t failures = 0;
  const auto reaches_limit = [](int32_t attempts) {
    return [attempts](const queue::Config& config) { return attempts >= config.delivery_limit; };
  };
  for (const Ack& ack : story.acks) {
    if (ack.outcome != Outcome::kConfirmed || ack.type == Type::kRenew || !is_within(call(ack)) ||
        (call(ack).answered > got.sent && ack.call != delivery.call))
      continue;
    // Such a release is a part of an orderly stop.
    if (config_.free_closes > 0 && ack.type == Type::kRelease && ack.release_delay_ms < 0 &&
        call(ack).epoch == protocol::kCloseShareSession)
      continue;
    const Duration waited = got.answered - call(ack).sent;
    const Duration backoff =
        least_backoff({at.partition, call(ack).sent, got.answered}, ack, ++failures);
    Violation* wrong = nullptr;
    if (ack.type != Type::kRelease)
      wrong = report(kAcceptanceIsFinal, at, "is acquired after its end was confirmed");
    else if (always(during(at, call(ack)), reaches_limit(failures)))
      wrong = report(kAcceptanceIsFinal, at,
                     fmt::format("is acquired after {} failures, which is the limit", failures));
    else if (waited < at_least(backoff) && has_same_leader(ack))
      wrong = report(kNothingTooSoon, at,
                     fmt::format("is acquired {} ms after a failure whose back-off is {} ms",
                                 waited.ms(), backoff.ms()));
    else if (acquired_[delivery.call] > 1 && always(during(at, got), reaches_limit(failures + 1)))
      wrong = report(kNothingTooSoon, at, "has its last attempt together with other records");
    add_fact(wrong, at, ack);
    add_fact(wrong, at, delivery);
  }
}

void QueueJudge::check_pair(const QueuePlace& at, const Story& story, const Delivery& a,
                            const Delivery& b) {
  const auto wrong = [&](std::string_view invariant, const std::string& what) {
    Violation* violation = report(invariant, at, what);
    add_fact(violation, at, a);
    add_fact(violation, at, b);
  };
  if (a.count == b.count || (a.count > b.count && call(a).answered <= call(b).sent))
    return wrong(kOneHolder, fmt::format("has delivery count {} and then {}", a.count, b.count));
  if (a.count > b.count) return;
  // A lock begins after its request was sent. A renewal that precedes `b` met an unfinished record.
  Instant since = call(a).sent;
  for (const Ack& ack : story.acks)
    if (ack.type == Type::kRenew && ack.outcome == Outcome::kConfirmed &&
        call(ack).worker == call(a).worker && call(ack).answered <= call(b).sent)
      since = std::max(since, call(ack).sent);
  const Duration held = call(b).answered - since;
  if (held >= at_least(config_.lock_duration) || may_be_unlocked(story, a, call(b).answered))
    return;
  const std::string what = fmt::format("is acquired again within {} ms of a lock of {} ms",
                                       held.ms(), config_.lock_duration.ms());
  if (lasts(a, b))
    wrong(kOneHolder, what);
  else if (always({at.partition, call(a).sent, call(b).answered}, &queue::Config::orders_by_key))
    wrong(kKeyOrder, what);
}

void QueueJudge::check_keys() {
  std::map<int32_t, std::optional<Offset>> starts;
  std::map<std::pair<int32_t, std::string>, std::vector<QueuePlace>> earlier;
  for (const auto& [at, record] : h_.records) {
    if (!starts.contains(at.partition)) starts[at.partition] = start_of(at.partition);
    const std::optional<Offset> start = starts[at.partition];
    if (!record.key || !is_deliverable(at, record) || !start || at.offset < *start) continue;
    std::vector<QueuePlace>& of_key = earlier[{at.partition, *record.key}];
    for (const Delivery& delivery : story_of(at).deliveries)
      if (is_within(call(delivery)) &&
          always(during(at, call(delivery)), &queue::Config::orders_by_key))
        for (const QueuePlace& older : of_key) check_key_order(older, at, delivery);
    of_key.push_back(at);
  }
}

void QueueJudge::check_key_order(const QueuePlace& older, const QueuePlace& at,
                                 const Delivery& delivery) {
  const Instant by = call(delivery).answered;
  if (may_be_gone(older, h_.records.at(older), by)) return;
  const std::vector<Delivery>& of_older = story_of(older).deliveries;
  const auto later = std::ranges::find_if(of_older, [&](const Delivery& other) {
    return is_within(call(other)) && (other.call == delivery.call || call(other).sent >= by);
  });
  if (later == of_older.end() &&
      (may_have_sent(older, Type::kAccept, by) || may_be_given_up(older, by)))
    return;
  Violation* wrong = report(kKeyOrder, at,
                            fmt::format("is acquired while offset {} of its key {} is unfinished",
                                        older.offset.value, *h_.records.at(older).key));
  if (wrong == nullptr) return;
  wrong->subjects.push_back(
      subject::offsets(partition_name(at), older.offset.value, older.offset.value));
  add_fact(wrong, at, delivery);
  if (!of_older.empty()) add_fact(wrong, older, later == of_older.end() ? of_older.back() : *later);
}

void QueueJudge::check_end() {
  const Instant end = h_.drained_at;
  for (const auto& [partition, below] : h_.drained) {
    const std::optional<Offset> start = start_of(partition);
    for (const auto& [at, record] : h_.records) {
      if (at.partition != partition || !start || at.offset < *start || at.offset >= below ||
          !is_deliverable(at, record) || may_have_sent(at, Type::kAccept, end) ||
          may_be_gone(at, record, end))
        continue;
      const Story& story = story_of(at);
      During death{partition, record.written, end};
      for (const Delivery& delivery : story.deliveries)
        death.from = std::clamp(call(delivery).sent, death.from, end);
      const auto has_letters = [](const queue::Config& c) { return !c.dead_letter_topic.empty(); };
      Violation* wrong = nullptr;
      if (!may_be_given_up(at, end))
        wrong = report(kAllFinish, at,
                       fmt::format("is finished after {} deliveries, although it was neither "
                                   "accepted nor rejected and has not reached the limit",
                                   story.deliveries.size()));
      else if (story.dead_letters.empty() && always(death, has_letters))
        wrong = report(kDeadLetters, at, "was given up, and has no dead letter");
      if (wrong == nullptr) continue;
      if (!story.deliveries.empty()) add_fact(wrong, at, story.deliveries.back());
      if (!story.acks.empty()) add_fact(wrong, at, story.acks.back());
      wrong->facts.push_back({"administrator",
                              fmt::format("is told that {} is finished below offset {}",
                                          partition_name(at), below.value),
                              end});
    }
  }
}

void QueueJudge::check_dead_letters() {
  period_ = {};
  for (const auto& [at, story] : h_.stories)
    for (const QueueHistory::DeadLetter& letter : story.dead_letters) {
      const auto known = h_.records.find(at);
      const char* why = nullptr;
      if (known == h_.records.end() || !may_be_given_up(at, Instant::never()))
        why = "although it was not rejected and has not reached the limit";
      else if (letter.value &&
               (!config_.copies_dead_records || letter.value != known->second.value))
        why = "with a value that it must not have";
      else if (!letter.value && config_.copies_dead_records && !known->second.may_be_compacted &&
               known->second.deleted == Instant::never())
        why = "without a copy of its value";
      if (why == nullptr) continue;
      if (Violation* wrong = report(kDeadLetters, at, fmt::format("has a dead letter {}", why)))
        wrong->facts.push_back({"the dead-letter topic", "gets the dead letter", letter.written});
    }
}

Violation* QueueJudge::report(std::string_view invariant, const QueuePlace& at,
                              std::string_view what) {
  Violation wrong =
      violated(invariant, "in group {}, offset {} of {} {}", h_.group, at.offset.value,
               partition_name(at), what)
          .about(subject::offsets(partition_name(at), at.offset.value, at.offset.value))
          .about(subject::log(partition_name(at)))
          .about(subject::group(h_.group));
  if (std::ranges::count(found_, wrong.invariant, &Violation::invariant) > 0) return nullptr;
  return &found_.emplace_back(std::move(wrong));
}

void QueueJudge::add_fact(Violation* to, const QueuePlace& at, const Delivery& delivery) const {
  if (to == nullptr) return;
  const Call& c = call(delivery);
  to->facts.push_back({c.worker,
                       fmt::format("gets offset {} from n{} with delivery count {}",
                                   at.offset.value, c.broker + 1, delivery.count),
                       c.answered});
}

void QueueJudge::add_fact(Violation* to, const QueuePlace& at, const Ack& ack) const {
  if (to == nullptr) return;
  const Call& c = call(ack);
  const bool is_confirmed = ack.outcome == Outcome::kConfirmed;
  to->facts.push_back({c.worker,
                       fmt::format("{} offset {} at n{}, which is {}confirmed", verb_of(ack.type),
                                   at.offset.value, c.broker + 1, is_confirmed ? "" : "not "),
                       is_confirmed ? c.answered : c.sent});
}

}  // namespace

std::string_view verb_of(protocol::AcknowledgeType type) {
  constexpr std::string_view kVerbs[] = {"skips", "accepts", "releases", "rejects", "renews"};
  return kVerbs[static_cast<size_t>(type)];
}

std::vector<Violation> check_queue_history(const QueueHistory& history) {
  return QueueJudge(history).all();
}

}  // namespace taffrail::sim
