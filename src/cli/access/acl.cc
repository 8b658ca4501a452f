// taffrail acl grant | revoke | ls | why.
#include <fmt/core.h>

#include <algorithm>

#include "admin/access/grants.h"
#include "admin/access/rules.h"
#include "base/ip_address.h"
#include "base/text/shell.h"
#include "cli/access/every_broker.h"
#include "cli/access/refusals.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "client/admin/access_admin.h"

namespace taffrail::cli {
namespace {

using security::AclMode;
using security::Rule;
using security::RuleFilter;

struct AclChange {
  admin::Grant grant;
  bool all = false;
  std::vector<Rule> rules;  ///< The rules of `grant`; empty with `all`.
};

struct AclListing {
  std::string user;
  admin::NamedResources resources;
};

struct AclQuestion {
  std::string user;
  std::string operation;
  std::string topic;
  admin::NamedResources resources;
  std::string host;
  std::vector<std::string> member_of;
};

Table table_of_rules(const std::vector<Rule>& rules) {
  Table table{{"PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "NAME", "PATTERN", "HOST"}, {}};
  for (const Rule& r : rules)
    table.rows.push_back({r.principal, std::string(name_of(r.permission)),
                          std::string(name_of(r.operation)), std::string(name_of(r.type)), r.name,
                          std::string(name_of(r.pattern)), r.host});
  return table;
}

Result<> print_rules(Task& task, Session& session, const std::vector<Rule>& rules,
                     const std::vector<std::string>& notes) {
  if (!rules.empty() || session.out.json()) TRY(session.out.table(task, table_of_rules(rules)));
  for (const std::string& note : notes) TRY(session.out.note(task, note));
  return {};
}

Result<std::vector<Rule>> read_rules(Task& task, Session& session, client::Cluster& cluster,
                                     Instant deadline) {
  auto rules = client::AccessAdmin(cluster).rules(task, {}, deadline);
  if (!rules && rules.error().code == Errc::kUnsupported)
    session.out.suggest(
        "set security.acls to \"enforce\" or \"warn\" on every node; `taffrail up --secure` "
        "starts a local cluster with access rules");
  return rules;
}

Result<ExitCode> acl_grant(Task& task, Session& session, const AclChange& options) {
  const std::vector<Rule>& asked = options.rules;
  return with_cluster(
      task, session, needs_on_cluster(security::Operation::kAlter),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const std::vector<Rule> before = TRY(read_rules(task, session, cluster, deadline));
        const auto brokers = TRY(admin::registered_brokers(task, cluster, deadline));
        admin::AccessState state = admin::access_state(task, cluster, brokers, before);
        TRY(client::AccessAdmin(cluster).add_rules(task, asked, deadline));
        std::vector<Rule> added;
        for (const Rule& rule : asked)
          if (state.rules.add(rule)) added.push_back(rule);
        TRY(print_rules(task, session, asked, admin::notes_on_grant(state, asked, added)));
        if (const auto note = admin::note_on_unknown_user(task, cluster, asked.front().principal))
          TRY(session.out.note(task, *note));
        TRY(await_every_broker(task, session, brokers, admin::rules_are_added(cluster, asked)));
        return ExitCode::kOk;
      });
}

/// Without --host, a right is revoked for whichever hosts it was granted.
std::vector<RuleFilter> filters_of_revocation(const AclChange& options) {
  const admin::Grant& grant = options.grant;
  if (options.all)
    return {
        {.principal = admin::principal_of(grant.user),
         .permission = grant.deny ? security::Permission::kDeny : security::Permission::kAllow}};
  std::vector<RuleFilter> filters;
  for (const Rule& r : options.rules)
    filters.push_back({r.type, r.pattern, r.name, r.principal,
                       grant.hosts.empty() ? std::nullopt : std::optional(r.host), r.operation,
                       r.permission});
  return filters;
}

Result<ExitCode> acl_revoke(Task& task, Session& session, const AclChange& options) {
  const std::string principal = admin::principal_of(options.grant.user);
  const std::vector<RuleFilter> filters = filters_of_revocation(options);
  const auto is_revoked = [&](const Rule& rule) {
    return std::ranges::any_of(filters,
                               [&](const RuleFilter& filter) { return filter.matches(rule); });
  };
  return with_cluster(
      task, session, needs_on_cluster(security::Operation::kAlter),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        std::vector<Rule> remaining = TRY(read_rules(task, session, cluster, deadline));
        std::erase_if(remaining, is_revoked);
        const auto brokers = TRY(admin::registered_brokers(task, cluster, deadline));
        const admin::AccessState state = admin::access_state(task, cluster, brokers, remaining);
        const std::vector<Rule> removed =
            TRY(client::AccessAdmin(cluster).remove_rules(task, filters, deadline));
        TRY(print_rules(task, session, removed,
                        admin::notes_on_revocation(state, principal, options.rules, removed)));
        // This runs even if nothing was removed, so that repeating the command repeats the check.
        TRY(await_every_broker(task, session, brokers, admin::rules_are_removed(cluster, filters)));
        if (!removed.empty()) return ExitCode::kOk;
        session.out.suggest(
            fmt::format("`taffrail acl ls {}` lists the user's rules", shell_word(principal)));
        return fail(Errc::kNotFound, "no broker has such a rule, so nothing was removed");
      });
}

Result<ExitCode> acl_ls(Task& task, Session& session, const AclListing& options) {
  const std::vector<admin::NamedResources::One> resources = options.resources.all();
  const auto is_left_out = [&](const Rule& rule) {
    const auto applies = [&](const admin::NamedResources::One& resource) {
      return RuleFilter{resource.type, security::PatternType::kMatch, resource.name}.matches(rule);
    };
    return (!resources.empty() && std::ranges::none_of(resources, applies)) ||
           (!options.user.empty() && rule.principal != admin::principal_of(options.user) &&
            rule.principal != security::kEveryUser);
  };
  return with_cluster(
      task, session, needs_on_cluster(security::Operation::kDescribe),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        std::vector<Rule> rules = TRY(read_rules(task, session, cluster, deadline));
        std::erase_if(rules, is_left_out);
        std::ranges::stable_sort(rules, {}, &Rule::principal);
        TRY(print_rules(task, session, rules, {}));
        if (rules.empty())
          TRY(session.out.note(task, "no rules found; `taffrail acl grant` adds rules"));
        return ExitCode::kOk;
      });
}

/// Returns kNotAllowed if the rules do not give the right, even if they are not enforced.
Result<ExitCode> acl_why(Task& task, Session& session, const AclQuestion& options) {
  const admin::NamedResources::One resource = options.resources.all().front();
  const security::Right right{TRY(admin::operation_on(resource.type, options.operation)),
                              resource.type, resource.name};
  const std::string principal = admin::principal_of(options.user);
  return with_cluster(
      task, session, needs_on_cluster(security::Operation::kDescribe),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const auto rules = client::AccessAdmin(cluster).rules(task, {}, deadline);
        const bool is_off = !rules && rules.error().code == Errc::kUnsupported;
        if (!rules && !is_off) return std::unexpected(rules.error());
        const admin::AccessState state =
            is_off ? admin::AccessState()
                   : admin::access_state(task, cluster,
                                         TRY(admin::registered_brokers(task, cluster, deadline)),
                                         *rules);
        const admin::AccessAnswer answer =
            admin::explain_access(state, principal, options.host, right, options.member_of);
        const bool is_known = state.settings_unknown.empty();
        if (session.out.json())
          TRY(session.out.fields(
              task,
              {{"principal", principal},
               {"operation", std::string(name_of(right.operation))},
               {"resource", std::string(name_of(right.type))},
               {"name", resource.name},
               {"allowed", answer.allowed},
               {"enforced", is_known ? Value(state.config.acls == AclMode::kEnforce) : Value()},
               {"reason", answer.reason},
               {"rule", answer.rule ? Value(answer.rule->text()) : Value()},
               {"command", answer.allowed ? Value() : Value(answer.remedy)}}));
        TRY(session.out.say(
            task, fmt::format("{} {} {}: {}", printable(principal),
                              answer.allowed ? "has" : "lacks", right.text(), answer.reason)));
        if (!answer.allowed) TRY(session.out.say(task, "  " + answer.remedy));
        for (const std::string& note : answer.notes) TRY(session.out.note(task, note));
        return answer.allowed ? ExitCode::kOk : ExitCode::kNotAllowed;
      });
}

