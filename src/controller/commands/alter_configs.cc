// Incremental changes of configs: of a topic, of a broker, of what all brokers share, or of a
// group.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "controller/balance/balancing.h"
#include "controller/balance/required_moves.h"
#include "controller/balance/retiring.h"
#include "controller/command_table.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/connection_limits.h"
#include "controller/configs/features.h"
#include "controller/configs/group_configs.h"
#include "controller/configs/setting_keys.h"
#include "controller/configs/strictness.h"
#include "controller/configs/topic_limits.h"
#include "controller/coordinator_partitions.h"
#include "controller/image/rewinds.h"
#include "controller/tier/archive.h"
#include "controller/tier/configs.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

using Change = AlterConfigsCommand::Change;
using Op = AlterConfigsCommand::Op;

// Kafka's numbers of resource types (DescribeConfigs and its kin).
constexpr int8_t kTopicResource = 2;
constexpr int8_t kBrokerResource = 4;
constexpr int8_t kGroupResource = 32;

std::string_view op_name(Op op) {
  switch (op) {
    case Op::kSet:
      return "SET";
    case Op::kDelete:
      return "DELETE";
    case Op::kAppend:
      return "APPEND";
    case Op::kSubtract:
      return "SUBTRACT";
    case Op::kDeleteAll:
      return "DELETE ALL";
  }
  return "UNKNOWN";
}

// The list `before` with the elements of `value` appended (those it lacks) or taken out.
std::string changed_list(std::string_view before, std::string_view value, Op op) {
  std::vector<std::string_view> elements = config_list(before);
  std::multiset<std::string_view> listed;
  if (op == Op::kAppend) listed.insert(elements.begin(), elements.end());
  for (const std::string_view element : config_list(value)) {
    if (op == Op::kAppend && listed.contains(element)) continue;
    listed.insert(element);
    if (op == Op::kAppend) elements.push_back(element);
  }
  if (op == Op::kSubtract)
    std::erase_if(elements, [&](std::string_view element) {
      const auto at = listed.find(element);
      if (at == listed.end()) return false;
      listed.erase(at);
      return true;
    });
  std::string out;
  for (const std::string_view element : elements) append_item(out, element, ",");
  return out;
}

// One resource's configs by the names that its kind uses.
struct Kind {
  enum Of : uint8_t { kTopic, kAllBrokers, kOneBroker, kGroup };
  Of of;
  const ConfigMap& cluster;

  const TopicConfigKey* key(std::string_view name) const {
    if (of == kTopic) return find_topic_config_key(name);
    if (of == kGroup) return find_setting(group_config_keys(), name);
    if (const TopicConfigKey* topic = find_topic_config_by_synonym(name)) return topic;
    return of == kAllBrokers && name == kRetireConfig ? nullptr
                                                      : find_setting(broker_config_keys(), name);
  }
  // The effective value of an unset config, as the base for appending.
  std::string_view inherited(const TopicConfigKey& found) const {
    if ((of == kTopic || of == kOneBroker) && !found.broker_synonym.empty())
      if (const auto it = cluster.find(found.broker_synonym); it != cluster.end())
        return it->second;
    return found.default_value;
  }
};

