#include "api/configs.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "api/common.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/connection_limits.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/setting_keys.h"
#include "settings/node_settings.h"

namespace taffrail::handlers {

using protocol::ConfigSource;
using Config = protocol::DescribeConfigsResponse::Config;
using Synonym = protocol::DescribeConfigsResponse::Synonym;

namespace {

protocol::ConfigType wire_type(ConfigType type) { return static_cast<protocol::ConfigType>(type); }

/// A config that is fixed until restart: the settings of the node, and what follows from them or
/// cannot be set.
struct StaticConfig {
  std::string name;
  std::string value;
  ConfigType type;
  std::string doc;
};

std::string group_protocols(BrokerContext& broker) {
  return fmt::format("classic{}{}", serves_consumer_groups(broker) ? ",consumer" : "",
                     serves_streams_groups(broker) ? ",streams" : "");
}

// Adds the configs that Kafka lacks, where they apply.
void add_own_configs(BrokerContext& broker, const NodeConfig& node,
                     std::vector<StaticConfig>& out) {
  out.push_back({"oauth.groups.claim", node.security.oauth.groups_claim, ConfigType::kString,
                 "The claim of a token that lists the groups of its user."});
  if (!broker.config().config_errors.empty())
    out.push_back(
        {"taffrail.config.errors", fmt::format("{}", fmt::join(node.config_errors, "\n")),
         ConfigType::kString,
         "Configuration errors that would stop a new broker from starting, one on each line."});
  for (const auto& [name, text] : describe_differences(broker.controller().image()))
    out.push_back({fmt::format("{}{}", kDifferencePrefix, name), text, ConfigType::kString,
                   "How this setting differs between the brokers, and which value applies."});
  if (!broker.config().gateway.bind.host.empty())
    out.push_back({"taffrail.gateway.url",
                   node.gateway.bind.host.empty()
                       ? ""
                       : fmt::format("{}://{}", node.gateway.tls == true ? "https" : "http",
                                     node.gateway.bind.text()),
                   ConfigType::kString, "Where this node's gateway listens."});
}

/// The static broker configs that follow from `node`.
std::vector<StaticConfig> static_configs(BrokerContext& broker, const NodeConfig& node) {
  std::string binds, advertised, protocols;
  for (const auto& [name, listener] : node.listeners) {
    const char* comma = binds.empty() ? "" : ",";
    binds += fmt::format("{}{}://{}", comma, name, listener.bind.text());
    const auto address = address_of(broker, broker.id(), name);
    advertised +=
        fmt::format("{}{}://{}", comma, name, (address ? *address : listener.bind).text());
    protocols += fmt::format("{}{}:{}", comma, name, name_of(listener.security.protocol));
  }
  // Between which a group's own may lie.
  const auto least = [](std::string_view key) {
    return std::to_string(find_setting(group_config_keys(), key)->min);
  };
  const auto most = [](std::string_view key) {
    return std::to_string(find_setting(group_config_keys(), key)->max);
  };
  std::vector<StaticConfig> out = {
      {"advertised.listeners", advertised, ConfigType::kString,
       "The addresses that clients connect to."},
      {"authorizer.class.name",
       node.security.acls == security::AclMode::kOff
           ? ""
           : "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
       ConfigType::kString,
       "Empty if access rules are off; otherwise the class of Kafka whose model they follow."},
      {"allow.everyone.if.no.acl.found",
       node.security.allow_without_rules && !broker.is_open_access_suspended() ? "true" : "false",
       ConfigType::kBoolean, "Whether everyone may use a resource that no access rule matches."},
      {"broker.id", std::to_string(node.id.value), ConfigType::kInt, "The id of this broker."},
      {"default.replication.factor",
       std::to_string(
           replicas_by_default(broker.controller().image(), {}, node.default_replication_factor)),
       ConfigType::kInt, "The default replication factor; lower if the cluster has fewer brokers."},
      {"group.consumer.assignors", "uniform,range", ConfigType::kList,
       "The assignors that consumer groups may use; the first is the default."},
      {"group.consumer.max.assignment.interval.ms", most("consumer.assignment.interval.ms"),
       ConfigType::kInt, "The highest value that can be set for a group."},
      {"group.consumer.max.heartbeat.interval.ms", most("consumer.heartbeat.interval.ms"),
       ConfigType::kInt, "The highest value that can be set for a group."},
      {"group.consumer.max.session.timeout.ms", most("consumer.session.timeout.ms"),
       ConfigType::kInt, "The highest value that can be set for a group."},
      {"group.consumer.min.assignment.interval.ms", least("consumer.assignment.interval.ms"),
       ConfigType::kInt, "The lowest value that can be set for a group."},
      {"group.consumer.min.heartbeat.interval.ms", least("consumer.heartbeat.interval.ms"),
       ConfigType::kInt, "The lowest value that can be set for a group."},
      {"group.consumer.min.session.timeout.ms", least("consumer.session.timeout.ms"),
       ConfigType::kInt, "The lowest value that can be set for a group."},
      {"group.coordinator.rebalance.protocols", group_protocols(broker), ConfigType::kList,
       "The enabled group protocols; consumer needs group.version, and streams streams.version."},
      {"listener.security.protocol.map", protocols, ConfigType::kString,
       "Protocol of each listener."},
      {"listeners", binds, ConfigType::kString, "Where this broker listens."},
      {"process.roles", "broker,controller", ConfigType::kList,
       "Every broker keeps the metadata, and may lead it."},
      {"security.acls",
       node.security.acls == security::AclMode::kOff    ? "off"
       : node.security.acls == security::AclMode::kWarn ? "warn"
                                                        : "enforce",
       ConfigType::kString, "Whether access rules are enforced: off, warn or enforce."},
      {"super.users", fmt::format("{}", fmt::join(node.security.super_users, ";")),
       ConfigType::kString, "The principals that may do everything, separated by semicolons."},
  };
  add_own_configs(broker, node, out);
  for (const NodeSetting& setting : node_settings())
    if (setting.type)
      out.push_back({setting.kafka, text_for_kafka(setting, node), *setting.type, setting.help});
  return out;
}

Synonym from_other_broker(std::string_view name, std::string value) {
  return {fmt::format("{}{}", kOtherBrokerPrefix, name),
          std::move(value),
          ConfigSource::kStaticBrokerConfig,
          {}};
}

NodeConfig with_longest_expiries(BrokerContext& broker) {
  const Expiries longest = longest_expiries(broker.controller().image());
  NodeConfig node = broker.config();
  node.groups.offsets_retention = std::max(node.groups.offsets_retention, longest.offsets);
  node.producer_expiration = std::max(node.producer_expiration, longest.producers);
  node.transactions.id_expiration =
      std::max(node.transactions.id_expiration, longest.transactional_ids);
  return node;
}

/// A broker's own settings and their defaults.
class StaticConfigs {
 public:
  explicit StaticConfigs(BrokerContext& broker)
      : acting_(static_configs(broker, with_longest_expiries(broker))),
        own_(static_configs(broker, broker.config())),
        unset_(static_configs(broker, {})) {}

