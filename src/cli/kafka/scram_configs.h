// The SCRAM credentials of users, as kafka-configs sets and describes them. No message quotes the
// value of such a config, because it holds a password.
#pragma once

#include <optional>
#include <string>

#include "cli/cluster/given_configs.h"
#include "cli/kafka/tool.h"

namespace taffrail::cli {

/// Whether one of the changes is meant for a credential, even if its name is mistyped.
bool changes_scram(const ConfigChanges& changes);
/// Errors: kInvalid, also if one of the changes is not a credential; as AccessAdmin.
Result<> alter_scram(Task& task, const ToolRun& run, const std::string& user,
                     const ConfigChanges& changes);
/// Without `user`, describes all users.
Result<> describe_scram(Task& task, const ToolRun& run, const std::optional<std::string>& user);

}  // namespace taffrail::cli