std::optional<Refusal> apply_change(ConfigMap& configs, const Change& change, const Kind& kind) {
  if (change.op == Op::kDeleteAll) {
    // A tool that replaces all configs knows nothing of these, so it must name them to end them.
    std::erase_if(configs, [](const auto& set) {
      return set.first != kRetentionPausedConfig && set.first != kUnconfirmedLossConfig &&
             !is_cluster_restriction(set.first);
    });
    return std::nullopt;
  }
  if (change.op == Op::kDelete) {
    if (change.name != kUnconfirmedLossConfig) configs.erase(change.name);
    return std::nullopt;
  }
  if (!change.value)
    return Refusal{ErrorCode::kInvalidRequest, fmt::format("Null value not supported for {}:{}",
                                                           op_name(change.op), change.name)};
  if (kind.of == Kind::kTopic && is_retired_topic_config(change.name)) return std::nullopt;
  if (kind.of == Kind::kOneBroker &&
      (change.name == kBalanceConfig || change.name == kBalanceDiskConfig ||
       change.name == kRetentionPausedConfig || is_cluster_restriction(change.name) ||
       change.name == kMirrorIntervalConfig || change.name == kRelayIntervalConfig ||
       change.name.starts_with(kBackupConfig) || bounds_group_configs(change.name)))
    return Refusal{ErrorCode::kInvalidRequest,
                   fmt::format("{} can only be set for all brokers.", change.name)};
  const TopicConfigKey* key = kind.key(change.name);
  if (key == nullptr) {
    if (kind.of == Kind::kTopic)
      return Refusal{ErrorCode::kInvalidConfig,
                     fmt::format("{} name: {}", wire_phrase::kUnknownConfig, change.name)};
    if (kind.of == Kind::kGroup)
      return Refusal{ErrorCode::kInvalidConfig,
                     fmt::format("Unknown group config name: {}", change.name)};
    // The broker that was asked gives the reason (api/fixed_properties.h).
    return Refusal{ErrorCode::kInvalidRequest,
                   fmt::format("Cannot update these configs dynamically: {}.", change.name)};
  }
  std::string value = *change.value;
  if (change.op != Op::kSet) {
    if (key->type != ConfigType::kList)
      return Refusal{ErrorCode::kInvalidConfig,
                     fmt::format("Can't {} to key {} because its type is not LIST.",
                                 op_name(change.op), change.name)};
    const auto it = configs.find(change.name);
    value = changed_list(it == configs.end() ? kind.inherited(*key) : std::string_view(it->second),
                         value, change.op);
  }
  // DescribeConfigs could not send a longer string.
  if (value.size() > INT16_MAX && change.op == Op::kAppend)
    return Refusal{
        ErrorCode::kInvalidConfig,
        fmt::format("The value of {} would be longer than {} bytes.", change.name, INT16_MAX)};
  configs.insert_or_assign(change.name, std::move(value));
  return std::nullopt;
}

// The whole set, under the names of topic configs and with what is inherited: pairs are checked as
// they act.
Result<> check(const ConfigMap& configs, const Kind& kind, const TopicConfigLimits& limits) {
  if (kind.of == Kind::kTopic)
    return check_topic_configs(with_cluster_defaults(configs, kind.cluster), limits);
  ConfigMap acting = configs;
  if (kind.of == Kind::kOneBroker) acting.insert(kind.cluster.begin(), kind.cluster.end());
  TRY(check_broker_configs(acting));
  return check_topic_configs(with_cluster_defaults({}, acting), limits);
}

/// Checks the limits that `changes` name. Earlier releases stored any text as a limit of
/// connections, which must not block other changes.
Result<> check_changed_limits(const ClusterImage& image, const std::vector<Change>& changes,
                              ConfigMap configs, const Kind& kind, const ConfigMap& statics) {
  // A broker of an earlier release would ignore these.
  for (const auto& [name, op, value] : changes)
    if (op == Op::kSet && feature_level(image, kFormatVersion) < kOperationsFormatLevel &&
        (is_cluster_restriction(name) || name == kMirrorIntervalConfig ||
         name.starts_with(kBackupConfig) || name.starts_with(ConnectionLimits().per_user.config)))
      return fail(Errc::kInvalid,
                  fmt::format("{} can be set once every broker runs version 0.5 or later.", name));
  // An upgraded cluster accepts what its release did, and `cluster health` reports the flaw.
  if (!is_strict(image) || std::ranges::none_of(changes, limits_connections, &Change::name))
    return {};
  if (kind.of == Kind::kOneBroker) configs.insert(kind.cluster.begin(), kind.cluster.end());
  configs.insert(statics.begin(), statics.end());
  TRY(read_connection_limits(configs));
  return {};
}

struct Altered {
  std::optional<MetadataRecord> record;  ///< Nothing if the changes change nothing.
  std::optional<Refusal> refusal;
  TopicId topic;
  std::optional<SetPlacement> placement = {};
  std::optional<SetReplicationFactor> factor = {};
};

/// The resource that a name refers to, and its current configs.
struct Target {
  Kind::Of of = Kind::kTopic;
  TopicId topic;
  BrokerId broker = kNoBroker;
  const ConfigMap* before = nullptr;
};

