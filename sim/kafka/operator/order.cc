#include "sim/kafka/operator/order.h"

#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/roles.h"
#include "sim/faults/faults.h"

namespace taffrail::sim {

namespace {

std::vector<Order (OrderDraws::*)()> orders_of(Errand errand) {
  using D = OrderDraws;
  if (errand == Errand::kTopics)
    return {&D::create_topic,   &D::create_topic,  &D::delete_topic,
            &D::add_partitions, &D::alter_configs, &D::alter_limits};
  if (errand == Errand::kMoves)
    return {&D::move_partition, &D::move_partition, &D::move_partition, &D::elect_leader,
            &D::alter_factor};
  if (errand == Errand::kRights) return {&D::alter_rule, &D::alter_user};
  if (errand == Errand::kVoters) return {&D::change_voter, &D::change_voter, &D::unregister_broker};
  return {&D::alter_configs, &D::alter_configs, &D::alter_configs, &D::alter_quotas,
          &D::update_feature};
}

}  // namespace

std::string digits_of(const std::vector<BrokerId>& brokers) {
  std::string digits;
  for (const BrokerId broker : brokers) digits += static_cast<char>('0' + broker.value);
  return digits;
}

std::vector<BrokerId> brokers_of(const std::vector<ReplicaId>& replicas) {
  std::vector<BrokerId> brokers;
  for (const ReplicaId& replica : replicas) brokers.push_back(replica.node);
  return brokers;
}

void erase_facts(MetadataFacts& facts, const std::string& prefix) {
  std::erase_if(facts, [&](const auto& fact) { return fact.first.starts_with(prefix); });
}

MetadataFacts facts_of(const ClusterImage& image) {
  MetadataFacts facts;
  const auto add_configs = [&](const std::string& owner, const ConfigMap& configs) {
    for (const auto& [name, value] : configs) facts[owner + "/config " + name] = value;
  };
  for (const auto& [id, topic] : image.topics()) {
    const std::string owner = "topic " + topic.name;
    add_configs(owner, topic.configs);
    facts[owner + "/size"] = std::to_string(topic.partitions.size());
    facts[owner + "/factor"] = std::to_string(topic.replication_factor);
    for (size_t p = 0; p < topic.partitions.size(); ++p)
      facts[fmt::format("{}/partition {}", owner, p)] =
          digits_of(brokers_of(topic.partitions[p].replicas));
  }
  // The controller keeps marks of its own among these.
  for (const auto& [name, value] : image.cluster_configs())
    if (find_setting(broker_config_keys(), name) || find_topic_config_by_synonym(name))
      facts["broker /config " + name] = value;
  const ClusterSettings& settings = image.settings();
  for (const auto& [id, broker] : image.brokers()) {
    const std::string owner = fmt::format("broker {}", id.value);
    add_configs(owner, settings.configs_of(id));
    facts[owner + "/vote"] =
        settings.votes.contains(id) ? fmt::format("{}", settings.votes.at(id)) : "";
  }
  for (const auto& [group, configs] : settings.groups) add_configs("group " + group, configs);
  for (const Feature& feature : known_features())
    facts[fmt::format("feature {}", feature.name)] =
        std::to_string(feature_level(image, feature.name));
  for (const auto& [entity, values] : settings.quotas) {
    std::string owner = "quota";
    for (const auto& [type, name] : entity) owner += fmt::format(" {}={}", type, name.value_or(""));
    for (const auto& [name, value] : values) facts[owner + "/" + name] = fmt::format("{}", value);
  }
  for (const security::Rule& rule : image.rules().matching({}))
    facts[fmt::format("rule {}/{}", rule.name, std::to_underlying(rule.operation))] +=
        rule.principal;
  for (const auto& [user, keys] : image.accounts().users)
    for (const auto& [hash, key] : keys)
      facts[fmt::format("user {}/{}", user, std::to_underlying(hash))] =
          std::to_string(key.iterations);
  return facts;
}

Order OrderDraws::draw(Errand errand) {
  const auto kinds = orders_of(errand);
  return (this->*kinds[draws.draw(kinds.size(), "which order")])();
}

std::string OrderDraws::desk() { return fmt::format("{}.{}", kDesk, one_in(4) ? 1 : 0); }

std::string OrderDraws::any_topic() {
  if (image.names().empty()) return desk();
  return std::next(image.names().begin(),
                   draws.draw_between(0, std::ssize(image.names()) - 1, "which topic"))
      ->first;
}

std::vector<BrokerId> OrderDraws::any_brokers(size_t count) {
  std::vector<BrokerId> chosen;
  for (const uint32_t i : shuffled(draws, static_cast<uint32_t>(image.brokers().size())))
    if (const auto& [id, broker] = *std::next(image.brokers().begin(), i);
        chosen.size() < count && !is_controller_only(broker))
      chosen.push_back(id);
  return chosen;
}

void OrderDraws::spoil(Order& order, const std::vector<Flaw>& flaws) {
  if (!one_in(3)) return;
  const uint64_t which = draws.draw(flaws.size(), "which mistake");
  flaws[which].make();
  order.flaw = flaws[which].code;
  order.text += fmt::format(", with mistake {}", which + 1);
}

}  // namespace taffrail::sim
