// Runs topics with write.caching. An administrator enables it for the topics of other clients, and
// one more client writes a request at a time to a topic of its own, and asks for the end of the log
// after each acknowledgement. HeldWatch judges the acknowledgements of all clients.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sim/kafka/checkers/history.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

class Audit;
class LossJudge;

struct CachingOptions {
  std::string topic;                ///< The topic whose records are in the history.
  std::vector<std::string> others;  ///< These get the config too.
  int16_t replicas = 3;
  Duration length{};
  bool switches = false;  ///< The config is switched off and on again during the run.
};

/// `history` and `audit`, which may be null, learn of each excused loss. They and `losses` outlive
/// the result.
std::unique_ptr<Activity> make_caching(SimCluster& cluster, const LossJudge& losses,
                                       History& history, Audit* audit, CachingOptions options);

}  // namespace taffrail::sim
