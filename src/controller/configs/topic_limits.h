// The operator's bounds on topics, which take the place of Kafka's policy classes. Pure.
//
// The cluster config taffrail.topic.limits.PREFIX bounds the topics whose names begin with PREFIX,
// and taffrail.topic.limits bounds all. Its value is a list of NAME=ALLOWED, such as
// "partitions=..12,retention.ms=1h..7d|-1". For each name the longest prefix that bounds it
// decides, except that total.partitions holds for every prefix. A maximum of a retention also
// bounds the configs that delay it, unless the same or a longer prefix bounds them by name.
//
// The controller checks the limits, so they hold for every request and every principal. Only what
// a request changes is checked, so a topic that is older than a limit stays usable.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "controller/commands.h"

namespace taffrail {

/// Checks a config for which is_topic_limits_config() holds. Errors: kInvalid, with the reason.
Result<> check_topic_limits(std::string_view config, std::string_view value);

/// The limits during one decision. Its errors are kRefused, and name the limit.
class TopicLimits {
 public:
  /// `image` outlives it. `statics` are those of the deciding node.
  TopicLimits(const ClusterImage& image, const ConfigMap& statics);

  /// The partitions that these two admit count against the later items of the decision.
  Result<> admit_topic(const TopicRecord& topic);
  Result<> admit_partitions(std::string_view topic, int64_t before, int64_t after);
  /// A config that is removed is judged by the value that the topic then inherits.
  Result<> admit_configs(std::string_view topic, const ConfigMap& before,
                         const ConfigMap& after) const;
  /// The shortest prefix with limits that covers the topic; empty if there is none.
  std::string_view team_of(std::string_view topic) const;

 private:
  struct Tenant {
    std::string_view config;
    std::string_view prefix;
    ConfigMap allowed;
  };

  /// The longest prefix comes first.
  std::vector<const Tenant*> tenants_of(std::string_view topic) const;
  Result<> admit_value(std::string_view topic, std::string_view name, std::string_view value,
                       std::string_view origin = {}) const;
  Result<> admit_config(std::string_view topic, const TopicConfigKey& key,
                        const ConfigMap& set) const;
  int64_t& total_of(std::string_view prefix);

  const ClusterImage& image_;
  std::map<std::string_view, Tenant> tenants_;  ///< By prefix.
  std::map<std::string_view, int64_t> totals_;  ///< Partitions by prefix, counted on demand.
  ConfigMap inherited_;
};

}  // namespace taffrail
