// The flags --sso-* of `taffrail gateway`.
#pragma once

#include <string>
#include <vector>

#include "cli/subcommand.h"
#include "security/config.h"

namespace taffrail::cli {

void add_sso_flags(Subcommand command, security::SsoConfig& into);
/// Appends the flags for a node's child, which gets the contents of the files in GatewayKeys.
void append_sso_flags(const security::SsoConfig& sso, std::vector<std::string>& arguments);

}  // namespace taffrail::cli
