#include "sim/kafka/themes/fallbacks.h"

#include <utility>
#include <vector>

#include "sim/kafka/sites/theme.h"
#include "sim/kafka/themes/clients.h"
#include "sim/kafka/themes/fault_draws.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/tier/object_store.h"

namespace taffrail::sim {
namespace {

constexpr uint32_t kFirstFallbackFault = 9'900;
constexpr int64_t kMonthMs = int64_t{30} * 24 * 3'600'000;

struct Blow {
  FaultKind kind;
  int64_t amount = 0;
  uint8_t how = 0;
};

struct Fallback {
  const char* note;
  bool (*applies)(const Scenario&);
  Blow cause;  ///< It leads to the path, and strikes again at the note to prolong it.
  Blow danger;
};

// A wrong clock switches the expiry of offsets off, because no oracle could say when one is due.
bool may_delete(const Scenario& s) {
  return s.retention == Duration{} && (has_drawn_transactions(s) || s.compaction);
}
bool has_coordinator(const Scenario& s) { return s.members > 0 || has_drawn_groups(s); }
bool has_transactions(const Scenario& s) { return s.transactions > 0 || has_drawn_transactions(s); }
bool retains_jobs(const Scenario& s) {
  return has_queues(s) && s.stated.contains("queues.cleanup");
}

const Fallback kFallbacks[] = {
    {"fallback.metadata",
     may_delete,
     {KafkaFault::kLoseAnswers},
     {FaultKind::kClockJump, kMonthMs}},
    {"fallback.clocks", may_delete, {FaultKind::kPause}, {FaultKind::kKill}},
    {"fallback.leadership", has_coordinator, {FaultKind::kIsolate, 1}, {FaultKind::kPause}},
    {"fallback.orphans",
     has_transactions,
     {KafkaFault::kLoseAnswers},
     {KafkaFault::kDepose, kOfTransactions}},
    {"fallback.census",
     retains_jobs,
     {KafkaFault::kPauseLeader, kOfCoordinator},
     {KafkaFault::kLend, kOfJobs}},
    {"fallback.drop",
     has_tiers,
     {KafkaFault::kBucket, 0, std::to_underlying(ObjectStore::Trouble::kErrors)},
     {FaultKind::kPowerCut}},
};

class FallbackDraws : public FaultDraws {
 public:
  explicit FallbackDraws(Scenario& scenario) : FaultDraws(scenario, kFirstFallbackFault) {}

  void add(Instant from) {
    std::vector<const Fallback*> rows;
    for (const Fallback& row : kFallbacks)
      if (row.applies(s_) && (!has_tiers(s_) || row.applies == has_tiers)) rows.push_back(&row);
    if (rows.empty() || !draws_.hits(1, 5, "a fallback")) return;
    const Fallback& row = *rows[draws_.draw(rows.size(), "which fallback")];
    const Duration left = Instant{} + s_.length - from;
    at_ = from + 1_us * draws_.draw_between(0, left.ns / 4'000, "when");
    const auto victim = static_cast<uint32_t>(draws_.draw(s_.brokers, "which broker"));
    add(row.cause, left, std::nullopt, victim);
    if (std::string_view(row.note) == "fallback.clocks") {
      // One clock is wrong while another witness is silent. The restart erases the agreed time.
      add({FaultKind::kClockJump, -kMonthMs}, {}, std::nullopt, (victim + 1) % s_.brokers);
    } else {
      add(row.cause, left, Trigger{row.note}, victim);
    }
    Trigger later{row.note};
    later.delay = 1_ms * draws_.draw_between(0, 300, "how much later");
    const Duration length = 1_ms * draws_.draw_between(100, 1'500, "how long");
    add(row.danger, row.danger.kind == FaultKind::kClockJump ? Duration{} : length, later, victim);
  }

 private:
  // A fault that waits for a note strikes the broker that makes it.
  void add(const Blow& blow, Duration length, const std::optional<Trigger>& when, uint32_t victim) {
    Fault fault{next_id_++, blow.kind, at_, length, {}, blow.amount, when};
    fault.words[0] = blow.how;
    if (!when && nodes_needed(blow.kind) > 0) fault.nodes = {victim};
    s_.faults.push_back(std::move(fault));
  }

  Instant at_;
};

}  // namespace

void add_fallback(Scenario& scenario, Instant from) { FallbackDraws(scenario).add(from); }

}  // namespace taffrail::sim
