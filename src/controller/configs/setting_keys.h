// Configs of brokers and of groups that may change while the cluster runs. Those of topics, and
// with them the defaults that brokers have for topics, are in partition/topic_config.h.
#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "base/units.h"
#include "controller/image/cluster_image.h"
#include "partition/topic_config.h"

namespace taffrail {

/// Configs of one broker, or of all; sorted by name. `broker_synonym` is empty.
std::span<const TopicConfigKey> broker_config_keys();
/// Configs of one group (KIP-848, resource type GROUP); sorted. `broker_synonym` names the
/// fallback, if there is one. controller/configs/group_configs.h checks and reads them.
std::span<const TopicConfigKey> group_config_keys();
/// The limits of a prefix find the key kTopicLimitsConfig, and a listener's form of a config of TLS
/// or SASL finds the common one.
const TopicConfigKey* find_setting(std::span<const TopicConfigKey> keys, std::string_view name);
/// Checks the broker configs above; others are not looked at. Errors: kInvalid, with the reason.
Result<> check_broker_configs(const ConfigMap& set);
/// Why a topic cannot be given what `after` has and `before` has not, though it is a topic config;
/// nothing if it can.
std::optional<std::string> unserved_topic_config(const ClusterImage& image, std::string_view topic,
                                                 const ConfigMap& before, const ConfigMap& after);

/// How far a broker is to be emptied.
enum class Retirement : uint8_t {
  kNone,
  /// The broker gives up the leaderships it can and gets nothing new; its replicas stay.
  kLeaders,
  /// Its replicas leave as well, then it votes no more in group 0, and then it is unregistered.
  kReplicas,
};
/// The broker config that `taffrail cluster drain` and `decommission` set.
inline constexpr std::string_view kRetireConfig = "taffrail.retire";
Retirement retirement_of(const ClusterImage& image, BrokerId broker);
/// Whether the cluster, when it chooses, puts new replicas on a registered broker.
bool takes_replicas(const ClusterImage& image, BrokerId broker);

/// The cluster config that paces the rounds of mirrors.
inline constexpr std::string_view kMirrorIntervalConfig = "taffrail.mirror.interval.ms";

// Configs of groups.
inline constexpr std::string_view kDeadLetterTopicConfig = "errors.deadletterqueue.topic.name";
inline constexpr std::string_view kDeadLetterCopyConfig =
    "errors.deadletterqueue.copy.record.enable";
inline constexpr std::string_view kCopiedTopicsConfig = "taffrail.share.copy.topics";
inline constexpr std::string_view kShareFilterConfig = "taffrail.share.filter";
// Configs of brokers.
inline constexpr std::string_view kTelemetryConfig = "taffrail.client.telemetry";
inline constexpr std::string_view kTopicLimitsConfig = "taffrail.topic.limits";
/// Whether `name` is kTopicLimitsConfig, by itself or before a dot.
bool is_topic_limits_config(std::string_view name);
/// Such a config is set only for all brokers and from format level 5 on, and is removed only by
/// name.
bool is_cluster_restriction(std::string_view name);
inline constexpr std::string_view kDeadLetterPrefixConfig =
    "errors.deadletterqueue.topic.name.prefix";
inline constexpr std::string_view kDeadLetterCreationConfig =
    "errors.deadletterqueue.auto.create.topics.enable";

}  // namespace taffrail
