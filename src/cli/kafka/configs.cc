// kafka-configs: org.apache.kafka.tools.ConfigCommand of Kafka 4.4.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <set>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/cluster/given_configs.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/scram_configs.h"
#include "cli/kafka/text.h"
#include "cli/kafka/tool.h"
#include "client/admin/config_admin.h"
#include "client/admin/group_admin.h"

namespace taffrail::cli {
namespace {

constexpr auto kConfigsOptions = std::to_array<KafkaOption>({
    {"add-config", KafkaOption::kValues,
     "Configs to add, as 'k1=v1,k2=[v1,v2,v2],k3=v3'. Put brackets around values with commas."},
    {"add-config-file", KafkaOption::kValue, "A properties file with configs to add."},
    {"all", KafkaOption::kNothing, "With --describe: all configs, not only those that were set."},
    {"alter", KafkaOption::kNothing, "Alter the configuration for the entity."},
    kControllerOption,
    kBootstrapOption,
    {"broker", KafkaOption::kValue, "The broker's id."},
    {"broker-defaults", KafkaOption::kNothing, "Select the defaults for all brokers."},
    {"broker-logger", KafkaOption::kValue, "The id of the broker whose log levels are selected."},
    {"client", KafkaOption::kValue, "The client's id."},
    {"client-defaults", KafkaOption::kNothing, "Select the defaults for all clients."},
    {"client-metrics", KafkaOption::kValue, "The name of a subscription to client metrics."},
    kCommandConfigOption,
    {"delete-config", KafkaOption::kValues, "Config keys to remove: 'k1,k2'."},
    {"describe", KafkaOption::kNothing, "List configs for the given entity."},
    {"entity-default", KafkaOption::kNothing, "Select the default entity of the given type."},
    {"entity-name", KafkaOption::kValues, "Name of the entity."},
    {"entity-type", KafkaOption::kValues,
     "topics, brokers, broker-loggers, groups, client-metrics, clients, users or ips."},
    {"group", KafkaOption::kValue, "The group's id."},
    kHelpOption,
    {"ip", KafkaOption::kValue, "The IP address."},
    {"ip-defaults", KafkaOption::kNothing, "Select the defaults for all IP addresses."},
    {"topic", KafkaOption::kValue, "The topic's name."},
    {"user", KafkaOption::kValue, "The user's principal name."},
    {"user-defaults", KafkaOption::kNothing, "Select the defaults for all users."},
    kVersionOption,
    // Options that older versions had, and scripts still have.
    kZooKeeperOption,
    {"force", KafkaOption::kNothing, "This tool never asks for confirmation.",
     Treatment::kHarmless},
});

using protocol::ConfigResourceType;
using protocol::ConfigSource;

struct EntityType {
  std::string_view name;    ///< As --entity-type has it.
  std::string_view option;  ///< The option that names one of them.
  ConfigResourceType resource = ConfigResourceType::kUnknown;
  ConfigSource source = ConfigSource::kUnknown;  ///< The source of what is set on one of them.
  std::string_view quota = {};                   ///< Its name in the requests about quotas.

  bool is_by_broker() const { return name.starts_with("broker"); }
  bool has_default() const { return !quota.empty() || name == "brokers"; }
  std::string_view singular() const { return name.substr(0, name.size() - 1); }
};

constexpr auto kEntityTypes = std::to_array<EntityType>({
    {"topics", "topic", ConfigResourceType::kTopic, ConfigSource::kTopicConfig},
    {.name = "clients", .option = "client", .quota = "client-id"},
    {.name = "users", .option = "user", .quota = "user"},
    {"brokers", "broker", ConfigResourceType::kBroker, ConfigSource::kDynamicBrokerConfig},
    {.name = "ips", .option = "ip", .quota = "ip"},
    {"client-metrics", "client-metrics", ConfigResourceType::kClientMetrics,
     ConfigSource::kClientMetricsConfig},
    {"groups", "group", ConfigResourceType::kGroup, ConfigSource::kGroupConfig},
    {"broker-loggers", "broker-logger", ConfigResourceType::kBrokerLogger},
});

/// What the options are about. With neither a name nor `is_default` it is all of that type.
struct Entity {
  const EntityType* type = nullptr;
  std::optional<std::string> name;
  bool is_default = false;

