// Draws the settings that a scenario file of format 1 leaves to its seed. The meaning of such files
// depends on the streams, on the order of the draws and on their ranges, so none of these changes.
// A setting that is to be drawn differently gets a `draw` in its row of settings.cc.
#include <fmt/core.h>

#include "sim/kafka/run/settings.h"
#include "sim/kafka/streams.h"

namespace taffrail::sim {
namespace {

class Format1Draws {
 public:
  explicit Format1Draws(const Scenario& scenario) : scenario_(scenario) {}

  SettingValues all() && {
    draw_broker_and_topic();
    draw_machines();
    draw_groups();
    draw_programs();
    draw_end();
    return std::move(set_);
  }

 private:
  Stream& stream(Knob which) {
    return tape_.stream({.kind = StreamKind::kKnobs, .a = static_cast<uint32_t>(which)});
  }
  static int64_t power_of_two(Stream& s, int64_t least, int64_t most) {
    return int64_t{1} << s.draw_between(least, most, "exponent");
  }
  static int64_t ms(Stream& s, int64_t least, int64_t most) {
    return Duration::from_ms(s.draw_between(least, most, "milliseconds")).ns;
  }

  // Small sizes give many segments, many chunks, and a cache that evicts.
  void draw_broker_and_topic() {
    Stream& s = stream(Knob::kNodeConfig);
    set_["storage.wal_segment_bytes"] = power_of_two(s, 14, 19);
    set_["storage.wal_segments_kept"] = s.draw_between(1, 4, "segments");
    set_["storage.flush_bytes"] = power_of_two(s, 9, 16);
    set_["storage.segment_bytes"] = power_of_two(s, 12, 20);
    set_["storage.memory_bytes"] = power_of_two(s, 12, 26);
    set_["raft.election_timeout"] = ms(s, 300, 700);
    (void)s.next();  // This draw has no effect, but the later ones follow it.
    set_["broker.replica_lag"] = ms(s, 1'000, 10'000);
    set_["broker.housekeeping"] = ms(s, 200, 2'000);
    set_["storage.scrub_round"] = ms(s, 1'000, 30'000);
    set_["raft.snapshot_entries"] = s.draw_between(2, 60, "entries");
    set_["raft.heartbeats_per_timeout"] = s.draw_between(3, 6, "heartbeats");
    set_["topic.min_insync_replicas"] = s.draw_between(1, 2, "replicas");
    if (s.hits(1, 4, "retention"))
      set_["topic.retention_bytes"] = s.draw_between(5'000, 50'000, "bytes");

    Stream& files = stream(Knob::kDataFiles);
    const int64_t scale = power_of_two(files, 9, 12);
    const bool small = files.hits(1, 2, "small data files") || scenario_.has(KafkaFault::kRestore);
    if (small && scenario_.drawn_world) set_["storage.scale_down"] = scale;
    set_["broker.requests_before_move"] = 64 >> files.draw(7, "requests");
    if (Stream& appends = stream(Knob::kAppendSize); appends.hits(1, 2, "small appends"))
      set_["raft.append_entries"] = appends.draw_between(1, 8, "entries");
    set_["topic.default_replication"] = stream(Knob::kDefaultReplication).hits(1, 2, "by default");
    if (Stream& codecs = stream(Knob::kCodec); codecs.hits(1, 6, "a codec of its own"))
      set_["topic.compression"] = codecs.draw_between(1, 5, "which codec");
  }

  void draw_machines() {
    const uint32_t brokers = std::min(scenario_.brokers, kSmallClusterMax);
    if (Stream& s = stream(Knob::kShards); scenario_.drawn_world && s.hits(1, 2, "several shards"))
      for (uint32_t i = 1; i <= brokers; ++i)
        set_[fmt::format("shards.n{}", i)] = s.draw_between(1, 2, "shards");
    if (Stream& s = stream(Knob::kStartTimes); s.hits(1, 2, "one after another"))
      for (uint32_t i = 1; i <= brokers; ++i) set_[fmt::format("start.n{}", i)] = ms(s, 0, 999);
    set_["operator.replaces_disks_early"] = stream(Knob::kDiskReplacement).hits(1, 2, "early");
  }

  void draw_groups() {
    Stream& s = stream(Knob::kGroupConfig);
    set_["group.offsets_partitions"] = s.draw_between(1, 2, "partitions");
    set_["group.first_rebalance_delay"] = ms(s, 0, 400);
    set_["group.commit_timeout"] = ms(s, 500, 5'000);
    set_["group.retention_check"] = ms(stream(Knob::kOffsetExpiry), 100, 1'000);
    Stream& protocol = stream(Knob::kGroupProtocol);
    // Half of the groups are classic.
    set_["group.protocol"] = std::max<int64_t>(0, protocol.draw_between(-1, 2, "protocol"));
    set_["group.assignment_interval"] = ms(protocol, 0, 300);
    set_["group.needs_all_replicas"] = stream(Knob::kStrictOffsets).hits(1, 4, "strict offsets");
  }

  void draw_programs() {
    Stream& s = stream(Knob::kTransactions);
    set_["txn.partitions"] = s.draw_between(1, 2, "partitions");
    set_["txn.first_epoch"] = s.draw_between(32'750, 32'766, "first epoch");
    set_["txn.ids_expire"] = s.hits(1, 4, "ids expire");
    set_["txn.output_compressed"] = s.hits(1, 4, "a codec of its own");
    set_["txn.output_compacted"] = s.hits(1, 3, "the output is compacted");
  }

  void draw_end() {
    if (!scenario_.drawn_world) return;
    set_["end.power_cut"] = stream(Knob::kLastPowerCut).hits(1, 2, "power goes in the end");
    Stream& s = stream(Knob::kLostMajority);
    const int64_t victim = s.draw_between(1, 3, "whose logs");
    const int64_t away = s.draw_between(1, 2, "who stays away");
    if (!s.hits(3, 4, "a majority is lost")) return;
    set_["end.lost_majority"] = victim;
    set_["end.lost_majority_away"] = away;
  }

  const Scenario& scenario_;
  Trace unused_;
  Tape tape_{scenario_.seed, unused_};
  SettingValues set_;
};

}  // namespace

SettingValues draw_as_in_format_1(const Scenario& scenario) { return Format1Draws(scenario).all(); }

}  // namespace taffrail::sim
