// Orders that concern the voters, the brokers and the features of a cluster, and their models.
#include "controller/configs/features.h"
#include "protocol/messages.h"
#include "sim/kafka/operator/order.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;

constexpr auto kCodeOfResponse = [](const auto& response) { return response.error_code; };

}  // namespace

// Only the first node ever loses its vote, so three voters remain however late a request arrives.
Order OrderDraws::change_voter() {
  if (!may_reshape) return update_feature();
  const bool adds = voters.size() < 4 || one_in(3);
  ReplicaId voter =
      (adds && one_in(2) ? *image.brokers().rbegin() : *image.brokers().begin()).second.replica;
  if (!adds && voter.node != BrokerId(1)) return update_feature();
  Order order;
  order.text = fmt::format("{} the voter {}", adds ? "add" : "remove", voter.node.value);
  if (one_in(8)) voter.disk = {7, 7};
  if (one_in(8)) voter.node = BrokerId(999);
  // The voters themselves are in Raft's log, which the checks of Raft judge.
  order.model = [=](Ruling& r) {
    const BrokerRecord* broker = r.image.find_broker(voter.node);
    r.tolerated.insert(adds ? ErrorCode::kDuplicateVoter : ErrorCode::kVoterNotFound);
    if (r.refuse_if(broker == nullptr,
                    adds ? ErrorCode::kBrokerIdNotRegistered : ErrorCode::kVoterNotFound))
      return;
    r.refuse_if(adds && broker->replica != voter, ErrorCode::kInvalidVoterKey);
    r.refuse_if(!adds && voter.disk == DiskId{7, 7}, ErrorCode::kVoterNotFound);
    r.facts[fmt::format("broker {}/vote", voter.node.value)] = fmt::format("{}", adds);
  };
  if (adds)
    order.carry(
        protocol::AddRaftVoterRequest{{}, 0, voter.node, voter.disk, {{"CONTROLLER", "n", 1}}},
        kCodeOfResponse);
  else
    order.carry(protocol::RemoveRaftVoterRequest{{}, voter.node, voter.disk}, kCodeOfResponse);
  return order;
}

// Clients need the features, so a downgrade that would succeed is only validated.
Order OrderDraws::update_feature() {
  const Feature& feature = known_features()[draws.draw(known_features().size(), "which feature")];
  const std::string name(feature.name);
  const auto level =
      static_cast<int16_t>(draws.draw_between(feature.min - 1, feature.max + 1, "level"));
  const bool lowers = one_in(2);
  protocol::UpdateFeaturesRequest request;
  auto& updates = request.feature_updates;
  updates.push_back({name, level, false,
                     lowers ? protocol::FeatureUpgradeType::kSafeDowngrade
                            : protocol::FeatureUpgradeType::kUpgrade});
  Order order;
  order.text = fmt::format("{} {} to {}", lowers ? "lower" : "raise", name, level);
  order.validates_only = name != kFormatVersion || !lowers;
  spoil(order, {{ErrorCode::kInvalidUpdateVersion, [&] { updates[0].feature = kDesk; }},
                {ErrorCode::kInvalidRequest, [&] { updates.push_back(updates[0]); }}});
  order.model = [=](Ruling& r) {
    const int16_t now = feature_level(r.image, name);
    r.refuse_if(level < feature.min || level > feature.max || (level > now && lowers) ||
                    (level < now && (!lowers || name == kFormatVersion)),
                ErrorCode::kInvalidUpdateVersion);
    // I-M7 judges what may be raised during an upgrade.
    if (feature_level(r.image, kFormatVersion) < kFormatLevelMax)
      r.tolerated.insert(ErrorCode::kInvalidUpdateVersion);
  };
  order.carry(request, kCodeOfResponse);
  return order;
}

// The fault `retire` removes brokers. This order names one that cannot go.
Order OrderDraws::unregister_broker() {
  BrokerId id(999);
  if (std::ssize(image.brokers()) == replicas && image.find_topic("orders") != nullptr &&
      voters.size() == 3 && !one_in(4))
    id = any_brokers(1).at(0);
  Order order;
  order.text = fmt::format("unregister the broker {}", id.value);
  order.model = [=](Ruling& r) {
    r.refuse_if(r.image.find_broker(id) == nullptr, ErrorCode::kBrokerIdNotRegistered);
    for (const auto& [topic_id, topic] : r.image.topics())
      for (const PartitionRecord& partition : topic.partitions)
        for (const ReplicaId& replica : partition.everywhere())
          r.refuse_if(replica.node == id, ErrorCode::kInvalidRequest);
    r.tolerated.insert(ErrorCode::kInvalidRequest);
    erase_facts(r.facts, fmt::format("broker {}/", id.value));
  };
  order.carry(protocol::UnregisterBrokerRequest{id}, kCodeOfResponse);
  return order;
}

}  // namespace taffrail::sim