std::expected<Target, Refusal> target_of(const ClusterImage& image,
                                         const AlterConfigsCommand::Resource& resource) {
  const auto refused = [](ErrorCode error, std::string message) {
    return std::unexpected(Refusal{error, std::move(message)});
  };
  Target target;
  if (resource.type == kTopicResource) {
    if (resource.name.empty())
      return refused(ErrorCode::kInvalidRequest, "Default topic resources are not allowed.");
    const TopicRecord* topic = image.find_topic(resource.name);
    if (topic == nullptr) {
      if (const auto why = bad_topic_name(resource.name))
        return refused(ErrorCode::kInvalidTopicException, *why);
      return refused(ErrorCode::kUnknownTopicOrPartition,
                     fmt::format("The topic '{}' does not exist.", resource.name));
    }
    target.topic = topic->id;
    target.before = &topic->configs;
  } else if (resource.type == kGroupResource) {
    if (resource.name.empty())
      return refused(ErrorCode::kInvalidRequest, "Default group resources are not allowed.");
    target.of = Kind::kGroup;
    target.before = &image.settings().configs_of_group(resource.name);
  } else if (resource.type != kBrokerResource) {
    return refused(ErrorCode::kInvalidRequest,
                   fmt::format("Unexpected resource type {}.", resource.type));
  } else if (resource.name.empty()) {
    target.of = Kind::kAllBrokers;
    target.before = &image.cluster_configs();
  } else {
    if (!read_number_into(resource.name, target.broker.value))
      return refused(ErrorCode::kInvalidRequest, "Invalid broker name: it is not a number.");
    if (image.find_broker(target.broker) == nullptr)
      return refused(ErrorCode::kBrokerIdNotRegistered,
                     fmt::format("No broker with id {} found.", target.broker.value));
    target.of = Kind::kOneBroker;
    target.before = &image.settings().configs_of(target.broker);
  }
  return target;
}

// The next round would restore the source's value, but not the records that were deleted (I-F2).
std::optional<std::string> why_source_decides(const TopicRecord& topic, ConfigMap after) {
  if (!topic.mirror.follows(CopyOrigin::kMirror)) return std::nullopt;
  ConfigMap before = topic.configs;
  for (const char* name : {"cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms",
                           "retention.bytes", "retention.ms", "taffrail.retention.paused"}) {
    if (topic.mirror.has_own_retention &&
        (std::string_view(name).starts_with("retention.") || name == kRetentionPausedConfig))
      continue;
    if (before[name] != after[name])
      return fmt::format("Topic {} follows mirror {}, so {} can be changed only at the source.",
                         topic.name, topic.mirror.mirror, name);
  }
  // A reversed mirror would take the copy's new start, and delete those records at the source too.
  if (!topic.mirror.has_own_retention && is_config_true(before, "remote.storage.enable") &&
      !is_config_true(after, "remote.storage.enable"))
    return fmt::format(
        "Topic {} follows mirror {}, and disabling its tiered storage would delete records that "
        "the source keeps. Set remote.log.copy.disable=true, or delete the topic to copy it again.",
        topic.name, topic.mirror.mirror);
  return std::nullopt;
}

