// What may be set for a group, and what follows from it. The keys are in setting_keys.cc.
//
// Brokers bound a group's configs by configs of their own, such as
// group.share.min.session.timeout.ms. Any broker may be the controller, so a bound cannot be set
// for a single broker. It is checked only when a group's value changes. A stored value therefore
// means the same on every broker, and stays in force when a bound moves.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/units.h"
#include "controller/configs/setting_keys.h"
#include "controller/image/cluster_image.h"
#include "queue/config.h"

namespace taffrail {

/// Checking a filter compiles it on the controller's shard, so one request may set only this many.
inline constexpr size_t kFiltersPerRequestMax = 10;

/// Whether the broker config `name` restricts the configs of groups.
bool bounds_group_configs(std::string_view name);

/// Checks the values of a group that `after` has and `before` has not. `statics` holds the
/// deciding broker's own configs. Errors: kInvalid, with the reason.
Result<> check_group_configs(const ClusterImage& image, const ConfigMap& statics,
                             const ConfigMap& before, const ConfigMap& after);

/// What acts on one group instead of the brokers' options.
struct GroupSettings {
  std::optional<Duration> session_timeout = {};
  std::optional<Duration> heartbeat_interval = {};
  std::optional<Duration> assignment_interval = {};
  std::optional<Duration> initial_rebalance_delay = {};  ///< Only streams groups have it.
  std::optional<int32_t> standby_replicas = {};          ///< Only streams groups have it.
};
/// `type` is "consumer", "share" or "streams".
GroupSettings group_settings(const ClusterImage& image, std::string_view group,
                             std::string_view type);

/// The configs of the group's queues: its own values, and `defaults` for the rest. It costs a
/// lookup of the group, and parses only what is set for it. It does not compile the filter.
queue::Config queue_config(const ClusterImage& image, std::string_view group,
                           const queue::Config& defaults);

/// The topic that a value of kDeadLetterTopicConfig names; empty if it names none.
std::string_view dead_letter_topic_in(std::string_view value);

/// Whether dead letters may be written to a topic now. If they may not, they have to wait.
struct DeadLetterTarget {
  /// Null if they may not. It is valid until the image changes.
  const TopicRecord* topic = nullptr;
  std::string problem = {};  ///< Why they may not, and what an operator can do.
  /// The topic is missing, and the broker is to create it with `kDeadLetterConfigs`.
  bool is_to_be_created = false;
};
/// The topic config by which a topic's owner allows dead letters.
inline constexpr std::string_view kDeadLetterEnableConfig = "errors.deadletterqueue.group.enable";
/// The configs of a new dead-letter topic, which keeps each letter until an operator removes it.
inline constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kDeadLetterConfigs{
    {{kDeadLetterEnableConfig, "true"},
     {"cleanup.policy", "delete"},
     {"retention.bytes", "-1"},
     {"retention.ms", "-1"}}};
/// `name` is a queue::Config::dead_letter_topic, and `statics` is the static configuration of
/// `broker`.
DeadLetterTarget dead_letter_target(const ClusterImage& image, BrokerId broker,
                                    const ConfigMap& statics, std::string_view name);

}  // namespace taffrail
