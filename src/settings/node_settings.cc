#include "settings/node_settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

#include "settings/setting_rows.h"

namespace taffrail {
namespace {

using namespace setting_rows;

/// Shown in place of the default of a mandatory setting.
constexpr const char* kRequired = "required";
constexpr int64_t kSizeMax = int64_t{1} << 46;

Result<Endpoint> address_of_given(const GivenSetting& given, const std::string& text) {
  auto at = Endpoint::parse(text);
  if (!at) return refuse_setting(given, fmt::format("\"HOST:PORT\": {}", at.error().message));
  return at;
}

/// A time that decides when something expires.
template <class Field>
NodeSetting expiry_ms(SettingName name, Field field, const char* help) {
  NodeSetting setting = time_ms(name, field, help, kExpiryMaxMs);
  setting.decides_expiry = true;
  return setting;
}

/// A setting whose default fit_to_machine() decides.
NodeSetting by_machine(const char* standard, NodeSetting setting) {
  setting.standard = standard;
  return setting;
}

/// `field` is given what stands for <NAME>, too.
NodeSetting address(SettingName name, std::string standard,
                    std::function<Endpoint&(NodeConfig&, const std::string&)> field,
                    const char* help) {
  return {name.key,
          name.kafka,
          "address",
          "HOST:PORT",
          std::move(standard),
          help,
          name.type,
          [=](NodeConfig& c, const GivenSetting& given, const std::string& listener) -> Result<> {
            const auto* text = std::get_if<std::string>(&given.value);
            if (text == nullptr) return refuse_setting(given, "\"HOST:PORT\"");
            field(c, listener) = TRY(address_of_given(given, *text));
            return {};
          },
          [=](const NodeConfig& c, const std::string& listener) -> SettingValue {
            NodeConfig copy = c;
            const Endpoint at = field(copy, listener);
            return at.host.empty() ? std::string() : at.text();
          }};
}

NodeSetting node_id() {
  return {"node.id",
          "node.id",
          "number",
          fmt::format("0 to {}", INT32_MAX),
          kRequired,
          "The id of this node, unique in its cluster.",
          ConfigType::kInt,
          [](NodeConfig& c, const GivenSetting& g, const std::string&) -> Result<> {
            c.id = BrokerId(static_cast<int32_t>(TRY(number_of(g, 0, INT32_MAX))));
            return {};
          },
          [](const NodeConfig& c, const std::string&) { return value_of(c.id.value); }};
}

NodeSetting node_rack() {
  return {"node.rack",
          "broker.rack",
          "text",
          "",
          "",
          "The rack or zone of this node. The replicas of a partition are spread over racks.",
          ConfigType::kString,
          [](NodeConfig& c, const GivenSetting& g, const std::string&) -> Result<> {
            c.rack = TRY(text_of_given(g));
            return {};
          },
          [](const NodeConfig& c, const std::string&) { return c.rack.value_or(""); }};
}

NodeSetting node_data() {
  return {"node.data",
          "log.dirs",
          "text or list",
          fmt::format("1 to {} paths", kDirectoriesMax),
          kRequired,
          "The data directory, or a list with one directory for each disk. A failed disk stops "
          "only its own partitions. The number and order of directories cannot change later.",
          ConfigType::kString,
          [](NodeConfig& c, const GivenSetting& g, const std::string&) -> Result<> {
            if (const auto* many = std::get_if<std::vector<std::string>>(&g.value))
              c.data_dirs = *many;
            else
              c.data_dirs = {TRY(text_of_given(g))};
            const std::set<std::string> different(c.data_dirs.begin(), c.data_dirs.end());
            if (c.data_dirs.empty() || c.data_dirs.size() > kDirectoriesMax ||
                different.size() != c.data_dirs.size() || different.contains(""))
              return refuse_setting(
                  g, fmt::format("a directory, or a list of up to {} different directories",
                                 kDirectoriesMax));
            return {};
          },
          [](const NodeConfig& c, const std::string&) -> SettingValue {
            if (c.data_dirs.size() == 1) return c.data_dirs.front();
            return c.data_dirs;
          }};
}

NodeSetting cluster_seeds() {
  return {
      "cluster.seeds",
      "controller.quorum.bootstrap.servers",
      "list",
      "HOST:PORT each",
      kRequired,
      "Internal addresses of the nodes that create the cluster. Use the same list on every node.",
      {},
      [](NodeConfig& c, const GivenSetting& g, const std::string&) -> Result<> {
        std::vector<std::string> list;
        if (const auto* many = std::get_if<std::vector<std::string>>(&g.value))
          list = *many;
        else if (const auto* one = std::get_if<std::string>(&g.value))
          list = {*one};
        c.seeds.clear();
        for (const std::string& text : list) c.seeds.push_back(TRY(address_of_given(g, text)));
        if (c.seeds.empty()) return refuse_setting(g, "a list of \"HOST:PORT\"");
        return {};
      },
      [](const NodeConfig& c, const std::string&) {
        std::vector<std::string> list;
        for (const Endpoint& at : c.seeds) list.push_back(at.text());
        return list;
      }};
}

NodeSetting cluster_alias() {
  return {"cluster.id",
          "cluster.id",
          "text",
          "",
          "",
          "The cluster id that clients see. It is fixed when the cluster is created, and is random "
          "by default.",
          {},
          [](NodeConfig& c, const GivenSetting& g, const std::string&) -> Result<> {
            const std::string id = TRY(text_of_given(g));
            if (!is_cluster_alias(id))
              return refuse_setting(g, "up to 255 ASCII characters without blanks");
            c.cluster_alias = id;
            return {};
          },
          [](const NodeConfig& c, const std::string&) { return c.cluster_alias; }};
}

NodeSetting cluster_generation() {
  return {
      "cluster.generation",
      "",
      "text",
      "",
      "",
      "The internal identity of the cluster, as `taffrail serve --check` prints it on a node with "
      "data. If it is set, the node joins only that cluster, and never creates a cluster.",
      {},
      [](NodeConfig& c, const GivenSetting& g, const std::string&) -> Result<> {
        c.generation = Uuid::parse(TRY(text_of_given(g)));
        if (c.generation.is_zero()) return refuse_setting(g, "an id of 22 characters");
        return {};
      },
      [](const NodeConfig& c, const std::string&) {
        return c.generation.is_zero() ? std::string() : c.generation.text();
      }};
}

NodeSetting consumer_migration() {
  constexpr const char* kPolicies = "upgrade, downgrade, bidirectional or disabled";
  return {"groups.consumer_migration",
          "group.consumer.migration.policy",
          "text",
          kPolicies,
          std::string(group::migration_name(group::Options().consumer_migration)),
          "Whether a group with members may change from the classic to the consumer protocol "
          "(upgrade) or back (downgrade).",
          ConfigType::kString,
          [](NodeConfig& c, const GivenSetting& g, const std::string&) -> Result<> {
            const auto policy = group::find_migration(TRY(text_of_given(g)));
            if (!policy) return refuse_setting(g, kPolicies);
            c.groups.consumer_migration = *policy;
            return {};
          },
          [](const NodeConfig& c, const std::string&) {
            return std::string(group::migration_name(c.groups.consumer_migration));
          }};
}

std::vector<NodeSetting> share_and_streams_settings() {
  return {
      number({"share.size", "group.share.max.size", ConfigType::kInt}, 1, 1000,
             FIELD(groups.share.size_max), "Maximum number of members of a share group."),
      time_ms({"share.session_ms", "group.share.session.timeout.ms", ConfigType::kInt},
              FIELD(groups.share.session_timeout), "Session timeout in share groups."),
      time_ms({"share.heartbeat_ms", "group.share.heartbeat.interval.ms", ConfigType::kInt},
              FIELD(groups.share.heartbeat_interval), "Heartbeat interval in share groups."),
      time_ms({"share.lock_ms", "group.share.record.lock.duration.ms", ConfigType::kInt},
              FIELD(groups.share.queue.lock_duration),
              "How long a member may hold a record before the record is delivered again.",
              3'600'000),
      number({"share.locks", "group.share.partition.max.record.locks", ConfigType::kInt}, 1, 10'000,
             FIELD(groups.share.queue.locks_max),
             "Maximum number of records that a share group has locked in one partition."),
      number({"share.deliveries", "group.share.delivery.count.limit", ConfigType::kInt}, 2, 10,
             FIELD(groups.share.queue.delivery_limit),
             "How many deliveries of a record may fail before the group gives the record up."),
      number(
          {"share.sessions", "group.share.max.share.sessions", ConfigType::kInt}, 1, INT32_MAX,
          FIELD(queues.sessions_max),
          "Maximum number of share sessions on this node. Each member that fetches here has one."),
      number({"share.groups_per_partition"}, 1, 1000, FIELD(queues.per_partition_max),
             "Maximum number of share groups that read one partition."),
      size_bytes({"share.memory_bytes"}, 1 << 20, kSizeMax, FIELD(queues.memory),
                 "Memory in which each shard tracks the unfinished records of share groups. At the "
                 "limit no new records are delivered."),
      time_ms({"share.drain_ms"}, FIELD(queues.drain_max),
              "How long a planned change of leader waits for share groups to finish their locked "
              "records.",
              INT32_MAX, 0),
      time_ms({"share.stop_ms"}, FIELD(queues.stop_max),
              "How long a stopping node waits for share groups to finish their locked records. "
              "share.drain_ms also limits this wait.",
              INT32_MAX, 0),
      flag({"streams.protocol"}, FIELD(streams_protocol),
           "Whether groups may use the streams protocol (KIP-1071). In Kafka's configuration this "
           "is true if group.coordinator.rebalance.protocols lists streams."),
      number({"streams.size", "group.streams.max.size", ConfigType::kInt}, 1, INT32_MAX,
             FIELD(groups.streams.size_max), "Maximum number of members of a streams group."),
      time_ms({"streams.session_ms", "group.streams.session.timeout.ms", ConfigType::kInt},
              FIELD(groups.streams.session_timeout), "Session timeout in streams groups."),
      time_ms({"streams.heartbeat_ms", "group.streams.heartbeat.interval.ms", ConfigType::kInt},
              FIELD(groups.streams.heartbeat_interval), "Heartbeat interval in streams groups."),
      time_ms(
          {"streams.first_wait_ms", "group.streams.initial.rebalance.delay.ms", ConfigType::kInt},
          FIELD(groups.streams.initial_rebalance_delay),
          "How long a new streams group waits for more members before its first assignment.",
          INT32_MAX, /*min=*/0),
      number({"streams.standbys", "group.streams.num.standby.replicas", ConfigType::kInt}, 0,
             INT32_MAX, FIELD(groups.streams.standby_replicas),
             "Number of standby copies of each task that has a store."),
  };
}

std::vector<NodeSetting> mirror_settings() {
  return {
      {"mirror.sources_dir",
       "",
       "text",
       "",
       "",
       "The directory of the files that say how to reach each mirror's source (NAME.properties) "
       "and each bucket of `backup restore --from` (NAME.toml). Every node needs the files, "
       "including separate controllers.",
       {},
       [](NodeConfig& c, const GivenSetting& g, const std::string&) -> Result<> {
         c.mirror.sources_dir = TRY(text_of_given(g));
         return {};
       },
       [](const NodeConfig& c, const std::string&) { return c.mirror.sources_dir; }},
      size_bytes(
          {"mirror.memory_bytes"}, 64 << 10, kSizeMax, FIELD(mirror.memory),
          "Memory in which each shard holds the records of mirrors until they are committed."),
  };
}

std::vector<NodeSetting> all_setting_rows() {
  std::vector<NodeSetting> rows = {
      node_id(),
      node_rack(),
      flag({"node.controller_only"}, FIELD(controller_only),
           "Whether the node keeps only the cluster's metadata, as with Kafka's "
           "process.roles=controller."),
      node_data(),
      flag({"node.new"}, FIELD(may_be_new),
           "Whether the node may start on an empty data directory. Set it to false after the first "
           "start, so that an unmounted disk is not mistaken for a new one. To replace a disk, set "
           "it to true for one start."),
      by_machine("cores", number({"node.shards"}, 1, 1024, FIELD(shards),
                                 "Number of threads that serve partitions. A new node has one for "
                                 "each core, up to 16, and at least one for each data directory. "
                                 "Later starts keep that number unless you set another.")),
      number({"node.poll_us"}, -1, 10'000, FIELD(poll_us),
             "How long a shard polls for work before it sleeps. Polling lowers latency but uses "
             "CPU time. With -1, it polls for 50 microseconds, but not at all under a CPU quota or "
             "with fewer than four cores.",
             "us"),
      flag({"node.hand_over", "controlled.shutdown.enable", ConfigType::kBoolean},
           FIELD(hand_over_at_stop),
           "Whether the node transfers its leaderships to other nodes before it stops."),
      flag({"node.leader_return", "auto.leader.rebalance.enable", ConfigType::kBoolean},
           FIELD(leader_return),
           "Whether the node takes back the leadership of partitions for which it is the preferred "
           "replica."),
      // librdkafka waits up to 10 s before it connects again to a broker that was down.
      number({"node.leader_return_seconds", "leader.imbalance.check.interval.seconds",
              ConfigType::kLong},
             11, INT32_MAX, FIELD(leader_return_seconds),
             "How often the node looks for leaderships to take back. The first check also waits "
             "this long.",
             "seconds"),
      cluster_seeds(),
      cluster_alias(),
      cluster_generation(),
      address(
          {"internal.bind", "listeners"}, kRequired,
          [](NodeConfig& c, const std::string&) -> Endpoint& { return c.internal.bind; },
          "Address on which the node listens for other nodes."),
      address(
          {"internal.advertise", "advertised.listeners"}, "as bound",
          [](NodeConfig& c, const std::string&) -> Endpoint& { return c.internal.advertised; },
          "Address that other nodes use to connect to this node."),
      address(
          {"listen.<NAME>.bind", "listeners"}, kRequired,
          [](NodeConfig& c, const std::string& n) -> Endpoint& { return c.listeners[n].bind; },
          "Address on which the node listens for clients. The usual NAME is PLAINTEXT."),
      address(
          {"listen.<NAME>.advertise", "advertised.listeners"}, "as bound",
          [](NodeConfig& c, const std::string& n) -> Endpoint& {
            return c.listeners[n].advertised;
          },
          "Address that clients use to connect to this listener."),
      address(
          {"http.bind"}, "", [](NodeConfig& c, const std::string&) -> Endpoint& { return c.http; },
          "Address on which the node serves health checks and metrics over HTTP."),
      flag({"http.group_offsets"}, FIELD(http_group_offsets),
           "Whether the metrics include taffrail_group_offset, which has a series for each group "
           "and partition."),
      number({"topics.partitions", "num.partitions", ConfigType::kInt}, 1, 100'000,
             FIELD(default_partitions), "Default number of partitions of a new topic."),
      number({"topics.replicas", "default.replication.factor"}, 1, 1000,
             FIELD(default_replication_factor),
             "Default number of replicas of a new topic. A cluster with fewer nodes uses fewer "
             "replicas."),
      flag({"topics.pack_small"}, FIELD(pack_small_topics),
           "Whether a new topic of 2 to 8 partitions is placed on one shard for each data "
           "directory, so that its partitions share disk syncs."),
      flag({"topics.auto_create", "auto.create.topics.enable", ConfigType::kBoolean},
           FIELD(auto_create_topics),
           "Whether a topic is created automatically when a client asks for it."),
      flag({"topics.delete", "delete.topic.enable", ConfigType::kBoolean}, FIELD(may_delete_topics),
           "Whether this node accepts requests to delete topics."),
      time_ms({"topics.retention_check_ms", "log.retention.check.interval.ms", ConfigType::kLong},
              FIELD(housekeeping_interval),
              "Interval between checks for records that have exceeded their retention.", 30'000),
      time_ms({"topics.replica_lag_ms", "replica.lag.time.max.ms", ConfigType::kLong},
              FIELD(replica_lag_max),
              "A replica that lags for longer than this is removed from the in-sync set."),
      expiry_ms({"topics.producer_expiration_ms", "producer.id.expiration.ms", ConfigType::kInt},
                FIELD(producer_expiration),
                "How long a partition keeps the state of an idle producer."),
      number({"groups.partitions", "offsets.topic.num.partitions", ConfigType::kInt}, 1, 10'000,
             FIELD(groups.offsets_partitions),
             "Number of partitions with which __consumer_offsets is created."),
      number({"groups.replicas", "offsets.topic.replication.factor", ConfigType::kShort}, 1, 1000,
             FIELD(groups.offsets_replicas),
             "Number of replicas with which __consumer_offsets is created. A smaller cluster uses "
             "one for each broker. With three or more brokers, the minimum is three."),
      size_bytes({"groups.segment_bytes", "offsets.topic.segment.bytes", ConfigType::kInt}, 1 << 20,
                 INT32_MAX, FIELD(offsets_segment_bytes),
                 "The segment.bytes with which __consumer_offsets is created."),
      size_bytes({"groups.metadata_bytes", "offset.metadata.max.bytes", ConfigType::kInt}, 0,
                 INT16_MAX / 3, FIELD(groups.offset_metadata_max),
                 "Maximum size of the metadata that is committed with an offset."),
      time_ms({"groups.commit_timeout_ms", "offsets.commit.timeout.ms", ConfigType::kInt},
              FIELD(groups.commit_timeout),
              "An offset commit that takes longer than this fails with an error."),
      flag({"groups.consumer_protocol"}, FIELD(consumer_protocol),
           "Whether groups may use the consumer protocol (KIP-848). In Kafka's configuration this "
           "is true if group.coordinator.rebalance.protocols lists consumer."),
      number({"groups.size", "group.max.size", ConfigType::kInt}, 1, INT32_MAX,
             FIELD(groups.size_max),
             "Maximum number of members of a group that uses the classic protocol."),
      number({"groups.consumer_size", "group.consumer.max.size", ConfigType::kInt}, 1, INT32_MAX,
             FIELD(groups.consumer_size_max),
             "Maximum number of members of a group that uses the consumer protocol."),
      time_ms({"groups.first_wait_ms", "group.initial.rebalance.delay.ms", ConfigType::kInt},
              FIELD(groups.initial_rebalance_delay),
              "How long a new group waits for more members before its first rebalance.", INT32_MAX,
              /*min=*/0),
      time_ms({"groups.session_min_ms", "group.min.session.timeout.ms", ConfigType::kInt},
              FIELD(groups.session_timeout_min),
              "Shortest session timeout that a member may ask for."),
      time_ms({"groups.session_max_ms", "group.max.session.timeout.ms", ConfigType::kInt},
              FIELD(groups.session_timeout_max),
              "Longest session timeout that a member may ask for."),
      time_ms({"groups.consumer_session_ms", "group.consumer.session.timeout.ms", ConfigType::kInt},
              FIELD(groups.consumer_session_timeout),
              "Session timeout in groups that use the consumer protocol."),
      time_ms({"groups.consumer_heartbeat_ms", "group.consumer.heartbeat.interval.ms",
               ConfigType::kInt},
              FIELD(groups.consumer_heartbeat_interval),
              "Heartbeat interval in groups that use the consumer protocol."),
      time_ms({"groups.consumer_assignment_ms", "group.consumer.assignment.interval.ms",
               ConfigType::kInt},
              FIELD(groups.consumer_assignment_interval),
              "Minimum time between two assignments in a group that uses the consumer protocol."),
      consumer_migration(),
      expiry_ms({"groups.retention_ms", "offsets.retention.minutes", ConfigType::kInt},
                FIELD(groups.offsets_retention),
                "How long offsets are kept after the last member of their group has left."),
      expiry_ms(
          {"groups.retention_check_ms", "offsets.retention.check.interval.ms", ConfigType::kLong},
          FIELD(groups.retention_check), "Interval between checks for expired offsets."),
      number({"transactions.partitions", "transaction.state.log.num.partitions", ConfigType::kInt},
             1, 10'000, FIELD(transactions.partitions),
             "Number of partitions with which __transaction_state is created."),
      number(
          {"transactions.replicas", "transaction.state.log.replication.factor", ConfigType::kShort},
          1, 1000, FIELD(transactions.replicas),
          "Number of replicas with which __transaction_state is created. It is adjusted like "
          "groups.replicas."),
      number({"transactions.min_in_sync", "transaction.state.log.min.isr"}, 0, 1000,
             FIELD(transactions_min_in_sync),
             "The min.insync.replicas with which __transaction_state is created. 0 uses the "
             "default for all topics."),
      size_bytes(
          {"transactions.segment_bytes", "transaction.state.log.segment.bytes", ConfigType::kInt},
          1 << 20, INT32_MAX, FIELD(transactions_segment_bytes),
          "The segment.bytes with which __transaction_state is created."),
      time_ms({"transactions.timeout_max_ms", "transaction.max.timeout.ms", ConfigType::kInt},
              FIELD(transactions.timeout_max),
              "Longest transaction timeout that a producer may ask for."),
      expiry_ms(
          {"transactions.id_expiration_ms", "transactional.id.expiration.ms", ConfigType::kInt},
          FIELD(transactions.id_expiration),
          "How long a transactional id is kept after its last use."),
      expiry_ms({"transactions.expiration_check_ms",
                 "transaction.remove.expired.transaction.cleanup.interval.ms", ConfigType::kInt},
                FIELD(transactions.expiration_check),
                "Interval between checks for expired transactional ids."),
      time_ms({"raft.heartbeat_ms"}, FIELD(raft.heartbeat),
              "Interval between a leader's heartbeats."),
      time_ms({"raft.election_min_ms"}, FIELD(raft.election_min),
              "Minimum time without a heartbeat before a follower starts an election."),
      time_ms({"raft.election_max_ms"}, FIELD(raft.election_max),
              "Maximum time without a heartbeat before a follower starts an election."),
      size_bytes({"storage.wal_segment_bytes"}, 1 << 20, kSizeMax, FIELD(storage.wal_segment_bytes),
                 "Maximum size of a file of the write-ahead log. A file is also limited to 1/32 of "
                 "its disk. The default "
                 "is divided by the number of shards."),
      by_machine(
          "by memory",
          size_bytes(
              {"storage.memory_bytes"}, 1 << 20, kSizeMax, FIELD(storage.memory),
              "Memory in which each shard caches recent records. By default the shards share an "
              "eighth of the memory of the machine or container, with at most 128 MiB for each.")),
      size_bytes(
          {"storage.compaction_memory_bytes", "log.cleaner.dedupe.buffer.size", ConfigType::kLong},
          1 << 20, kSizeMax, FIELD(storage.compaction_memory),
          "Memory for the key maps of compaction, divided equally among the shards. With more than "
          "one shard the default is 128 MiB."),
      size_bytes({"storage.flush_bytes"}, 4096, kSizeMax, FIELD(storage.flush_bytes),
                 "How many committed bytes a partition collects in the write-ahead log before "
                 "moving them to its segment. For batches that bypass the write-ahead log "
                 "(storage.write_once), the threshold is 32 times higher."),
      flag({"storage.write_once"}, FIELD(storage.write_once),
           "Whether large batches go straight to data files, instead of through the write-ahead "
           "log."),
      flag({"storage.sendfile"}, FIELD(storage.sendfile),
           "Whether lagging consumers are served from the page cache with sendfile. The broker "
           "then verifies checksums once a minute, instead of at every read."),
      time_ms(
          {"storage.scrub_ms"}, FIELD(scrub_round),
          "Time within which the background scrub reads and verifies every stored record once."),
      time_ms({"storage.slow_disk_ms"}, FIELD(slow_disk_after),
              "If a disk write takes longer than this, the node transfers its leaderships to other "
              "nodes."),
      // With the minimum, every broker can compact a batch that decompresses to 32 MiB.
      size_bytes({"limits.decompressed_bytes"}, 80 << 20, kSizeMax, FIELD(decompressed_bytes),
                 "Memory in which a shard decompresses one batch."),
      flag({"limits.check_compressed"}, FIELD(check_compressed),
           "Whether a compressed batch is checked record by record, as Kafka does. Without the "
           "check one faulty producer can make consumers skip the records of others."),
      size_bytes({"limits.request_bytes", "socket.request.max.bytes", ConfigType::kInt}, 1024,
                 INT32_MAX, FIELD(server.request_bytes_max), "Maximum size of a request."),
      size_bytes({"limits.memory_bytes", "queued.max.request.bytes", ConfigType::kLong}, 1 << 20,
                 kSizeMax, FIELD(server.memory),
                 "Memory for the requests and responses of all clients. With more than four shards "
                 "the default is 8 MiB for each shard, up to 128 MiB."),
      size_bytes(
          {"limits.fetch_bytes", "fetch.max.bytes", ConfigType::kInt}, 1024,
          static_cast<int64_t>(ServerConfig().fetch_bytes_max), FIELD(server.fetch_bytes_max),
          "Maximum size of a fetch response. The first batch is returned even if it is larger."),
      number({"limits.partitions_per_page", "max.request.partition.size.limit", ConfigType::kInt},
             1, 100'000, FIELD(server.partitions_per_page),
             "Maximum number of partitions in a DescribeTopicPartitions response."),
      number({"limits.connections", "max.connections", ConfigType::kInt}, 1, 10'000'000,
             FIELD(server.connections_max), "Maximum number of connections on each listener."),
      time_ms({"limits.idle_ms", "connections.max.idle.ms", ConfigType::kLong},
              FIELD(server.idle_max), "A connection that is idle for this long is closed."),
  };
  for (NodeSetting& row : share_and_streams_settings()) rows.push_back(std::move(row));
  for (NodeSetting& row : mirror_settings()) rows.push_back(std::move(row));
  for (NodeSetting& row : security_settings()) rows.push_back(std::move(row));
  return rows;
}

}  // namespace

const std::vector<NodeSetting>& node_settings() {
  static const std::vector<NodeSetting> kRows = all_setting_rows();
  return kRows;
}

std::unexpected<Error> refuse_setting(const GivenSetting& given, std::string_view wanted) {
  return fail(Errc::kInvalid, fmt::format("{}: {} must be {}", given.where, given.key, wanted));
}

std::string text_of(const SettingValue& value) {
  if (const auto* number = std::get_if<int64_t>(&value)) return std::to_string(*number);
  if (const auto* flag = std::get_if<bool>(&value)) return *flag ? "true" : "false";
  if (const auto* text = std::get_if<std::string>(&value)) return *text;
  return fmt::format("{}", fmt::join(std::get<std::vector<std::string>>(value), ","));
}

std::string text_for_kafka(const NodeSetting& setting, const NodeConfig& config) {
  SettingValue value = setting.value(config, "");
  if (setting.kafka.ends_with(".minutes")) value = std::get<int64_t>(value) / 60'000;
  return text_of(value);
}

ConfigMap with_group_settings(const NodeConfig& config) {
  ConfigMap configs = config.static_configs;
  for (const NodeSetting& setting : share_and_streams_settings())
    if (setting.type) configs.emplace(setting.kafka, text_for_kafka(setting, config));
  return configs;
}

}  // namespace taffrail
