#include "sim/kafka/audit/evidence.h"

#include <algorithm>
#include <array>

namespace taffrail::sim {
namespace {

// In the order of Rule.
constexpr std::array kRuleNames = {
    "false-fetch",        // Fetch.
    "false-offset",       // ListOffsets and OffsetFetch.
    "false-ack",          // Any request that writes.
    "false-description",  // DescribeProducers and DescribeTransactions.
    "false-assignment",   // Members of groups.
    "misplaced-answer",   // Any request that names partitions.
    "not-refused",        // Fencing, and limits.
    "wrongly-refused",    // The reverse.
    "unasked-change",     // An entry without a cause.
    "bad-marker",         // A partition and its transaction's coordinator disagree.
    "too-early",          // Timers.
    "too-late",           // Timers.
};

bool overlaps_any(const std::vector<Period>& periods, Instant from, Instant to) {
  return std::ranges::any_of(periods,
                             [&](const Period& one) { return one.from <= to && from <= one.to; });
}

Evidence::Clocks clocks_by(const std::vector<Evidence::Clocks>& clocks, Instant time) {
  const auto next = std::ranges::lower_bound(clocks, time, {}, &Evidence::Clocks::at);
  if (next != clocks.end()) return *next;
  return clocks.empty() ? Evidence::Clocks{} : clocks.back();
}

}  // namespace

Window Exchange::window(const Ledger& log) const {
  Window window;
  window.last = log.index_by(answered);
  const auto then = std::ranges::find(before, log.key, &Standing::key);
  const auto now = std::ranges::find(after, log.key, &Standing::key);
  if (then == before.end() || now == after.end() || now->term < then->term) return window;
  window.first = std::min(window.last, std::max(then->applied, log.index_before(then->term)));
  window.steady = then->leads && now->leads && then->term == now->term;
  window.idle = window.steady && now->idle;
  window.first_term = then->term;
  window.last_term = now->term;
  return window;
}

const Ledger* Evidence::find(std::string_view topic, const TopicId& id, int32_t partition) const {
  if (!id.is_zero()) {
    const auto found = logs.find({id, partition});
    return found == logs.end() || found->second.topic.empty() || found->second.is_dropped
               ? nullptr
               : &found->second;
  }
  const Ledger* named = nullptr;
  for (const auto& [key, log] : logs) {
    if (key.partition != partition || log.topic != topic || topic.empty()) continue;
    if (named != nullptr || log.is_dropped) return nullptr;
    named = &log;
  }
  return named;
}

bool Evidence::is_calm(Instant from, Instant to) const {
  return !overlaps_any(troubled, from, to) && is_prompt(from, to);
}

bool Evidence::is_prompt(Instant from, Instant to) const {
  return !overlaps_any(stalled, from, to);
}

int64_t Evidence::latest_wall_ms(Instant time) const {
  return time.ns / 1'000'000 + clocks_by(clocks, time).most_ms + 2;
}

int64_t Evidence::agreed_wall_ms(Instant time) const {
  return time.ns / 1'000'000 + clocks_by(clocks, time).agreed_ms + 2;
}

Duration Evidence::agreed_spread(Instant time) const {
  const Clocks seen = clocks_by(clocks, time);
  return Duration::from_ms(std::max<int64_t>(seen.agreed_ms - seen.least_ms, 0) + 2);
}

Duration Evidence::clock_spread(Instant time) const {
  const Clocks seen = clocks_by(clocks, time);
  return Duration::from_ms(seen.most_ms - seen.least_ms + 2);
}

Violation refuted(Rule rule, const Exchange& call, std::string answer, const Ledger& log,
                  std::string truth) {
  const std::string broker = fmt::format("n{}", call.broker + 1);
  const std::string witness = "the log of " + log.name();
  Violation wrong = violated(kRuleNames[static_cast<size_t>(rule)], "{} {}, but {} {}", broker,
                             answer, witness, truth);
  wrong.at = call.answered;
  return std::move(wrong)
      .seen(broker, std::move(answer), call.answered)
      .seen(witness, std::move(truth), call.sent);
}

Violation refuted(Rule rule, const Ledger& log, const Applied& entry, std::string holds,
                  std::string why) {
  const std::string witness = "the log of " + log.name();
  Violation wrong = violated(kRuleNames[static_cast<size_t>(rule)], "at entry {}, {} {}, but {}",
                             entry.index.value, witness, holds, why);
  wrong.at = entry.by;
  return std::move(wrong)
      .about(subject::entries(log.name(), entry.index.value, entry.index.value))
      .seen(witness, std::move(holds), entry.by)
      .seen("the simulator", "knows that " + why, entry.by);
}

std::vector<Violation> audit(const Evidence& evidence) {
  std::vector<Violation> found;
  for (const auto check : {check_logs, check_writes, check_reads, check_transactions, check_groups})
    if (Verdict wrong = check(evidence)) found.push_back(*std::move(wrong));
  std::ranges::stable_sort(found, {}, &Violation::at);
  return found;
}

}  // namespace taffrail::sim
