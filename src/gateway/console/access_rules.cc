// The routes for access rules. A preview turns the terms of `taffrail acl grant` into rules, and a
// change takes exactly the rules that were previewed.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "admin/access/grants.h"
#include "admin/access/rules.h"
#include "base/ip_address.h"
#include "base/text/strings.h"
#include "client/admin/access_admin.h"
#include "gateway/console/access.h"
#include "gateway/console/paging.h"
#include "security/identity.h"

namespace taffrail::gateway::console::access {
namespace {

using security::Rule;

const NoteKind kNoteRulesChange("gateway.rules_change");
const NoteKind kNoteLockout("gateway.lockout_refused");

constexpr size_t kChangedRulesMax = 1000;
constexpr size_t kGrantTermsMax = 100;
constexpr size_t kRuleNotesMax = 50;
constexpr size_t kComparedRulesMax = 1'000'000;  ///< Pairs of a held and a changed rule.

json::Object rule_json(const Rule& rule) {
  return {{"principal", rule.principal},
          {"permission", name_of(rule.permission)},
          {"operation", name_of(rule.operation)},
          {"resource_type", name_of(rule.type)},
          {"resource_name", rule.name},
          {"pattern", name_of(rule.pattern)},
          {"host", rule.host}};
}

Outcome<security::ResourceType> resource_type_named(std::string_view word) {
  const auto type = security::parse_resource_type(word);
  if (type && *type != security::ResourceType::kAny) return *type;
  return refuse(400, fmt::format("\"{}\" is not a type of resource. The types are Topic, Group, "
                                 "Cluster, TransactionalId, DelegationToken and User.",
                                 escaped(word.substr(0, 64))));
}

/// The name by which rules know a resource that a person has typed.
std::string name_in_rules(security::ResourceType type, const std::string& typed) {
  if (type == security::ResourceType::kCluster) return std::string(security::kClusterName);
  const bool is_user = type == security::ResourceType::kUser && typed != security::kWildcard;
  return is_user ? admin::principal_of_user(typed) : typed;
}

Outcome<security::RuleFilter> resource_filter(const Call& call) {
  const auto type = call.text("resource_type");
  const auto name = call.text("resource_name");
  if (!type && name) return refuse(400, "The parameter resource_name needs resource_type.");
  security::RuleFilter filter;
  if (type) filter.type = TRY(resource_type_named(*type));
  if (name) filter.pattern = security::PatternType::kMatch;
  if (name) filter.name = name_in_rules(filter.type, *name);
  return filter;
}

Outcome<http::Response> list_rules(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"principal", "resource", "operation", "permission"}));
  const security::RuleFilter filter = TRY(resource_filter(call));
  const std::string principal = call.text("user") ? admin::principal_of(*call.text("user")) : "";
  const Rulebook book = TRY(read_rulebook(task, call, Indexing::kNone));
  std::vector<const Rule*> rows;
  std::vector<SortKey> keys;
  size_t steps = 0;
  for (const Rule& rule : book.rules) {
    if (++steps % 4096 == 0) give_way(task);
    if (!principal.empty() && rule.principal != principal && rule.principal != security::kEveryUser)
      continue;
    if (!filter.matches(rule) || !(paging.matches(rule.principal) || paging.matches(rule.name)))
      continue;
    rows.push_back(&rule);
    // The rules are sorted by resource already.
    keys.push_back(paging.column == "resource"     ? SortKey(std::ssize(rows))
                   : paging.column == "operation"  ? SortKey(name_of(rule.operation))
                   : paging.column == "permission" ? SortKey(name_of(rule.permission))
                                                   : SortKey(rule.principal));
  }
  std::vector<size_t> visible;
  call.services.runtime.compute(task, [&] { visible = paging.visible(keys); });
  json::Array items;
  for (const size_t index : visible) items.emplace_back(rule_json(*rows[index]));
  json::Object page = page_of(std::move(items), rows.size());
  page.emplace_back("logins", has_login(call));
  page.emplace_back("rules_mode", book.mode());
  return call.reply(std::move(page));
}