  const std::vector<StaticConfig>& all() const { return own_; }
  /// Appends where the value of all()[i] comes from.
  void add_synonyms(size_t i, Config& config) const {
    const StaticConfig& own = own_[i];
    const std::string& unset = unset_[i].value;
    if (acting_[i].value != own.value)
      config.synonyms.push_back(from_other_broker(own.name, acting_[i].value));
    if (own.value != unset)
      config.synonyms.push_back({own.name, own.value, ConfigSource::kStaticBrokerConfig, {}});
    if (own.value == unset || !unset.empty())
      config.synonyms.push_back({own.name, unset, ConfigSource::kDefaultConfig, {}});
  }

 private:
  std::vector<StaticConfig> acting_;
  std::vector<StaticConfig> own_;
  std::vector<StaticConfig> unset_;
};

std::string doc_of(const TopicConfigKey& key) {
  return std::string(key.doc) + (key.acts ? "" : " It is stored but has no effect.");
}

ConfigSource source_of(const ConfigLayer& layer) {
  switch (layer.source) {
    case ConfigLayer::kThisBroker:
      return ConfigSource::kDynamicBrokerConfig;
    case ConfigLayer::kAllBrokers:
      return ConfigSource::kDynamicDefaultBrokerConfig;
    case ConfigLayer::kStatic:
      break;
  }
  return ConfigSource::kStaticBrokerConfig;
}

/// Appends the values of a broker config in their order of precedence. `cluster_wide`: only the one
/// that was set for all brokers.
void add_broker_synonyms(BrokerContext& broker, std::string_view name, bool cluster_wide,
                         Config& config) {
  const ClusterImage& image = broker.controller().image();
  // Tools repeat a change until they read it back, so a broker shows a value that was set for it.
  const bool reads_back =
      config.name == name && image.settings().configs_of(broker.id()).contains(name);
  if (auto kept = kept_by_others(image, broker.id(), broker.config().static_configs, name);
      kept && !cluster_wide && !reads_back)
    config.synonyms.push_back(from_other_broker(name, *std::move(kept)));
  for (const ConfigLayer& layer :
       config_layers(image, broker.id(), broker.config().static_configs, name))
    if (!cluster_wide || layer.source == ConfigLayer::kAllBrokers)
      config.synonyms.push_back({std::string(name), layer.value, source_of(layer), {}});
}

/// Appends the values that a topic or a group has for `key` if it sets none itself.
void add_inherited_synonyms(BrokerContext& broker, const TopicConfigKey& key, Config& config) {
  if (!key.broker_synonym.empty())
    add_broker_synonyms(broker, key.broker_synonym, /*cluster_wide=*/false, config);
  config.synonyms.push_back(
      {std::string(key.broker_synonym.empty() ? key.name : key.broker_synonym),
       std::string(key.default_value),
       ConfigSource::kDefaultConfig,
       {}});
}

void take_first_synonym(Config& config) {
  config.value = config.synonyms.front().value;
  config.config_source = config.synonyms.front().source;
}

/// The description of a key. Its only synonym is its value in `set`, if it has one.
Config config_as_set(const TopicConfigKey& key, const ConfigMap& set, ConfigSource source) {
  Config config;
  config.name = key.name;
  config.config_type = wire_type(key.type);
  config.documentation = doc_of(key);
  if (const auto it = set.find(key.name); it != set.end())
    config.synonyms.push_back({std::string(key.name), it->second, source, {}});
  return config;
}

}  // namespace

std::vector<Config> topic_configs(BrokerContext& broker, const ConfigMap& set) {
  std::vector<Config> out;
  for (const TopicConfigKey& key : topic_config_keys()) {
    // Tools copy what is described to other clusters, so a key that Kafka lacks appears only if
    // set.
    if ((key.name.starts_with("confluent.") || key.name.starts_with("taffrail.") ||
         key.name == kWriteCachingConfig) &&
        !set.contains(key.name))
      continue;
    Config config = config_as_set(key, set, ConfigSource::kTopicConfig);
    add_inherited_synonyms(broker, key, config);
    take_first_synonym(config);
    out.push_back(std::move(config));
  }
  return out;
}

std::vector<Config> group_configs(BrokerContext& broker, const std::string& group) {
  const ConfigMap& set = broker.controller().image().settings().configs_of_group(group);
  const StaticConfigs of_broker(broker);
  std::vector<Config> out;
  for (const TopicConfigKey& key : group_config_keys()) {
    if (key.name.starts_with("taffrail.") && !set.contains(key.name)) continue;  // As for topics.
    Config config = config_as_set(key, set, ConfigSource::kGroupConfig);
    const auto setting =
        std::ranges::find(of_broker.all(), key.broker_synonym, &StaticConfig::name);
    if (setting != of_broker.all().end()) {
      of_broker.add_synonyms(static_cast<size_t>(setting - of_broker.all().begin()), config);
    } else {
      add_inherited_synonyms(broker, key, config);
    }
    take_first_synonym(config);
    out.push_back(std::move(config));
  }
  return out;
}

std::vector<Config> broker_configs(BrokerContext& broker, bool cluster_wide) {
  std::vector<Config> out;
  const auto add = [&](const TopicConfigKey& key, std::string_view name) {
    Config config;
    config.name = name;
    add_broker_synonyms(broker, name, cluster_wide, config);
    if (cluster_wide && config.synonyms.empty()) return;
    config.config_type = wire_type(key.type);
    config.documentation = doc_of(key);
    config.synonyms.push_back(
        {config.name, std::string(key.default_value), ConfigSource::kDefaultConfig, {}});
    take_first_synonym(config);
    out.push_back(std::move(config));
  };
  for (const TopicConfigKey& key : topic_config_keys())
    if (!key.broker_synonym.empty()) add(key, key.broker_synonym);
  for (const TopicConfigKey& key : broker_config_keys()) add(key, key.name);
  // The configs of a prefix or a listener appear only if they are set.
  for (const auto& [name, value] : acting_configs(broker.controller().image(), broker.id()))
    if (const TopicConfigKey* key = find_setting(broker_config_keys(), name);
        key && key->name != name)
      add(*key, name);
  if (!cluster_wide) {
    const StaticConfigs own(broker);
    for (size_t i = 0; i < own.all().size(); ++i) {
      const StaticConfig& config = own.all()[i];
      Config described;
      described.name = config.name;
      described.read_only = true;
      described.config_type = wire_type(config.type);
      described.documentation = config.doc;
      own.add_synonyms(i, described);
      take_first_synonym(described);
      out.push_back(std::move(described));
    }
  }
  // A value that was given to the node hides a dynamic config of its name, unless that acts.
  const auto order = [](const Config& c) {
    const bool is_given = c.config_source != ConfigSource::kDefaultConfig;
    const int if_dynamic = is_given && limits_connections(c.name) ? 0 : 2;
    return std::pair(
        std::string_view(c.name),
        c.read_only ? (c.config_source == ConfigSource::kStaticBrokerConfig ? 1 : 3) : if_dynamic);
  };
  std::ranges::sort(out, {}, order);
  out.erase(std::unique(out.begin(), out.end(),
                        [](const Config& a, const Config& b) { return a.name == b.name; }),
            out.end());
  return out;
}

}  // namespace taffrail::handlers
