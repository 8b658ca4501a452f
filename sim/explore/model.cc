#include "sim/explore/model.h"

#include "base/text/numbers.h"
#include "sim/world/world.h"

namespace taffrail::sim {

void observe(World& world, const RunOptions& options) {
  world.trace().keep_time_line(options.time_line);
  world.record(options.recording);
  world.trace().watch(options.watch_first, options.watch_count);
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

Result<TrialPtr> Model::from_token(std::string_view token) const {
  uint64_t seed = 0;
  if (!read_number_into(token, seed))
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not a seed", token));
  return draw(seed, {});
}

}  // namespace taffrail::sim