Outcome<http::Response> explain_right(Task& task, Call& call) {
  for (const std::string_view name : {"user", "operation", "resource_type"})
    if (call.text(name).value_or("").empty())
      return refuse(400, fmt::format("The query parameter \"{}\" is required.", name));
  const security::ResourceType type = TRY(resource_type_named(*call.text("resource_type")));
  const std::string typed = call.text("resource_name").value_or("");
  if (typed.empty() && type != security::ResourceType::kCluster)
    return refuse(400, "The query parameter \"resource_name\" is required.");
  const std::string name = name_in_rules(type, typed);
  const security::Right right{TRY(or_refusal(admin::operation_on(type, *call.text("operation")))),
                              type, name};
  if (right.operation == security::Operation::kAll)
    return refuse(400, "No request needs the operation All. Ask about a single operation.");
  const std::string host = call.text("host").value_or("");
  if (!host.empty() && !parse_ip(host)) return refuse(400, "The host must be an IP address.");
  const std::string principal = admin::principal_of(*call.text("user"));
  const Rulebook book = TRY(read_rulebook(task, call, Indexing::kAll));
  const std::string member_of = call.text("member_of").value_or("");
  std::vector<std::string> groups;
  for (const std::string_view group : split_at(member_of, ";"))
    if (!trimmed(group).empty()) groups.emplace_back(trimmed(group));
  admin::AccessAnswer answer;
  call.services.runtime.compute(
      task, [&] { answer = admin::explain_access(book.state, principal, host, right, groups); });
  return call.reply(
      json::Object{{"principal", principal},
                   {"right", right.text()},
                   {"allowed", answer.allowed},
                   {"reason", answer.reason},
                   {"rule", answer.rule ? json::Value(rule_json(*answer.rule)) : json::Value()},
                   {"command", answer.allowed ? json::Value() : json::Value(answer.remedy)},
                   {"notes", notes_json(answer.notes)},
                   {"rules_mode", book.mode()}});
}

struct RuleChange {
  bool revokes = false;
  std::string principal;
  std::vector<Rule> rules;  ///< Sorted and distinct.
  bool is_all = false;      ///< The rules are all of the principal's rules that allow.
};

bool flag_in_body(const Call& call, std::string_view name) {
  const json::Value* member = call.body.find(name);
  return member != nullptr && *member->boolean();
}

std::unexpected<Refusal> too_many_rules() {
  return refuse(400,
                fmt::format("A change holds at most {} rules. `taffrail acl` has no such limit.",
                            kChangedRulesMax));
}

Outcome<Rule> rule_from_json(const json::Value& item) {
  const auto text = [&](std::string_view name) { return *item.find(name)->string(); };
  const auto pattern = security::parse_pattern_type(text("pattern"));
  const auto operation = security::parse_operation(text("operation"));
  const auto permission = security::parse_permission(text("permission"));
  if (!pattern || !operation || !permission)
    return refuse(400, fmt::format("A rule has an unknown {}.", !pattern     ? "pattern"
                                                                : !operation ? "operation"
                                                                             : "permission"));
  const Rule rule{TRY(resource_type_named(text("resource_type"))),
                  *pattern,
                  text("resource_name"),
                  text("principal"),
                  text("host"),
                  *operation,
                  *permission};
  TRY(check_length("name in a rule", rule.name));
  TRY(check_length("principal of a rule", rule.principal));
  TRY(check_length("host of a rule", rule.host));
  if (const auto why = why_invalid(rule)) return refuse(400, *why);
  return rule;
}

