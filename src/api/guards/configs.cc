// Guards of the requests that describe and alter configs.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "api/guards/lists.h"
#include "base/text/strings.h"
#include "controller/balance/required_moves.h"
#include "controller/configs/group_configs.h"
#include "protocol/messages/alter_configs.h"
#include "protocol/messages/describe_configs.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "runtime/log.h"

namespace taffrail::handlers {
namespace {

using protocol::ConfigResourceType;

std::optional<Denial> check_configs(Guard& guard, Operation operation, const auto& resource) {
  switch (resource.resource_type) {
    case ConfigResourceType::kTopic:
      return guard.check(on_topic(operation, resource.resource_name));
    case ConfigResourceType::kGroup:
      return guard.check(on_group_id(operation, resource.resource_name));
    case ConfigResourceType::kBroker:
    case ConfigResourceType::kBrokerLogger:
    case ConfigResourceType::kClientMetrics:
      return guard.check(on_cluster(operation));
    default:
      return Denial{protocol::ErrorCode::kInvalidRequest, "This resource type has no configs."};
  }
}

template <class Out>
Out refused_configs(Guard& guard, const auto& resource, const Denial& denial) {
  Out out = guard.filled<Out>(denial);
  out.resource_type = resource.resource_type;
  out.resource_name = resource.resource_name;
  return out;
}

// Setting the config removes a broker, and removing it cancels that.
bool changes_retirement(BrokerContext& broker, const auto& resource, bool replaces_all) {
  if (resource.resource_type != ConfigResourceType::kBroker) return false;
  const BrokerId id(static_cast<int32_t>(config_number(resource.resource_name)));
  return std::ranges::any_of(resource.configs,
                             [](const auto& config) { return config.name == kRetireConfig; }) ||
         (replaces_all && !resource.resource_name.empty() &&
          broker.controller().image().settings().configs_of(id).contains(kRetireConfig));
}

// This is a reassignment, and needs the same right.
bool changes_replication_factor(const auto& resource) {
  return resource.resource_type == ConfigResourceType::kTopic &&
         std::ranges::any_of(resource.configs,
                             [](const auto& config) { return config.name == kReplicasConfig; });
}

/// The rights for a group's dead letters, which brokers write without a client.
///
/// A client that names the topic, or turns on the copying of records, needs Write on that topic.
/// Copies also carry records to the readers of that topic. A client that directs copies
/// therefore needs Read on the topics of kCopiedTopicsConfig. Without that list the group may
/// copy from any topic later, so the client needs Read on every topic.
class DeadLetterRights {
 public:
  explicit DeadLetterRights(Guard& guard) : guard_(guard) {}

  /// May add a change to `resource`.
  template <class Resource>
  std::optional<Denial> check(Resource& resource, bool replaces_all) {
    if (resource.resource_type != ConfigResourceType::kGroup) return std::nullopt;
    const auto concerns_letters = [](const auto& config) {
      return config.name == kDeadLetterTopicConfig || config.name == kDeadLetterCopyConfig ||
             config.name == kCopiedTopicsConfig;
    };
    // Stale values would decide on the rights, and keep_as_checked() would store them again.
    if (!replaces_all && std::ranges::any_of(resource.configs, concerns_letters) &&
        !guard_.access.is_super_user())
      if (auto denial = guard_.check_image_is_current()) return denial;
    // The controller refuses a resource that names a config twice.
    ConfigMap after;
    if (!replaces_all) after = stored_configs(resource.resource_name);
    std::set<std::string, std::less<>> changed;
    for (const auto& config : resource.configs) {
      if (!concerns_letters(config)) continue;
      changed.insert(config.name);
      after[config.name] = config.value.value_or("");
      if constexpr (requires { config.config_operation; })
        if (config.config_operation == protocol::AlterConfigOp::kDelete) after.erase(config.name);
    }
    const std::string topic(dead_letter_topic_in(after[std::string(kDeadLetterTopicConfig)]));
    const bool copies = is_config_true(after, kDeadLetterCopyConfig);
    const bool directs = (changed.contains(kDeadLetterTopicConfig) && !topic.empty()) ||
                         (changed.contains(kDeadLetterCopyConfig) && copies) ||
                         changed.contains(kCopiedTopicsConfig);
    if (!directs) return std::nullopt;
    if (!topic.empty())
      if (auto denial = guard_.check(on_topic(Operation::kWrite, topic))) return denial;
    if (guard_.access.is_super_user() || unreadable_topic().empty()) return std::nullopt;
    if (copies)
      if (auto denial = check_copied_topics(after)) return denial;
    const std::string_view limit = copies ? kCopiedTopicsConfig : kDeadLetterCopyConfig;
    if (!changed.contains(limit) &&
        !guard_.access.shows(on_topic(Operation::kRead, unreadable_topic())))
      keep_as_checked(resource, limit, after);
    return std::nullopt;
  }

