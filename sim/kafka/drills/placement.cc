#include "sim/kafka/drills/placement.h"

#include <algorithm>

#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/controller.h"
#include "controller/roles.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

std::optional<Violation> find_wrong_factor(const ClusterImage& image) {
  const auto brokers = std::ranges::count_if(
      image.brokers(), [&](const auto& broker) { return takes_replicas(image, broker.first); });
  const bool grows = brokers >= 3 && feature_level(image, kFormatVersion) >= kOperationsFormatLevel;
  for (const auto& [id, topic] : image.topics()) {
    const bool is_internal = topic.placement != TopicPlacement::kManual &&
                             (topic.name == "__consumer_offsets" ||
                              topic.name == "__transaction_state" || topic.name == "_schemas");
    for (const PartitionRecord& partition : topic.partitions) {
      const auto count = std::ssize(partition.replicas);
      if (topic.replication_factor > 0
              ? count != topic.replication_factor && brokers >= topic.replication_factor
              : is_internal && grows && count < 3)
        return violated("I-M11 factors are reached",
                        "a partition of {} keeps {} replicas on {} brokers", topic.name, count,
                        brokers);
    }
  }
  return std::nullopt;
}

std::optional<Violation> find_crowded_voters(const ClusterImage& image,
                                             const Configuration& members) {
  std::map<std::optional<std::string>, int> votes;
  for (const auto& [id, broker] : image.brokers())
    votes[broker.rack] += members.is_voter(broker.replica) ? 1 : 0;
  if (votes.contains(std::nullopt) || !image.settings().votes.empty()) return std::nullopt;
  for (const auto& [voter_id, voter] : image.brokers())
    for (const auto& [id, other] : image.brokers())
      if (members.is_voter(voter.replica) && !members.is_voter(other.replica) &&
          is_controller_only(image, voter_id) == is_controller_only(image, id) &&
          votes[voter.rack] > votes[other.rack] + 1)
        return violated(
            "I-M12 voters are spread",
            "the rack of broker {} has {} voters of the metadata, and that of broker {} has {}",
            voter_id.value, votes[voter.rack], id.value, votes[other.rack]);
  return std::nullopt;
}

class PlacementOperator final : public ClientActivity {
 public:
  PlacementOperator(SimCluster& cluster, const RunSettings& settings, std::string topic,
                    Duration length)
      : ClientActivity(cluster, kFirstPlacementStream, length),
        settings_(settings),
        topic_(std::move(topic)),
        watches_votes_(settings.on("placement.prompt_votes")) {}

  void start() override {
    if (const auto count = settings_.get<int32_t>("placement.pairs"); count > 0)
      spawn("placement/pairs", [this, count](Client& c) { (void)create(c, {"pairs", count, 2}); });
    if (settings_.on("placement.factors"))
      spawn("placement/factors", [this](Client& c) { alter_factors(c); });
  }

  std::optional<Violation> look() override {
    if (!watches_votes_ || !has_waiting_successor()) voted_at_ = world_.now();
    if (world_.now() > voted_at_ + 3_s)
      blame(violated("I-M13 successors vote",
                     "a new disk has caught up with {}-0, and the lost disk keeps its vote",
                     topic_));
    return ClientActivity::look();
  }

  std::optional<Violation> finish() override {
    const bool had_work = !stopped() || find_misplaced();
    if (auto late = await_clients()) return late;
    const auto misplaced = [this]() -> std::optional<Missing> { return find_misplaced(); };
    if (auto stuck = Wait(world_, "placement", 30_s).until(misplaced)) return stuck;
    return had_work ? cluster_.settle("placement") : std::nullopt;
  }

 private:
  void alter_factors(Client& c) {
    while (rest(c, 700_ms)) {
      const int64_t factor = c.draws.draw_between(1, cluster_.broker_count(), "replicas");
      if (client::Admin(c.view).alter_topic(
              c.task, topic_, {{"taffrail.replicas", std::to_string(factor)}}, c.in(1_s)))
        ++reached_["replication factors changed"];
    }
  }

  bool has_waiting_successor() const {
    const PartitionKey key{id_of_topic(topic_), 0};
    const std::optional<uint32_t> leader = cluster_.leader_of(key);
    if (!leader) return false;
    const RaftGroup& group = *cluster_.replica(*leader, key);
    return std::ranges::any_of(group.members(), [&](const RaftGroup::MemberView& member) {
      return !member.voter && member.match >= group.raft().log().configuration_index() &&
             std::ranges::count(group.configuration().voters, member.replica.node,
                                &ReplicaId::node) > 0;
    });
  }

  // The planner may wait for a broker that has not healed.
  std::optional<Violation> find_misplaced() const {
    const Controller* controller = cluster_.newest_controller();
    for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
      if (!cluster_.left(i) && (!cluster_.serving(i) || cluster_.failed_directory(i)))
        return std::nullopt;
    if (controller == nullptr) return std::nullopt;
    if (auto wrong = find_wrong_factor(controller->image())) return wrong;
    const std::optional<uint32_t> leader = cluster_.leader_of(kMetadataPartition);
    if (!leader) return std::nullopt;
    return find_crowded_voters(controller->image(),
                               cluster_.replica(*leader, kMetadataPartition)->configuration());
  }

  const RunSettings& settings_;
  const std::string topic_;
  const bool watches_votes_;
  Instant voted_at_;
};

}  // namespace

std::unique_ptr<Activity> make_placement(SimCluster& cluster, const RunSettings& settings,
                                         std::string topic, Duration length) {
  return std::make_unique<PlacementOperator>(cluster, settings, std::move(topic), length);
}

}  // namespace taffrail::sim