Outcome<RuleChange> change_of_listed_rules(const Call& call, bool revokes) {
  const json::Array& items = *call.body.find("rules")->array();
  if (items.empty()) return refuse(400, "The list of rules is empty.");
  if (items.size() > kChangedRulesMax) return too_many_rules();
  std::set<Rule> rules;
  for (const json::Value& item : items) rules.insert(TRY(rule_from_json(item)));
  const std::string& principal = rules.begin()->principal;
  if (std::ranges::count(rules, principal, &Rule::principal) != std::ssize(rules))
    return refuse(400, "All rules of a change must have the same principal.");
  return RuleChange{revokes, principal, {rules.begin(), rules.end()}};
}

Outcome<admin::Grant> grant_in_body(const Call& call) {
  admin::Grant grant{.user = *call.body.find("user")->string(),
                     .deny = flag_in_body(call, "deny"),
                     .literal = flag_in_body(call, "literal")};
  TRY(check_length("user's name", grant.user));
  grant.resources.cluster = flag_in_body(call, "cluster");
  size_t terms = 0;
  const std::pair<std::string_view, std::vector<std::string>*> lists[] = {
      {"consumer_of", &grant.consumer_of},
      {"producer_of", &grant.producer_of},
      {"streams_apps", &grant.streams_apps},
      {"operations", &grant.operations},
      {"topics", &grant.resources.topics},
      {"groups", &grant.resources.groups},
      {"transactional_ids", &grant.resources.transactional_ids},
      {"tokens", &grant.resources.tokens},
      {"users", &grant.resources.users},
      {"hosts", &grant.hosts}};
  for (const auto& [name, into] : lists) {
    const json::Value* list = call.body.find(name);
    if (list == nullptr) continue;
    for (const json::Value& item : *list->array()) {
      if (item.string() == nullptr)
        return refuse(400, fmt::format("The items of \"{}\" must be strings.", name));
      if (++terms > kGrantTermsMax)
        return refuse(400, fmt::format("A change has at most {} names.", kGrantTermsMax));
      TRY(check_length(fmt::format("name in \"{}\"", name), *item.string()));
      into->push_back(*item.string());
    }
  }
  if (admin::RuleTally tally; !tally.add(grant) || tally.rules > kChangedRulesMax)
    return too_many_rules();
  return grant;
}

/// As in `taffrail acl revoke`, a right is revoked for every host unless hosts are named.
Outcome<RuleChange> change_of_terms(Task& task, const Call& call, const Rulebook& book,
                                    bool revokes) {
  const admin::Grant grant = TRY(grant_in_body(call));
  if (grant.user.empty()) return refuse(400, "The user's name is empty.");
  RuleChange change{revokes, admin::principal_of(grant.user), {}, flag_in_body(call, "all")};
  const size_t members = call.body.object()->size() - (call.body.find("deny") ? 1 : 0);
  if (change.is_all && (!revokes || members > 3))
    return refuse(400, "The member \"all\" is for a revocation, with only \"user\" and \"deny\".");
  std::set<Rule> named;
  if (!change.is_all) change.rules = TRY(or_refusal(admin::rules_of_grant(grant)));
  if (!change.is_all && (!revokes || !grant.hosts.empty())) return change;
  named.insert(change.rules.begin(), change.rules.end());
  std::set<Rule> found = named;
  const auto permission = grant.deny ? security::Permission::kDeny : security::Permission::kAllow;
  size_t steps = 0;
  for (const Rule& held : book.rules) {
    if (++steps % 4096 == 0) give_way(task);
    if (held.principal != change.principal || held.permission != permission) continue;
    Rule anywhere = held;
    anywhere.host = security::kWildcard;
    if (!change.is_all && !named.contains(anywhere)) continue;
    if (!book.state.rules.contains(anywhere)) found.erase(anywhere);
    found.insert(held);
    if (found.size() > kChangedRulesMax) return too_many_rules();
  }
  change.rules.assign(found.begin(), found.end());
  return change;
}

struct RuleEffects {
  std::vector<Rule> changed;
  std::vector<std::string> notes;
  std::optional<std::string> lockout;
};

