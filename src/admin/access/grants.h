// The flags of `taffrail acl`, the rules that they stand for, and the reverse. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "security/acl.h"

namespace taffrail::admin {

/// The resources that flags name.
struct NamedResources {
  std::vector<std::string> topics = {};
  std::vector<std::string> groups = {};
  std::vector<std::string> transactional_ids = {};
  std::vector<std::string> tokens = {};
  std::vector<std::string> users = {};
  bool cluster = false;

  struct One {
    security::ResourceType type;
    std::string name;
  };
  std::vector<One> all() const;
};

/// A name that ends with '*' is a prefix, unless `literal` is set.
struct Grant {
  std::string user = {};
  std::vector<std::string> consumer_of = {};
  std::vector<std::string> producer_of = {};
  std::vector<std::string> streams_apps = {};
  /// Without `operations`, a group stands for Read and a transactional id for Write.
  NamedResources resources = {};
  std::vector<std::string> operations = {};
  std::vector<std::string> hosts = {};  ///< Empty: every host.
  bool deny = false;
  bool literal = false;
};

/// "billing" and "User:billing" both give "User:billing".
std::string principal_of_user(std::string_view user);
/// The same for the subject of a rule, which may also be "Group:sales".
std::string principal_of(std::string_view typed);
/// Errors: kInvalid for an unknown operation, and for one that `type` does not have.
Result<security::Operation> operation_on(security::ResourceType type, const std::string& word);

/// Counts the rules of grants without making them. A rule that is named twice counts twice.
struct RuleTally {
  uint64_t rules = 0;
  uint64_t text_bytes = 0;

  /// Errors: kInvalid once the sums exceed what a cluster holds.
  Result<> add(const Grant& grant);
};

/// The rules, sorted and distinct. Errors: kInvalid if the flags name no right, or contradict each
/// other; as RuleTally::add().
Result<std::vector<security::Rule>> rules_of_grant(const Grant& grant);
/// Errors: kInvalid if the rule could never apply, because of its principal, topic or host.
Result<> check_that_rule_can_apply(const security::Rule& rule);

/// The command for a shell that adds or removes exactly this rule. `verb` is "grant" or "revoke".
std::string acl_command(std::string_view verb, const security::Rule& rule);

}  // namespace taffrail::admin
