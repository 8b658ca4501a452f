// The configuration file of a node: TOML in, NodeConfig out, and back. A key that nobody knows is
// an error with its place and the nearest name, never a setting that quietly does nothing.
#pragma once

#include <set>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "settings/node_config.h"
#include "settings/node_settings.h"

namespace taffrail::cli {

/// Packages and the image install it.
inline constexpr const char* kInstalledFile = "/etc/taffrail/node.toml";

/// Reads `text`; `name` stands in messages. `overrides` are "key=value" with the keys of the file
/// ("listen.PLAINTEXT.bind=0.0.0.0:9092") and win over it. `from_kafka` lies between the two. A
/// relative data directory stays relative. Errors: kInvalid: "node.toml:3:1: unknown key
/// \"node.rak\"; did you mean
/// \"node.rack\"?".
Result<NodeConfig> parse_node_file(std::string_view text, std::string_view name,
                                   std::span<const std::string> overrides = {},
                                   std::set<std::string>* given_keys = nullptr,
                                   std::span<const GivenSetting> from_kafka = {});
/// The same for the file of a backup's source, which has only the table [tier].
Result<TierConfig> parse_tier_file(std::string_view text, std::string_view name);
/// A file that parse_node_file() reads back as the same config. With 0 shards, the file leaves
/// their number to the machine.
std::string write_node_file(const NodeConfig& config);
/// A text as such a file has it, whatever is in it.
std::string in_quotes(std::string_view text);
/// A file with comments to start from: one node that keeps to this machine.
std::string_view example_node_file();

}  // namespace taffrail::cli
