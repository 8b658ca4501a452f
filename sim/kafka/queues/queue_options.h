// The shape of a run's queues: the configs of its topics and groups, and what its clients do.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/admin/admin.h"
#include "queue/config.h"

namespace taffrail::sim {

inline constexpr const char* kJobsTopic = "jobs";
inline constexpr const char* kDeadJobsTopic = "dlq.jobs";
inline constexpr const char* kSteadyGroup = "queue-steady";
inline constexpr const char* kShareHeadersConfig = "taffrail.share.headers";
/// The id of each share group and streams group of a run begins with this.
inline constexpr std::string_view kQueueGroupPrefix = "queue-";
/// No clock of a run reaches this time.
inline constexpr int64_t kDistantMs = int64_t{1} << 50;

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
  /// What both groups begin with. The lock's duration and the number of locks are the nodes'
  /// settings, because a group cannot have such small values of its own.
  queue::Config config = {};
  QueueCleanup cleanup = QueueCleanup::kNone;
  bool obeys_headers = false;
  bool late_dead_letter_topic = false;  ///< It is created only when the faults are over.
  /// Until the faults are over, the dead-letter topic refuses nearly all letters.
  bool strict_dead_letter_topic = false;
  bool small_dead_letters = false;  ///< A batch has space for only one or two.
  bool transactions = false;
  bool grows = false;
  bool has_absence = false;  ///< All workers of the first group stay away for a while.
  /// A second group is reset and deleted, and further groups come and go.
  bool resets = false;
  /// The configs of the first group and the topic's taffrail.share.headers change about this often.
  uint32_t changes = 0;
  uint32_t redrivers = 0;  ///< So many operators redrive the letters of the first group.
  bool is_mostly_scheduled = false;
  /// Some jobs are due only after the run. They are cancelled once their queue has read past them.
  bool has_distant_jobs = false;
  bool cancels = false;         ///< An operator cancels jobs of the first group.
  bool purges = false;          ///< An operator purges the first group.
  bool chooses_delays = false;  ///< Some workers release with a delay of their own.
  bool limits_sessions = false;
  bool clocks_jump = false;

  bool has_dead_letter_topic() const { return !config.dead_letter_topic.empty() || changes > 0; }
};

/// The value of taffrail.share.filter. Both filters take the records with even keys.
std::string filter_text(QueueFilter filter);
void set_backoff(queue::Config& config, Duration first);
/// All configs that a run may set, so that one request determines all. A default has no value.
std::map<std::string, std::optional<std::string>> share_group_configs(const queue::Config& config);
client::NewTopic jobs_topic(const QueueOptions& options);
client::NewTopic dead_jobs_topic(const QueueOptions& options);

}  // namespace taffrail::sim
