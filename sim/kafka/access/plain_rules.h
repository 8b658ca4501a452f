// Kafka's access model on a plain list of rules, for the oracles. It shares the type of a rule with
// the product, and none of the code that decides.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "security/acl.h"

namespace taffrail::sim {

struct Asker {
  std::string principal;
  std::string host;
  bool is_super_user = false;
  bool allow_without_rules = false;
  std::vector<std::string> groups = {};  ///< Those that its token names, without their type.
  bool is_delegated = false;             ///< It has logged in with a delegation token.
};

struct Right {
  security::Operation operation;
  security::ResourceType type;
  std::string name;  ///< Empty: on at least one resource of the type.

  /// "Write on Topic orders".
  std::string text() const;
};

/// A rule's host must be "*" or the asker's name, because simulated machines have no addresses.
bool has_right(std::span<const security::Rule> rules, const Asker& asker, const Right& right);

}  // namespace taffrail::sim
