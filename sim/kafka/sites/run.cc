// One run of a scenario with two sites, whose two operators work at the same time.
#include <deque>

#include "sim/faults/fault_notes.h"
#include "sim/kafka/sites/procedure.h"
#include "sim/kafka/sites/table.h"
#include "sim/kafka/sites/theme.h"
#include "sim/kafka/tier/judge.h"

namespace taffrail::sim {
namespace sites {
namespace {

class Operators {
 public:
  explicit Operators(TwoSites& sites) : sites_(sites), programs_(sites) {}

  void order(const Fault& step) { steps_[is_by_second(step) ? 1 : 0].push_back(step); }
  /// Sets the sites up, takes the ordered steps until the scenario is over, and checks the sites.
  Result<> run(Client& c) {
    TRY(complete(c, &Procedure::set_up));
    bool has_colleague = true;
    sites_.spawn("sites/colleague", [&](Client& colleague) {
      (void)take_steps(colleague, steps_[1]);
      has_colleague = false;
    });
    (void)take_steps(c, steps_[0]);
    while (has_colleague) TRY(c.sleep(20_ms));
    return complete(c, &Procedure::finish);
  }
  /// The checks of a run depend on these procedures, so one that is overtaken begins again.
  Result<> complete(Client& c, const std::function<Result<>(Procedure&)>& run) {
    Result<> done;
    for (int attempts = 0; attempts < 20; ++attempts) {
      done = carry_out(c, {}, run);
      if (done || sites_.world.failure()) return done;
      TRY(c.sleep(100_ms));
    }
    sites_.history.blame(
        violated("harness", "the operator cannot begin or end the run: {}", done.error().text()));
    return done;
  }
  Result<> carry_out(Client& c, const Fault& step, const std::function<Result<>(Procedure&)>& run) {
    return sites_.with_new_clients(c, [&](Client& fresh) {
      Procedure procedure(sites_, programs_, desk_, fresh, step);
      return run(procedure);
    });
  }
  Site primary() const { return desk_.primary; }
  uint64_t sent() const { return programs_.sent(); }

 private:
  Result<> take(Client& c, const Fault& step) {
    const Row& row = row_of(step);
    while ((claimed_ & row.claims) != 0) TRY(c.sleep(10_ms));
    // Between the loss of the primary and the promotion, there is no site to work on.
    if (!can_act(step, sites_.scenario) || sites_.gone == desk_.primary ||
        (row.needs_follower() && desk_.link != Link::kFollows) ||
        (sites_.gone && (step.kind == KafkaFault::kMirror || row.claims == kEverything))) {
      c.runtime.log().debug("workload", "an operator skips {}", step.text());
      return {};
    }
    c.runtime.log().debug("workload", "an operator begins {}", step.text());
    note_fault(sites_.world, std::nullopt, step, "carries out " + step.text());
    sites_.nemesis().took(step.kind);
    if (busy_++ > 0) ++sites_.history.reached["procedures at the same time"];
    claimed_ |= row.claims;
    if (const Result<> done = carry_out(c, step, row.run); !done)
      c.runtime.log().debug("workload", "an operator gives {} up: {}", row.what,
                            done.error().text());
    claimed_ &= ~uint32_t{row.claims};
    --busy_;
    return {};
  }

  Result<> take_steps(Client& c, std::deque<Fault>& steps) {
    while (!steps.empty() || sites_.world.now() <= Instant{} + sites_.scenario.length) {
      if (steps.empty()) {
        TRY(c.sleep(20_ms));
        continue;
      }
      const Fault step = steps.front();
      steps.pop_front();
      TRY(take(c, step));
      // The programs get some time between the steps of an operator who is late.
      if (!steps.empty()) TRY(c.sleep(std::min(steps.front().at - step.at, 200_ms)));
    }
    return {};
  }

  TwoSites& sites_;
  Programs programs_;
  Desk desk_;
  std::array<std::deque<Fault>, 2> steps_;
  uint32_t claimed_ = 0;
  uint32_t busy_ = 0;
};

}  // namespace
}  // namespace sites

void run_sites(World& world, const Scenario& scenario, const RunSettings& settings,
               const RunOptions& options, RunReport& report) {
  sites::TwoSites both(world, scenario, settings);
  sites::Operators operators(both);
  both.begin([&](const Fault& step) { operators.order(step); }, report);
  both.spawn("sites/operator", [&](sites::Client& c) { (void)operators.run(c); });
  both.await_clients();
  const sites::Site standby = sites::other(operators.primary());
  both.judge_site(operators.primary());
  if (both.bucket)
    for (const auto& [id, backup] : both.bucket->backups) both.bucket->check_commits(backup);
  // What the other site has restored must outlive its source.
  if (has_backups(scenario) && !both.gone && !world.failure()) {
    both.destroy(operators.primary(), /*with_bucket=*/true);
    both.spawn("sites/operator", [&](sites::Client& c) {
      (void)operators.complete(c, [&](sites::Procedure& p) { return p.read_site(standby); });
    });
    both.await_clients();
  }
  both.judge_site(standby);
  both.history.check_writes();
  report.sent = operators.sent();
  both.sum_up(options, report);
}

}  // namespace taffrail::sim