  client::ConfigResource resource() const { return {type->resource, name.value_or("")}; }
};

/// `--entity-type T [--entity-name N | --entity-default]`, twice for a user's client, or one option
/// for both. Names and defaults belong to the types in the order in which they stand.
Result<std::vector<Entity>> entities_of(const KafkaArguments& given) {
  std::vector<Entity> all;
  for (const std::string& name : given.all("entity-type")) {
    const auto type = std::ranges::find(kEntityTypes, name, &EntityType::name);
    if (type == kEntityTypes.end())
      return fail(
          Errc::kInvalid,
          fmt::format("Invalid entity type {}, the entity type must be one of topics, "
                      "clients, users, brokers, ips, client-metrics, groups, broker-loggers",
                      name));
    all.push_back({&*type, std::nullopt, false});
  }
  size_t named = 0;
  for (const auto& [option, value] : given.in_order()) {
    if (option != "entity-name" && option != "entity-default") continue;
    if (named == all.size())
      return fail(Errc::kInvalid, all.empty() ? "At least one entity type must be specified"
                                              : "More entity names specified than entity types");
    Entity& entity = all[named++];
    entity.is_default = option == "entity-default";
    if (!entity.is_default) entity.name = value;
  }
  for (const EntityType& type : kEntityTypes) {
    if (given.has(type.option)) all.push_back({&type, given.get(type.option), false});
    if (given.has(fmt::format("{}-defaults", type.option)))
      all.push_back({&type, std::nullopt, true});
  }
  return all;
}

Result<> check_entity(const Entity& entity, bool alters) {
  const EntityType& type = *entity.type;
  const std::string_view action = alters ? "alter" : "describe";
  // In the protocol an empty name stands for all brokers.
  if (type.is_by_broker() && entity.name && !parse_java_number<int32_t>(*entity.name))
    return fail(
        Errc::kInvalid,
        fmt::format("The entity name for {} must be a valid integer broker id, but it is: {}",
                    type.name, *entity.name));
  if (entity.is_default && !type.has_default())
    return fail(
        Errc::kInvalid,
        fmt::format("--entity-default must not be specified with --{} of {}", action, type.name));
  if (!entity.name && !entity.is_default && (alters || type.name == "broker-loggers"))
    return fail(Errc::kInvalid,
                fmt::format("An entity name must be specified with --{} of {}", action, type.name));
  return {};
}

Result<bool> check_configs(KafkaArguments& given) {
  const bool alters = given.has("alter");
  if (alters == given.has("describe"))
    return fail(Errc::kInvalid, "Command must include exactly one action: --describe, --alter");
  const std::vector<Entity> entities = TRY(entities_of(given));
  if (entities.empty()) return fail(Errc::kInvalid, "At least one entity type must be specified");
  std::set<std::string_view> types;
  for (const Entity& entity : entities) {
    if (!types.insert(entity.type->name).second)
      return fail(Errc::kInvalid,
                  fmt::format("Duplicate entity type(s) specified: {}", entity.type->name));
    if (entities.size() > 1 && entity.type->name != "users" && entity.type->name != "clients")
      return fail(Errc::kInvalid,
                  "Only 'users' and 'clients' entity types may be specified together");
    TRY(check_entity(entity, alters));
  }
  if (alters && given.count({"add-config", "add-config-file", "delete-config"}) == 0)
    return fail(Errc::kInvalid,
                "At least one of --add-config, --add-config-file, or --delete-config must be "
                "specified with --alter");
  given.exclude("describe", {"add-config", "add-config-file", "delete-config"});
  return alters;
}

/// "a=1, b=[x,y]" as pairs. Errors: kInvalid.
Result<> read_changes(std::string_view text, ConfigChanges& changes) {
  do {
    const size_t equals = text.find('=');
    const std::string key(trimmed(text.substr(0, equals)));
    if (equals == std::string_view::npos || key.contains(','))
      return fail(Errc::kInvalid,
                  "requirement failed: Invalid entity config: all configs to be added must be in "
                  "the format \"key=val\" or  \"key=[val1,val2]\" to group values which contain "
                  "commas.");
    text = trimmed(text.substr(equals + 1));
    const size_t closed = text.starts_with('[') && text.contains(']') ? text.find(']') : 0;
    const size_t end = std::min(text.find(',', closed), text.size());
    std::string value(text.substr(0, end));
    std::erase_if(value, [](char c) { return c == '[' || c == ']'; });
    changes[key] = std::string(trimmed(value));
    text.remove_prefix(std::min(end + 1, text.size()));
  } while (!text.empty());
  return {};
}

Result<ConfigChanges> changes_of(Task& task, const ToolRun& run) {
  ConfigChanges changes;
  for (const std::string& keys : run.given.all("delete-config"))
    for (const std::string& key : pieces_of(keys, ","))
      changes[std::string(trimmed(key))] = std::nullopt;
  ConfigChanges added;
  for (const std::string& text : run.given.all("add-config")) TRY(read_changes(text, added));
  for (const auto& [key, value] :
       TRY(properties_from(task, run.session.host, run.given, {"add-config-file"}, {})))
    added[key] = std::string(trimmed(value));
  for (const auto& [key, value] : added)
    if (!changes.emplace(key, value).second)
      return fail(Errc::kInvalid, fmt::format("{} is both added and deleted", key));
  return changes;
}

std::string_view kafka_source_name(ConfigSource source) {
  switch (source) {
    case ConfigSource::kTopicConfig:
      return "DYNAMIC_TOPIC_CONFIG";
    case ConfigSource::kDynamicBrokerConfig:
      return "DYNAMIC_BROKER_CONFIG";
    case ConfigSource::kDynamicDefaultBrokerConfig:
      return "DYNAMIC_DEFAULT_BROKER_CONFIG";
    case ConfigSource::kStaticBrokerConfig:
      return "STATIC_BROKER_CONFIG";
    case ConfigSource::kDefaultConfig:
      return "DEFAULT_CONFIG";
    case ConfigSource::kGroupConfig:
      return "DYNAMIC_GROUP_CONFIG";
    case ConfigSource::kDynamicBrokerLoggerConfig:
      return "DYNAMIC_BROKER_LOGGER_CONFIG";
    case ConfigSource::kClientMetricsConfig:
      return "DYNAMIC_CLIENT_METRICS_CONFIG";
    default:
      return "UNKNOWN";
  }
}

Result<> describe_entity(Task& task, const ToolRun& run, const Entity& entity) {
  const bool all = run.given.has("all");
  const ConfigSource own =
      entity.is_default ? ConfigSource::kDynamicDefaultBrokerConfig : entity.type->source;
  TRY(run.print(task,
                entity.is_default
                    ? fmt::format("Default configs for {} in the cluster are:\n", entity.type->name)
                    : fmt::format("{} configs for {} {} are:\n", all ? "All" : "Dynamic",
                                  entity.type->singular(), printable(*entity.name))));
  std::string text;
  for (const auto& config :
       TRY(client::ConfigAdmin(run.cluster).describe(task, entity.resource(), run.deadline()))) {
    if (!all && own != ConfigSource::kUnknown && config.config_source != own) continue;
    std::vector<std::string> synonyms;
    for (const auto& s : config.synonyms)
      synonyms.push_back(
          fmt::format("{}:{}={}", kafka_source_name(s.source), s.name, s.value.value_or("null")));
    text += printable(fmt::format("  {}={} sensitive={} synonyms={{{}}}", config.name,
                                  config.value.value_or("null"), config.is_sensitive,
                                  joined(synonyms, ", "))) +
            "\n";
  }
  return run.print(task, text);
}

/// The names of all that exist of a type, or have configs.
Result<std::set<std::string>> entity_names(Task& task, const ToolRun& run, const EntityType& type) {
  std::set<std::string> names;
  if (type.is_by_broker()) {
    TRY(run.cluster.refresh(task, {}, run.deadline()));
    for (const auto& [id, view] : run.cluster.brokers()) names.insert(std::to_string(id.value));
    return names;
  }
  if (type.resource == ConfigResourceType::kTopic) {
    for (const auto& topic : TRY(run.cluster.list_topics(task, run.deadline())))
      names.insert(topic.name);
    return names;
  }
  if (type.resource == ConfigResourceType::kGroup)
    for (const auto& group : TRY(client::GroupAdmin(run.cluster).list(task, run.deadline())))
      names.insert(group.group);
  for (const std::string& name :
       TRY(client::ConfigAdmin(run.cluster).names(task, type.resource, run.deadline())))
    names.insert(name);
  return names;
}

Result<> describe_entities(Task& task, const ToolRun& run, const Entity& entity) {
  if (entity.is_default || (entity.name && run.given.has("all")))
    return describe_entity(task, run, entity);
  const std::set<std::string> names = TRY(entity_names(task, run, *entity.type));
  if (entity.name && !names.contains(*entity.name))
    return run.print(task,
                     fmt::format("The {} '{}' doesn't exist and doesn't have dynamic config.\n",
                                 entity.type->singular(), printable(*entity.name)));
  if (entity.name) return describe_entity(task, run, entity);
  for (const std::string& name : names) TRY(describe_entity(task, run, {entity.type, name, false}));
  if (!entity.type->has_default()) return {};
  return describe_entity(task, run, {entity.type, std::nullopt, true});
}

// Quotas.

Result<std::vector<client::ConfigAdmin::QuotaEntry>> quotas_of(
    Task& task, const ToolRun& run, const std::vector<Entity>& entities) {
  client::ConfigAdmin::QuotaFilter filter;
  for (const Entity& entity : entities)
    filter.components.push_back({std::string(entity.type->quota),
                                 entity.name         ? protocol::QuotaMatch::kExact
                                 : entity.is_default ? protocol::QuotaMatch::kDefault
                                                     : protocol::QuotaMatch::kAny,
                                 entity.name,
                                 {}});
  filter.strict = true;
  return client::ConfigAdmin(run.cluster).quotas(task, filter, run.deadline());
}

Result<> describe_quotas(Task& task, const ToolRun& run, const std::vector<Entity>& entities) {
  std::string text;
  for (auto entry : TRY(quotas_of(task, run, entities))) {
    // Users come before their clients.
    std::sort(entry.entity.begin(), entry.entity.end(),
              [](const auto& a, const auto& b) { return a.entity_type > b.entity_type; });
    std::vector<std::string> parts;
    for (const auto& part : entry.entity) {
      const std::string kind = part.entity_type == "user" ? "user-principal" : part.entity_type;
      parts.push_back(part.entity_name ? fmt::format("{} '{}'", kind, printable(*part.entity_name))
                                       : fmt::format("the default {}", kind));
    }
    std::vector<std::string> values;
    for (const auto& value : entry.values)
      values.push_back(value.key + "=" + java_text(value.value));
    text += fmt::format("Quota configs for {} are {}\n", joined(parts, ", "), joined(values, ", "));
  }
  return run.print(task, text);
}

Result<> alter_quotas(Task& task, const ToolRun& run, const std::vector<Entity>& entities,
                      const ConfigChanges& changes) {
  client::ConfigAdmin::QuotaChange change;
  for (const Entity& entity : entities)
    change.entity.push_back({std::string(entity.type->quota), entity.name, {}});
  for (const auto& [key, value] : changes) {
    auto& op = change.ops.emplace_back();
    op.key = key;
    op.remove = !value;
    if (!value) continue;
    if (!read_number_into(*value, op.value))
      return fail(Errc::kInvalid,
                  fmt::format("Cannot parse quota configuration value for {}: {}", key, *value));
  }
  return client::ConfigAdmin(run.cluster).alter_quotas(task, change, run.deadline());
}

// Users and clients have quotas, and a user with a name also has SCRAM credentials.

Result<> describe_clients(Task& task, const ToolRun& run, const std::vector<Entity>& entities) {
  TRY(describe_quotas(task, run, entities));
  const Entity& entity = entities.front();
  if (entities.size() > 1 || entity.type->name != "users" || entity.is_default) return {};
  return describe_scram(task, run, entity.name);
}

Result<> alter_clients(Task& task, const ToolRun& run, const std::vector<Entity>& entities,
                       const ConfigChanges& changes) {
  if (!changes_scram(changes)) return alter_quotas(task, run, entities, changes);
  const Entity& entity = entities.front();
  if (entities.size() > 1 || entity.type->name != "users")
    return fail(Errc::kInvalid,
                fmt::format("Only quota configs can be {} for '{}' using --bootstrap-server.",
                            changes.begin()->second ? "added" : "deleted",
                            entities.size() > 1 ? "clients" : entity.type->name));
  if (entity.is_default)
    return fail(Errc::kInvalid,
                "The use of --entity-default or --user-defaults is not allowed with User SCRAM "
                "Credentials using --bootstrap-server.");
  return alter_scram(task, run, *entity.name, changes);
}

Result<> act_on_configs(Task& task, const ToolRun& run) {
  const std::vector<Entity> entities = TRY(entities_of(run.given));
  const Entity& entity = entities.front();
  const bool quotas = !entity.type->quota.empty();
  if (run.given.has("describe"))
    return quotas ? describe_clients(task, run, entities) : describe_entities(task, run, entity);
  const ConfigChanges changes = TRY(changes_of(task, run));
  TRY(quotas ? alter_clients(task, run, entities, changes)
             : client::ConfigAdmin(run.cluster)
                   .alter(task, entity.resource(), changes, run.deadline()));
  return run.print(
      task, entity.is_default
                ? fmt::format("Completed updating default config for {} in the cluster.\n",
                              entity.type->name)
                : fmt::format("Completed updating config for {} {}.\n", entity.type->singular(),
                              printable(*entity.name)));
}

Result<ExitCode> run_configs(Task& task, const ToolRun& run) {
  return reported_on_error(task, run,
                           "Error while executing config command: ", act_on_configs(task, run));
}

}  // namespace

const KafkaTool& kafka_configs_tool() {
  static const KafkaTool tool{
      "kafka-configs",
      "This tool helps to manipulate and describe entity config for a topic, client, user, broker, "
      "ip or group.",
      kConfigsOptions, &check_configs, &run_configs};
  return tool;
}

}  // namespace taffrail::cli