 private:
  std::optional<Denial> check_copied_topics(const ConfigMap& configs) {
    const auto set = configs.find(kCopiedTopicsConfig);
    const std::string_view text = set == configs.end() ? std::string_view() : set->second;
    const std::vector<std::string_view> listed = config_list(text);
    for (const std::string_view name : listed)
      if (auto denial = guard_.check(on_topic(Operation::kRead, name))) return denial;
    if (!listed.empty()) return std::nullopt;
    // The usual message could name a topic that the client may not describe.
    std::optional<Denial> denial = guard_.check(on_topic(Operation::kRead, unreadable_topic()));
    if (denial)
      denial->message =
          fmt::format("{} needs Read on every topic to use {}, unless {} lists the queue's topics.",
                      guard_.access.principal(), kDeadLetterCopyConfig, kCopiedTopicsConfig);
    return denial;
  }

  ConfigMap stored_configs(std::string_view group) const {
    return guard_.broker.controller().image().settings().configs_of_group(group);
  }

  /// A topic that the client may not read, and that need not exist yet; empty if there is none.
  const std::string& unreadable_topic() {
    if (unreadable_) return *unreadable_;
    return unreadable_.emplace(guard_.broker.controller().image().rules().find_example(
        security::ResourceType::kTopic, [this](std::string_view name) {
          return !guard_.access.has(on_topic(Operation::kRead, name));
        }));
  }

  // Another client may allow more copies before the controller decides this change, and they
  // would then go to this client's topic. So the change repeats the value that was checked.
  template <class Resource>
  static void keep_as_checked(Resource& resource, std::string_view name, const ConfigMap& checked) {
    if constexpr (requires { resource.configs[0].config_operation; }) {
      const auto stored = checked.find(name);
      auto& change = resource.configs.emplace_back();
      change.name = name;
      change.config_operation = stored == checked.end() ? protocol::AlterConfigOp::kDelete
                                                        : protocol::AlterConfigOp::kSet;
      if (stored != checked.end()) change.value = stored->second;
    }
  }

  Guard& guard_;
  std::optional<std::string> unreadable_;
};

// Values are left out, because a client may send a password as one.
std::string config_change_text(const auto& resource, bool replaces_all) {
  const ConfigResourceType type = resource.resource_type;
  std::string keys;
  for (const auto& config : resource.configs) append_item(keys, config.name);
  return fmt::format("{} the configs of {} \"{}\": {}", replaces_all ? "replace" : "alter",
                     type == ConfigResourceType::kTopic           ? "topic"
                     : type == ConfigResourceType::kGroup         ? "group"
                     : type == ConfigResourceType::kClientMetrics ? "client metrics"
                                                                  : "broker",
                     escaped(resource.resource_name), escaped(keys, 2048));
}

template <class Message>
Ruling<typename Message::Response> guard_config_changes(Guard& guard, Message& message,
                                                        bool replaces_all) {
  using Out = typename Message::Response::Resource;
  DeadLetterRights dead_letters(guard);
  const auto refusal = [&](auto& resource) -> std::optional<Out> {
    auto denial = check_configs(guard, Operation::kAlterConfigs, resource);
    if (!denial) denial = dead_letters.check(resource, replaces_all);
    if (!denial && changes_retirement(guard.broker, resource, replaces_all))
      denial = guard.check(on_cluster(Operation::kAlter));
    if (!denial && changes_replication_factor(resource))
      denial = guard.check(on_cluster(Operation::kAlter));
    if (denial) return refused_configs<Out>(guard, resource, *denial);
    if (!message.validate_only) guard.audit(config_change_text(resource, replaces_all));
    return std::nullopt;
  };
  return refuse_items(message.resources, &Message::Response::responses, refusal);
}

}  // namespace

Ruling<protocol::DescribeConfigsResponse> describes_configs(
    Guard& guard, protocol::DescribeConfigsRequest& message) {
  using Out = protocol::DescribeConfigsResponse::Resource;
  const auto refusal = [&](const auto& resource) -> std::optional<Out> {
    const auto denial = check_configs(guard, Operation::kDescribeConfigs, resource);
    if (!denial) return std::nullopt;
    return refused_configs<Out>(guard, resource, *denial);
  };
  return refuse_items(message.resources, &protocol::DescribeConfigsResponse::results, refusal);
}

Ruling<protocol::AlterConfigsResponse> alters_configs(Guard& guard,
                                                      protocol::AlterConfigsRequest& message) {
  return guard_config_changes(guard, message, /*replaces_all=*/true);
}

Ruling<protocol::IncrementalAlterConfigsResponse> alters_configs(
    Guard& guard, protocol::IncrementalAlterConfigsRequest& message) {
  return guard_config_changes(guard, message, /*replaces_all=*/false);
}

}  // namespace taffrail::handlers
