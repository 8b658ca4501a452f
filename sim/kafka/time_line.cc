#include "sim/kafka/time_line.h"

#include "sim/explore/story.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/topic_names.h"

namespace taffrail::sim {

std::string print_time_line(SimCluster& cluster, const std::optional<Violation>& found,
                            const TimeLineFilter& filter) {
  const TopicNames names(cluster);
  return time_line_of(cluster.world().trace(), found, filter,
                      [&](const std::string& text) { return names.replace_ids(text); });
}

}  // namespace taffrail::sim
