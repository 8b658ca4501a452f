#include "admin/access/effects.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "admin/access/grants.h"
#include "base/printable.h"
#include "base/text/strings.h"
#include "security/identity.h"

namespace taffrail::admin {

using security::AclMode;
using security::Operation;
using security::PatternType;
using security::Permission;
using security::ResourceType;
using security::Rule;

namespace {

/// The rules of the principal and those of all users.
std::vector<Rule> rules_for(const AccessState& state, const std::string& principal) {
  std::vector<Rule> all = state.rules.matching({.principal = principal});
  if (principal != security::kEveryUser)
    for (const Rule& rule : state.rules.matching({.principal = std::string(security::kEveryUser)}))
      all.push_back(rule);
  return all;
}

bool pattern_covers(const Rule& rule, const Rule& other) {
  if (rule.pattern == PatternType::kPrefixed) return other.name.starts_with(rule.name);
  return rule.name == security::kWildcard ||
         (other.pattern == PatternType::kLiteral && other.name == rule.name);
}

/// Whether both rules concern some operation on some resource, whatever their hosts are.
bool rules_overlap(const Rule& a, const Rule& b) {
  return a.type == b.type && (pattern_covers(a, b) || pattern_covers(b, a)) &&
         (a.operation == b.operation || a.operation == Operation::kAll ||
          b.operation == Operation::kAll);
}

bool is_allowing(const Rule& rule, Operation operation, ResourceType type) {
  return rule.permission == Permission::kAllow && rule.type == type &&
         (rule.operation == operation || rule.operation == Operation::kAll);
}

bool has_allowing(const std::vector<Rule>& rules, Operation operation, ResourceType type) {
  return std::ranges::any_of(rules,
                             [&](const Rule& rule) { return is_allowing(rule, operation, type); });
}

void note_if_groups_are_off(const AccessState& state, std::vector<std::string>& notes) {
  if (state.settings_unknown.empty() && state.config.oauth.groups_claim.empty())
    notes.emplace_back(
        "warning: oauth.groups_claim is not set, so the rules of groups apply to nobody");
}

/// Names the rules on the resource that may apply, and about which the question says too little.
void note_rules_left_out(const AccessState& state, const std::string& principal,
                         const std::string& host, const security::Right& right,
                         const std::vector<std::string>& groups, std::vector<std::string>& notes) {
  std::set<std::string> other_groups;
  for (const Rule& rule :
       state.rules.matching({right.type, PatternType::kMatch, std::string(right.name)})) {
    const bool is_own = rule.principal == principal || rule.principal == security::kEveryUser ||
                        std::ranges::binary_search(groups, rule.principal);
    if (is_own && host.empty() && rule.host != security::kWildcard)
      notes.push_back(fmt::format(
          "note: the rule \"{}\" was not considered; give the client's address with --host",
          rule.text()));
    if (!is_own && groups.empty() && rule.principal.starts_with(security::kGroupPrefix))
      other_groups.insert(printable(rule.principal));
  }
  if (!other_groups.empty())
    notes.push_back(fmt::format(
        "note: the rules of {} were not considered; give the user's groups with --member-of",
        joined_up_to(5, other_groups)));
}

void note_settings(const AccessState& state, const std::string& principal,
                   std::vector<std::string>& notes) {
  if (!state.settings_unknown.empty())
    notes.push_back(
        fmt::format("note: the broker's settings are unknown ({}). Super users, the warn mode and "
                    "allow.everyone.if.no.acl.found may allow more than the rules do",
                    printable(state.settings_unknown)));
  if (principal.starts_with(security::kGroupPrefix)) note_if_groups_are_off(state, notes);
  if (state.config.acls == AclMode::kWarn)
    notes.emplace_back(
        "warning: security.acls is \"warn\", so a request without the right is logged and "
        "carried out, unless it changes users or rules");
  if (std::ranges::count(state.config.super_users, principal) > 0)
    notes.push_back(fmt::format("warning: {} is a super user, so rules have no effect on it",
                                printable(principal)));
}

/// Names the Streams applications that had all their rights, and have lost some but not all.
void note_broken_streams_apps(const AccessState& state, const std::vector<Rule>& removed,
                              std::vector<std::string>& notes) {
  for (const Rule& lost : removed) {
    const bool is_prefix = lost.pattern == PatternType::kPrefixed;
    const std::string id = is_prefix ? lost.name.substr(0, lost.name.size() - 1) : lost.name;
    const std::vector<Rule> needed =
        rules_of_grant({.user = lost.principal, .streams_apps = {id}, .hosts = {lost.host}})
            .value_or(std::vector<Rule>());
    const auto is_kept = [&](const Rule& rule) { return state.rules.contains(rule); };
    const auto was_held = [&](const Rule& rule) {
      return is_kept(rule) || std::ranges::binary_search(removed, rule);
    };
    if (std::ranges::count(needed, lost) > 0 && std::ranges::all_of(needed, was_held) &&
        std::ranges::any_of(needed, is_kept))
      notes.push_back(
          fmt::format("warning: the Streams application {} needs a removed rule. To restore it: {}",
                      id, acl_command("grant", lost)));
  }
}

/// A group or a transactional id may have served other topics than the revoked ones.
void note_shared_rights(const std::vector<Rule>& remaining, const std::vector<Rule>& removed,
                        std::vector<std::string>& notes) {
  for (const Rule& lost : removed) {
    const bool is_group = is_allowing(lost, Operation::kRead, ResourceType::kGroup);
    if (!is_group && !is_allowing(lost, Operation::kWrite, ResourceType::kTransactionalId))
      continue;
    const auto other = std::ranges::find_if(remaining, [&](const Rule& rule) {
      return is_allowing(rule, is_group ? Operation::kRead : Operation::kWrite,
                         ResourceType::kTopic);
    });
    if (other == remaining.end()) continue;
    notes.push_back(
        fmt::format("warning: the user may still {} topics such as {}{}, but has lost a {}. If its "
                    "{} need it: {}",
                    is_group ? "read" : "write", printable(other->name),
                    other->pattern == PatternType::kPrefixed ? "*" : "",
                    is_group ? "group" : "transactional id", is_group ? "consumers" : "producers",
                    acl_command("grant", lost)));
  }
}

/// Notes the resources of `changed` to which no other rule applies, if those are open to everyone.
void note_open_resources(const AccessState& state, const std::vector<Rule>& changed,
                         std::string_view effect, std::vector<std::string>& notes) {
  if (!state.config.allow_without_rules) return;
  security::Rules others = state.rules;
  for (const Rule& rule : changed) others.remove(rule);
  std::set<std::string> open;
  for (const Rule& rule : changed)
    if (!others.covers(rule.type, rule.name))
      open.insert(fmt::format("{} {}{}", name_of(rule.type), printable(rule.name),
                              rule.pattern == PatternType::kPrefixed ? "*" : ""));
  for (const std::string& resource : open)
    notes.push_back(
        fmt::format("warning: allow.everyone.if.no.acl.found is set, and {} {}", resource, effect));
}

/// Brokers accept some rights in place of others. Returns the reason, or nothing.
std::optional<AccessAnswer> substitute_right(const security::Authorizer& authorizer,
                                             const security::Right& right) {
  if (right.operation == Operation::kIdempotentWrite &&
      authorizer.allows_on_any(Operation::kWrite, ResourceType::kTopic))
    return AccessAnswer{true, "Write on any topic allows idempotent writes"};
  if (right.type != ResourceType::kTopic ||
      (right.operation != Operation::kCreate && right.operation != Operation::kDelete))
    return std::nullopt;
  const security::Right wider = security::on_cluster(right.operation);
  const security::Verdict verdict = authorizer.explain(wider);
  if (!verdict.allowed()) return std::nullopt;
  return AccessAnswer{true, fmt::format("{} suffices: {}", wider.text(), verdict.text()),
                      verdict.rule};
}

}  // namespace

AccessAnswer explain_access(const AccessState& state, const std::string& principal,
                            const std::string& host, const security::Right& right,
                            std::vector<std::string> groups) {
  using enum security::Verdict::Reason;
  if (state.config.acls == AclMode::kOff)
    return {true, "security.acls is \"off\", so every client may do everything"};
  for (std::string& group : groups)
    if (!group.starts_with(security::kGroupPrefix)) group.insert(0, security::kGroupPrefix);
  std::ranges::sort(groups);
  const security::Authorizer authorizer(state.rules, state.config, principal, host, false,
                                        {groups});
  const security::Verdict verdict = authorizer.explain(right);
  AccessAnswer answer{verdict.allowed(), verdict.text()};
  if (verdict.reason != kNotGranted) answer.rule = verdict.rule;
  if (verdict.reason == kNoRules) answer.reason += " (allow.everyone.if.no.acl.found)";
  if (!verdict.allowed()) {
    answer.remedy = acl_command(verdict.reason == kNotGranted ? "grant" : "revoke", *verdict.rule);
    answer = substitute_right(authorizer, right).value_or(answer);
  }
  if (verdict.reason == kSuperUser) return answer;
  note_settings(state, principal, answer.notes);
  if (!groups.empty()) note_if_groups_are_off(state, answer.notes);
  note_rules_left_out(state, principal, host, right, groups, answer.notes);
  return answer;
}

std::vector<std::string> notes_on_grant(const AccessState& state, const std::vector<Rule>& asked,
                                        const std::vector<Rule>& added) {
  std::vector<std::string> notes;
  const std::string& principal = asked.front().principal;
  note_settings(state, principal, notes);
  const std::vector<Rule> held = rules_for(state, principal);
  for (const Rule& rule : held) {
    const auto is_overridden = [&](const Rule& granted) {
      return granted.permission == Permission::kAllow && rules_overlap(rule, granted);
    };
    if (rule.permission == Permission::kDeny && std::ranges::any_of(asked, is_overridden))
      notes.push_back(fmt::format("warning: the rule \"{}\" takes precedence", rule.text()));
  }
  if (principal.starts_with(security::kGroupPrefix) &&
      std::ranges::count(asked, Permission::kDeny, &Rule::permission) > 0)
    notes.emplace_back("note: a rule that denies a group also applies to all delegation tokens");
  if (has_allowing(asked, Operation::kRead, ResourceType::kTopic) &&
      !has_allowing(held, Operation::kRead, ResourceType::kGroup))
    notes.emplace_back(
        "note: to join a group or to commit offsets, a consumer also needs --group GROUP");
  note_open_resources(state, added,
                      "had no rule until now, so other users have lost their access to it", notes);
  return notes;
}

std::vector<std::string> notes_on_revocation(const AccessState& state, const std::string& principal,
                                             const std::vector<Rule>& asked,
                                             const std::vector<Rule>& removed) {
  std::vector<std::string> notes;
  note_settings(state, principal, notes);
  const std::vector<Rule> remaining = rules_for(state, principal);
  for (const Rule& rule : remaining) {
    const auto is_repeated = [&](const Rule& revoked) {
      return revoked.permission == rule.permission && rules_overlap(rule, revoked);
    };
    if (asked.empty() || std::ranges::any_of(asked, is_repeated))
      notes.push_back(fmt::format("warning: the rule \"{}\" still applies. To remove it: {}",
                                  rule.text(), acl_command("revoke", rule)));
  }
  if (!asked.empty()) {
    note_broken_streams_apps(state, removed, notes);
    note_shared_rights(remaining, removed, notes);
  }
  note_open_resources(state, removed, "has no rule left, so every user may now use it", notes);
  return notes;
}

bool may_manage_access(const AccessState& state, const std::string& principal,
                       std::string_view host) {
  const security::Authorizer authorizer(state.rules, state.config, principal, host);
  return authorizer.allows(security::on_cluster(Operation::kAlter)) &&
         authorizer.allows(security::on_cluster(Operation::kDescribe));
}

}  // namespace taffrail::admin
