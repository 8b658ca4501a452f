#include "controller/balance/metadata_members.h"

#include <algorithm>
#include <optional>

#include "controller/balance/balance_plan.h"
#include "controller/configs/setting_keys.h"
#include "controller/roles.h"

namespace taffrail {

namespace {

// Whether the broker must vote or must not, by an operator's choice or its unregistration. Nothing
// if the cluster may choose.
std::optional<bool> told(const ClusterImage& image, BrokerId id) {
  const ClusterSettings& settings = image.settings();
  if (settings.unregistered.contains(id)) return false;
  if (retirement_of(image, id) == Retirement::kReplicas) return false;
  const auto vote = settings.votes.find(id);
  return vote == settings.votes.end() ? std::nullopt : std::optional(vote->second);
}

// So many controllers need no broker's vote.
constexpr size_t kControllersAlone = 3;

// The voters of group 0, and the live nodes that may get a vote, as the planner sees them.
class VoterChoice {
 public:
  VoterChoice(const ClusterImage& image, const std::vector<ReplicaId>& voters,
              const std::vector<BrokerId>& alive, BrokerId leader)
      : image_(image), alive_(alive), leader_(leader) {
    for (const ReplicaId& voter : voters) voters_.push_back(voter.node);
  }

  const std::vector<BrokerId>& voters() const { return voters_; }

  void fill() {
    const size_t free_controllers = candidates(true).size();
    const bool brokers_vote = controllers() + free_controllers < kControllersAlone;
    const size_t free_brokers = brokers_vote ? candidates(false).size() : 0;
    size_t count = std::min(kMetadataVotersMax, voters_.size() + free_controllers + free_brokers);
    // Two voters are less available than one, but a controller's disk never decides alone.
    const bool is_pair = count == 2 && (voters_.empty() ? free_controllers : controllers()) > 0;
    if (count % 2 == 0 && count > 0 && !is_pair) --count;
    for (const bool of_controllers : {true, false})
      if (const size_t next = std::min(count, voters_.size() + candidates(of_controllers).size());
          next > voters_.size())
        place(next, of_controllers);
  }

  // Takes one step, in which the number of voters falls only for the sake of controllers.
  void improve() {
    if (!std::ranges::all_of(voters_, [this](BrokerId id) { return is_alive(id); })) return;
    const size_t count = voters_.size();
    const auto is_spare = [this](BrokerId id) { return !is_controller(id) && !told(image_, id); };
    if (std::ranges::none_of(voters_, is_spare)) {
      place(count, /*of_controllers=*/true);
    } else if (controllers() >= kControllersAlone) {
      std::erase_if(voters_, is_spare);
    } else if (count > 1 && !candidates(true).empty()) {
      place(count + 1, /*of_controllers=*/true);
      place(count, /*of_controllers=*/false);
    } else {
      place(count, /*of_controllers=*/false);
    }
  }

 private:
  bool is_alive(BrokerId id) const { return std::ranges::binary_search(alive_, id); }
  bool is_controller(BrokerId id) const { return is_controller_only(image_, id); }
  size_t controllers() const {
    return static_cast<size_t>(
        std::ranges::count_if(voters_, [this](BrokerId id) { return is_controller(id); }));
  }
  std::vector<BrokerId> candidates(bool of_controllers) const {
    std::vector<BrokerId> found;
    for (const auto& [id, broker] : image_.brokers())
      if (is_alive(id) && !told(image_, id) && is_controller(id) == of_controllers &&
          std::ranges::count(voters_, id) == 0)
        found.push_back(id);
    return found;
  }

  // Changes the votes of controllers only, or of brokers only. The leader loses its vote last.
  void place(size_t count, bool of_controllers) {
    std::vector<BrokerId> ids = voters_;
    std::ranges::stable_partition(ids, [this](BrokerId id) { return id != leader_; });
    for (const BrokerId id : candidates(of_controllers)) ids.push_back(id);
    std::vector<ClusterLayout::Broker> nodes;
    for (const BrokerId id : ids) {
      const BrokerRecord* record = image_.find_broker(id);
      nodes.push_back(
          {.id = id,
           .rack = record == nullptr ? std::nullopt : record->rack,
           .is_pinned = told(image_, id).has_value() || is_controller(id) != of_controllers});
    }
    voters_ = plan_voters(std::move(nodes), voters_.size(), count);
  }

  const ClusterImage& image_;
  const std::vector<BrokerId>& alive_;
  const BrokerId leader_;
  std::vector<BrokerId> voters_;
};

}  // namespace

MetadataMembers wanted_metadata_members(const ClusterImage& image, const Configuration& now,
                                        const std::vector<BrokerId>& alive, BrokerId leader) {
  MetadataMembers wanted;
  std::vector<ReplicaId> leaving;
  for (const ReplicaId& voter : now.voters) {
    const BrokerRecord* broker = image.find_broker(voter.node);
    if (told(image, voter.node) == false) {
      if (broker != nullptr && image.settings().votes.count(voter.node) == 0)
        leaving.push_back(broker->replica);
      continue;
    }
    // One that never registered is a founder that is still starting.
    wanted.voters.push_back(broker == nullptr ? voter : broker->replica);
  }
  size_t away = 0;
  for (const auto& [id, broker] : image.brokers()) {
    if (holds(wanted.voters, broker.replica)) continue;
    const std::optional<bool> vote = told(image, id);
    if (vote == true)
      wanted.voters.push_back(broker.replica);
    else if (!vote && !std::ranges::binary_search(alive, id))
      ++away;
  }
  VoterChoice choice(image, wanted.voters, alive, leader);
  choice.fill();
  if (sorted_replicas(wanted.voters) == now.voters && choice.voters().size() == now.voters.size())
    choice.improve();
  std::erase_if(wanted.voters,
                [&](const ReplicaId& voter) { return image.find_broker(voter.node) != nullptr; });
  for (const BrokerId id : choice.voters())
    if (const BrokerRecord* broker = image.find_broker(id))
      wanted.voters.push_back(broker->replica);
  // A leaving voter keeps its vote while its successor is offline.
  for (const ReplicaId& voter : leaving)
    if (away > 0 && wanted.voters.size() < now.voters.size()) {
      wanted.voters.push_back(voter);
      --away;
    }
  // A group without voters could never change its membership again.
  if (wanted.voters.empty()) wanted.voters = now.voters;

  wanted.voters = sorted_replicas(std::move(wanted.voters));
  for (const auto& [id, broker] : image.brokers())
    if (!holds(wanted.voters, broker.replica)) wanted.learners.push_back(broker.replica);
  return wanted;
}

}  // namespace taffrail
