// Brokers that are to be emptied (controller/configs/setting_keys.h), seen from one of them.
//
//     taffrail.retire = leaders | replicas
//       each shard of that broker   hands over what it leads (BrokerShard::run_movers)
//       the leader of group 0       moves its replicas (node/balance/required_mover.h), and takes
//       its vote
//                                   in group 0 away (wanted_metadata_members)
//       that broker                 has itself unregistered once it is empty, and ends for good
//                                   (run_leaving)
#pragma once

#include <functional>
#include <vector>

#include "consensus/driver/driver.h"
#include "controller/controller.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail {

class Retiring {
 public:
  /// On shard 0. All references outlive it. `leave`: the cluster has forgotten this broker; keeps
  /// that in mind, and ends the node.
  Retiring(Runtime& runtime, Controller& controller, RaftDriver& driver, ReplicaId self,
           std::function<std::vector<BrokerId>()> alive, std::function<void(Task&)> leave)
      : runtime_(runtime),
        controller_(controller),
        driver_(driver),
        self_(self),
        alive_(std::move(alive)),
        leave_(std::move(leave)) {}

  /// A fiber of a registered node, until the cluster has forgotten it.
  void run_leaving(Task& task);
  /// Before this start registers: whether the cluster had done without this broker before it could
  /// write that down. Waits for the leader of group 0 where that is to be asked. Errors:
  /// kCancelled.
  Result<bool> has_left(Task& task);
  /// The leader of group 0 does not keep that office on a broker that retires. True if it is about
  /// to pass on.
  bool pass_on_group_zero();
  /// Wakes the idle fiber to check the new image for retiring brokers.
  void on_applied() { changed_.notify_all(); }

 private:
  Result<> await_retirement(Task& task, const std::function<bool()>& wanted);

  Runtime& runtime_;
  Controller& controller_;
  RaftDriver& driver_;
  const ReplicaId self_;
  const std::function<std::vector<BrokerId>()> alive_;
  const std::function<void(Task&)> leave_;
  WaitQueue changed_;
};

}  // namespace taffrail