Altered alter_one(const ClusterImage& image, const AlterConfigsCommand::Resource& resource,
                  const DecisionContext& context) {
  const auto refused = [](ErrorCode error, std::string message) {
    return Altered{std::nullopt, Refusal{error, std::move(message)}, {}};
  };
  std::set<std::string_view> names;
  for (const Change& change : resource.changes)
    if (change.op != Op::kDeleteAll && !names.insert(change.name).second)
      return refused(ErrorCode::kInvalidRequest,
                     fmt::format("Error due to duplicate config keys: {}", change.name));
  const auto target = target_of(image, resource);
  if (!target) return refused(target.error().error, target.error().message);

  const Kind kind{target->of, image.cluster_configs()};
  ConfigMap configs = *target->before;
  auto kept = configs.extract(std::string(kCoordinatorPartitions));
  for (const Change& change : resource.changes)
    if (auto refusal = apply_change(configs, change, kind))
      return refused(refusal->error, std::move(refusal->message));
  if (kind.of == Kind::kAllBrokers) {
    for (const Change& change : resource.changes) confirm_config(image, configs, change.name);
    drop_stale_confirmations(configs);
    if (!is_config_true(configs, kRetentionPausedConfig))
      configs.erase(std::string(kUnconfirmedLossConfig));
  }
  if (kept.empty() && configs == *target->before)
    return Altered{std::nullopt, std::nullopt, target->topic};
  const bool of_brokers = kind.of == Kind::kAllBrokers || kind.of == Kind::kOneBroker;
  Result<> checked = kind.of == Kind::kGroup ? check_group_configs(image, context.static_configs,
                                                                   *target->before, configs)
                                             : check(configs, kind, context.limits);
  if (checked && of_brokers)
    checked = check_changed_limits(image, resource.changes, configs, kind, context.static_configs);
  if (checked && kind.of == Kind::kAllBrokers) checked = check_tier_defaults(image, configs);
  if (!checked)
    return refused(of_brokers ? ErrorCode::kInvalidRequest : ErrorCode::kInvalidConfig,
                   checked.error().message);
  for (const std::string_view name : {kRecordBytesConfig, kRelayIntervalConfig})
    if (of_brokers && configs.contains(name))
      if (const auto why = why_delivery_level_is_missing(image, name))
        return refused(ErrorCode::kInvalidRequest, *why);
  if (kind.of == Kind::kTopic)
    if (const auto why = unserved_topic_config(image, resource.name, *target->before, configs))
      return refused(ErrorCode::kInvalidConfig, *why);
  if (kind.of == Kind::kTopic)
    if (const auto why = why_source_decides(*image.find_topic(target->topic), configs))
      return refused(ErrorCode::kPolicyViolation, *why);
  if (kind.of == Kind::kOneBroker)
    if (const auto why = why_it_cannot_retire(image, target->broker, configs))
      return refused(ErrorCode::kInvalidRequest, *why);
  configs.insert(std::move(kept));
  Altered altered{std::nullopt, std::nullopt, target->topic};
  if (target->of == Kind::kOneBroker)
    altered.record = SetBrokerConfigs{target->broker, std::move(configs)};
  else if (target->of == Kind::kGroup)
    altered.record = SetGroupConfigs{resource.name, std::move(configs)};
  else
    altered.record = SetConfigs{target->topic, std::move(configs)};
  return altered;
}

// On a topic, taffrail.balance sets the placement. It is not stored among the configs, because
// tools copy those to other clusters and replace them as a whole.
Altered alter_with_placement(const ClusterImage& image, AlterConfigsCommand::Resource resource,
                             const DecisionContext& context) {
  const auto at = std::ranges::find(resource.changes, kBalanceConfig, &Change::name);
  if (resource.type != kTopicResource || at == resource.changes.end())
    return alter_one(image, resource, context);
  const Change change = *at;
  resource.changes.erase(at);
  const auto refused = [](std::string why) {
    return Altered{std::nullopt, Refusal{ErrorCode::kInvalidConfig, std::move(why)}, {}};
  };
  if (feature_level(image, kFormatVersion) < 3)
    return refused(
        "Topics can be included in balancing, or excluded, once every broker runs "
        "version 0.3 or later.");
  if (change.op != Op::kSet || !change.value ||
      !check_config(*find_setting(broker_config_keys(), kBalanceConfig), *change.value) ||
      std::ranges::count(resource.changes, kBalanceConfig, &Change::name) > 0)
    return refused(
        fmt::format("{} of a topic can only be set, once, to true or false.", kBalanceConfig));
  Altered altered = alter_one(image, resource, context);
  const TopicPlacement wanted = is_config_true({{change.name, *change.value}}, kBalanceConfig)
                                    ? TopicPlacement::kAutomatic
                                    : TopicPlacement::kManual;
  if (!altered.refusal && image.find_topic(altered.topic)->placement != wanted)
    altered.placement = SetPlacement{altered.topic, wanted};
  return altered;
}

// The same holds for taffrail.replicas, which sets the replication factor.
Altered alter_with_factor(const ClusterImage& image, AlterConfigsCommand::Resource resource,
                          const DecisionContext& context) {
  const auto at = std::ranges::find(resource.changes, kReplicasConfig, &Change::name);
  if (resource.type != kTopicResource || at == resource.changes.end())
    return alter_with_placement(image, std::move(resource), context);
  const std::string text = at->op == Op::kSet ? at->value.value_or("") : "";
  resource.changes.erase(at);
  const auto refused = [](std::string why) {
    return Altered{std::nullopt, Refusal{ErrorCode::kInvalidConfig, std::move(why)}, {}};
  };
  const int16_t factor = parse_number<int16_t>(text).value_or(0);
  if (factor < 1 || std::ranges::count(resource.changes, kReplicasConfig, &Change::name) > 0)
    return refused(fmt::format("{} can only be set, once, to a positive number of replicas.",
                               kReplicasConfig));
  Altered altered = alter_with_placement(image, std::move(resource), context);
  if (altered.refusal) return altered;
  const TopicRecord& topic = *image.find_topic(altered.topic);
  if (auto why = why_factor_is_refused(image, topic, factor)) return refused(*std::move(why));
  if (topic.replication_factor != factor) altered.factor = SetReplicationFactor{topic.id, factor};
  return altered;
}

