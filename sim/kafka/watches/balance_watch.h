// Judges each move of the balancer when group 0 first applies its start or its end.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "controller/image/cluster_image.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

class BalanceWatch {
 public:
  /// Adds itself to SimCluster::on_step, and takes on_metadata, while it lives.
  explicit BalanceWatch(SimCluster& cluster);
  ~BalanceWatch();
  BalanceWatch(const BalanceWatch&) = delete;
  BalanceWatch& operator=(const BalanceWatch&) = delete;

  /// Call many times. Returns the first violation.
  std::optional<Violation> check_now();
  /// Call it before an operator asks to include the topic. Until then a topic from below format
  /// level 3 must not move.
  void allow(const std::string& topic) { allowed_.insert(topic); }

  /// The name of a topic that was assigned manually, and must never move.
  std::string manual_topic;
  /// A broker whose disks have been over the limit since before it first registered.
  std::optional<uint32_t> broker_without_space;
  bool has_retirements = false;
  std::map<std::string, uint64_t> reached;

 private:
  struct Move {
    PartitionRecord record;
    bool is_cancelled = false;
    std::optional<LogIndex> last_membership = {};  ///< The entry that names only the new replicas.
    std::map<ReplicaId, LogIndex> durable = {};    ///< The most that each was seen to hold.
  };
  struct Absence {
    Instant since;
    uint64_t life = 0;
    std::optional<LogIndex> noticed_after = {};  ///< All later entries were decided in knowledge.
  };
  void on_step(const PartitionKey& key);
  void on_entry(const ClusterImage& image, const Entry& entry);
  void judge_start(const ClusterImage& image, const PartitionKey& key, LogIndex index);
  void judge_end(const ClusterImage& image, const PartitionKey& key);
  void blame(Violation violation, const PartitionKey& key);

  SimCluster& cluster_;
  const RaftLook other_on_step_;
  LogIndex judged_;
  LogIndex metadata_end_;  ///< The longest that any log of group 0 has been.
  std::map<PartitionKey, Move> moves_;
  std::map<uint32_t, Absence> absences_;
  std::set<TopicId> old_topics_;
  std::set<std::string> allowed_;
  std::optional<Violation> wrong_;
};

/// Returns what is uneven about the topics that the balancer may move, if anything.
std::optional<Violation> find_imbalance(const ClusterImage& image);

}  // namespace taffrail::sim
