// The shape of a run's queues: the configs of its topics and groups, and what its clients do.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/admin.h"
#include "queue/config.h"

namespace taffrail::sim {

inline constexpr const char* kJobsTopic = "jobs";
inline constexpr const char* kDeadJobsTopic = "dlq.jobs";
/// The id of each share group and streams group of a run begins with this.
inline constexpr std::string_view kQueueGroupPrefix = "queue-";

// The values of the settings queues.cleanup, queues.dead_letters and queues.filter.
enum class QueueCleanup : uint8_t { kNone, kTime, kRetain, kBytes, kTrim, kCompact };
enum class QueueDeadLetters : uint8_t { kOff, kOn, kCopied, kLate };
enum class QueueFilter : uint8_t { kNone, kKey, kHeader };

struct QueueOptions {
  int16_t replicas = 3;
  int32_t partitions = 2;
  uint32_t workers = 2;
  uint32_t records = 60;
  Duration length = 10_s;
  /// What is in force for both groups. The lock's duration and the number of locks are the nodes'
  /// settings, because a group cannot have such small values of its own.
  queue::Config config = {};
  QueueCleanup cleanup = QueueCleanup::kNone;
  QueueFilter filter = QueueFilter::kNone;  ///< It takes the records with even keys.
  bool obeys_headers = false;
  bool late_dead_letter_topic = false;  ///< It is created only when the faults are over.
  bool transactions = false;
  bool grows = false;
  /// A second group is reset and deleted, and further groups come and go.
  bool resets = false;
  bool limits_sessions = false;
  bool clocks_jump = false;
};

/// The value of taffrail.share.filter.
std::string filter_text(QueueFilter filter);
std::map<std::string, std::optional<std::string>> share_group_configs(const QueueOptions& options);
client::NewTopic jobs_topic(const QueueOptions& options);
client::NewTopic dead_jobs_topic(const QueueOptions& options);

}  // namespace taffrail::sim
