// The settings of a run that describe its machines. settings.cc has the others.
#pragma once

#include <algorithm>

#include "sim/kafka/scenario.h"
#include "sim/world/knobs.h"

namespace taffrail::sim {

inline bool has_own_link_rate(const Scenario& s) { return s.link_rate == 0; }

// A retention of a second can be judged only where most clocks are right.
inline bool may_have_wrong_clocks(const Scenario& s) {
  return s.fleeting == Duration{} &&
         std::ranges::none_of(s.faults, changes_inherited, &Fault::kind);
}

// `visit` gets the name, the field, its limits, `applies` and
// `meaning`.
template <class Visit>
void visit_knobs(Knobs& k, Visit visit) {
  constexpr const char* kJitter = "The most that is added to that time at random.";
  visit("net.latency", k.net.latency.base, 1_us, 100_ms, has_own_link_rate,
        "The time of a message between two machines.");
  visit("net.latency_jitter", k.net.latency.jitter, 0_s, 100_ms, has_own_link_rate, kJitter);
  visit("net.loopback", k.net.loopback.base, 1_us, 10_ms, nullptr,
        "The time of a message within a machine.");
  visit("net.loopback_jitter", k.net.loopback.jitter, 0_s, 10_ms, nullptr, kJitter);
  visit("net.bytes_per_second", k.net.bytes_per_second, 1'000'000, 1LL << 40, has_own_link_rate,
        "The speed of a link.");
  visit("net.window_bytes", k.net.window_bytes, 1024, 1 << 26, has_own_link_rate,
        "The bytes that may be sent and not yet read.");
  visit("net.segment_bytes", k.net.segment_bytes, 64, 1 << 26, has_own_link_rate,
        "The largest piece that arrives at once.");
  visit("net.split_per_mille", k.net.split_per_mille, 0, 900, nullptr,
        "How often a write is cut in two.");
  visit("net.short_read_per_mille", k.net.short_read_per_mille, 0, 900, nullptr,
        "How often a read returns less than has arrived.");
  visit("disk.read", k.disk.read.base, 1_us, 100_ms, nullptr, "The time of a read.");
  visit("disk.read_jitter", k.disk.read.jitter, 0_s, 100_ms, nullptr, kJitter);
  visit("disk.write", k.disk.write.base, 1_us, 100_ms, nullptr, "The time of a write.");
  visit("disk.write_jitter", k.disk.write.jitter, 0_s, 100_ms, nullptr, kJitter);
  visit("disk.sync", k.disk.sync.base, 1_us, 500_ms, nullptr, "The time of a sync.");
  visit("disk.sync_jitter", k.disk.sync.jitter, 0_s, 500_ms, nullptr, kJitter);
  visit("disk.names", k.disk.names.base, 1_us, 100_ms, nullptr,
        "The time to open, rename or list.");
  visit("disk.names_jitter", k.disk.names.jitter, 0_s, 100_ms, nullptr, kJitter);
  visit("disk.removal", k.disk.removal.base, 1_us, 500_ms, nullptr, "The time to remove a file.");
  visit("disk.removal_jitter", k.disk.removal.jitter, 0_s, 500_ms, nullptr, kJitter);
  visit("disk.bytes_per_second", k.disk.bytes_per_second, 1'000'000, 1LL << 40, nullptr,
        "The speed of a disk.");
  visit("disk.writeback_per_mille", k.disk.writeback_per_mille, 0, 1000, nullptr,
        "How often a page that is overwritten before its sync was already on its way to the disk.");
  visit("cpu.turn", k.cpu.slice.base, 100_ns, 1_ms, nullptr, "The time of one turn of a fiber.");
  visit("cpu.turn_jitter", k.cpu.slice.jitter, 0_s, 1_ms, nullptr, kJitter);
  visit("cpu.post", k.cpu.post.base, 100_ns, 10_ms, nullptr,
        "The time of a message between two shards.");
  visit("cpu.post_jitter", k.cpu.post.jitter, 0_s, 10_ms, nullptr, kJitter);
  visit("clock.drift_ppm", k.clock.drift_ppm_max, 0, 50'000, may_have_wrong_clocks,
        "The greatest drift of a machine's clock.");
  visit("clock.offset", k.clock.wall_offset_max, 0_s, 30_min, may_have_wrong_clocks,
        "The greatest error of a machine's wall clock.");
  visit("fault_points", k.fault_points, 0, 1, nullptr,
        "`Runtime::fault_point` may return true, so that rare paths are taken.");
}

}  // namespace taffrail::sim
