// The configs that -C and --default give to a topic or to brokers, and notes on those that will not
// do what the user may expect.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "cli/command.h"
#include "client/admin/admin.h"

namespace taffrail::cli {

/// The help of -C and of --default.
inline constexpr const char* kSetConfigHelp =
    "Set a config: KEY=VALUE. May be repeated. Values may have units, such as 7d or 1GiB";
inline constexpr const char* kResetConfigHelp = "Reset this config to its default. May be repeated";

/// Values by key. A key without a value goes back to its default.
using ConfigChanges = std::map<std::string, std::optional<std::string>>;

/// Reads "KEY=VALUE" from `set` and "KEY" from `remove`. A duration or size with a unit becomes
/// Kafka's plain number. Errors: kInvalid.
Result<ConfigChanges> read_config_changes(std::span<const std::string> set,
                                          std::span<const std::string> remove = {});

/// Errors: kInvalid, with the name that may be meant.
Result<> check_topic_config_name(const std::string& name);

/// Writes a note for each config that `changes` sets and that Kafka accepts, but that has no effect
/// here, or whose unit is probably mistaken. Errors: as Out::note.
Result<> note_idle_configs(Task& task, Session& session, const ConfigChanges& changes);

/// Writes a note if `changes` sets retention.bytes or segment.bytes, and leaves the first below the
/// second. `prefix` is "log." for the configs of brokers. `describe` returns the configs in force,
/// and is called only if one of the two is set; if it fails there is no note. Errors: as Out::note.
Result<> note_retention_below_segment(
    Task& task, Session& session, const ConfigChanges& changes, const std::string& prefix,
    const std::function<Result<std::vector<client::ConfigEntry>>()>& describe);

/// Writes a note if a new topic has two replicas, which tolerate a failure in Kafka but not here.
/// Errors: as Out::note.
Result<> note_two_replicas(Task& task, Session& session, const std::string& topic,
                           const client::CreatedTopic& made);

}  // namespace taffrail::cli
