// Compares the whole states of replicas throughout a run (I-R5), and checks the steps that cannot
// be undone when they are taken: an acknowledgement (I-D1), and the end of a move (I-M9).
#pragma once

#include "sim/kafka/checkers/loss_judge.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/operator/metadata_audit.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

class StateWatch final : public Activity {
 public:
  /// Adds itself to the hooks of `cluster`. All three outlive it.
  StateWatch(SimCluster& cluster, const AppliedLogs& applied, const LossJudge& losses);
  ~StateWatch() override;

  std::optional<Violation> look() override;
  void see_metadata_cut(LogIndex last) override;

  const MetadataStates& metadata() const { return metadata_; }

 private:
  struct State {
    LogIndex at;
    uint32_t broker = 0;
    Instant seen;
    Slice bytes;
  };
  struct Replica {
    uint64_t life = 0;
    LogIndex compared;
  };

  void on_metadata(uint32_t broker);
  void check_ended_moves(const ClusterImage& before, const ClusterImage& after);
  void compare(uint32_t broker, const Partition& partition);
  void attach(Partition& partition);
  void check_copies(const Partition& leader, EntryId entry, Acks acks);
  void blame(Violation violation, const PartitionKey& key);

  SimCluster& cluster_;
  const AppliedLogs& applied_;
  const LossJudge& losses_;
  MetadataStates metadata_;
  std::vector<MetadataStates::node_type> lost_;  ///< An errand may still refer to their images.
  std::map<PartitionKey, State> newest_;
  std::map<std::pair<PartitionKey, uint32_t>, Replica> replicas_;
  /// The highest entry that each follower has acknowledged in each term.
  std::map<std::pair<PartitionKey, Term>, std::map<ReplicaId, LogIndex>> acknowledged_;
  std::optional<Violation> wrong_;
  /// Null after its end, because partitions and hooks may outlive it.
  const std::shared_ptr<StateWatch*> self_ = std::make_shared<StateWatch*>(this);
};

}  // namespace taffrail::sim
