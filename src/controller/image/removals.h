// The part of the metadata that names deleted topics, and replicas that have moved away. A broker
// deletes a log only if it is named here (I-M20).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "base/entry.h"
#include "base/units.h"
#include "partition/topic_config.h"

namespace taffrail {

/// This and Departure are also records, which only snapshots hold.
struct DeletedTopic {
  TopicId id;
  int64_t number = 0;  ///< Deletions are numbered from 1.
  std::string name = {};
  int32_t partitions = 0;
  int16_t replicas = 0;
  int16_t founders = 0;  ///< The most replicas with which one of its partitions began.
  ConfigMap configs = {};
  WallTime time = {};
  bool is_purged = false;  ///< Its logs bypass the trash.
  bool operator==(const DeletedTopic&) const = default;
};

/// The last time that a move took a partition from a broker.
struct Departure {
  PartitionKey key;
  BrokerId broker;
  int64_t joined = 0;    ///< PartitionRecord::joined_at() of the replica.
  int64_t revision = 0;  ///< The assignment that no longer had it.
  WallTime time = {};
  int64_t first_joined = 0;  ///< The least `joined` of its departures since a rewind.
  bool operator==(const Departure&) const = default;
};

class Removals {
 public:
  using Departures = std::map<std::pair<PartitionKey, BrokerId>, Departure>;
  /// A topic stays listed for an hour after this many later ones were deleted. Brokers delete its
  /// logs in that hour.
  static constexpr int64_t kRecentTopics = 10'000;
  static constexpr size_t kTopicsMax = 100'000;

  /// Returns false if the topic is listed, or if its number does not continue the list.
  [[nodiscard]] bool add(DeletedTopic topic);
  /// The metadata may have lost assignments below `rewound_at`, so no departure spans that
  /// revision.
  void add(const Departure& departure, int64_t rewound_at = 0);
  void forget_departures(const TopicId& topic);
  void forget_old_topics(WallTime now);

  const DeletedTopic* find(const TopicId& id) const;
  const Departure* find(const PartitionKey& key, BrokerId broker) const;
  int64_t next_number() const { return topics_.empty() ? 1 : topics_.rbegin()->first + 1; }
  bool is_recent(int64_t number) const { return next_number() - number <= kRecentTopics; }
  const std::map<int64_t, DeletedTopic>& topics() const { return topics_; }
  const Departures& departures() const { return departures_; }
  bool operator==(const Removals&) const = default;

 private:
  std::map<int64_t, DeletedTopic> topics_;  ///< By their numbers, which have no gaps.
  std::map<TopicId, int64_t> numbers_;
  Departures departures_;
};

/// The removals by records from below format level 5. Snapshots cannot hold them, so an image has
/// only those that this process applied, and they do not make two images differ.
struct UnsavedRemovals : Removals {
  bool operator==(const UnsavedRemovals& /*other*/) const { return true; }
};

inline constexpr auto kDeletedTopicFields = [](auto& self, auto& walk) {
  walk("id", self.id);
  walk("number", self.number);
  walk("name", self.name);
  walk("partitions", self.partitions);
  walk("replicas", self.replicas);
  walk("founders", self.founders);
  walk("configs", self.configs);
  walk("time", self.time);
  walk("is_purged", self.is_purged);
};

}  // namespace taffrail
