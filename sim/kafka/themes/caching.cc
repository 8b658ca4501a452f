#include "sim/kafka/themes/caching.h"

#include <algorithm>
#include <utility>

#include "sim/kafka/run/settings.h"

namespace taffrail::sim {
namespace {

constexpr uint32_t kFirstCachingFault = 7300;

// Brokers stop while the replicas hold an entry that they have not synced.
void add_crash_in_window(Scenario& s, Stream& draws, uint32_t& next_id) {
  const Knobs world = RunSettings(s).knobs();
  const Duration sync = world.disk.sync.base + world.disk.sync.jitter;
  const Duration round_trip = (world.net.latency.base + world.net.latency.jitter) * 2;
  const int64_t length = s.length.ms();
  const Instant at = Instant{} + 1_ms * draws.draw_between(std::min<int64_t>(1'500, length / 2),
                                                           length * 3 / 4, "when");
  // Hanging syncs keep the window open until the age limit closes it.
  Duration window = sync;
  if (draws.hits(2, 3, "syncs hang")) {
    window = 1_ms * draws.draw_between(20, 400, "for how long");
    for (uint32_t broker = 0; broker < s.brokers; ++broker)
      if (draws.hits(7, 8, "on this broker"))
        s.faults.push_back({next_id++, FaultKind::kStuckSync, at, window, {broker}});
  }
  const auto count = static_cast<uint32_t>(draws.draw_between(1, 3, "which note"));
  const auto add = [&](FaultKind kind, const char* note, Duration least) {
    const Duration down = 1_ms * draws.draw_between(10, 800, "down for");
    const Duration delay =
        least + 1_us * draws.draw_between(0, window.ns / 2'000, "how much later");
    s.faults.push_back({next_id++, kind, at, down, {}, 0, Trigger{note, count, delay}});
  };
  const auto kill_or_cut = [&] {
    return draws.hits(1, 2, "a kill") ? FaultKind::kKill : FaultKind::kPowerCut;
  };
  enum Victims : uint8_t { kLeader, kFollower, kBoth, kAll };
  const uint64_t victims = std::min<uint64_t>(draws.draw(5, "victims"), kAll);
  if (victims == kAll) return add(FaultKind::kPowerCutAll, "partition.acknowledge_held", {});
  if (victims != kFollower) add(kill_or_cut(), "partition.acknowledge_held", {});
  if (victims != kLeader) add(kill_or_cut(), "raft.report_held", round_trip / 2);
}

}  // namespace

bool has_caching(const Scenario& s) {
  const auto stated = s.stated.find("topic.write_caching");
  return stated != s.stated.end() && stated->second != 0;
}

bool is_step_of_caching(std::string_view note) {
  return note.ends_with("_held") || note.ends_with("_cached") || note.contains("caching");
}

void add_caching(Scenario& s) {
  if (has_caching(s)) return;
  Trace unused;
  Tape tape(s.seed, unused);
  Stream& draws = tape.stream({.kind = StreamKind::kFaultPlan, .a = kFirstCachingFault});
  s.stated["topic.write_caching"] = std::to_underlying(
      draws.hits(1, 3, "it is switched") ? CachingUse::kSwitched : CachingUse::kOn);
  // A theme fixes the order of its faults.
  if (s.within_promise) return;
  uint32_t next_id = kFirstCachingFault;
  for (int64_t left = draws.draw_between(1, 2, "crashes"); left > 0; --left)
    add_crash_in_window(s, draws, next_id);
  std::ranges::stable_sort(s.faults, {}, &Fault::at);
}

// Where a broker stays away, caching often needs an unclean election, after which a run can judge
// little. Few of those runs get it.
void add_caching_to_some(Scenario& s) {
  Trace unused;
  Tape tape(s.seed, unused);
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "caching"});
  if (draws.hits(1, s.run == RunKind::kLiveness ? 24 : 7, "write.caching")) add_caching(s);
}

void add_caching_to_sites(Scenario& s, Stream& draws, bool (*is_gentle)(const Fault&)) {
  using enum FaultKind;
  static constexpr FaultKind kGentle[] = {
      kPause,    kSlowCpu,  kIsolate,   kSplit,     kOneWay,     kBridge, kLinkSlow, kConnReset,
      kHalfOpen, kDiskSlow, kStuckSync, kClockJump, kClockDrift, kHeal,   kLookups,  kHold};
  const auto spares_brokers = [&](const Fault& fault) {
    return is_of_model(fault.kind) ? is_gentle(fault) : std::ranges::count(kGentle, fault.kind) > 0;
  };
  if (std::ranges::all_of(s.faults, spares_brokers) && draws.hits(1, 2, "write.caching"))
    s.stated["topic.write_caching"] = std::to_underlying(CachingUse::kOn);
}

}  // namespace taffrail::sim
