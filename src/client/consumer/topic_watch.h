// Notices that topics have got more partitions, or have been deleted and created again.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "client/metadata.h"

namespace taffrail::client {

class TopicWatch {
 public:
  struct Shape {
    TopicId id;
    int32_t partitions = 0;  ///< 0 if the topic does not exist.
  };
  struct Change {
    std::string topic;
    Shape before;
    Shape after;
    bool is_another_topic() const { return before.partitions > 0 && before.id != after.id; }
  };

  /// `cluster` outlives it.
  explicit TopicWatch(Cluster& cluster) : cluster_(cluster) {}

  /// Watches these topics and no others, beginning with what `cluster` knows of them now.
  void watch(const std::vector<std::string>& topics);
  /// Asks a broker if the last poll was some seconds ago, and waits a second at most. Returns what
  /// has changed since the last call. A topic that is absent for the moment has not changed.
  std::vector<Change> poll(Task& task);
  /// Whether the partition was not among those of the watched topics at the last poll.
  bool is_new(const TopicPartition& at) const;

 private:
  Shape shape_of(const std::string& topic) const;

  Cluster& cluster_;
  std::map<std::string, Shape> shapes_;
  Instant next_poll_;
};

/// Asks for the topics of `partitions`, which a coordinator has assigned, until `cluster` knows all
/// of those. Gives up after some seconds. Errors: kCancelled.
Result<> learn_partitions(Task& task, Cluster& cluster,
                          const std::vector<TopicPartition>& partitions);

}  // namespace taffrail::client