/// The principal whose rights the caller has. Kafka's brokers do not report the user of a token.
std::optional<std::string> principal_of_caller(Call& call) {
  if (!has_login(call)) return std::string(security::kAnonymous);
  if (call.caller->name().empty()) return std::nullopt;
  return "User:" + call.caller->name();
}

std::vector<std::string> notes_on_change(const admin::AccessState& state, const RuleChange& change,
                                         const std::vector<Rule>& changed) {
  const size_t held = state.rules.matching({.principal = change.principal}).size() +
                      state.rules.matching({.principal = std::string(security::kEveryUser)}).size();
  if (held * change.rules.size() > kComparedRulesMax)
    return {"warning: the user has too many rules to check how they interact with this change"};
  std::vector<std::string> notes =
      change.revokes
          ? admin::notes_on_revocation(state, change.principal,
                                       change.is_all ? std::vector<Rule>() : change.rules, changed)
          : admin::notes_on_grant(state, change.rules, changed);
  if (const size_t count = notes.size(); count > kRuleNotesMax) {
    notes.resize(kRuleNotesMax);
    notes.push_back(fmt::format("note: {} more notes are left out", count - kRuleNotesMax));
  }
  return notes;
}

/// Applies the change to `state`. It touches nothing else, so it may run on another thread.
RuleEffects try_change(admin::AccessState& state, const RuleChange& change,
                       std::optional<std::string> caller) {
  using security::ResourceType;
  // Only the brokers know whether the caller belongs to the group.
  if (change.principal.starts_with(security::kGroupPrefix)) caller.reset();
  // An unknown caller may be the user whose rules change, or a user without rules.
  const auto managers = [&] {
    const auto may = [&](const std::string& principal) {
      return admin::may_manage_access(state, principal, security::kRelayedHost);
    };
    return std::pair(may(caller.value_or(change.principal)),
                     may(caller.value_or(std::string(security::kEveryUser))));
  };
  const auto before = managers();
  RuleEffects effects;
  for (const Rule& rule : change.rules)
    if (change.revokes ? state.rules.remove(rule) : state.rules.add(rule))
      effects.changed.push_back(rule);
  effects.notes = notes_on_change(state, change, effects.changed);
  if (std::ranges::count(effects.changed, ResourceType::kCluster, &Rule::type) == 0) return effects;
  const auto after = managers();
  const bool knows_settings = state.settings_unknown.empty();
  // Without the settings, a right that the rules do not give may still have been held. A denial for
  // all users also hits an unknown caller who has rules of its own.
  const bool may_have_held =
      !knows_settings || (!caller && change.principal == security::kEveryUser);
  if ((!after.first && (before.first || may_have_held)) || (!after.second && before.second))
    effects.lockout = fmt::format(
        "After this change you {} lack Alter or Describe on the cluster, so that you cannot undo "
        "it. A super user can restore the right.",
        caller && knows_settings ? "will" : "may");
  return effects;
}

/// Changes `book.state`, which is a copy of the cluster's rules.
Outcome<RuleEffects> effects_of(Task& task, Call& call, Rulebook& book, const RuleChange& change) {
  if (book.is_off())
    return refuse(409,
                  "The cluster does not use access rules. Set security.acls to \"enforce\" or "
                  "\"warn\" on every node.");
  if (!change.revokes)
    for (const Rule& rule : change.rules) TRY(or_refusal(admin::check_that_rule_can_apply(rule)));
  const std::optional<std::string> caller = principal_of_caller(call);
  RuleEffects effects;
  call.services.runtime.compute(task, [&] { effects = try_change(book.state, change, caller); });
  return effects;
}

