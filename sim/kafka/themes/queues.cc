#include "sim/kafka/themes/queues.h"

#include <utility>

#include "sim/kafka/queues/queue_options.h"
#include "sim/kafka/themes/sizes.h"
#include "sim/kafka/themes/steps.h"

namespace taffrail::sim {
namespace {

bool is_stated_on(const Scenario& s, std::string_view name) {
  const auto stated = s.stated.find(name);
  return stated != s.stated.end() && stated->second != 0;
}

// The configs, the topics and the groups take this long to make.
void postpone_faults(Scenario& s) {
  constexpr Duration kSetUp = 1'500_ms;
  s.length = s.length + kSetUp;
  for (Fault& fault : s.faults) fault.at = fault.at + kSetUp;
}

// Some mistakes need several settings at once, which independent draws seldom give.
void combine_queue_settings(Scenario& s, Stream& draws) {
  const uint64_t which = draws.draw(10, "which settings go together");
  if (which == 2) {
    s.stated["queues.growth"] = s.stated["queues.resets"] = 1;
    s.stated["queues.cleanup"] = std::to_underlying(QueueCleanup::kRetain);
  }
  if (which > 1) return;
  s.stated["queues.absence"] = 1;
  if (which == 0) {
    s.stated["queues.growth"] = s.stated["queues.partitions"] = 1;
    s.stated["queues.resets"] = 0;
    s.stated["queues.start"] = std::to_underlying(queue::Config::Reset::kLatest);
  } else {
    s.stated["queues.cleanup"] = std::to_underlying(QueueCleanup::kCompact);
  }
}

// A queue parks records only when it is half full, so these runs give it few places.
void add_parking(Scenario& s, Stream& draws) {
  if (s.stated.contains("upgrade.from_level")) return;
  for (const char* name : {"queues.cancels", "queues.chosen_delays", "queues.run_once"})
    if (draws.hits(1, 3, "it is set")) s.stated[name] = 1;
  if (draws.hits(1, 6, "purges")) s.stated["queues.purges"] = 1;
  if (draws.hits(1, 2, "no parking")) return;
  const bool by_key = draws.hits(1, 3, "by key");
  s.stated["queues.waiting"] = draws.draw_between(1, 10, "places");
  s.stated["queues.key_order"] = by_key;
  if (by_key) return;
  s.stated["queues.headers"] = s.stated["queues.scheduled"] = 1;
  // With order per key, which a change may bring, scheduled jobs do fill a queue.
  if (!changes_queue_configs(s) && draws.hits(1, 2, "distant jobs"))
    s.stated["queues.distant_jobs"] = 1;
}

}  // namespace

bool has_queues(const Scenario& s) { return is_stated_on(s, "queues.workers"); }
bool has_queue_transactions(const Scenario& s) {
  return has_queues(s) &&
         (is_stated_on(s, "queues.transactions") || is_stated_on(s, "queues.redrivers"));
}
bool changes_queue_configs(const Scenario& s) {
  return has_queues(s) && is_stated_on(s, "queues.changes");
}
bool has_streams_group(const Scenario& s) { return is_stated_on(s, "streams.members"); }

bool is_step_of_queues(std::string_view note) {
  return note.contains("queue") || note.contains("share") || note.contains("streams") ||
         note.contains("letter");
}

// The other settings of queues are drawn with their rows (run/settings.cc).
void add_queues(Scenario& s) {
  if (has_queues(s)) return;
  Trace unused;
  Tape tape(s.seed, unused);
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "queues"});
  if (is_small(s)) postpone_faults(s);
  s.stated["queues.workers"] = draws.draw_between(1, 4, "workers");
  if (draws.hits(1, 4, "transactions")) s.stated["queues.transactions"] = 1;
  if (draws.hits(1, 3, "a streams group"))
    s.stated["streams.members"] = draws.draw_between(2, 3, "members");
  // Queues need the newest level, so their clients would wait for the whole upgrade.
  if (!draws.hits(1, 4, "an upgrade stays")) {
    s.stated.erase("upgrade.from_level");
    std::erase_if(s.faults, [](const Fault& fault) { return fault.kind == KafkaFault::kUpgrade; });
  }
  combine_queue_settings(s, draws);
  if (draws.hits(1, 3, "configs change"))
    s.stated["queues.changes"] = draws.draw_between(3, 15, "how often");
  if (draws.hits(1, 4, "redrives")) {
    s.stated["queues.redrivers"] = draws.draw_between(1, 2, "how many at once");
    s.stated["queues.dead_letters"] = std::to_underlying(
        draws.hits(1, 4, "without copies") ? QueueDeadLetters::kOn : QueueDeadLetters::kCopied);
  }
  add_parking(s, draws);
  add_queue_faults(s);
  add_step_faults(s, StepsOf::kGroups);
  add_step_faults(s, StepsOf::kQueues);
}

void add_queues_to_some(Scenario& s) {
  Trace unused;
  Tape tape(s.seed, unused);
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "some queues"});
  if (draws.hits(1, kSeedsPerQueues, "queues")) add_queues(s);
}

}  // namespace taffrail::sim
