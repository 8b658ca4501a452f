// What the rules and a broker's settings mean for one user: why a right is held or missing, and the
// consequences of a change that its author may not expect. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "security/authorizer.h"

namespace taffrail::admin {

/// The rules of a cluster, and the settings with which one of its brokers applies them.
struct AccessState {
  security::Rules rules;
  /// If the settings cannot be read, this holds the defaults of a protected cluster.
  security::SecurityConfig config;
  std::string settings_unknown = {};  ///< Why they cannot be read; empty if they are known.
};

struct AccessAnswer {
  bool allowed = false;
  std::string reason;
  std::optional<security::Rule> rule = {};  ///< The deciding rule.
  std::string remedy = {};                  ///< A command that removes the reason of a refusal.
  std::vector<std::string> notes = {};
};
/// With an empty `host`, only the rules for every host count. `groups` are those that the user's
/// token names, with or without their type.
AccessAnswer explain_access(const AccessState& state, const std::string& principal,
                            const std::string& host, const security::Right& right,
                            std::vector<std::string> groups = {});

/// Lines for the author of a change. `state` has the change already. `asked` is not empty.
std::vector<std::string> notes_on_grant(const AccessState& state,
                                        const std::vector<security::Rule>& asked,
                                        const std::vector<security::Rule>& added);
/// `asked` is empty if all rules of the principal were revoked.
std::vector<std::string> notes_on_revocation(const AccessState& state, const std::string& principal,
                                             const std::vector<security::Rule>& asked,
                                             const std::vector<security::Rule>& removed);

/// Whether `principal` at `host` has the rights on the cluster that it needs to list and to change
/// users and rules.
bool may_manage_access(const AccessState& state, const std::string& principal,
                       std::string_view host);

}  // namespace taffrail::admin
