// The aimed faults that an operator causes with a whole node (KafkaFault says what each does).
#pragma once

#include <set>
#include <vector>

#include "sim/kafka/aimed/stage.h"

namespace taffrail::sim {

/// Carries out the fault on the machines up to `last`. It adds to World::on_turn.
void stutter(World& world, const Nemesis& nemesis, const Fault& fault, NodeId last);

class NodeStrikes {
 public:
  explicit NodeStrikes(Stage& stage) : stage_(stage) {}

  /// In a run without other faults, it fails the run if the broker takes a leadership along that
  /// every other voter could have taken over.
  void stop(const Fault& fault);
  void unmount(const Fault& fault);
  void restore(const Fault& fault);
  /// Fails the run if the copy serves while the original does.
  void copy(const Fault& fault);
  void readdress(const Fault& fault);
  /// Mounts the directories again, and ends the copies.
  void heal();
  /// Call for each message of Raft that leaves a replica.
  void on_sent(const PartitionKey& key, const RaftSent& sent);

 private:
  std::set<PartitionKey> transferable(uint32_t broker) const;
  void swap_first_directories();
  void restore_cluster(const Fault& fault);

  Stage& stage_;
  std::map<uint32_t, std::set<PartitionKey>> to_hand_over_;  ///< By broker that is stopping.
  std::vector<DiskImage> unmounted_;                         ///< By broker; empty while mounted.
  std::vector<NodeId> copies_;
};

/// A durable copy of the files that a process would read from the disk.
DiskImage copy_of(SimDisk& disk, Stream& draws);

/// Runs the last step of `taffrail restore` on the disks of a stopped machine. The power fails
/// during the first attempt, or after it.
std::optional<Violation> run_restore_command(World& world, NodeId machine, const std::string& name,
                                             Stream& draws);

}  // namespace taffrail::sim
