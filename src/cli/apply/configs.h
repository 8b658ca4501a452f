// What the sections with configs share.
#pragma once

#include "cli/apply/plan.h"
#include "cli/cluster/given_configs.h"
#include "client/admin/config_admin.h"

namespace taffrail::cli::declared {

/// Reads a mapping of configs. Values may have units or be lists, and null resets a config.
Result<ConfigChanges> read_configs(const YamlNode& configs);
/// The configs that are set on the resource itself, without sensitive ones.
Result<ConfigChanges> own_configs(Task& task, Target& at, const client::ConfigResource& of);
/// The part of `wanted` that differs from `present`.
ConfigChanges differences(ConfigChanges wanted, const ConfigChanges& present);
/// "retention.ms=2000 (was 1000), segment.ms=(default) (was 5)".
std::string changes_text(const ConfigChanges& changes, const ConfigChanges& present = {});
/// Adds the member "configs", unless there are none.
json::Object with_configs(json::Object entry, const ConfigChanges& configs);

/// Has the brokers validate the changes of `entry`. An error gets the line of the config that
/// causes it alone, or else that of `entry`.
Result<> validate(const Plan& plan, const YamlNode& entry, const ConfigChanges& changes,
                  const std::function<Result<>(const ConfigChanges&)>& ask);
/// Adds a step if `wanted` differs from the resource's own configs, and returns the differences.
Result<ConfigChanges> plan_configs(Task& task, Plan& plan, const YamlNode& entry, std::string kind,
                                   const client::ConfigResource& of, const ConfigChanges& wanted);

}  // namespace taffrail::cli::declared
