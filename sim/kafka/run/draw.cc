#include "sim/kafka/run/draw.h"

#include <fmt/core.h>

#include <algorithm>

namespace taffrail::sim {
namespace {

NodeConfig drawn_config(Stream& draws) {
  NodeConfig config;
  // Small things: many segments, many chunks, an arena that forgets.
  config.storage.wal_segment_bytes = 1ULL << draws.draw_between(14, 19, "wal segment");
  config.storage.wal_segments_kept =
      static_cast<uint32_t>(draws.draw_between(1, 4, "wal segments kept"));
  config.storage.flush_bytes = 1ULL << draws.draw_between(9, 16, "flush");
  config.storage.segment_bytes = 1ULL << draws.draw_between(12, 20, "segment");
  config.storage.memory = 1ULL << draws.draw_between(12, 26, "memory");
  config.raft.election_min = Duration::from_ms(draws.draw_between(300, 700, "election"));
  config.raft.election_max = config.raft.election_min * 2;
  config.raft.heartbeat =
      Duration::from_ms(draws.draw_between(60, config.raft.election_min.ms() * 2 / 5, "heartbeat"));
  config.replica_lag_max = Duration::from_ms(draws.draw_between(1'000, 10'000, "replica lag"));
  config.housekeeping_interval = Duration::from_ms(draws.draw_between(200, 2'000, "housekeeping"));
  config.scrub_round = Duration::from_ms(draws.draw_between(1'000, 30'000, "scrub"));
  config.snapshot_entries = draws.draw_between(2, 60, "snapshot entries");
  return config;
}

// Offsets expire only where clocks agree: otherwise no checker can say when one was due.
Duration offsets_retention(const World& world, const Scenario& scenario) {
  const ClockKnobs& clock = world.knobs().clock;
  const bool agree = clock.wall_offset_max <= 100_ms && clock.drift_ppm_max <= 1'000 &&
                     !scenario.has(FaultKind::kClockJump);
  // A transactional program whose offset expired would rightly start over.
  return agree && scenario.transactions == 0 ? scenario.retention : Duration{};
}

void draw_group_config(World& world, const Scenario& scenario, DrawnCluster& cluster) {
  Stream& groups = knob(world, Knob::kGroupConfig);
  group::Options& set = cluster.options.config.groups;
  set.offsets_partitions = static_cast<int32_t>(groups.draw_between(1, 2, "offsets partitions"));
  set.offsets_replicas =
      scenario.run == RunKind::kLiveness ? static_cast<int16_t>(scenario.brokers) : int16_t{3};
  set.initial_rebalance_delay = Duration::from_ms(groups.draw_between(0, 400, "first wait"));
  set.session_timeout_min = 500_ms;
  set.commit_timeout = Duration::from_ms(groups.draw_between(500, 5'000, "commit timeout"));
  set.offsets_retention = 315'360'000_s;
  if (cluster.offsets_retention > Duration{}) {
    Stream& expiry = knob(world, Knob::kOffsetExpiry);
    set.offsets_retention = cluster.offsets_retention;
    set.retention_check = Duration::from_ms(expiry.draw_between(100, 1'000, "retention check"));
  }
  if (scenario.recreation && scenario.members == 0) {
    // No offset may expire within the run, unless a wrong clock is believed.
    set.offsets_retention = group::Options().offsets_retention;
    set.retention_check = 300_ms;
  }
  // Half of the groups are classic.
  Stream& protocol = knob(world, Knob::kGroupProtocol);
  const uint64_t drawn = protocol.draw(4, "protocol");
  cluster.protocol = drawn < 2    ? GroupProtocol::kClassic
                     : drawn == 2 ? GroupProtocol::kConsumer
                                  : GroupProtocol::kMixed;
  set.consumer_session_timeout = 1_s;
  set.consumer_heartbeat_interval = 200_ms;
  set.consumer_assignment_interval =
      Duration::from_ms(protocol.draw_between(0, 300, "assignment interval"));
}

void draw_transaction_config(World& world, NodeConfig& config) {
  Stream& draws = knob(world, Knob::kTransactions);
  txn::Options& set = config.transactions;
  set.partitions = static_cast<int32_t>(draws.draw_between(1, 2, "partitions"));
  set.replicas = config.groups.offsets_replicas;
  set.first_epoch = static_cast<int16_t>(draws.draw_between(32'750, 32'766, "first epoch"));
  if (draws.hits(1, 4, "ids expire")) {
    set.id_expiration = 2_s;
    set.expiration_check = 1_s;
  }
}

// In half of the worlds, batches of a few records go to data files and are sent from there.
void draw_data_files(World& world, const Scenario& scenario, NodeConfig& config) {
  Stream& draws = knob(world, Knob::kDataFiles);
  const auto scale = 1u << draws.draw_between(9, 12, "scale");
  const bool small = draws.hits(1, 2, "small data files") || scenario.has(FaultKind::kRestore);
  if (small && scenario.drawn_world) config.storage.scale_down = scale;
  if (scenario.small_links) config.storage.scale_down = 256;  // It divides the links' limits too.
  config.server.move_after = 64u >> draws.draw(7, "requests before a move");
  // These faults change the page cache too. Nobody sees that in a chunk that was just verified.
  for (const FaultKind kind : {FaultKind::kBitRot, FaultKind::kMisdirected, FaultKind::kLostWrite})
    if (scenario.has(kind)) config.storage.sendfile = false;
}

// A topic of the run takes its retention and its cleanup policy from the brokers.
bool inherits_configs(const Scenario& scenario) {
  return std::ranges::any_of(scenario.faults, changes_inherited, &Fault::kind);
}

}  // namespace

Knobs draw_knobs(const Scenario& scenario) {
  Trace unused;
  Tape tape(scenario.seed, unused);
  Knobs knobs = scenario.drawn_world ? Knobs::drawn(tape) : Knobs{};
  // A retention of a second can be judged only where most clocks are right.
  if (scenario.fleeting > Duration{}) knobs.clock = {};
  if (inherits_configs(scenario)) knobs.clock = {};
  if (scenario.link_rate > 0) {
    knobs.net.latency = NetKnobs().latency;
    knobs.net.bytes_per_second = scenario.link_rate;
    // What waits for the link then waits in the broker, and not in the network.
    knobs.net.window_bytes = scenario.link_rate / 500;
    knobs.net.segment_bytes = knobs.net.window_bytes;
  }
  return knobs;
}

DrawnCluster draw_cluster(World& world, const Scenario& scenario) {
  DrawnCluster cluster;
  ClusterOptions& shape = cluster.options;
  shape.brokers = scenario.brokers;
  shape.clients = scenario.clients;
  shape.seeds = std::min(scenario.seeds, scenario.brokers);
  Stream& draws = knob(world, Knob::kNodeConfig);
  shape.config = drawn_config(draws);
  draw_data_files(world, scenario, shape.config);
  shape.config.leader_return = scenario.leader_return > 0;
  if (scenario.leader_return > 0)
    shape.config.leader_return_seconds = static_cast<int32_t>(scenario.leader_return);
  if (scenario.client_memory > 0) shape.config.server.memory = scenario.client_memory;
  if (scenario.metadata_snapshot > 0)
    shape.config.metadata_snapshot_entries = scenario.metadata_snapshot;
  for (uint32_t i = 1; i <= scenario.directories; ++i)
    shape.config.data_dirs.push_back(fmt::format("/disk-{}", i));
  if (scenario.drawn_world) {
    // Half of the worlds have a shard for each broker; in the others every broker draws its own
    // number.
    Stream& shards = knob(world, Knob::kShards);
    const bool several = shards.hits(1, 2, "several shards");
    for (uint32_t i = 0; several && i < scenario.brokers; ++i)
      shape.shards.push_back(1 + static_cast<uint32_t>(shards.draw(2, "two shards")));
  }
  if (scenario.shards > 0) shape.shards = {scenario.shards};
  if (inherits_configs(scenario)) shape.config.format_limit = 2;
  if (scenario.has(FaultKind::kConfuse)) shape.config.groups.offsets_partitions = 1;
  // A heartbeat may wait for a piece of a large frame.
  if (scenario.link_rate > 0)
    shape.config.raft.election_min =
        std::max(shape.config.raft.election_min, 1_s * int64_t{2_MiB} / scenario.link_rate);
  // As an operator would: an election has to fit a few syncs and round trips of this world.
  const Knobs& nature = world.knobs();
  const Duration round = nature.disk.sync.base + nature.disk.sync.jitter +
                         (nature.net.latency.base + nature.net.latency.jitter) * 2;
  shape.config.raft.election_min = std::max(shape.config.raft.election_min, round * 3);
  shape.config.raft.election_max = shape.config.raft.election_min * 2;
  shape.config.raft.heartbeat =
      shape.config.raft.election_min / draws.draw_between(3, 6, "heartbeats of an election");
  cluster.offsets_retention = offsets_retention(world, scenario);
  if (scenario.members > 0 || scenario.transactions > 0 || scenario.recreation)
    draw_group_config(world, scenario, cluster);
  if (scenario.transactions > 0) draw_transaction_config(world, shape.config);
  if ((scenario.idle_ids || scenario.has(FaultKind::kOrphan)) && scenario.transactions == 0) {
    shape.config.transactions.partitions = 1;
    shape.config.transactions.expiration_check = 300_ms;
  }
  // In half of the worlds the brokers do not start at the same time. Not where one may go for
  // good before it has founded.
  Stream& starts = knob(world, Knob::kStartTimes);
  if (starts.hits(1, 2, "one after another") && scenario.run != RunKind::kLiveness)
    for (uint32_t i = 0; i < scenario.brokers; ++i)
      shape.starts.push_back(
          Duration::from_ms(static_cast<int64_t>(starts.draw(1'000, "starts after"))));
  // In half of the worlds a follower that lacks much is given it in small pieces.
  Stream& pieces = knob(world, Knob::kAppendSize);
  const bool small = pieces.hits(1, 2, "small appends");
  const auto entries = static_cast<uint32_t>(pieces.draw_between(1, 8, "entries of an append"));
  if (small) shape.config.raft.append_entries_max = entries;
  return cluster;
}

WorkloadOptions draw_workload(World& world, const Scenario& scenario) {
  Stream& draws = knob(world, Knob::kNodeConfig);
  WorkloadOptions load;
  load.operations = scenario.operations;
  load.partitions = scenario.partitions;
  load.spread = scenario.length - 1_s;
  // Where only a random majority of the brokers heals, every partition has to be able to go on
  // with it.
  load.replication_factor = static_cast<int16_t>(
      scenario.run == RunKind::kLiveness ? scenario.brokers
                                         : std::min(scenario.replicas, scenario.brokers));
  load.default_replication =
      scenario.run != RunKind::kLiveness && scenario.replicas == 3 && scenario.seeds != 1 &&
      knob(world, Knob::kDefaultReplication).hits(1, 2, "default replication");
  load.min_insync_replicas = static_cast<int32_t>(draws.draw_between(1, 2, "min insync"));
  load.changes_settings = scenario.settings;
  load.other_topics = scenario.other_topics;
  load.deletes_records = scenario.deletes_records;
  load.alters_topic = scenario.alters_topic;
  load.bursts = scenario.bursts;
  if (draws.hits(1, 4, "retention"))
    load.topic_configs["retention.bytes"] =
        std::to_string(draws.draw_between(5'000, 50'000, "retention bytes"));
  if (inherits_configs(scenario))
    load.topic_configs.insert({{"retention.ms", "-1"}, {"cleanup.policy", "delete"}});
  // In one run of six the brokers recompress batches with another codec.
  Stream& codecs = knob(world, Knob::kCodec);
  const bool forced = codecs.hits(1, 6, "a codec of its own");
  const uint64_t codec = codecs.draw(kTopicCodecs.size() - 1, "which codec");
  if (forced) load.topic_configs["compression.type"] = kTopicCodecs[codec];
  return load;
}

TxnWorkloadOptions draw_transactions(World& world, const Scenario& scenario,
                                     const WorkloadOptions& load) {
  TxnWorkloadOptions options;
  options.programs = scenario.transactions;
  options.length = scenario.length;
  options.may_lack_brokers = scenario.run == RunKind::kLiveness;
  options.topic = {kTxnOutputTopic, load.partitions, load.replication_factor};
  options.topic.configs = {{"min.insync.replicas", std::to_string(load.min_insync_replicas)},
                           {"retention.ms", "-1"}};
  // A broker whose clock has jumped back by over an hour would refuse every record for good.
  options.topic.configs["message.timestamp.after.max.ms"] = std::to_string(INT64_MAX);
  Stream& draws = knob(world, Knob::kTransactions);
  // Batches then wait to be packed again, and markers may overtake them.
  if (draws.hits(1, 4, "a codec of its own")) options.topic.configs["compression.type"] = "snappy";
  // Keys are unique, so compaction may remove only aborted records and their markers.
  if (draws.hits(1, 3, "the output is compacted"))
    options.topic.configs.insert({{"cleanup.policy", "compact"},
                                  {"segment.ms", "200"},
                                  {"min.cleanable.dirty.ratio", "0.1"},
                                  {"delete.retention.ms", "500"}});
  return options;
}

GroupWorkloadOptions draw_group(World& world, const Scenario& scenario, const DrawnCluster& cluster,
                                const Workload& workload) {
  GroupWorkloadOptions members;
  members.topic = workload.options().topic;
  members.partitions = workload.options().partitions;
  members.members = scenario.members;
  members.protocol = cluster.protocol;
  members.trouble = scenario.length - 1_s;
  members.retention = cluster.offsets_retention;
  members.retention_check = cluster.options.config.groups.retention_check;
  // Commits are refused while one of the replicas is away.
  Stream& strict = knob(world, Knob::kStrictOffsets);
  if (scenario.members > 0 && scenario.run == RunKind::kSurvivable &&
      strict.hits(1, 4, "strict offsets"))
    members.min_insync = cluster.options.config.groups.offsets_replicas;
  members.ready = [&workload] { return workload.topic_created(); };
  return members;
}

}  // namespace taffrail::sim
