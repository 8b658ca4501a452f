// The section "rules". The keys of an entry are the flags of `taffrail acl grant`.
#include "admin/access/rules.h"

#include <fmt/core.h>

#include "admin/access/grants.h"
#include "base/text/strings.h"
#include "cli/access/every_broker.h"
#include "cli/apply/plan.h"
#include "client/admin/access_admin.h"
#include "security/identity.h"

namespace taffrail::cli::declared {
namespace {

using security::Rule;

Result<admin::Grant> read_grant(const YamlNode& entry) {
  admin::Grant grant;
  admin::NamedResources& on = grant.resources;
  const std::pair<const char*, std::vector<std::string>*> lists[] = {
      {"consumer-of", &grant.consumer_of},
      {"producer-of", &grant.producer_of},
      {"streams-app", &grant.streams_apps},
      {"operation", &grant.operations},
      {"topic", &on.topics},
      {"group", &on.groups},
      {"txn", &on.transactional_ids},
      {"token", &on.tokens},
      {"token-owner", &on.users},
      {"host", &grant.hosts}};
  std::vector<std::string> keys{"cluster", "deny", "literal"};
  for (const auto& [key, list] : lists) {
    keys.emplace_back(key);
    *list = TRY(entry[key].texts());
    // Without hosts or operations, a grant gives more.
    if (entry[key] && list->empty()) return entry[key].mistake("this list is empty");
  }
  TRY(entry.check_keys(keys, {"user"}));
  grant.user = TRY(entry["user"].text());
  if (grant.user.empty()) return entry["user"].mistake("the user's name is empty");
  on.cluster = TRY(entry["cluster"].flag());
  grant.deny = TRY(entry["deny"].flag());
  grant.literal = TRY(entry["literal"].flag());
  return grant;
}

Result<std::vector<Rule>> read_rules(const YamlNode& entry) {
  const admin::Grant grant = TRY(read_grant(entry));
  const std::vector<Rule> rules = TRY(entry.blame(admin::rules_of_grant(grant)));
  for (const Rule& rule : rules) TRY(entry.blame(admin::check_that_rule_can_apply(rule)));
  return rules;
}

const char* key_of_resource(security::ResourceType type) {
  using enum security::ResourceType;
  if (type == kGroup) return "group";
  if (type == kTransactionalId) return "txn";
  if (type == kDelegationToken) return "token";
  return type == kUser ? "token-owner" : "topic";
}

json::Object entry_of_rule(const Rule& rule, json::Array operations) {
  const bool is_plain_user = rule.principal.starts_with(security::kUserPrefix) &&
                             std::ranges::count(rule.principal, ':') == 1;
  json::Object entry{
      {"user", rule.principal.substr(is_plain_user ? security::kUserPrefix.size() : 0)},
      {"operation", std::move(operations)}};
  const bool is_prefix = rule.pattern == security::PatternType::kPrefixed;
  if (rule.type == security::ResourceType::kCluster)
    entry.emplace_back("cluster", true);
  else
    entry.emplace_back(key_of_resource(rule.type), is_prefix ? rule.name + "*" : rule.name);
  if (!is_prefix && rule.name.size() > 1 && rule.name.ends_with('*'))
    entry.emplace_back("literal", true);
  if (rule.host != security::kWildcard) entry.emplace_back("host", rule.host);
  if (rule.permission == security::Permission::kDeny) entry.emplace_back("deny", true);
  return entry;
}

/// Kafka's tools store rules that `acl grant` refuses, such as those for a host name.
Result<> check_declarable(const Rule& rule) {
  const std::string text = TRY(write_yaml(entry_of_rule(rule, {name_of(rule.operation)})));
  if (TRY(read_rules(TRY(parse_yaml(text, "")))) == std::vector{rule}) return {};
  return fail(Errc::kInvalid, "a file cannot name its principal or resource");
}

Result<> add_rules(Task& task, Plan& plan, const std::vector<Rule>& rules) {
  const Instant deadline = plan.session.deadline();
  const auto brokers = TRY(admin::registered_brokers(task, plan.cluster, deadline));
  TRY(client::AccessAdmin(plan.cluster).add_rules(task, rules, deadline));
  return await_every_broker(task, plan.session, brokers,
                            admin::rules_are_added(plan.cluster, rules));
}

}  // namespace

Result<> plan_rules(Task& task, Plan& plan, const YamlNode& section) {
  const auto stored = client::AccessAdmin(plan.cluster).rules(task, {}, plan.session.deadline());
  if (!stored && stored.error().code == Errc::kUnsupported)
    return section.mistake(
        "the cluster does not use access rules; set security.acls on every node, or use `taffrail "
        "up --secure`");
  const std::vector<Rule> present = TRY(section.blame(stored));
  admin::RuleTally tally;
  for (const YamlNode& entry : TRY(section.items())) {
    const admin::Grant grant = TRY(read_grant(entry));
    TRY(entry.blame(tally.add(grant)));
  }
  const auto brokers = TRY(admin::registered_brokers(task, plan.cluster, plan.session.deadline()));
  admin::AccessState state = admin::access_state(task, plan.cluster, brokers, present);
  std::set<std::string> warnings;
  std::set<Rule> wanted;
  std::set<std::string> principals;
  auto next_denial = std::ssize(plan.steps);
  for (const YamlNode& entry : TRY(section.items())) {
    std::vector<Rule> missing;
    for (const Rule& rule : TRY(read_rules(entry))) {
      principals.insert(rule.principal);
      wanted.insert(rule);
      if (state.rules.add(rule)) missing.push_back(rule);
    }
    if (missing.empty()) continue;
    if (lower_case(missing.front().principal).starts_with("user:group:"))
      TRY(plan.session.out.note(
          task, fmt::format("warning: {}: this names a user; a group begins with \"Group:\"",
                            printable(entry.place))));
    // Mere notes advise on rules that a later entry may have.
    for (const std::string& line : admin::notes_on_grant(state, missing, missing))
      if (line.starts_with("warning") && warnings.insert(line).second)
        TRY(plan.session.out.note(task, line));
    // Denials come first, so that nobody has a right between two steps that the file denies.
    const bool denies = missing.front().permission == security::Permission::kDeny;
    plan.steps.insert(
        denies ? plan.steps.begin() + next_denial++ : plan.steps.end(),
        {&entry, "create", "rules", missing.front().principal, joined(missing, "; ", &Rule::text),
         [&plan, missing](Task& t) { return add_rules(t, plan, missing); }});
  }
  for (const Rule& rule : present)
    if (principals.contains(rule.principal) && !wanted.contains(rule))
      TRY(plan.session.out.note(
          task, fmt::format("note: a rule that the file lacks stays in force; `{}` removes it",
                            admin::acl_command("revoke", rule))));
  return {};
}

Result<json::Value> export_rules(Task& task, Target& from) {
  auto stored = client::AccessAdmin(from.cluster).rules(task, {}, from.session.deadline());
  if (!stored && stored.error().code == Errc::kUnsupported) return json::Array();
  std::map<std::string, std::map<Rule, json::Array>> by_principal;
  for (const Rule& rule : TRY(std::move(stored))) {
    Rule resource = rule;
    resource.operation = security::Operation::kAny;
    if (const Result<> checked = check_declarable(rule))
      by_principal[rule.principal][resource].emplace_back(name_of(rule.operation));
    else
      TRY(from.session.out.note(task,
                                fmt::format("warning: the rule \"{}\" is left out: {}", rule.text(),
                                            printable(checked.error().detail()))));
  }
  json::Array entries;
  for (const auto& [principal, resources] : by_principal)
    for (const auto& [rule, operations] : resources)
      entries.emplace_back(entry_of_rule(rule, operations));
  return entries;
}

}  // namespace taffrail::cli::declared
