#include "sim/explore/model.h"

#include <algorithm>
#include <functional>

#include "base/text/numbers.h"
#include "sim/world/world.h"

namespace taffrail::sim {

void observe(World& world, const RunOptions& options) {
  world.trace().keep_time_line(options.time_line);
  world.record(options.recording);
  world.trace().watch(options.watch_first, options.watch_count);
  for (const auto& [when, look] : options.looks) world.look_at(when, look);
  if (options.ends_when_overdue) world.timeout_factor = 1;
}

void read_world(World& world, RunResult& result) {
  result.hash = world.hash();
  result.events = world.events();
  result.simulated = world.now() - Instant{};
  result.checkpoints = world.trace().checkpoints();
  result.watched = world.trace().watched();
  result.noted.resize(NoteKind::all().size());
  for (const NoteKind* kind : NoteKind::all()) result.noted[kind->slot()] = world.noted(*kind);
}

TrialPtr Trial::with_schedule(int64_t salt) const {
  std::vector<Fault> all = faults();
  std::erase_if(all, std::mem_fn(&Fault::chooses_schedule));
  uint32_t id = 1;
  while (std::ranges::count(all, id, &Fault::id) > 0) ++id;
  if (salt != 0) all.insert(all.begin(), {.id = id, .kind = FaultKind::kReseed, .amount = salt});
  return with_faults(std::move(all));
}

FailureClass Model::class_of(std::string_view signature) const {
  const std::string_view name = signature.substr(0, signature.find(" ("));
  const bool is_stuck = name == "liveness" || name == "livelock" || name == "time";
  return is_stuck ? FailureClass::kLiveness : FailureClass::kSafety;
}

Result<TrialPtr> Model::from_token(std::string_view token) const {
  uint64_t seed = 0;
  if (!read_number_into(token, seed))
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not a seed", token));
  return draw(seed, {});
}

}  // namespace taffrail::sim
