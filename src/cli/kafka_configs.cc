// kafka-configs: kafka.admin.ConfigCommand of Kafka 4.3.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "cli/commands.h"
#include "cli/kafka_properties.h"
#include "cli/kafka_tools.h"
#include "client/config_admin.h"

namespace taffrail::cli {
namespace {

constexpr std::array<KafkaOption, 29> kConfigsOptions{{
    {"add-config", KafkaOption::kValue,
     "Key value pairs: 'k1=v1,k2=[v1,v2,v2],k3=v3', brackets around values with commas."},
    {"all", KafkaOption::kNothing, "With --describe: all configs, not only those that were set."},
    {"alter", KafkaOption::kNothing, "Alter the configuration for the entity."},
    {"bootstrap-server", KafkaOption::kValue, "REQUIRED: The server(s) to connect to."},
    {"broker", KafkaOption::kValue, "The broker's id."},
    {"broker-defaults", KafkaOption::kNothing, "The defaults of all brokers."},
    {"client", KafkaOption::kValue, "The client's id."},
    {"client-defaults", KafkaOption::kNothing, "The defaults of all clients."},
    {"command-config", KafkaOption::kValue, "Accepted; nothing in it is needed here."},
    {"delete-config", KafkaOption::kValue, "Config keys to remove: 'k1,k2'."},
    {"describe", KafkaOption::kNothing, "List configs for the given entity."},
    {"entity-default", KafkaOption::kNothing, "The default entity of its type."},
    {"entity-name", KafkaOption::kValue, "Name of the entity."},
    {"entity-type", KafkaOption::kValue, "topics, brokers, groups, clients, users or ips."},
    {"force", KafkaOption::kNothing, "Accepted: nothing is asked."},
    {"group", KafkaOption::kValue, "The group's id."},
    {"help", KafkaOption::kNothing, "Print usage information."},
    {"ip", KafkaOption::kValue, "The address."},
    {"ip-defaults", KafkaOption::kNothing, "The defaults of all addresses."},
    {"topic", KafkaOption::kValue, "The topic's name."},
    {"user", KafkaOption::kValue, "The user's principal name."},
    {"user-defaults", KafkaOption::kNothing, "The defaults of all users."},
    {"version", KafkaOption::kNothing, "Display the version."},
    {"add-config-file", KafkaOption::kValue, "A properties file with configs to add."},
    {"bootstrap-controller", KafkaOption::kValue, "Not served: brokers are controllers here."},
    {"zookeeper", KafkaOption::kValue, "Gone since Kafka 3: use --bootstrap-server."},
    {"client-metrics", KafkaOption::kValue, "Not served."},
    {"broker-logger", KafkaOption::kValue, "Not served."},
    {"entity", KafkaOption::kValue, "Not served."},
}};

using protocol::ConfigResourceType;
using protocol::ConfigSource;

/// What the options are about. No name: all of that type; "" with `is_default`: its default.
struct Entity {
  std::string type;  ///< "topics", ...
  std::optional<std::string> name;
  bool is_default = false;
};

/// `--entity-type T [--entity-name N | --entity-default]`, more than once for a user's client, or
/// one option for both. The names stand in the order of their types.
std::vector<Entity> entities_of(const KafkaArguments& given) {
  std::vector<Entity> all;
  const std::vector<std::string> names = given.all("entity-name");
  size_t used = 0;
  for (const std::string& type : given.all("entity-type")) {
    Entity entity{type, std::nullopt, false};
    if (used < names.size())
      entity.name = names[used++];
    else if (given.has("entity-default"))
      entity.is_default = true;
    all.push_back(std::move(entity));
  }
  for (const char* type : {"topic", "broker", "group", "client", "user", "ip"}) {
    if (given.has(type)) all.push_back({fmt::format("{}s", type), given.get(type), false});
    if (given.has(fmt::format("{}-defaults", type)))
      all.push_back({fmt::format("{}s", type), std::nullopt, true});
  }
  return all;
}

bool has_quotas(const Entity& entity) {
  return entity.type == "clients" || entity.type == "users" || entity.type == "ips";
}

Result<> check_configs(const KafkaArguments& given) {
  if (given.has("alter") == given.has("describe"))
    return fail(Errc::kInvalid, "Command must include exactly one action: --describe, --alter");
  for (const char* not_served :
       {"bootstrap-controller", "zookeeper", "client-metrics", "broker-logger", "entity"})
    if (given.has(not_served))
      return fail(Errc::kInvalid, fmt::format("--{} is not served here", not_served));
  const std::vector<Entity> entities = entities_of(given);
  if (entities.empty()) return fail(Errc::kInvalid, "At least one entity type must be specified");
  for (const Entity& entity : entities) {
    const bool known = has_quotas(entity) || entity.type == "topics" || entity.type == "brokers" ||
                       entity.type == "groups";
    if (!known)
      return fail(Errc::kInvalid, fmt::format("Invalid entity type {}, the entity type must be one "
                                              "of topics, clients, users, brokers, ips, groups",
                                              entity.type));
    if (entities.size() > 1 && entity.type != "users" && entity.type != "clients")
      return fail(Errc::kInvalid,
                  "Only 'users' and 'clients' entity types may be specified together");
    // In the protocol an empty name stands for all brokers.
    if (entity.type == "brokers" && entity.name && entity.name->empty())
      return fail(Errc::kInvalid, "The entity name for brokers must be a valid integer broker id");
    if (given.has("alter") && !entity.name && !entity.is_default)
      return fail(Errc::kInvalid,
                  "An entity name must be specified with --alter of " + entity.type);
  }
  if (given.has("alter") && !given.has("add-config") && !given.has("delete-config") &&
      !given.has("add-config-file"))
    return fail(Errc::kInvalid,
                "At least one of --add-config, --add-config-file, or --delete-config must be "
                "specified with --alter");
  return {};
}

/// "a=1,b=[x,y]" as pairs. Errors: kInvalid.
Result<> read_changes(std::string_view text,
                      std::map<std::string, std::optional<std::string>>& changes) {
  while (!text.empty()) {
    const size_t equals = text.find('=');
    if (equals == std::string_view::npos)
      return fail(Errc::kInvalid,
                  "Invalid entity config: all configs to be added must be in the "
                  "format \"key=val\".");
    const std::string key(text.substr(0, equals));
    text.remove_prefix(equals + 1);
    const bool bracketed = text.starts_with('[') && text.find(']') != std::string_view::npos;
    const size_t end = bracketed ? text.find(']') : std::min(text.find(','), text.size());
    changes[key] = std::string(bracketed ? text.substr(1, end - 1) : text.substr(0, end));
    text.remove_prefix(std::min(end + (bracketed ? 2 : 1), text.size()));
  }
  return {};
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
    default:
      return "UNKNOWN";
  }
}

/// The source of what was set on that very thing.
ConfigSource own_source(const Entity& entity) {
  if (entity.type == "topics") return ConfigSource::kTopicConfig;
  if (entity.type == "groups") return ConfigSource::kGroupConfig;
  return entity.is_default ? ConfigSource::kDynamicDefaultBrokerConfig
                           : ConfigSource::kDynamicBrokerConfig;
}

client::ConfigResource resource_of(const Entity& entity) {
  const auto type = entity.type == "topics"   ? ConfigResourceType::kTopic
                    : entity.type == "groups" ? ConfigResourceType::kGroup
                                              : ConfigResourceType::kBroker;
  return {type, entity.name.value_or("")};
}

/// "topics" as one of them.
std::string singular(const Entity& entity) { return entity.type.substr(0, entity.type.size() - 1); }

Result<> describe_entity(Task& task, Session& session, client::Cluster& cluster,
                         const Entity& entity, bool all, Instant deadline) {
  std::string text = entity.is_default
                         ? fmt::format("Default configs for {} in the cluster are:\n", entity.type)
                         : fmt::format("{} configs for {} {} are:\n", all ? "All" : "Dynamic",
                                       singular(entity), *entity.name);
  for (const auto& config :
       TRY(client::ConfigAdmin(cluster).describe(task, resource_of(entity), deadline))) {
    if (!all && config.config_source != own_source(entity)) continue;
    std::string synonyms;
    for (const auto& s : config.synonyms)
      synonyms += fmt::format("{}{}:{}={}", synonyms.empty() ? "" : ", ",
                              kafka_source_name(s.source), s.name, s.value.value_or("null"));
    text += fmt::format("  {}={} sensitive={} synonyms={{{}}}\n", config.name,
                        config.value.value_or("null"), config.is_sensitive, synonyms);
  }
  return session.out.raw(task, text);
}

/// All of that type, where no name is given.
Result<std::vector<Entity>> named_entities(Task& task, client::Cluster& cluster,
                                           const Entity& entity, Instant deadline) {
  if (entity.name || entity.is_default) return std::vector<Entity>{entity};
  std::vector<Entity> all;
  if (entity.type == "topics") {
    for (const auto& topic : TRY(cluster.list_topics(task, deadline)))
      all.push_back({entity.type, topic.name, false});
  } else if (entity.type == "groups") {
    for (const std::string& name :
         TRY(client::ConfigAdmin(cluster).names(task, ConfigResourceType::kGroup, deadline)))
      all.push_back({entity.type, name, false});
  } else {
    TRY(cluster.refresh(task, {}, deadline));
    for (const auto& [id, view] : cluster.brokers())
      all.push_back({entity.type, std::to_string(id.value), false});
    all.push_back({entity.type, std::nullopt, true});
  }
  return all;
}

// Quotas.

std::string quota_type(const Entity& entity) {
  return entity.type == "clients" ? "client-id" : entity.type == "users" ? "user" : "ip";
}

/// As Java writes such numbers: "1000000.0", "1.5E7".
std::string quota_text(double value) {
  std::string text = fmt::format("{}", value);
  const size_t point = std::min(text.find('.'), text.size());
  if (point == text.size()) text += ".0";
  if (value < 1e7 || text.find('e') != std::string::npos) return text;
  std::string digits = text.substr(0, point) + text.substr(point + 1);
  digits.erase(digits.find_last_not_of('0') + 1);
  const std::string rest = digits.substr(1);
  return fmt::format("{}.{}E{}", digits[0], rest.empty() ? "0" : rest, point - 1);
}

Result<> describe_quotas(Task& task, Session& session, client::Cluster& cluster,
                         const std::vector<Entity>& entities, Instant deadline) {
  client::ConfigAdmin::QuotaFilter filter;
  for (const Entity& entity : entities)
    filter.components.push_back({quota_type(entity),
                                 entity.name         ? protocol::QuotaMatch::kExact
                                 : entity.is_default ? protocol::QuotaMatch::kDefault
                                                     : protocol::QuotaMatch::kAny,
                                 entity.name,
                                 {}});
  filter.strict = true;
  const auto add = [&](std::string& text, const client::ConfigAdmin::QuotaEntry& entry) {
    std::string who;
    for (const auto& part : entry.entity) {
      const std::string kind = part.entity_type == "user" ? "user-principal" : part.entity_type;
      who += fmt::format("{}{}", who.empty() ? "" : ", ",
                         part.entity_name ? fmt::format("{} '{}'", kind, *part.entity_name)
                                          : fmt::format("the default {}", kind));
    }
    std::string values;
    for (const auto& value : entry.values)
      values +=
          fmt::format("{}{}={}", values.empty() ? "" : ", ", value.key, quota_text(value.value));
    text += fmt::format("Quota configs for {} are {}\n", who, values);
  };
  std::string text;
  for (auto entry : TRY(client::ConfigAdmin(cluster).quotas(task, filter, deadline))) {
    // Users come before their clients.
    std::sort(entry.entity.begin(), entry.entity.end(),
              [](const auto& a, const auto& b) { return a.entity_type > b.entity_type; });
    add(text, entry);
  }
  return session.out.raw(task, text);
}

Result<> alter_quotas(Task& task, client::Cluster& cluster, const std::vector<Entity>& entities,
                      const std::map<std::string, std::optional<std::string>>& changes,
                      Instant deadline) {
  client::ConfigAdmin::QuotaChange change;
  for (const Entity& entity : entities)
    change.entity.push_back({quota_type(entity), entity.name, {}});
  for (const auto& [key, value] : changes) {
    auto& op = change.ops.emplace_back();
    op.key = key;
    op.remove = !value;
    if (!value) continue;
    const auto [end, error] =
        std::from_chars(value->data(), value->data() + value->size(), op.value);
    if (error != std::errc() || end != value->data() + value->size())
      return fail(Errc::kInvalid,
                  fmt::format("Cannot parse quota configuration value for {}: {}", key, *value));
  }
  return client::ConfigAdmin(cluster).alter_quotas(task, change, deadline);
}

Result<> act_on_configs(Task& task, Session& session, client::Cluster& cluster,
                        const KafkaArguments& given, Instant deadline) {
  const std::vector<Entity> entities = entities_of(given);
  const bool quotas = has_quotas(entities.front());
  if (given.has("describe")) {
    if (quotas) return describe_quotas(task, session, cluster, entities, deadline);
    for (const Entity& entity : TRY(named_entities(task, cluster, entities.front(), deadline)))
      TRY(describe_entity(task, session, cluster, entity, given.has("all"), deadline));
    return {};
  }
  std::map<std::string, std::optional<std::string>> changes;
  for (const std::string& text : given.all("add-config")) TRY(read_changes(text, changes));
  if (given.has("add-config-file")) {
    const std::string name = given.get("add-config-file");
    const std::string file = TRY(session.host.read_whole_file(task, name, 1_MiB));
    for (auto& [key, value] : TRY(parse_kafka_properties(file, name))) changes[key] = value;
  }
  for (const std::string& keys : given.all("delete-config"))
    for (size_t at = 0; at <= keys.size();) {
      const size_t end = std::min(keys.find(',', at), keys.size());
      changes[keys.substr(at, end - at)] = std::nullopt;
      at = end + 1;
    }
  const Entity& entity = entities.front();
  TRY(quotas ? alter_quotas(task, cluster, entities, changes, deadline)
             : client::ConfigAdmin(cluster).alter(task, resource_of(entity), changes, deadline));
  return session.out.raw(
      task,
      entity.is_default
          ? fmt::format("Completed updating default config for {} in the cluster.\n", entity.type)
          : fmt::format("Completed updating config for {} {}.\n", singular(entity), *entity.name));
}

Result<ExitCode> run_configs(Task& task, Session& session, const KafkaArguments& given) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const Result<> done = act_on_configs(task, session, cluster, given, deadline);
        if (done) return ExitCode::kOk;
        if (done.error().code == Errc::kCancelled) return std::unexpected(done.error());
        TRY(session.out.note(task, fmt::format("Error while executing config command: {}",
                                               said_by_broker(done.error()))));
        return ExitCode::kFailed;
      });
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
