#include "sim/kafka/watches/trash_watch.h"

#include <algorithm>
#include <set>

#include "api/trash.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "node/shard/shard.h"

namespace taffrail::sim {
namespace {

class TrashWatch final : public Activity {
 public:
  explicit TrashWatch(SimCluster& cluster) : cluster_(cluster) {}

  std::optional<Violation> look() override;
  std::vector<Violation> judge() override;
  void count(std::map<std::string, uint64_t>& reached) const override {
    reached["logs trashed"] = cluster_.world().noted(*NoteKind::find("node.keep_closed"));
    reached["trashed replicas reopened"] =
        cluster_.world().noted(*NoteKind::find("node.leave_trash"));
  }

 private:
  void purge_strays_in_the_way(BrokerShard& shard, BrokerContext& broker);

  SimCluster& cluster_;

  /// Topics from below format level 5. A broker that misses their removals keeps strays.
  std::set<TopicId> early_;
};

// The operator follows the advice of health, if there is a reason for the stray.
void TrashWatch::purge_strays_in_the_way(BrokerShard& shard, BrokerContext& broker) {
  const ClusterImage& image = broker.controller().image();
  // The balancer moves nothing onto a stray, so a decommission may wait for it too.
  const auto needs_place = [&](const ReplicaId& replica) {
    return replica.node == broker.id() ||
           retirement_of(image, replica.node) == Retirement::kReplicas;
  };
  for (const PartitionKey& key : shard.trash().strays()) {
    const PartitionRecord* record = image.find_partition(key);
    if (record == nullptr || std::ranges::none_of(record->replicas, needs_place) ||
        (!early_.contains(key.topic) && !image.rewound().has_happened()))
      continue;
    broker.run("operator/purge", [&broker, key](Task& task) {
      (void)serve_trash(task, broker, encode_trash_request({TrashRequest::Action::kPurge, key}));
    });
  }
}

std::optional<Violation> TrashWatch::look() {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    const ClusterImage& image = cluster_.node(i)->context().controller().image();
    for (const auto& [number, topic] : image.unsaved_removals().topics()) early_.insert(topic.id);
    if (feature_level(image, kFormatVersion) < kOperationsFormatLevel)
      for (const auto& [id, topic] : image.topics()) early_.insert(id);
    for (BrokerShard* shard : cluster_.node(i)->shards())
      purge_strays_in_the_way(*shard, cluster_.node(i)->context());
  }
  return std::nullopt;
}

std::vector<Violation> TrashWatch::judge() {
  std::vector<Violation> found;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    for (BrokerShard* shard : cluster_.node(i)->shards())
      for (const PartitionKey& key : shard->trash().strays())
        if (!early_.contains(key.topic))
          found.push_back(violated("I-M20 no strays", "broker {} takes its log of {} for a stray",
                                   i + 1, key.text())
                              .about(subject::log(key.text())));
  }
  return found;
}

}  // namespace

std::unique_ptr<Activity> make_trash_watch(SimCluster& cluster) {
  return std::make_unique<TrashWatch>(cluster);
}

}  // namespace taffrail::sim