bool sets_share_filter(const AlterConfigsCommand::Resource& resource) {
  return resource.type == kGroupResource &&
         std::ranges::any_of(resource.changes, [](const Change& change) {
           return change.name == kShareFilterConfig && change.op == Op::kSet;
         });
}

Decision decide_alter_configs(const ClusterImage& image, const AlterConfigsCommand& command,
                              const DecisionContext& context) {
  std::map<std::pair<int8_t, std::string_view>, int> mentions;
  for (const auto& resource : command.resources) ++mentions[{resource.type, resource.name}];

  Decision out;
  size_t filters = 0;
  const TopicLimits limits(image, context.static_configs);
  for (const auto& resource : command.resources) {
    ItemReply& reply = out.reply.items.emplace_back();
    reply.name = resource.name;
    if (mentions[{resource.type, resource.name}] > 1) {
      reply.error = ErrorCode::kInvalidRequest;
      reply.message = "Each resource must appear at most once.";
      continue;
    }
    if (sets_share_filter(resource) && ++filters > kFiltersPerRequestMax) {
      reply.error = ErrorCode::kPolicyViolation;
      reply.message = fmt::format("One request may set {} for at most {} groups.",
                                  kShareFilterConfig, kFiltersPerRequestMax);
      continue;
    }
    Altered altered = alter_with_factor(image, resource, context);
    if (resource.type == kTopicResource && altered.record) {
      const Result<> admitted =
          limits.admit_configs(resource.name, image.find_topic(altered.topic)->configs,
                               std::get<SetConfigs>(*altered.record).configs);
      if (!admitted) altered.refusal = {ErrorCode::kPolicyViolation, admitted.error().message};
    }
    reply.topic = altered.topic;
    if (altered.refusal) {
      reply.error = altered.refusal->error;
      reply.message = std::move(altered.refusal->message);
    } else if (!command.validate_only) {
      if (altered.record) out.records.push_back(std::move(*altered.record));
      if (altered.placement) out.records.push_back(*altered.placement);
      if (altered.factor) out.records.push_back(*altered.factor);
    }
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const SetConfigs& record, LogIndex) {
  if (record.topic.is_zero()) {
    cluster_configs_ = record.configs;
    return true;
  }
  TopicRecord* topic = topics_.edit(record.topic);
  if (topic == nullptr) return false;
  topic->configs = record.configs;
  return true;
}

bool ClusterImage::apply_one(const SetBrokerConfigs& record, LogIndex) {
  if (!brokers_.contains(record.broker)) return false;
  if (record.configs.empty())
    settings_.brokers.erase(record.broker);
  else
    settings_.brokers[record.broker] = record.configs;
  return true;
}

bool ClusterImage::apply_one(const SetGroupConfigs& record, LogIndex) {
  if (record.group.empty()) return false;
  if (record.configs.empty())
    settings_.groups.erase(record.group);
  else
    settings_.groups[record.group] = record.configs;
  return true;
}

void add_alter_configs(CommandTable& table) {
  const auto change = [](auto& self, auto& walk) {
    walk("name", self.name);
    walk.one_of("op", self.op, Op::kSet, Op::kDeleteAll);
    walk("value", self.value);
  };
  const auto resource = [change](auto& self, auto& walk) {
    walk("type", self.type);
    walk("name", self.name);
    walk.each("changes", self.changes, change);
  };
  table.command<AlterConfigsCommand>(4, decide_alter_configs, [resource](auto& self, auto& walk) {
    walk("validate_only", self.validate_only);
    walk.each("resources", self.resources, resource);
  });
  table.record<SetConfigs>(5, 1, [](auto& self, auto& walk) {
    walk("topic", self.topic);
    walk("configs", self.configs);
  });
  table.record<SetBrokerConfigs>(12, 3, [](auto& self, auto& walk) {
    walk("broker", self.broker);
    walk("configs", self.configs);
  });
  table.record<SetGroupConfigs>(13, 3, [](auto& self, auto& walk) {
    walk("group", self.group);
    walk("configs", self.configs);
  });
}

}  // namespace taffrail
