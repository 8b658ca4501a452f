// Checks the settings that name an identity provider, and lists the files that they name.
#pragma once

#include <string>

#include "cli/security/sources.h"
#include "security/config.h"

namespace taffrail::cli {

/// For a node that offers OAUTHBEARER. Paths are relative to `directory`. With `is_kafkas`,
/// messages use the names of Kafka's format. Errors: kInvalid, with the setting and the remedy.
Result<> plan_oauth(Task& task, Host& host, const security::OauthConfig& oauth,
                    const std::string& directory, bool is_kafkas, CredentialSources& sources);

/// The same for single sign-on, which may be off. With `is_of_flags`, messages name the flags of
/// `taffrail gateway`.
Result<> plan_sso(Task& task, Host& host, const security::SsoConfig& sso,
                  const std::string& directory, bool is_of_flags, CredentialSources& sources);

}  // namespace taffrail::cli