Outcome<http::Response> preview_change(Task& task, Call& call) {
  const std::string& action = *call.body.find("action")->string();
  if (action != "grant" && action != "revoke")
    return refuse(400, "The action must be \"grant\" or \"revoke\".");
  const bool lists_rules = call.body.find("rules") != nullptr;
  if (lists_rules ? call.body.object()->size() > 2 : call.body.find("user") == nullptr)
    return refuse(400, "The body needs either \"rules\" alone, or \"user\" and its rights.");
  Rulebook book = TRY(read_rulebook(task, call, Indexing::kAll));
  const RuleChange change =
      TRY(lists_rules ? change_of_listed_rules(call, action == "revoke")
                      : change_of_terms(task, call, book, action == "revoke"));
  RuleEffects effects = TRY(effects_of(task, call, book, change));
  if (!change.revokes)
    if (auto note = admin::note_on_unknown_user(task, call.caller->cluster(), change.principal))
      effects.notes.push_back(*std::move(note));
  json::Array changed;
  json::Array unchanged;
  for (const Rule& rule : change.rules)
    (std::ranges::binary_search(effects.changed, rule) ? changed : unchanged)
        .emplace_back(rule_json(rule));
  return call.reply(
      json::Object{{"rules", std::move(changed)},
                   {"unchanged", std::move(unchanged)},
                   {"notes", notes_json(effects.notes)},
                   {"lockout", effects.lockout ? json::Value(*effects.lockout) : json::Value()}});
}

Outcome<http::Response> change_rules(Task& task, Call& call, bool revokes) {
  const RuleChange change = TRY(change_of_listed_rules(call, revokes));
  Rulebook book = TRY(read_rulebook(task, call, Indexing::kAll));
  const RuleEffects effects = TRY(effects_of(task, call, book, change));
  const bool is_refused = effects.lockout && !flag_in_body(call, "force");
  call.services.runtime.note(is_refused ? kNoteLockout : kNoteRulesChange, [&](Note& note) {
    note.says("{} {} {} rules of {} for the caller \"{}\"", is_refused ? "refuses to" : "begins to",
              revokes ? "remove" : "add", change.rules.size(), escaped(change.principal),
              escaped(call.caller->name()));
  });
  if (is_refused) return refuse(kLocksCallerOut, *effects.lockout);
  client::Cluster& cluster = call.caller->cluster();
  std::vector<security::RuleFilter> filters;
  for (const Rule& r : change.rules)
    filters.push_back({r.type, r.pattern, r.name, r.principal, r.host, r.operation, r.permission});
  std::vector<Rule> done = change.rules;
  if (revokes)
    done = TRY(or_refusal(client::AccessAdmin(cluster).remove_rules(task, filters, call.deadline)));
  else
    TRY(or_refusal(client::AccessAdmin(cluster).add_rules(task, change.rules, call.deadline)));
  json::Array unconfirmed =
      TRY(await_brokers(task, call, book.brokers,
                        revokes ? admin::rules_are_removed(cluster, std::move(filters))
                                : admin::rules_are_added(cluster, change.rules)));
  json::Array rules;
  for (const Rule& rule : done) rules.emplace_back(rule_json(rule));
  return call.reply(json::Object{{"rules", std::move(rules)},
                                 {"notes", notes_json(effects.notes)},
                                 {"unconfirmed", std::move(unconfirmed)}});
}

Outcome<http::Response> grant_rules(Task& task, Call& call) {
  return change_rules(task, call, false);
}
Outcome<http::Response> revoke_rules(Task& task, Call& call) {
  return change_rules(task, call, true);
}

constexpr std::string_view kResourceTypesHelp =
    "Topic, Group, Cluster, TransactionalId, DelegationToken or User.";
constexpr Field kRulesQuery[] = {
    {"user", Field::kString, "Lists only the rules of this user, and those of all users."},
    {"resource_type", Field::kString, kResourceTypesHelp},
    {"resource_name", Field::kString,
     "Lists only the rules that apply to this resource, also by a prefix or by *."},
    kSearchField,
    sort_field("principal, resource, operation or permission. A leading \"-\" reverses the order."),
    kOffsetField,
    kLimitField};
