#include "sim/kafka/run/draw.h"

#include <fmt/core.h>

#include <algorithm>

#include "controller/roles.h"
#include "sim/kafka/access/keyring.h"
#include "sim/kafka/themes/clients.h"
#include "sim/kafka/themes/fragile.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/workloads/archivist.h"

namespace taffrail::sim {
namespace {

NodeConfig broker_config(const Scenario& scenario, const RunSettings& set) {
  NodeConfig config;
  config.storage.wal_segment_bytes = set.get<uint64_t>("storage.wal_segment_bytes");
  config.storage.wal_segments_kept = set.get<uint32_t>("storage.wal_segments_kept");
  config.storage.flush_bytes = set.get<uint64_t>("storage.flush_bytes");
  config.storage.segment_bytes = set.get<uint64_t>("storage.segment_bytes");
  config.storage.memory = set.get<uint64_t>("storage.memory_bytes");
  // It divides the links' limits too.
  config.storage.scale_down = scenario.small_links ? 256 : set.get<uint32_t>("storage.scale_down");
  config.scrub_round = set.time("storage.scrub_round");
  config.raft.election_min = set.time("raft.election_timeout");
  config.raft.append_entries_max = set.get<uint32_t>("raft.append_entries");
  config.snapshot_entries = set.get("raft.snapshot_entries");
  config.replica_lag_max = set.time("broker.replica_lag");
  config.housekeeping_interval = set.time("broker.housekeeping");
  config.server.move_after = set.get<uint32_t>("broker.requests_before_move");
  config.pack_small_topics = set.on("broker.pack_small_topics");
  config.storage.write_once = !set.on("storage.no_data_files");
  if (set.on("broker.fetch_bytes")) config.server.fetch_bytes_max = set.get("broker.fetch_bytes");
  if (const int64_t lag_ms = set.get("broker.max_compaction_lag_ms"); lag_ms > 0)
    config.static_configs["log.cleaner.max.compaction.lag.ms"] = std::to_string(lag_ms);
  if (const int64_t kept_ms = set.get("broker.tombstone_retention_ms"); kept_ms > 0)
    config.static_configs["log.cleaner.delete.retention.ms"] = std::to_string(kept_ms);
  config.static_configs["taffrail.trash.retention.ms"] = set.word("trash.retention_ms");
  const auto limit = [&](std::string_view name, Duration& field) {
    if (set.on(name)) field = Duration::from_ms(set.get(name));
  };
  limit("limits.slow_disk_ms", config.slow_disk_after);
  limit("limits.idle_ms", config.server.idle_max);
  limit("limits.producer_ms", config.producer_expiration);
  if (set.on("limits.queue_memory_bytes"))
    config.queues.memory = set.get<uint64_t>("limits.queue_memory_bytes");
  // These faults change the page cache too. Nobody sees that in a chunk that was just verified.
  for (const FaultKind kind : {FaultKind::kBitRot, FaultKind::kMisdirected, FaultKind::kLostWrite})
    if (scenario.has(kind)) config.storage.sendfile = false;
  return config;
}

// Offsets expire only where clocks agree: otherwise no checker can say when one was due.
Duration offsets_retention(const ClockKnobs& clock, const Scenario& scenario) {
  const bool agree = clock.wall_offset_max <= 100_ms && clock.drift_ppm_max <= 1'000 &&
                     !scenario.has(FaultKind::kClockJump);
  // A transactional program whose offset expired would rightly start over.
  return agree && scenario.transactions == 0 ? scenario.retention : Duration{};
}

void configure_groups(const Scenario& scenario, const RunSettings& set, DrawnCluster& cluster) {
  group::Options& groups = cluster.options.config.groups;
  groups.offsets_partitions = set.get<int32_t>("group.offsets_partitions");
  groups.offsets_replicas =
      scenario.run == RunKind::kLiveness ? static_cast<int16_t>(scenario.brokers) : int16_t{3};
  if (has_bookkeeper(scenario))
    groups.offsets_replicas = static_cast<int16_t>(std::min(scenario.replicas, scenario.brokers));
  groups.initial_rebalance_delay = set.time("group.first_rebalance_delay");
  groups.session_timeout_min = 500_ms;
  groups.commit_timeout = set.time("group.commit_timeout");
  groups.offsets_retention = 315'360'000_s;
  if (cluster.offsets_retention > Duration{}) {
    groups.offsets_retention = cluster.offsets_retention;
    groups.retention_check = set.time("group.retention_check");
  }
  if (scenario.recreation && scenario.members == 0) {
    // No offset may expire within the run, unless a wrong clock is believed.
    groups.offsets_retention = group::Options().offsets_retention;
    groups.retention_check = 300_ms;
  }
  cluster.protocol = set.get<GroupProtocol>("group.protocol");
  groups.consumer_session_timeout = 1_s;
  groups.consumer_heartbeat_interval = 200_ms;
  groups.consumer_assignment_interval = set.time("group.assignment_interval");
  if (set.on("group.max_size"))
    groups.size_max = groups.consumer_size_max = set.get<int32_t>("group.max_size");
  if (set.on("group.metadata_bytes"))
    groups.offset_metadata_max = set.get<int32_t>("group.metadata_bytes");
  groups.consumer_migration = group::find_migration(set.word("group.migration")).value();
}

void configure_transactions(const RunSettings& set, NodeConfig& config) {
  txn::Options& transactions = config.transactions;
  transactions.partitions = set.get<int32_t>("txn.partitions");
  transactions.replicas = config.groups.offsets_replicas;
  transactions.first_epoch = set.get<int16_t>("txn.first_epoch");
  if (set.on("txn.ids_expire")) {
    transactions.id_expiration = 2_s;
    transactions.expiration_check = 1_s;
  }
}

void give_different_files(const RunSettings& set, ClusterOptions& shape) {
  shape.adjust = [other = shape.adjust, keepers = set.get<uint32_t>("archive.keepers"),
                  in = set.get<Differs>("archive.differs")](uint32_t i, NodeConfig& config) {
    if (other) other(i, config);
    configure_archive(in, i < keepers, config);
  };
}

// A topic of the run takes its retention and its cleanup policy from the brokers.
bool inherits_configs(const Scenario& scenario) {
  return std::ranges::any_of(scenario.faults, changes_inherited, &Fault::kind);
}

}  // namespace

Knobs draw_knobs(const Scenario& scenario, const RunSettings& set) {
  Knobs knobs = set.knobs();
  if (scenario.link_rate > 0) {
    knobs.net.bytes_per_second = scenario.link_rate;
    // What waits for the link then waits in the broker, and not in the network.
    knobs.net.window_bytes = scenario.link_rate / 500;
    knobs.net.segment_bytes = knobs.net.window_bytes;
  }
  return knobs;
}

Duration time_on_link(const Knobs& knobs, ByteCount size) {
  const Duration round_trip = (knobs.net.latency.base + knobs.net.latency.jitter) * 2;
  return round_trip * static_cast<int64_t>(size / knobs.net.window_bytes) +
         1_s * static_cast<int64_t>(size) / static_cast<int64_t>(knobs.net.bytes_per_second);
}

SecurityOptions draw_security(const Scenario& scenario, const RunSettings& set) {
  const auto version = set.get<TlsVersion>("security.tls");
  return {.tls = has_tls(scenario),
          .only_tls_1_2 = version == TlsVersion::k12,
          .secret = set.on("security.secret"),
          .login = set.get<ClientLogin>("security.login"),
          .session_max = set.time("security.session_max"),
          .allow_without_rules = set.on("security.allow_without_rules")};
}

DrawnCluster draw_cluster(const Scenario& scenario, const RunSettings& set) {
  DrawnCluster cluster;
  ClusterOptions& shape = cluster.options;
  shape.brokers = scenario.brokers;
  shape.clients = scenario.clients;
  shape.controllers = set.get<uint32_t>("controllers");
  shape.seeds = std::min(scenario.seeds, scenario.brokers);
  if (shape.seeds == 0 && scenario.brokers > kSmallClusterMax) shape.seeds = kSmallClusterMax;
  shape.config = broker_config(scenario, set);
  if (shape.controllers > 0) shape.config.static_configs[kStatedFactorConfig] = "3";
  shape.config.leader_return = scenario.leader_return > 0;
  if (scenario.leader_return > 0)
    shape.config.leader_return_seconds = static_cast<int32_t>(scenario.leader_return);
  if (scenario.client_memory > 0) shape.config.server.memory = scenario.client_memory;
  if (scenario.metadata_snapshot > 0)
    shape.config.metadata_snapshot_entries = scenario.metadata_snapshot;
  for (uint32_t i = 1; i <= scenario.directories; ++i)
    shape.config.data_dirs.push_back(fmt::format("/disk-{}", i));
  for (uint32_t i = 0; i < scenario.brokers; ++i) {
    const uint32_t like = i % kSmallClusterMax + 1;
    shape.shards.push_back(set.get<uint32_t>(fmt::format("shards.n{}", like)));
    shape.starts.push_back(set.time(fmt::format("start.n{}", like)));
  }
  if (std::ranges::max(shape.starts) == Duration{}) shape.starts.clear();
  if (scenario.shards > 0) shape.shards = {scenario.shards};
  if (set.on("balance"))
    shape.adjust = [racks = std::string(set.word("balance.racks"))](uint32_t i,
                                                                    NodeConfig& config) {
      config.balances = true;
      if (racks != "none") config.rack = fmt::format("rack-{}", racks == "round" ? i % 3 : i / 2);
    };
  if (set.on("placement.uneven_racks"))
    shape.adjust = [](uint32_t i, NodeConfig& config) {
      config.rack = std::string(1, "abcaabc"[i % 7]);
    };
  if (set.on("archive.keepers")) give_different_files(set, shape);
  if (inherits_configs(scenario)) shape.config.format_limit = 2;
  if (const auto level = set.get<int16_t>("upgrade.from_level"); level >= 0)
    shape.config.format_limit = level;
  configure_security(draw_security(scenario, set), shape.config);
  if (scenario.has(KafkaFault::kConfuse)) shape.config.groups.offsets_partitions = 1;
  // A heartbeat may wait for a piece of a large frame.
  if (scenario.link_rate > 0)
    shape.config.raft.election_min =
        std::max(shape.config.raft.election_min, 1_s * int64_t{2_MiB} / scenario.link_rate);
  // As an operator would: an election has to fit a few syncs and round trips of this world.
  const Knobs nature = draw_knobs(scenario, set);
  const Duration round = nature.disk.sync.base + nature.disk.sync.jitter +
                         (nature.net.latency.base + nature.net.latency.jitter) * 2;
  shape.config.raft.election_min = std::max(shape.config.raft.election_min, round * 3);
  shape.config.raft.election_max = shape.config.raft.election_min * 2;
  shape.config.raft.heartbeat =
      shape.config.raft.election_min / set.get("raft.heartbeats_per_timeout");
  cluster.offsets_retention = offsets_retention(nature.clock, scenario);
  const bool has_feed = set.on("registry.pipes") || set.on("registry.consumers");
  if (scenario.members > 0 || scenario.transactions > 0 || scenario.recreation ||
      has_drawn_groups(scenario) || has_bookkeeper(scenario) || has_feed)
    configure_groups(scenario, set, cluster);
  configure_queues(scenario, set, shape.config);
  if (scenario.transactions > 0 || has_drawn_transactions(scenario) ||
      has_queue_transactions(scenario) || has_bookkeeper(scenario) || has_feed)
    configure_transactions(set, shape.config);
  if ((scenario.idle_ids || scenario.has(KafkaFault::kOrphan)) && scenario.transactions == 0) {
    shape.config.transactions.partitions = 1;
    shape.config.transactions.expiration_check = 300_ms;
  }
  return cluster;
}

WorkloadOptions draw_workload(const Scenario& scenario, const RunSettings& set) {
  WorkloadOptions load;
  load.operations = scenario.operations;
  load.partitions = scenario.partitions;
  load.spread = std::max(scenario.length - 1_s, 100_ms);
  if (set.on("end.quick_writers")) load.quick_from = Instant{} + scenario.length;
  // Where only a random majority of the brokers heals, every partition has to be able to go on
  // with it.
  load.replication_factor = static_cast<int16_t>(
      scenario.run == RunKind::kLiveness ? scenario.brokers
                                         : std::min(scenario.replicas, scenario.brokers));
  load.default_replication = set.on("topic.default_replication");
  load.min_insync_replicas = set.get<int32_t>("topic.min_insync_replicas");
  load.changes_settings = scenario.settings;
  load.other_topics = scenario.other_topics;
  load.deletes_records = scenario.deletes_records;
  load.alters_topic = scenario.alters_topic;
  load.bursts = scenario.bursts;
  load.acks = set.get<WriterAcks>("clients.acks");
  if (set.on("clients.acks_one")) {
    load.acks = WriterAcks::kTrusted;
    load.operations *= 20;
  }
  load.is_idempotent = !set.on("limits.producer_ms");
  if (const int64_t bytes = set.get("topic.retention_bytes"); bytes >= 0)
    load.topic_configs["retention.bytes"] = std::to_string(bytes);
  if (inherits_configs(scenario))
    load.topic_configs.insert({{"retention.ms", "-1"}, {"cleanup.policy", "delete"}});
  if (set.on("archive.keepers"))
    load.topic_configs.insert({{"retention.bytes", "-1"}, {"cleanup.policy", "delete"}});
  if (set.on("topic.compression"))
    load.topic_configs["compression.type"] = set.word("topic.compression");
  return load;
}

TxnWorkloadOptions draw_transactions(const Scenario& scenario, const RunSettings& set,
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
  // Batches then wait to be packed again, and markers may overtake them.
  if (set.on("txn.output_compressed")) options.topic.configs["compression.type"] = "snappy";
  // Keys are unique, so compaction may remove only aborted records and their markers.
  if (set.on("txn.output_compacted"))
    options.topic.configs.insert({{"cleanup.policy", "compact"},
                                  {"segment.ms", "200"},
                                  {"min.cleanable.dirty.ratio", "0.1"},
                                  {"delete.retention.ms", "500"}});
  return options;
}

GroupWorkloadOptions draw_group(const Scenario& scenario, const RunSettings& set,
                                const DrawnCluster& cluster, const Workload& workload) {
  GroupWorkloadOptions members;
  members.topic = workload.options().topic;
  members.partitions = workload.options().partitions;
  members.members = scenario.members;
  members.protocol = cluster.protocol;
  members.has_counter = !set.on("group.no_counter");
  members.trouble = scenario.length - 1_s;
  members.retention = cluster.offsets_retention;
  members.retention_check = cluster.options.config.groups.retention_check;
  if (set.on("group.needs_all_replicas"))
    members.min_insync = cluster.options.config.groups.offsets_replicas;
  members.ready = [&workload] { return workload.topic_created(); };
  return members;
}

}  // namespace taffrail::sim