void add_resource_flags(Subcommand c, admin::NamedResources& into, bool has_shorthands) {
  c.option("-g,--group", into.groups,
           has_shorthands ? "A group. Without --operation: join it and commit offsets" : "A group")
      .completes(kGroupNames);
  c.option("--txn,--transactional-id", into.transactional_ids,
           has_shorthands ? "A transactional id. Without --operation: run transactions with it"
                          : "A transactional id");
  c.option("--topic", into.topics, "A topic").completes(kTopicNames);
  c.flag("--cluster", into.cluster, "The cluster");
  c.option("--token", into.tokens, "The id of a delegation token");
  c.option("--user", into.users, "The owner of delegation tokens");
}

constexpr std::string_view kOperationWords =
    "read write create delete alter describe describe-configs alter-configs all";

void add_grant_flags(Subcommand c, admin::Grant& o) {
  c.option("USER", o.user, "The user, Group:NAME, or * for all users")
      .required()
      .not_empty("must name a user");
  c.option("--consumer-of", o.consumer_of,
           "Read this topic. In every flag, a name that ends with * is a prefix")
      .completes(kTopicNames);
  c.option("--producer-of", o.producer_of, "Write to this topic").completes(kTopicNames);
  c.option("--streams-app", o.streams_apps,
           "Use the group, internal topics and transactions of this Kafka Streams application.id");
  c.option("--operation", o.operations,
           "A single operation, such as describe-configs, on the resources below")
      .completes(kOperationWords);
  add_resource_flags(c, o.resources, true);
  c.option("--host", o.hosts,
           "Only for clients at this IP address, or in a range such as 10.0.0.0/8");
  c.flag("--deny", o.deny, "Rules that deny, which take precedence over rules that allow");
  c.flag("--literal", o.literal, "A * at the end of a name is part of the name");
}

