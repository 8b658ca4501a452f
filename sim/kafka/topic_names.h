// Raft names a log by the id of its topic, and people look for "orders-1".
#pragma once

#include <map>
#include <string>

#include "base/violation.h"

namespace taffrail::sim {

class SimCluster;

/// The names of the topics that a serving broker knows. Other topics keep their ids.
class TopicNames {
 public:
  explicit TopicNames(SimCluster& cluster);

  std::string replace_ids(std::string text) const;
  /// Leaves the subjects alone, because they have to match those of the notes.
  void replace_ids(Violation& violation) const;

 private:
  std::map<std::string, std::string> names_;
};

}  // namespace taffrail::sim
