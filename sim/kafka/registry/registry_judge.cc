#include "sim/kafka/registry/registry_judge.h"

#include <functional>
#include <set>

#include "sim/kafka/registry/registry_http.h"

namespace taffrail::sim::schemas {
namespace {

using Step = RegistryLog::Step;

// Whether the request can have been carried out by the batch that leads to step `index`.
bool explains(const RegistryLog& log, size_t index, const Attempt& attempt) {
  const Step& step = log.steps()[index];
  if (!attempt.query.may_change() || step.start < attempt.sent.log_end ||
      step.end > attempt.ended.log_end || (attempt.ended.at != Instant::never() && !attempt.answer))
    return false;
  RegistryModel state = log.steps()[index - 1].state;
  const Answer due = state.answer(attempt.query, step.id);
  return state == step.state && attempt.answer.value_or(due) == due;
}

bool fits(const RegistryLog& log, size_t index, const Attempt& attempt) {
  RegistryModel state = log.steps()[index].state;
  if (state.answer(attempt.query, 0) == attempt.answer && state == log.steps()[index].state)
    return true;
  return index > 0 && explains(log, index, attempt);
}

std::string told(const Attempt& attempt) {
  return fmt::format("answers {} with {}", describe(attempt.query), attempt.answer->text());
}

// An answer shows that the registry had reached a step.
struct Proof {
  size_t step;
  const Attempt* by;
};

Violation misfit(const RegistryLog& log, const Attempt& attempt, Proof known) {
  const Step& first = log.steps()[known.step];
  const bool is_record = attempt.query.kind == Query::kProduce;
  const std::string_view name = !is_record                    ? "I-H2 acknowledged versions stay"
                                : attempt.answer->code == 200 ? "not-refused"
                                                              : "wrongly-refused";
  const Answer due = RegistryModel(first.state).answer(attempt.query, 0);
  Violation wrong =
      violated(
          name,
          "{} {}, which fits no state of the registry from offset {} to {}; the first gives {}",
          attempt.server, told(attempt), first.end.value, attempt.ended.log_end.value, due.text())
          .about(subject::offsets(kPartition, first.start.value, attempt.ended.log_end.value))
          .about(subject::topic(kTopic));
  wrong.at = attempt.ended.at;
  if (known.by == nullptr)
    wrong.facts.push_back({kPartition, fmt::format("is committed up to offset {}", first.end.value),
                           attempt.sent.at});
  else
    wrong.facts.push_back({known.by->server, told(*known.by), known.by->ended.at});
  return std::move(wrong).seen(attempt.server, told(attempt), attempt.ended.at);
}

}  // namespace

// Each answer is given the earliest step that fits, which leaves the most freedom to later ones.
std::optional<Violation> check_answers(const RegistryLog& log, std::span<const Attempt> attempts,
                                       Offset adopted_end) {
  std::vector<Proof> proofs;
  for (const Attempt& attempt : attempts) {
    if (!attempt.answer) continue;
    Proof known{log.step_at(adopted_end), nullptr};
    for (const Proof& proof : proofs)
      if (proof.by->ended.at < attempt.sent.at && proof.step > known.step) known = proof;
    const size_t last = log.step_at(attempt.ended.log_end);
    size_t step = attempt.may_be_stale && attempt.answer->code == 200 ? 0 : known.step;
    while (step <= last && !fits(log, step, attempt)) ++step;
    if (step > last) return misfit(log, attempt, known);
    proofs.push_back({step, &attempt});
  }
  return std::nullopt;
}

// Several requests may explain one batch, so this is a matching, found by augmenting paths.
std::optional<Violation> check_changes(const RegistryLog& log, std::span<const Attempt> attempts,
                                       Offset adopted_end) {
  std::map<size_t, size_t> matched;  // The step of each attempt.
  std::set<size_t> tried;
  const std::function<bool(size_t)> match = [&](size_t index) {
    for (size_t i = 0; i < attempts.size(); ++i) {
      if (!explains(log, index, attempts[i]) || !tried.insert(i).second) continue;
      if (matched.contains(i) && !match(matched.at(i))) continue;
      matched[i] = index;
      return true;
    }
    return false;
  };
  for (size_t index = log.step_at(adopted_end) + 1; index < log.steps().size(); ++index) {
    const Step& step = log.steps()[index];
    tried.clear();
    if (step.state == log.steps()[index - 1].state || match(index)) continue;
    Violation wrong =
        violated("unasked-change", "no request accounts for the batch at offset {} of {}, with {}",
                 step.start.value, kPartition, step.keys)
            .about(subject::offsets(kPartition, step.start.value, step.end.value - 1));
    for (const Attempt& attempt : attempts)
      if (wrong.facts.empty() && attempt.answer && attempt.query.may_change() &&
          attempt.sent.log_end <= step.start && step.end <= attempt.ended.log_end)
        wrong.facts.push_back({attempt.server, told(attempt), attempt.ended.at});
    if (wrong.facts.empty())
      wrong.facts.push_back({"the clients", "have no request that can make this change", {}});
    return std::move(wrong).seen(kPartition,
                                 fmt::format("has {} at offset {}", step.keys, step.start.value));
  }
  return std::nullopt;
}

}  // namespace taffrail::sim::schemas
