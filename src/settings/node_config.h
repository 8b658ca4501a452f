// Everything a node is told before it starts. Written by the configuration file or by flags
// (cli/node/node_file.h), and by simulated clusters; read once, by the node.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/units.h"
#include "group/options.h"
#include "runtime/net.h"
#include "security/config.h"
#include "txn/options.h"

namespace taffrail {

/// Where a node listens, and what it tells others to dial: behind a container or a NAT they differ.
struct ListenerConfig {
  Endpoint bind;        ///< Port 0: any free one.
  Endpoint advertised;  ///< Empty host: the bind host; port 0: the port that was really bound.
  security::ListenerSecurity security = {};  ///< For clients; see SecurityConfig for links.
  bool operator==(const ListenerConfig&) const = default;
};

/// Timing of every Raft group of the node. An election timeout is drawn from [min, max] each time.
struct RaftConfig {
  Duration heartbeat = 100_ms;
  Duration election_min = 500_ms;
  Duration election_max = 1000_ms;
  uint32_t append_entries_max = 1024;  ///< Entries in one request to a follower.
  bool operator==(const RaftConfig&) const = default;
};

struct StorageConfig {
  ByteCount wal_segment_bytes = 64_MiB;  ///< Size of a recycled segment of the write-ahead log.
  /// More of them than that, and the oldest is emptied into segments.
  uint32_t wal_segments_kept = 4;
  ByteCount memory = 32_MiB;  ///< For the tails of all logs of one shard.
  /// For the maps of keys of all passes of compaction; each shard has an equal part.
  ByteCount compaction_memory = 64_MiB;
  ByteCount flush_bytes = 256_KiB;  ///< Committed bytes that move to a segment in one piece.
  ByteCount segment_bytes = 1_GiB;  ///< A segment file takes no more chunks past this.
  bool write_once = true;           ///< Long runs of batches go to data files.
  bool sendfile = true;             ///< Readers behind the tail are served straight from files.
  /// Divides the sizes and times of data files and checkpoints, so that a short simulation meets
  /// them.
  uint32_t scale_down = 1;
  bool operator==(const StorageConfig&) const = default;
};

/// Limits of each listener for clients.
struct ServerConfig {
  ByteCount request_bytes_max = 104'857'600;  ///< socket.request.max.bytes.
  /// For requests and answers of all clients: queued.max.request.bytes.
  ByteCount memory = 32_MiB;
  uint32_t connections_max = 100'000;
  Duration idle_max = 600_s;               ///< connections.max.idle.ms.
  uint32_t move_after = 64;                ///< ServerOptions::move_after.
  ByteCount fetch_bytes_max = 57'671'680;  ///< fetch.max.bytes.
  int32_t partitions_per_page = 2000;      ///< max.request.partition.size.limit.
  bool operator==(const ServerConfig&) const = default;
};

/// Limits of share groups' queues on a node. group::ShareOptions::queue has those of one queue.
struct QueuesConfig {
  int32_t sessions_max = 2000;      ///< group.share.max.share.sessions, for all shards together.
  ByteCount memory = 64_MiB;        ///< For the tables of all queues of one shard.
  int32_t per_partition_max = 100;  ///< The share groups that may read one partition.
  Duration drain_max = 300_s;       ///< How long a planned change of leader waits for locks.
  Duration stop_max = 30_s;         ///< How long a stop does.
  bool operator==(const QueuesConfig&) const = default;
};

struct MirrorConfig {
  std::string sources_dir;    ///< It holds a file NAME.properties for each source.
  ByteCount memory = 32_MiB;  ///< For the records that one shard has fetched, beyond one batch.
  bool operator==(const MirrorConfig&) const = default;
};

/// The table [tier] of a node, or of a source from which it restores.
/// The relay between racks (docs/internals/relay.md).
struct RelayLimits {
  /// A smaller section costs less on the link than its GET would. A PUT costs eight times as much.
  ByteCount section_bytes_min = 32_KiB;
  ByteCount object_bytes = 8_MiB;
  Duration direct_time = 2_s;
  Duration bypass_time = 30_s;
  Duration object_life = 1_min;
  Duration sweep_interval = 3600_s;
  bool operator==(const RelayLimits&) const = default;
};

struct TierConfig {
  std::string url = {};  ///< "s3://BUCKET/PREFIX". Empty: there is no bucket.
  std::string endpoint = {};
  std::string region = {};
  bool path_style = false;
  std::string credentials = "file";   ///< Or "web-identity", "container" or "instance".
  std::string credentials_file = {};  ///< The keys, or the token that the source needs.
  std::string credentials_url = {};
  std::string role = {};  ///< The role that a web identity assumes.
  std::string trusted_file = {};
  std::string encryption = "bucket";  ///< Or the value of the header x-amz-server-side-encryption.
  std::string encryption_key = {};
  ByteCount memory = 128_MiB;  ///< For each shard, on demand.

