// A broker's metrics, gathered from all its shards, and their formatting.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/access/audit.h"
#include "api/mirrors.h"
#include "api/request_meter.h"
#include "api/tier/rack_bytes.h"
#include "api/tiers.h"
#include "monitoring/operations.h"
#include "net/admission.h"
#include "net/peer_channel.h"
#include "partition/queues/queues.h"
#include "runtime/disk.h"

namespace taffrail::http {

/// A partition that is led here.
struct LedPartition {
  std::string topic;
  int32_t partition = 0;
  int64_t epoch = 0;
  int64_t end = 0;  ///< The high watermark.
  ByteCount bytes = 0;
  bool under_replicated = false;
  bool under_min_insync = false;
};

/// A share group's queue in a partition that is led here.
struct LedQueueFacts {
  std::string topic;
  int32_t partition = 0;
  QueueDescription queue;
  std::optional<Duration> oldest_age = {};  ///< Nothing if it was not read.
};

struct ShardFacts {
  RequestMeter::Apis apis;
  ByteCount client_memory = 0;
  uint64_t replicas = 0;
  std::vector<LedPartition> led;
  std::vector<std::string> offsets;  ///< The committed offsets, printed, in pieces.
  std::vector<LedQueueFacts> queues;
  uint64_t share_sessions = 0;
  std::map<std::string, MirrorFigures> mirrors;
  std::optional<TierFigures> tiers;
  uint32_t directory = 0;
  bool disk_full = false;
  bool disk_failed = false;
  std::optional<DiskSpace> space;  ///< Told by the first shard of each directory.
  Program::Syncs syncs;
  Admission::Counts admissions;
  Audit::Counts audit;
  LaneCounts lanes;
  RackBytes sent_to_racks;
};

struct BrokerFacts {
  std::vector<ShardFacts> shards;
  std::vector<std::string> directories;
  uint64_t registered_brokers = 0;
  uint64_t live_brokers = 0;
  uint64_t leaderless = 0;  ///< Partitions of the cluster, as this broker has heard.
  bool leads_metadata = false;
  uint64_t plain_links = 0;
  bool credentials_stale = false;
  std::map<std::string, WallTime> certificate_expiries;  ///< By description.
};

/// The brokers that shard 0 has heard lately, this broker included; sorted. Clients get a longer
/// list, because an isolated broker keeps naming its peers.
std::vector<BrokerId> heard_brokers(BrokerContext& broker);

/// Asks every shard. Errors: kTimedOut, kCancelled.
Result<BrokerFacts> facts_of(Task& task, BrokerContext& broker, const Program& program);

void print_program(const Program& program, bool ready, Exposition& out);
/// Other fibers run meanwhile.
void print_broker(Task& task, const BrokerFacts& facts, Exposition& out);
/// One sample for ShardFacts::offsets.
void print_offset(std::string_view group, std::string_view topic, int32_t partition, Offset offset,
                  Exposition& out);

}  // namespace taffrail::http
