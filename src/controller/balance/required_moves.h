// What the metadata requires of each partition, whether or not the cluster is balanced: no replica
// on a broker that is being decommissioned, and the number of replicas that its topic wants. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "controller/image/cluster_image.h"

namespace taffrail {

/// A change of this config on a topic sets TopicRecord::replication_factor. It is not stored.
inline constexpr std::string_view kReplicasConfig = "taffrail.replicas";
inline constexpr int16_t kInternalReplicas = 3;

/// Whether the topic holds offsets, transactions or the registry's schemas.
bool keeps_cluster_state(std::string_view topic);

class Requirements {
 public:
  /// `image` outlives the object, and does not change.
  explicit Requirements(const ClusterImage& image);

  /// The topic's replication factor, if an operator has changed it. Otherwise a topic that keeps
  /// the cluster's state, and was not placed manually, grows to three replicas once there are three
  /// brokers, and follows the cluster if that shrinks again. It never grows to two, which are less
  /// available than one. Any other partition keeps its number.
  size_t wanted_replicas(const TopicRecord& topic, const PartitionRecord& partition) const;
  bool is_leaving(BrokerId broker) const { return leaving_.contains(broker); }
  /// A running move counts where it ends.
  bool are_met() const;
  /// Whether a move of the partition, which exists, to `to` is one that is required.
  bool are_served_by(const PartitionKey& key, const std::vector<BrokerId>& to) const;

 private:
  bool has_leaving(const PartitionRecord& partition) const;

  const ClusterImage& image_;
  const bool resizes_;
  std::set<BrokerId> leaving_;
  size_t staying_ = 0;
  size_t accepting_ = 0;
};

/// Why the topic cannot have `factor` replicas, as a sentence; nothing if it can.
std::optional<std::string> why_factor_is_refused(const ClusterImage& image,
                                                 const TopicRecord& topic, int16_t factor);

}  // namespace taffrail