  // These are not settings. Simulations lower them.
  ByteCount object_bytes = 16_MiB;
  ByteCount block_bytes = 1_MiB;
  ByteCount bundled_bytes = 1_MiB;  ///< What a partition may put into bundles between two objects.
  uint32_t fold_rows = 32;
  Duration removal_interval = 3600_s;
  RelayLimits relay = {};
  bool operator==(const TierConfig&) const = default;
};

/// The node's gateway (gateway/gateway.h), which is a child process of `taffrail serve`.
struct GatewayConfig {
  Endpoint bind;  ///< Disabled without a host.
  /// The listener on which the gateway, and the validation of records, reach the brokers.
  std::string listener;
  std::vector<std::string> hosts;  ///< GatewayOptions::hosts.
  std::optional<bool> tls;         ///< By default, if the listener has TLS.
  std::string trusted;             ///< A file with the authorities of the brokers' certificates.
  bool console = true;             ///< The gateway serves the console.
  bool console_read_only = false;  ///< The console changes nothing.
  ByteCount memory = 0;            ///< 0: the gateway derives it from its container.
  security::SsoConfig sso = {};
  bool operator==(const GatewayConfig&) const = default;
};

/// Whether `text` can be the id of a cluster: 1 to 255 ASCII characters without blanks.
inline bool is_cluster_alias(std::string_view text) {
  for (const char c : text)
    if (c <= ' ' || c > '~') return false;
  return !text.empty() && text.size() <= 255;
}

struct NodeConfig {
  BrokerId id = kNoBroker;
  std::optional<std::string> rack;
  /// Operating system paths; the node itself only sees a Disk for each. Group 0 is in the first.
  std::vector<std::string> data_dirs;
  /// An empty data directory is a new disk. False: it is one that is missing, and the node does not
  /// start.
  bool may_be_new = true;
  /// The node keeps only the cluster's metadata, and has no `listeners` (controller/roles.h).
  bool controller_only = false;

  /// By name, as clients are told: "PLAINTEXT". A broker has at least one.
  std::map<std::string, ListenerConfig> listeners;
  /// Where the other brokers find this one. Not for clients.
  ListenerConfig internal;
  /// The HTTP endpoint for health and metrics; disabled without a host.
  Endpoint http;
  bool http_group_offsets = true;  ///< Whether the metrics include every committed offset.
  /// Internal addresses of the brokers that found the cluster; the same list, in any order, on each
  /// of them. A broker that is not listed joins through them.
  std::vector<Endpoint> seeds;
  /// The id that a cluster reports to clients if this node founds it. See NodeIdentity::alias.
  std::string cluster_alias;
  /// If it is not zero, the node founds no cluster, and runs only in this generation of one.
  ClusterId generation;
  /// All nodes are known to be new, so this start does not listen for an existing cluster.
  bool is_new_cluster = false;

  uint32_t shards = 1;
  int32_t poll_us = -1;            ///< How long a shard polls before it sleeps; -1: by the machine.
  int32_t default_partitions = 1;  ///< num.partitions.
  int16_t default_replication_factor = 3;  ///< Fewer in a cluster of fewer brokers.
  bool auto_create_topics = true;          ///< auto.create.topics.enable.
  bool may_delete_topics = true;           ///< delete.topic.enable.
  bool pack_small_topics = true;           ///< See shard_of().
  /// Broker configs from Kafka's configuration, by Kafka's names ("log.retention.ms"). They apply
  /// where no value is set in the cluster (controller/configs/config_layers.h).
  std::map<std::string, std::string, std::less<>> static_configs;
  /// What a new node would be refused for. This node has data and runs anyway, so it reports them.
  std::vector<std::string> config_errors;

  ByteCount offsets_segment_bytes = 100_MiB;       ///< offsets.topic.segment.bytes.
  ByteCount transactions_segment_bytes = 100_MiB;  ///< transaction.state.log.segment.bytes.
  int32_t transactions_min_in_sync = 0;     ///< transaction.state.log.min.isr; 0: as other topics.
  bool consumer_protocol = true;            ///< Whether groups of KIP-848 are served.
  bool streams_protocol = true;             ///< Whether groups of KIP-1071 are served.
  bool hand_over_at_stop = true;            ///< controlled.shutdown.enable.
  bool leader_return = true;                ///< auto.leader.rebalance.enable.
  int32_t leader_return_seconds = 300;      ///< leader.imbalance.check.interval.seconds.
  Duration producer_expiration = 86'400_s;  ///< producer.id.expiration.ms.

  Duration slow_disk_after = 2_s;  ///< A disk that takes longer to sync loses its leaderships.
  ByteCount decompressed_bytes = 128_MiB;  ///< The memory for decompressing one batch.
  bool check_compressed = true;            ///< The records of compressed batches are checked.
  Duration replica_lag_max = 30_s;         ///< replica.lag.time.max.ms.
  Duration housekeeping_interval = 30_s;   ///< How often leaders look at retention and expiry.
  Duration scrub_round = 604'800_s;  ///< In which all stored records are read once and checked.
  /// A partition's entries between two snapshots of its producers.
  uint64_t snapshot_entries = 10'000;
  /// Entries between two snapshots of group 0's image.
  uint64_t metadata_snapshot_entries = 10'000;

  /// The default of taffrail.balance. Tests in which no replica may move by itself turn it off.
  bool balances = true;
  /// The version that the node reports to clients. It is not a setting.
  std::string program_version;
  bool unclean = false;  ///< DriverOptions::unclean, of this start.
  /// The node admits to no higher format level. Tests lower it to stand in for an older release.
  int16_t format_limit = INT16_MAX;

  GatewayConfig gateway;
  security::SecurityConfig security;
  RaftConfig raft;
  StorageConfig storage;
  ServerConfig server;
  group::Options groups;
  QueuesConfig queues;
  MirrorConfig mirror;
  TierConfig tier;
  txn::Options transactions;

  bool operator==(const NodeConfig&) const = default;
};

}  // namespace taffrail
