// The settings of a node: a row for each setting, in node_settings.cc and security_settings.cc. The
// configuration file, `--set`, DescribeConfigs and the manual read the rows.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/result.h"
#include "partition/topic_config.h"
#include "settings/node_config.h"

namespace taffrail {

using SettingValue = std::variant<int64_t, bool, std::string, std::vector<std::string>>;

/// A value from a file or the command line.
struct GivenSetting {
  std::string key;
  SettingValue value;
  std::string where;  ///< "node.toml:3:1".
  /// The raw command-line text, where no quotes tell a string from a number.
  std::optional<std::string> typed = std::nullopt;
};
/// "node.toml:3:1: node.id must be a number from 0 to 9". `wanted` is the text after "must be".
std::unexpected<Error> refuse_setting(const GivenSetting& given, std::string_view wanted);

struct NodeSetting {
  std::string key;       ///< The key in the file: "node.rack"; a listener's name is "<NAME>".
  std::string kafka;     ///< Kafka's name for it, such as "broker.rack"; may be empty.
  std::string kind;      ///< "number", "bytes", "ms", "flag", "text", "list", "address".
  std::string range;     ///< "1 to 1024"; empty: anything.
  std::string standard;  ///< The default, as text_of() has it; "required"; or empty: none.
  std::string help;      ///< A sentence or two.
  /// Kafka's type of it in DescribeConfigs; none if DescribeConfigs omits or translates it.
  std::optional<ConfigType> type;

  /// `name` stands for <NAME>. Errors: kInvalid, as refuse_setting().
  std::function<Result<>(NodeConfig&, const GivenSetting&, const std::string& name)> read;
  /// An empty text or list: it is not set.
  std::function<SettingValue(const NodeConfig&, const std::string& name)> value;

  /// Whether it is a time after which something is deleted. Its range ends at kExpiryMaxMs.
  bool decides_expiry = false;
};

/// The longest Duration, which is 292 years.
inline constexpr int64_t kExpiryMaxMs = Duration{INT64_MAX}.ms();

/// In the order of the documentation.
const std::vector<NodeSetting>& node_settings();

/// "true", "300", "b", "a:1,b:2".
std::string text_of(const SettingValue& value);
/// The value in the unit of Kafka's property: minutes if its name ends in ".minutes".
std::string text_for_kafka(const NodeSetting& setting, const NodeConfig& config);
/// The node's static configs, and its settings for share groups and streams groups under Kafka's
/// names.
ConfigMap with_group_settings(const NodeConfig& config);

}  // namespace taffrail