constexpr Field kWhyQuery[] = {
    {"user", Field::kString, "The user.", Field::kRequired},
    {"operation", Field::kString, "Such as Read or DescribeConfigs.", Field::kRequired},
    {"resource_type", Field::kString, kResourceTypesHelp, Field::kRequired},
    {"resource_name", Field::kString, "The resource's name. The cluster needs none."},
    {"member_of", Field::kString, "The groups of the user's token, separated by semicolons."},
    {"host", Field::kString, "The client's IP address. Without it, rules for hosts do not count."}};
constexpr Field kRuleFields[] = {
    {"principal", Field::kString, "Such as User:billing or User:*.", Field::kRequired},
    {"permission", Field::kString, "Allow or Deny.", Field::kRequired},
    {"operation", Field::kString, "Such as Read or All.", Field::kRequired},
    {"resource_type", Field::kString, kResourceTypesHelp, Field::kRequired},
    {"resource_name", Field::kString, "A name, a prefix, or * for all.", Field::kRequired},
    {"pattern", Field::kString, "Literal or Prefixed.", Field::kRequired},
    {"host", Field::kString, "An IP address, a range, or * for all.", Field::kRequired}};
constexpr Field kRuleChangeBody[] = {
    {"rules", Field::kArray, "At most 1000 rules of one principal.", Field::kRequired, kRuleFields},
    kForceField};
constexpr Field kRulePreviewBody[] = {
    {"action", Field::kString, "grant or revoke.", Field::kRequired},
    {"rules", Field::kArray, "Exact rules, in place of the other members.", Field::kOptional,
     kRuleFields},
    {"user", Field::kString, "The user, Group:NAME, or * for all users."},
    {"consumer_of", Field::kArray, "Topics to read. A name that ends with * is a prefix."},
    {"producer_of", Field::kArray, "Topics to write to."},
    {"streams_apps", Field::kArray, "The application.id of Kafka Streams applications."},
    {"groups", Field::kArray, "Groups. Without operations: join them and commit offsets."},
    {"transactional_ids", Field::kArray, "Transactional ids. Without operations: use them."},
    {"operations", Field::kArray, "Single operations on the named resources."},
    {"topics", Field::kArray, "Topics, for the operations."},
    {"cluster", Field::kBoolean, "The cluster, for the operations."},
    {"tokens", Field::kArray, "Ids of delegation tokens, for the operations."},
    {"users", Field::kArray, "Owners of delegation tokens, for the operations."},
    {"hosts", Field::kArray, "IP addresses or ranges. The default is every host."},
    {"deny", Field::kBoolean, "Rules that deny, which take precedence over rules that allow."},
    {"literal", Field::kBoolean, "A * at the end of a name is part of the name."},
    {"all", Field::kBoolean, "Revokes all of the user's rules that allow, or that deny."}};

}  // namespace

std::vector<Route> rule_routes() {
  const Dialect d = Dialect::kOwn;
  const Need describes(Need::kCluster, security::Operation::kDescribe);
  const Need alters(Need::kCluster, security::Operation::kAlter);
  const std::span<const Field> none;
  return {
      {"GET", "/api/v1/rules", d, describes, list_rules, "Lists the access rules.", kRulesQuery},
      {"GET", "/api/v1/rules/why", d, describes, explain_right,
       "Returns whether a user has a right, with the deciding rule.", kWhyQuery},
      changing_nothing(
          {"POST", "/api/v1/rules/preview", d, describes, preview_change,
           "Returns the rules that a grant or a revocation would change, and its consequences.",
           none, kRulePreviewBody}),
      {"POST", "/api/v1/rules/grant", d, alters, grant_rules,
       "Adds rules, and names the brokers that have not confirmed them.", none, kRuleChangeBody},
      {"POST", "/api/v1/rules/revoke", d, alters, revoke_rules,
       "Removes exactly these rules, and returns those that existed.", none, kRuleChangeBody},
  };
}

}  // namespace taffrail::gateway::console::access
