// The table of metrics, and what fills it. Names follow Prometheus: a unit last, "_total" after
// what only grows, seconds and bytes.

#include <algorithm>
#include <array>
#include <map>

#include "api/routing/pace.h"
#include "monitoring/broker_facts.h"
#include "protocol/api.h"

namespace taffrail::http {
namespace {

// The exported metrics; several rows of the table may share their samples' source.
constexpr Metric kBuild{"taffrail_build_info", "gauge", "version, commit",
                        "Always 1. The labels give the version and commit of the program."};
constexpr Metric kReady{"taffrail_ready", "gauge", "", "1 while the node serves clients."};
constexpr Metric kMemory{"process_resident_memory_bytes", "gauge", "",
                         "Resident memory of the process."};
constexpr Metric kProcessor{"process_cpu_seconds_total", "counter", "",
                            "CPU time used by the process."};
constexpr Metric kRequests{"taffrail_requests_total", "counter", "api",
                           "Number of client requests."};
constexpr Metric kErrors{
    "taffrail_request_errors_total", "counter", "api, error",
    "Number of error codes in responses. A response may have an error for each partition."};
constexpr Metric kTook{
    "taffrail_request_duration_seconds", "histogram", "api",
    "Time from a request to its response, including waits for new records and for replication."};
constexpr Metric kReceived{"taffrail_request_bytes_total", "counter", "api",
                           "Bytes received in client requests."};
constexpr Metric kSent{"taffrail_answer_bytes_total", "counter", "api",
                       "Bytes sent in responses to clients."};
constexpr Metric kClientMemory{
    "taffrail_client_memory_bytes", "gauge", "",
    "Memory in use for client requests and responses. The limit is limits.memory_bytes."};
constexpr Metric kRegistered{"taffrail_brokers_registered", "gauge", "",
                             "Number of brokers registered in the cluster."};
constexpr Metric kAlive{"taffrail_brokers_alive", "gauge", "",
                        "Number of brokers that this broker is in contact with, including itself."};
constexpr Metric kController{"taffrail_leads_metadata", "gauge", "",
                             "1 on the broker that leads the cluster's metadata."};
constexpr Metric kLeaderless{"taffrail_partitions_leaderless", "gauge", "",
                             "Number of partitions in the cluster that have no leader, as far as "
                             "this broker knows. They can be neither read nor written."};
constexpr Metric kReplicas{"taffrail_replicas", "gauge", "",
                           "Number of partition replicas on this broker."};
constexpr Metric kLed{"taffrail_partitions_led", "gauge", "",
                      "Number of partitions that this broker leads."};
constexpr Metric kUnderReplicated{
    "taffrail_partitions_under_replicated", "gauge", "",
    "Number of partitions led by this broker that have a replica out of sync."};
constexpr Metric kUnderMin{"taffrail_partitions_under_min_insync", "gauge", "",
                           "Number of partitions led by this broker that have fewer in-sync "
                           "replicas than min.insync.replicas. They refuse writes with acks=all."};
constexpr Metric kEnd{"taffrail_partition_end_offset", "gauge", "topic, partition",
                      "Offset after the last record that consumers see. The leader reports it."};
constexpr Metric kBytes{"taffrail_partition_bytes", "gauge", "topic, partition",
                        "Size of a partition's log on its leader."};
constexpr Metric kEpoch{
    "taffrail_partition_leader_epoch", "gauge", "topic, partition",
    "The partition's leader epoch (its Raft term), which grows with each election."};
constexpr Metric kOffset{"taffrail_group_offset", "gauge", "group, topic, partition",
                         "Offset that a consumer group has committed. Its coordinator reports it."};
constexpr Metric kQueueLag{
    "taffrail_queue_lag", "gauge", "group, topic, partition",
    "Number of records that a share group has not finished. The partition's leader reports it."};
constexpr Metric kQueueRecords{
    "taffrail_queue_records", "gauge", "group, topic, partition, state",
    "Number of a queue's records in each state: waiting (for a retry or a scheduled time), locked "
    "(held by a worker), or dying (given up, but not yet written to the dead-letter topic). The "
    "rest of the queue's lag has never been delivered."};
constexpr Metric kQueueOldest{
    "taffrail_queue_oldest_seconds", "gauge", "group, topic, partition",
    "Age of a queue's oldest unfinished record, by the timestamp of its batch."};
constexpr Metric kQueueDeliveries{
    "taffrail_queue_deliveries_total", "counter", "group, topic, partition",
    "Number of record deliveries to a queue's workers since the partition's leader was elected."};
constexpr Metric kQueueFinished{
    "taffrail_queue_finished_total", "counter", "group, topic, partition, how",
    "Number of offsets that a queue has finished since the partition's leader was elected. The "
    "label how gives the outcome, such as accepted, rejected, exhausted (out of attempts) or "
    "dead_lettered."};
constexpr Metric kQueueStalled{
    "taffrail_queue_stalled", "gauge", "group, topic, partition, why",
    "1 while a queue holds records back or cannot finish them. Otherwise the series is absent."};
constexpr Metric kShareSessions{
    "taffrail_share_sessions", "gauge", "",
    "Number of share sessions on this broker. The limit is group.share.max.share.sessions."};
constexpr Metric kMirrorPartitions{"taffrail_mirror_partitions", "gauge", "mirror",
                                   "Number of a mirror's partitions that this broker leads."};
constexpr Metric kMirrorStopped{
    "taffrail_mirror_stopped_partitions", "gauge", "mirror",
    "Number of a mirror's partitions led by this broker that have stopped copying."};
constexpr Metric kMirrorRecords{"taffrail_mirror_lag_records", "gauge", "mirror",
                                "Number of offsets left to copy in a mirror's partitions led by "
                                "this broker, as of the source's last response."};
constexpr Metric kMirrorLag{
    "taffrail_mirror_lag_seconds", "gauge", "mirror",
    "How far the slowest of a mirror's partitions led by this broker is behind the source. It "
    "also grows while the source is unreachable, and while a partition is paused or stopped."};
constexpr Metric kMirrorRound{"taffrail_mirror_round_age_seconds", "gauge", "mirror",
                              "Age of the group offsets that a mirror last copied. The leader of "
                              "the metadata reports it once it has copied any."};
constexpr Metric kMirrorBytes{"taffrail_mirror_copied_bytes_total", "counter", "mirror",
                              "Bytes of records that this broker has fetched for a mirror."};
constexpr Metric kTierUploaded{"taffrail_tier_uploaded_bytes_total", "counter", "",
                               "Bytes that this broker has uploaded to the bucket."};
constexpr Metric kTierRead{"taffrail_tier_read_bytes_total", "counter", "",
                           "Bytes of records that this broker has read from buckets, for clients, "
                           "verification and restores."};
constexpr Metric kTierFailed{"taffrail_tier_failed_requests_total", "counter", "",
                             "Number of requests to the bucket that have failed."};
constexpr Metric kTierRemoved{"taffrail_tier_removed_objects_total", "counter", "",
                              "Number of objects that this node has removed from the bucket."};
constexpr Metric kTierMemory{"taffrail_tier_memory_bytes", "gauge", "",
                             "Memory in use for uploads and reads from the bucket. The limit is "
                             "tier.memory_bytes for each shard."};
constexpr Metric kTierWaiting{
    "taffrail_tier_waiting_bytes", "gauge", "",
    "Bytes of the partitions led by this broker that are not uploaded yet."};
constexpr Metric kTierBehind{"taffrail_tier_partitions_behind", "gauge", "",
                             "Number of partitions led by this broker whose uploads are overdue."};
constexpr Metric kTierDamaged{"taffrail_tier_damaged_objects", "gauge", "",
                              "Number of objects in the bucket that are still needed, but that "
                              "this broker has found damaged or missing."};
constexpr Metric kTierUnreachable{"taffrail_tier_bucket_unreachable", "gauge", "",
                                  "1 while this node cannot use the bucket."};
constexpr Metric kTierShared{"taffrail_tier_bucket_shared", "gauge", "",
                             "1 while this cluster's folder in the bucket holds backups that "
                             "another cluster wrote. The leader of the metadata reports it."};
constexpr Metric kBackupAge{
    "taffrail_backup_age_seconds", "gauge", "",
    "Age of the newest backup that is not partial. The leader of the metadata reports it."};
constexpr Metric kBackupHold{"taffrail_backup_hold_seconds", "gauge", "",
                             "Time for which the last backup delayed the commits of transactions."};
constexpr Metric kFree{"taffrail_disk_free_bytes", "gauge", "directory",
                       "Free space on the disk of a data directory."};
constexpr Metric kSize{"taffrail_disk_size_bytes", "gauge", "directory",
                       "Total size of the disk of a data directory."};
constexpr Metric kFull{"taffrail_disk_full", "gauge", "directory",
                       "1 while the data directory refuses records because its disk is full."};
constexpr Metric kFailed{"taffrail_disk_failed", "gauge", "directory",
                         "1 if the data directory has failed and its replicas have stopped."};
constexpr Metric kSyncs{"taffrail_disk_syncs_total", "counter", "directory",
                        "Number of syncs to disk."};
constexpr Metric kSyncTime{"taffrail_disk_sync_seconds_total", "counter", "directory",
                           "Total time spent in syncs to disk."};
constexpr Metric kRackBytes{"taffrail_rack_sent_bytes_total", "counter", "route",
                            "Bytes that this broker has replicated to brokers in other racks. The "
                            "route is link (direct) or bucket. "
                            "Snapshots and repairs are not counted."};
constexpr Metric kLanes{"taffrail_lanes", "gauge", "state",
                        "Number of lanes, the replication connections from this broker's threads "
                        "to other brokers. The state is up or down. While a lane is down, its "
                        "messages use the main connection between the two brokers."};
constexpr Metric kLaneBreaks{"taffrail_lane_breaks_total", "counter", "",
                             "Number of times that a lane (see taffrail_lanes) broke while the "
                             "main connection to the same broker stayed up."};
constexpr Metric kLaneBytes{"taffrail_lane_sent_bytes_total", "counter", "",
                            "Bytes that this broker has sent on lanes (see taffrail_lanes)."};
constexpr Metric kDamagedMessages{
    "taffrail_damaged_messages_total", "counter", "",
    "Number of messages from other nodes whose checksum did not match."};
constexpr Metric kHandshakes{"taffrail_tls_handshakes_total", "counter", "result",
                             "Number of TLS handshakes of clients. The result is ok or failed."};
constexpr Metric kUnadmitted{
    "taffrail_connections_dropped_before_login_total", "counter", "reason",
    "Number of connections that were closed before their login. The reason is timeout (no login "
    "within 10 s) or stalled (no progress while other connections waited)."};
constexpr Metric kLogins{"taffrail_logins_total", "counter", "result",
                         "Number of logins. The result is ok or failed."};
constexpr Metric kRefusals{"taffrail_access_refusals_total", "counter", "mode",
                           "Number of times that the access rules denied an operation. In mode "
                           "warn, the request was served anyway."};
constexpr Metric kAuditLost{
    "taffrail_audit_lines_lost_total", "counter", "",
    "Number of events that the audit log left out because of its rate limit."};
constexpr Metric kExpiry{"taffrail_certificate_expiry_timestamp_seconds", "gauge", "certificate",
                         "Time at which a certificate that the node presents or trusts expires."};
constexpr Metric kStale{"taffrail_credentials_stale", "gauge", "",
                        "1 while a changed certificate, secret or users file cannot be loaded."};
constexpr Metric kPlainLinks{"taffrail_plain_links", "gauge", "",
                             "Number of brokers to which this broker is connected without TLS."};

constexpr std::array kMetrics{kBuild,
                              kReady,
                              kMemory,
                              kProcessor,
                              kRequests,
                              kErrors,
                              kTook,
                              kReceived,
                              kSent,
                              kClientMemory,
                              kRegistered,
                              kAlive,
                              kController,
                              kLeaderless,
                              kReplicas,
                              kLed,
                              kUnderReplicated,
                              kUnderMin,
                              kEnd,
                              kBytes,
                              kEpoch,
                              kOffset,
                              kQueueLag,
                              kQueueRecords,
                              kQueueOldest,
                              kQueueDeliveries,
                              kQueueFinished,
                              kQueueStalled,
                              kShareSessions,
                              kMirrorPartitions,
                              kMirrorStopped,
                              kMirrorRecords,
                              kMirrorLag,
                              kMirrorRound,
                              kMirrorBytes,
                              kTierUploaded,
                              kTierRead,
                              kTierFailed,
                              kTierRemoved,
                              kTierMemory,
                              kTierWaiting,
                              kTierBehind,
                              kTierDamaged,
                              kTierUnreachable,
                              kTierShared,
                              kBackupAge,
                              kBackupHold,
                              kFree,
                              kSize,
                              kFull,
                              kFailed,
                              kSyncs,
                              kSyncTime,
                              kRackBytes,
                              kLanes,
                              kLaneBreaks,
                              kLaneBytes,
                              kDamagedMessages,
                              kHandshakes,
                              kUnadmitted,
                              kLogins,
                              kRefusals,
                              kAuditLost,
                              kExpiry,
                              kStale,
                              kPlainLinks};

void print_one(const Metric& metric, uint64_t value, Exposition& out) {
  out.begin(metric);
  out.add({}, value);
}

RequestMeter::Apis requests_of(const std::vector<ShardFacts>& shards) {
  RequestMeter::Apis sum;
  for (const ShardFacts& shard : shards)
    for (const auto& [key, api] : shard.apis) {
      RequestMeter::Api& into = sum[key];
      into.requests += api.requests;
      into.answers += api.answers;
      into.request_bytes += api.request_bytes;
      into.answer_bytes += api.answer_bytes;
      into.took = into.took + api.took;
      for (size_t i = 0; i < api.by_time.size(); ++i) into.by_time[i] += api.by_time[i];
      for (const auto& [code, count] : api.errors) into.errors[code] += count;
    }
  return sum;
}

void print_requests(const RequestMeter::Apis& apis, Exposition& out) {
  const auto each = [&](const Metric& metric, const auto& value) {
    out.begin(metric);
    for (const auto& [key, api] : apis) out.add({{"api", protocol::api_of(key).name}}, value(api));
  };
  each(kRequests, [](const RequestMeter::Api& api) { return api.requests; });
  out.begin(kErrors);
  for (const auto& [key, api] : apis)
    for (const auto& [code, count] : api.errors)
      out.add({{"api", protocol::api_of(key).name}, {"error", protocol::error_name(code)}}, count);
  out.begin(kTook);
  for (const auto& [key, api] : apis)
    out.add_histogram({{"api", protocol::api_of(key).name}}, RequestMeter::kBounds, api.by_time,
                      api.took);
  each(kReceived, [](const RequestMeter::Api& api) { return api.request_bytes; });
  each(kSent, [](const RequestMeter::Api& api) { return api.answer_bytes; });
}

void print_replicas(Task& task, const std::vector<ShardFacts>& shards, Exposition& out) {
  handlers::Pace pace(task);
  uint64_t replicas = 0;
  std::vector<LedPartition> led;
  for (const ShardFacts& shard : shards) {
    replicas += shard.replicas;
    led.insert(led.end(), shard.led.begin(), shard.led.end());
  }
  print_one(kReplicas, replicas, out);
  print_one(kLed, led.size(), out);
  const auto count = [&](bool LedPartition::* what) {
    return static_cast<uint64_t>(std::ranges::count(led, true, what));
  };
  print_one(kUnderReplicated, count(&LedPartition::under_replicated), out);
  print_one(kUnderMin, count(&LedPartition::under_min_insync), out);
  const auto each = [&](const Metric& metric, const auto& value) {
    out.begin(metric);
    for (const LedPartition& p : led) {
      out.add({{"topic", p.topic}, {"partition", std::to_string(p.partition)}},
              static_cast<uint64_t>(value(p)));
      pace.step();
    }
  };
  each(kEnd, [](const LedPartition& p) { return p.end; });
  each(kBytes, [](const LedPartition& p) { return p.bytes; });
  each(kEpoch, [](const LedPartition& p) { return p.epoch; });
  out.begin(kOffset);
  size_t bytes = 64_KiB;  // For what follows them.
  for (const ShardFacts& shard : shards)
    for (const std::string& piece : shard.offsets) bytes += piece.size();
  out.reserve_more(bytes);
  for (const ShardFacts& shard : shards)
    for (const std::string& piece : shard.offsets) {
      out.add_printed(piece);
      pace.step(piece.size() / 256);
    }
}

void print_queues(Task& task, const std::vector<ShardFacts>& shards, Exposition& out) {
  handlers::Pace pace(task);
  // `samples` calls `add(value)`, or `add(value, label)` for a metric that has a fourth label.
  const auto each = [&](const Metric& metric, const auto& samples) {
    out.begin(metric);
    const std::string_view fourth = metric.labels.substr(metric.labels.rfind(' ') + 1);
    for (const ShardFacts& shard : shards)
      for (const LedQueueFacts& led : shard.queues) {
        const std::string partition = std::to_string(led.partition);
        samples(led, [&](auto value, auto... label) {
          out.add({{"group", led.queue.group},
                   {"topic", led.topic},
                   {"partition", partition},
                   {fourth, label}...},
                  value);
          pace.step();
        });
      }
  };
  each(kQueueLag, [](const auto& led, auto add) { add(static_cast<uint64_t>(led.queue.lag)); });
  each(kQueueRecords, [](const auto& led, auto add) {
    add(static_cast<uint64_t>(led.queue.waiting), "waiting");
    add(static_cast<uint64_t>(led.queue.locked), "locked");
    add(static_cast<uint64_t>(led.queue.dying), "dying");
  });
  each(kQueueOldest, [](const auto& led, auto add) {
    if (led.oldest_age) add(*led.oldest_age);
  });
  each(kQueueDeliveries, [](const auto& led, auto add) { add(led.queue.counters.deliveries); });
  // A rate needs a sample before the first event, so the usual endings have one from the start.
  each(kQueueFinished, [](const auto& led, auto add) {
    using enum queue::Reason;
    for (size_t number = 1; number < queue::kReasons; ++number) {
      const auto how = static_cast<queue::Reason>(number);
      const uint64_t count = led.queue.counters.finished_as(how);
      if (count > 0 || (how <= kDeleted && how != kGap)) add(count, queue::reason_name(how));
    }
  });
  each(kQueueStalled, [](const auto& led, auto add) {
    if (led.queue.stall != queue::Stall::kNone)
      add(uint64_t{1}, queue::stall_name(led.queue.stall));
  });
  uint64_t sessions = 0;
  for (const ShardFacts& shard : shards) sessions += shard.share_sessions;
  print_one(kShareSessions, sessions, out);
}

void print_mirrors(const std::vector<ShardFacts>& shards, Exposition& out) {
  std::map<std::string, MirrorFigures> all;
  for (const ShardFacts& shard : shards)
    for (const auto& [name, part] : shard.mirrors) {
      MirrorFigures& sum = all[name];
      sum.partitions += part.partitions;
      sum.stopped += part.stopped;
      sum.lag_records += part.lag_records;
      sum.lag_ms = std::max(sum.lag_ms, part.lag_ms);
      sum.copied_bytes += part.copied_bytes;
      sum.round_age_ms = std::max(sum.round_age_ms, part.round_age_ms);
    }
  const auto count = [&](const Metric& metric, auto field) {
    out.begin(metric);
    for (const auto& [name, sum] : all)
      out.add({{"mirror", name}}, static_cast<uint64_t>(sum.*field));
  };
  const auto age = [&](const Metric& metric, auto field) {
    out.begin(metric);
    for (const auto& [name, sum] : all)
      if (sum.*field >= 0) out.add({{"mirror", name}}, Duration::from_ms(sum.*field));
  };
  count(kMirrorPartitions, &MirrorFigures::partitions);
  count(kMirrorStopped, &MirrorFigures::stopped);
  count(kMirrorRecords, &MirrorFigures::lag_records);
  age(kMirrorLag, &MirrorFigures::lag_ms);
  age(kMirrorRound, &MirrorFigures::round_age_ms);
  count(kMirrorBytes, &MirrorFigures::copied_bytes);
}

// A node without a bucket has no samples.
void print_tiers(const std::vector<ShardFacts>& shards, Exposition& out) {
  const auto count = [&](const Metric& metric, auto field, uint64_t most = UINT64_MAX) {
    out.begin(metric);
    std::optional<uint64_t> sum;
    for (const ShardFacts& shard : shards)
      if (shard.tiers) sum = sum.value_or(0) + static_cast<uint64_t>(*shard.tiers.*field);
    if (sum) out.add({}, std::min(*sum, most));
  };
  const auto longest = [&](const Metric& metric, int64_t TierFigures::* field) {
    out.begin(metric);
    int64_t ms = -1;
    for (const ShardFacts& shard : shards)
      if (shard.tiers) ms = std::max(ms, *shard.tiers.*field);
    if (ms >= 0) out.add({}, Duration::from_ms(ms));
  };
  count(kTierUploaded, &TierFigures::uploaded_bytes);
  count(kTierRead, &TierFigures::cold_read_bytes);
  count(kTierFailed, &TierFigures::failed_requests);
  count(kTierRemoved, &TierFigures::removed_objects);
  count(kTierMemory, &TierFigures::memory_bytes);
  count(kTierWaiting, &TierFigures::waiting_bytes);
  count(kTierBehind, &TierFigures::partitions_behind);
  count(kTierDamaged, &TierFigures::damaged_objects);
  count(kTierUnreachable, &TierFigures::is_unreachable, 1);
  count(kTierShared, &TierFigures::is_shared, 1);
  longest(kBackupAge, &TierFigures::backup_age_ms);
  longest(kBackupHold, &TierFigures::hold_ms);
}

struct DirectoryFacts {
  std::optional<DiskSpace> space;
  bool full = false;
  bool failed = false;
  Program::Syncs syncs;
};

void print_disks(const BrokerFacts& facts, Exposition& out) {
  std::map<std::string, DirectoryFacts> all;
  for (const ShardFacts& shard : facts.shards) {
    DirectoryFacts& one =
        all[shard.directory < facts.directories.size() ? facts.directories[shard.directory]
                                                       : std::to_string(shard.directory + 1)];
    if (shard.space) one.space = shard.space;
    one.full = one.full || shard.disk_full;
    one.failed = one.failed || shard.disk_failed;
    one.syncs.count += shard.syncs.count;
    one.syncs.took = one.syncs.took + shard.syncs.took;
  }
  const auto each = [&](const Metric& metric, const auto& value) {
    out.begin(metric);
    for (const auto& [name, one] : all) out.add({{"directory", name}}, value(one));
  };
  out.begin(kFree);
  for (const auto& [name, one] : all)
    if (one.space) out.add({{"directory", name}}, one.space->free);
  out.begin(kSize);
  for (const auto& [name, one] : all)
    if (one.space) out.add({{"directory", name}}, one.space->total);
  each(kFull, [](const DirectoryFacts& one) { return uint64_t{one.full}; });
  each(kFailed, [](const DirectoryFacts& one) { return uint64_t{one.failed}; });
  each(kSyncs, [](const DirectoryFacts& one) { return one.syncs.count; });
  each(kSyncTime, [](const DirectoryFacts& one) { return one.syncs.took; });
}

void print_racks(const BrokerFacts& facts, Exposition& out) {
  uint64_t by_link = 0, by_bucket = 0;
  for (const ShardFacts& shard : facts.shards) {
    by_link += shard.sent_to_racks.by_link;
    by_bucket += shard.sent_to_racks.by_bucket;
  }
  out.begin(kRackBytes);
  out.add({{"route", "link"}}, by_link);
  out.add({{"route", "bucket"}}, by_bucket);
}

void print_lanes(const BrokerFacts& facts, Exposition& out) {
  LaneCounts all;
  for (const ShardFacts& shard : facts.shards) {
    all.up += shard.lanes.up;
    all.down += shard.lanes.down;
    all.damaged += shard.lanes.damaged;
    all.breaks += shard.lanes.breaks;
    all.sent_bytes += shard.lanes.sent_bytes;
  }
  out.begin(kLanes);
  out.add({{"state", "up"}}, all.up);
  out.add({{"state", "down"}}, all.down);
  print_one(kLaneBreaks, all.breaks, out);
  print_one(kLaneBytes, all.sent_bytes, out);
  print_one(kDamagedMessages, all.damaged, out);
}

void print_security(const BrokerFacts& facts, Exposition& out) {
  const auto sum = [&](auto part, auto count) {
    uint64_t total = 0;
    for (const ShardFacts& shard : facts.shards) total += shard.*part.*count;
    return total;
  };
  const auto admissions = &ShardFacts::admissions;
  const auto audit = &ShardFacts::audit;
  out.begin(kHandshakes);
  out.add({{"result", "ok"}}, sum(admissions, &Admission::Counts::handshakes));
  out.add({{"result", "failed"}}, sum(admissions, &Admission::Counts::failed_handshakes));
  out.begin(kUnadmitted);
  out.add({{"reason", "timeout"}}, sum(admissions, &Admission::Counts::timeouts));
  out.add({{"reason", "stalled"}}, sum(admissions, &Admission::Counts::evictions));
  out.begin(kLogins);
  out.add({{"result", "ok"}}, sum(audit, &Audit::Counts::logins));
  out.add({{"result", "failed"}}, sum(audit, &Audit::Counts::failed_logins));
  out.begin(kRefusals);
  out.add({{"mode", "enforce"}}, sum(audit, &Audit::Counts::refusals));
  out.add({{"mode", "warn"}}, sum(audit, &Audit::Counts::warnings));
  print_one(kAuditLost, sum(audit, &Audit::Counts::lost_lines), out);
  out.begin(kExpiry);
  for (const auto& [what, at] : facts.certificate_expiries)
    out.add({{"certificate", what}}, static_cast<uint64_t>(std::max<int64_t>(at.ms / 1000, 0)));
  print_one(kStale, facts.credentials_stale ? 1 : 0, out);
  print_one(kPlainLinks, facts.plain_links, out);
}

}  // namespace

std::span<const Metric> metrics() { return kMetrics; }

void print_program(const Program& program, bool ready, Exposition& out) {
  out.begin(kBuild);
  out.add({{"version", program.version}, {"commit", program.commit}}, uint64_t{1});
  print_one(kReady, ready ? 1 : 0, out);
  print_one(kMemory, program.memory_bytes(), out);
  out.begin(kProcessor);
  out.add({}, program.processor_time());
}

void print_offset(std::string_view group, std::string_view topic, int32_t partition, Offset offset,
                  Exposition& out) {
  out.resume(kOffset);
  out.add({{"group", group}, {"topic", topic}, {"partition", std::to_string(partition)}},
          static_cast<uint64_t>(std::max<int64_t>(offset.value, 0)));
}

void print_broker(Task& task, const BrokerFacts& facts, Exposition& out) {
  print_requests(requests_of(facts.shards), out);
  ByteCount memory = 0;
  for (const ShardFacts& shard : facts.shards) memory += shard.client_memory;
  print_one(kClientMemory, memory, out);
  print_one(kRegistered, facts.registered_brokers, out);
  print_one(kAlive, facts.live_brokers, out);
  print_one(kController, facts.leads_metadata ? 1 : 0, out);
  print_one(kLeaderless, facts.leaderless, out);
  print_replicas(task, facts.shards, out);
  print_queues(task, facts.shards, out);
  print_mirrors(facts.shards, out);
  print_tiers(facts.shards, out);
  print_disks(facts, out);
  print_racks(facts, out);
  print_lanes(facts, out);
  print_security(facts, out);
}

}  // namespace taffrail::http
