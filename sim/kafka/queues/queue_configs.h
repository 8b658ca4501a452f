// I-Q8: the configs by which a queue's leaders decide never go back.
//
// The metadata says which values a group's configs and its topic's taffrail.share.headers have had.
// Each opening and restatement of the queue names the values of its leader by a digest. Together
// they bound the time in which each value may have acted in a partition.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/queues/queue_history.h"
#include "sim/kafka/queues/queue_options.h"

namespace taffrail::sim {

/// The values of some configs in their order, and how far each partition has come among them.
template <class Value>
class QueueConfigTrack {
 public:
  /// Has no effect if the value is the newest one already.
  void add(const Value& value, uint64_t digest, Instant now) {
    if (!settings_.empty() && settings_.back().value == value) return;
    settings_.push_back({value, settings_.empty() ? Instant{} : now, {}});
    digests_.push_back(digest);
  }

  /// The partition has committed `digest` by `now`. Returns false if no value has that digest,
  /// except those that the partition has passed. A new leader may be at any value with the last
  /// leader's digest, because it cannot tell them apart.
  bool follow(int32_t partition, uint64_t digest, bool has_new_leader, Instant now) {
    size_t& reached = reached_[partition];
    if (has_new_leader) reached = find(digests_[reached], 0);
    const size_t next = find(digest, reached);
    if (next == digests_.size()) return false;
    reached = next;
    for (size_t i = 0; i < settings_.size(); ++i) {
      if (i < reached)
        settings_[i].until.try_emplace(partition, now);
      else
        settings_[i].until.erase(partition);
    }
    return true;
  }

  const std::vector<QueueSetting<Value>>& settings() const { return settings_; }
  uint64_t newest_digest() const { return digests_.back(); }

 private:
  size_t find(uint64_t digest, size_t from) const {
    while (from < digests_.size() && digests_[from] != digest) ++from;
    return from;
  }

  std::vector<QueueSetting<Value>> settings_;
  std::vector<uint64_t> digests_;
  std::map<int32_t, size_t> reached_;
};

/// It watches the group kSteadyGroup, which is never reset.
class QueueConfigWatch {
 public:
  /// Adds itself to SimCluster::on_metadata, and clears that at its end. Both references outlive
  /// it.
  QueueConfigWatch(SimCluster& cluster, const AppliedLogs& applied, const QueueOptions& options);
  ~QueueConfigWatch() { cluster_.on_metadata = nullptr; }
  QueueConfigWatch(const QueueConfigWatch&) = delete;
  QueueConfigWatch& operator=(const QueueConfigWatch&) = delete;

  /// Call before a request that sets all configs of the group is sent.
  void expect(const queue::Config& config) { requested_.push_back(config); }
  /// Takes the entries that were applied since the last call. Returns the first violation.
  std::optional<Violation> check_now();
  /// Whether the partition's log has the newest configs, as of the last check_now().
  bool is_current(int32_t partition) const;
  /// Fills in the values that may have acted on the history's group.
  void complete(QueueHistory& history) const;
  /// How often the configs have changed in the log of a partition.
  uint64_t changes() const { return changes_; }

 private:
  struct Position {
    LogIndex read;
    EntryId stated;  ///< The last entry with a digest.
    uint64_t digest = 0;
  };

  void read_metadata(const ClusterImage& image);
  void follow(const PartitionKey& key, const EntryMeta& entry, uint64_t digest);

  SimCluster& cluster_;
  const AppliedLogs& applied_;
  std::vector<queue::Config> requested_;
  LogIndex metadata_read_;
  TopicId topic_;
  QueueConfigTrack<queue::Config> configs_;
  QueueConfigTrack<bool> headers_;
  std::map<int32_t, Position> positions_;
  uint64_t changes_ = 0;
  std::optional<Violation> wrong_;
};

}  // namespace taffrail::sim