void add_acl_changes(Subcommand acl) {
  const Subcommand grant = acl.add("grant", "Add rules, and wait until every broker has them");
  AclChange& g = grant.runs(&acl_grant);
  add_grant_flags(grant, g.grant);
  grant.after_parsing([&g](Parsed&) -> Result<> {
    g.rules = TRY(admin::rules_of_grant(g.grant));
    for (const Rule& rule : g.rules) TRY(admin::check_that_rule_can_apply(rule));
    return {};
  });
  const Subcommand revoke = acl.add("revoke", "Remove rules, and wait until no broker has them");
  AclChange& r = revoke.runs(&acl_revoke);
  add_grant_flags(revoke, r.grant);
  const Flag all = revoke.flag("--all", r.all,
                               "All of the user's rules that allow, or with --deny all that deny");
  for (const char* other :
       {"--consumer-of", "--producer-of", "--streams-app", "--operation", "--group", "--txn",
        "--topic", "--cluster", "--token", "--user", "--host", "--literal"})
    all.excludes(other);
  revoke.after_parsing([&r](Parsed&) -> Result<> {
    if (!r.all) r.rules = TRY(admin::rules_of_grant(r.grant));
    return {};
  });
}

void add_acl_why(Subcommand acl) {
  const Subcommand why = acl.add(
      "why", "Show whether a user has a right, with the deciding rule or the missing grant");
  AclQuestion& o = why.runs(&acl_why);
  why.option("USER", o.user, "The user").required().not_empty("must name a user");
  why.option("OPERATION", o.operation, "Such as read, write or describe-configs").required();
  why.option("TOPIC", o.topic, "The topic, unless a flag names the resource");
  add_resource_flags(why, o.resources, false);
  why.option("--host", o.host, "The IP address of the client");
  why.option("--member-of", o.member_of, "A group that the user's token names. May be repeated");
  why.after_parsing([&o](Parsed&) -> Result<> {
    if (!o.topic.empty()) o.resources.topics.push_back(o.topic);
    const std::vector<admin::NamedResources::One> named = o.resources.all();
    if (named.size() != 1 || named.front().name.empty())
      return fail(Errc::kInvalid,
                  "name one resource: a topic, --group, --txn, --cluster, --token or --user");
    if (TRY(admin::operation_on(named.front().type, o.operation)) == security::Operation::kAll)
      return fail(Errc::kInvalid, "no request needs \"all\": ask about one operation");
    if (!o.host.empty() && !parse_ip(o.host))
      return fail(Errc::kInvalid, "--host takes an IP address");
    return {};
  });
}

}  // namespace

void add_acl(Subcommand root) {
  const Subcommand acl = root.add_group("acl", "Grant, revoke and explain access rights");
  add_acl_changes(acl);
  const Subcommand ls =
      acl.add("ls", "List the rules, or those that apply to a user or a resource", {"list"});
  AclListing& listing = ls.runs(&acl_ls);
  ls.option("USER", listing.user, "The user");
  add_resource_flags(ls, listing.resources, false);
  add_acl_why(acl);
}

}  // namespace taffrail::cli
