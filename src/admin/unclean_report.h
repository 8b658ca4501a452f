// Where partitions continue after an unclean election, and which groups had read beyond that.
// New records take the offsets of the lost ones, so such a group may skip them.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/metadata.h"

namespace taffrail::admin {

class UncleanReport {
 public:
  explicit UncleanReport(client::Cluster& cluster) : cluster_(cluster) {}

  /// Call it directly after the partition's election, before its leader changes again.
  void add(Task& task, const client::TopicPartition& elected);
  /// Returns sentences for the operator, which also say what could not be checked. Only the groups
  /// that this client may describe are checked.
  std::vector<std::string> finish(Task& task, Instant deadline);

 private:
  client::Cluster& cluster_;
  std::map<client::TopicPartition, Offset> ends_;
  std::vector<std::string> lines_;
};

}  // namespace taffrail::admin
