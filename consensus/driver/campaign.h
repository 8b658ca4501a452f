// Elections take turns. When a broker dies, thousands of groups want one at the same moment. Begun
// together, their messages delay each other and the heartbeats past the election timeout. More
// groups then campaign, and the cluster never settles.
#pragma once

#include <deque>
#include <map>
#include <vector>

#include "consensus/driver/group.h"

namespace taffrail {

class CampaignQueue {
 public:
  explicit CampaignQueue(DriverState& driver) : driver_(driver) {}

  enum class Reason : uint8_t { kFirst, kTimedOut };
  /// Starts the group's campaign now, or queues it if too many are under way.
  void request(RaftGroupState& g, Reason reason);

 private:
  void begin(RaftGroupState& g, Reason reason);
  bool needs_turn(const RaftGroupState& g) const;
  void forget_ended();
  void run_turns(Task& task);

  DriverState& driver_;
  std::vector<std::pair<PartitionKey, Instant>> campaigns_;  ///< Under way, and since when.
  std::map<PartitionKey, Reason> turn_of_;                   ///< The groups that wait to campaign.
  std::deque<PartitionKey> turn_order_;
  bool turns_running_ = false;
};

}  // namespace taffrail
