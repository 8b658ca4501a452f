// kafka-acls: org.apache.kafka.tools.AclCommand of Kafka 4.4.
#include <fmt/core.h>

#include <array>
#include <set>

#include "base/text/strings.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/text.h"
#include "cli/kafka/tool.h"
#include "cli/records/input.h"
#include "client/admin/access_admin.h"

namespace taffrail::cli {
namespace {

constexpr auto kAclsOptions = std::to_array<KafkaOption>({
    {"add", KafkaOption::kNothing, "Add ACLs."},
    {"allow-host", KafkaOption::kValues,
     "An address from which --allow-principal has access. Default: *."},
    {"allow-principal", KafkaOption::kValues,
     "A principal to allow, as User:NAME. User:* is every user."},
    kControllerOption,
    kBootstrapOption,
    {"cluster", KafkaOption::kNothing, "Select the cluster."},
    kCommandConfigOption,
    {"consumer", KafkaOption::kNothing, "Read and Describe on the topics, and Read on the groups."},
    {"delegation-token", KafkaOption::kValues, "The id of a delegation token, or * for all."},
    {"deny-host", KafkaOption::kValues,
     "An address from which --deny-principal is denied. Default: *."},
    {"deny-principal", KafkaOption::kValues,
     "A principal to deny. Denying takes precedence over allowing."},
    {"force", KafkaOption::kNothing, "Remove without asking for confirmation."},
    {"group", KafkaOption::kValues, "A group, or * for all."},
    kHelpOption,
    {"idempotent", KafkaOption::kNothing, "With --producer: also IdempotentWrite on the cluster."},
    {"list", KafkaOption::kNothing, "List the ACLs of the selected resources, or all ACLs."},
    {"operation", KafkaOption::kValues,
     "An operation, such as Read or DescribeConfigs. Default: All."},
    {"principal", KafkaOption::kValues, "With --list: only the ACLs of this principal."},
    {"producer", KafkaOption::kNothing,
     "Write, Describe and Create on the topics, and Write and Describe on the transactional ids."},
    {"remove", KafkaOption::kNothing,
     "Remove ACLs. Without a principal, all ACLs of the resources."},
    {"resource-pattern-type", KafkaOption::kValue,
     "literal or prefixed; to list or remove, also any or match. Default: literal."},
    {"topic", KafkaOption::kValues, "A topic, or * for all."},
    {"transactional-id", KafkaOption::kValues, "A transactional id, or * for all."},
    {"user-principal", KafkaOption::kValues,
     "A user as the resource of CreateTokens and DescribeTokens."},
    kVersionOption,
    // Options that older versions had, and scripts still have.
    {"authorizer", KafkaOption::kValue, "Use --bootstrap-server.", Treatment::kRefused},
    {"authorizer-properties", KafkaOption::kValue, "Use --bootstrap-server.", Treatment::kRefused},
});

using security::constant_name;
using security::Operation;
using security::PatternType;
using security::Permission;
using security::ResourceType;
using security::Rule;
using security::RuleFilter;

struct AclResource {
  ResourceType type;
  PatternType pattern;
  std::string name;

  auto operator<=>(const AclResource&) const = default;
  RuleFilter filter() const { return {type, pattern, name}; }
  std::string text() const {
    return fmt::format("ResourcePattern(resourceType={}, name={}, patternType={})",
                       constant_name(name_of(type)), printable(name),
                       constant_name(name_of(pattern)));
  }
};
using AclsByResource = std::map<AclResource, std::set<Rule>>;

std::string acl_entry_text(const Rule& rule) {
  return fmt::format("(principal={}, host={}, operation={}, permissionType={})",
                     printable(rule.principal), printable(rule.host),
                     constant_name(name_of(rule.operation)),
                     constant_name(name_of(rule.permission)));
}

std::string acl_entry_lines(const auto& rules) {
  std::string lines;
  for (const Rule& rule : rules) lines += fmt::format("\t{}\n", acl_entry_text(rule));
  return lines;
}

Result<PatternType> acl_pattern_type(const KafkaArguments& given) {
  const std::string word = given.get("resource-pattern-type", "literal");
  if (const auto pattern = security::parse_pattern_type(word)) return *pattern;
  return fail(Errc::kInvalid,
              fmt::format("Cannot parse argument '{}' of option resource-pattern-type", word));
}

Result<std::set<AclResource>> acl_resources(const KafkaArguments& given) {
  const PatternType pattern = TRY(acl_pattern_type(given));
  std::set<AclResource> all;
  for (const auto& [option, type] : {std::pair{"topic", ResourceType::kTopic},
                                     {"group", ResourceType::kGroup},
                                     {"transactional-id", ResourceType::kTransactionalId},
                                     {"delegation-token", ResourceType::kDelegationToken},
                                     {"user-principal", ResourceType::kUser}})
    for (const std::string& name : given.all(option))
      all.insert({type, pattern,
                  type == ResourceType::kTransactionalId ? name : std::string(trimmed(name))});
  if (given.has("idempotent") || (given.has("cluster") && pattern == PatternType::kLiteral))
    all.insert(
        {ResourceType::kCluster, PatternType::kLiteral, std::string(security::kClusterName)});
  return all;
}

/// Empty if --producer and --consumer do not concern this type of resource.
Result<std::set<Operation>> acl_operations(const KafkaArguments& given, ResourceType type) {
  using enum Operation;
  std::set<Operation> all;
  const bool producer = given.has("producer");
  const bool consumer = given.has("consumer");
  if (producer && type == ResourceType::kTopic) all.insert({kWrite, kDescribe, kCreate});
  if (producer && type == ResourceType::kTransactionalId) all.insert({kWrite, kDescribe});
  if (given.has("idempotent") && type == ResourceType::kCluster) all.insert(kIdempotentWrite);
  if (consumer && type == ResourceType::kTopic) all.insert({kRead, kDescribe});
  if (consumer && type == ResourceType::kGroup) all.insert(kRead);
  if (producer || consumer) return all;
  const security::Operations possible = operations_of(type) | bit_of(kAll);
  for (const std::string& word : given.all("operation")) {
    const Operation operation = security::parse_operation(trimmed(word)).value_or(kAny);
    all.insert(operation);
    if ((possible & bit_of(operation)) != 0) continue;
    std::vector<std::string> names;
    for (int8_t number = 0; number < 32; ++number)
      if ((possible >> number & 1) != 0)
        names.push_back(constant_name(name_of(static_cast<Operation>(number))));
    return fail(Errc::kInvalid, fmt::format("ResourceType {} only supports operations [{}]",
                                            constant_name(name_of(type)), joined(names, ", ")));
  }
  return all.empty() ? std::set{kAll} : all;
}

/// The rules that --add or --remove names. A resource has none if no principal is given.
Result<AclsByResource> acls_of_options(const KafkaArguments& given) {
  AclsByResource all;
  for (const AclResource& resource : TRY(acl_resources(given)))
    for (const Operation operation : TRY(acl_operations(given, resource.type)))
      for (const std::string side : {"allow", "deny"}) {
        std::set<Rule>& rules = all[resource];
        std::vector<std::string> hosts = given.all(side + "-host");
        if (hosts.empty()) hosts.emplace_back(security::kWildcard);
        for (const std::string& principal : TRY(kafka_principals(given, side + "-principal")))
          for (const std::string& host : hosts)
            rules.insert({resource.type, resource.pattern, resource.name, principal,
                          std::string(trimmed(host)), operation,
                          side == "allow" ? Permission::kAllow : Permission::kDeny});
      }
  return all;
}

Result<bool> check_acls(KafkaArguments& given) {
  const auto wrong = [](std::string why) { return fail(Errc::kInvalid, std::move(why)); };
  if (given.count({"add", "remove", "list"}) != 1)
    return wrong("Command must include exactly one action: --list, --add, --remove. ");
  given.exclude("list", {"producer", "consumer", "allow-host", "allow-principal", "deny-host",
                         "deny-principal", "operation"});
  for (const std::string_view role : {"producer", "consumer"})
    given.exclude(role, {"operation", "deny-principal", "deny-host"});
  if (given.has("principal") && !given.has("list"))
    return wrong("The --principal option is only available if --list is set");
  if (given.has("producer") && !given.has("topic"))
    return wrong("With --producer you must specify a --topic");
  if (given.has("idempotent") && !given.has("producer"))
    return wrong("The --idempotent option is only available if --producer is set");
  if (given.has("consumer") &&
      (given.count({"topic", "group"}) < 2 ||
       (!given.has("producer") && given.count({"cluster", "transactional-id"}) > 0)))
    return wrong(
        "With --consumer you must specify a --topic and a --group and no --cluster or "
        "--transactional-id option should be specified.");
  const PatternType pattern = TRY(acl_pattern_type(given));
  if (given.has("list")) return false;
  const bool has_principal = given.count({"allow-principal", "deny-principal"}) > 0;
  if (given.has("add") && pattern != PatternType::kLiteral && pattern != PatternType::kPrefixed)
    return wrong(
        fmt::format("A '--resource-pattern-type' value of '{}' is not valid when adding acls.",
                    constant_name(name_of(pattern))));
  if (TRY(acls_of_options(given)).empty())
    return wrong(
        "You must provide at least one resource: --topic <topic> or --cluster or --group <group> "
        "or "
        "--delegation-token <Delegation Token ID>");
  if (given.has("add") && !has_principal)
    return wrong(
        "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.");
  // Kafka's tool drops these options, and so adds or removes more than they say.
  given.only_with("allow-host", {"allow-principal"});
  given.only_with("deny-host", {"deny-principal"});
  for (const std::string_view option : {"operation", "producer", "consumer"})
    given.only_with(option, {"allow-principal", "deny-principal"});
  return true;
}

Result<> add_acls(Task& task, const ToolRun& run) {
  client::AccessAdmin admin(run.cluster);
  for (const auto& [resource, rules] : TRY(acls_of_options(run.given))) {
    const std::vector<Rule> existing = TRY(admin.rules(task, resource.filter(), run.deadline()));
    std::vector<Rule> missing;
    for (const Rule& rule : rules) {
      if (std::ranges::binary_search(existing, rule))
        TRY(run.print(task, fmt::format("Acl (pattern={}, entry={}) already exists.\n",
                                        resource.text(), acl_entry_text(rule))));
      else
        missing.push_back(rule);
    }
    if (!missing.empty())
      TRY(run.print(task, fmt::format("Adding ACLs for resource `{}`: \n {}\n", resource.text(),
                                      acl_entry_lines(missing))));
    // The list may come from a broker that has missed a removal.
    TRY(admin.add_rules(task, std::vector<Rule>(rules.begin(), rules.end()), run.deadline()));
  }
  return {};
}

Result<> remove_acls(Task& task, const ToolRun& run) {
  PieceReader answers(run.session.host);
  for (const auto& [resource, rules] : TRY(acls_of_options(run.given))) {
    if (!run.given.has("force")) {
      if (!run.session.host.is_terminal(Stream::kInput))
        return fail(Errc::kInvalid, "There is no terminal to confirm the removal. Add --force.");
      TRY(run.print(
          task,
          rules.empty()
              ? fmt::format(
                    "Are you sure you want to delete all ACLs for resource filter `{}`? (y/n)\n",
                    resource.text())
              : fmt::format("Are you sure you want to remove ACLs: \n {} from resource filter "
                            "`{}`? (y/n)\n",
                            acl_entry_lines(rules), resource.text())));
      if (lower_case(TRY(answers.next(task, "\n")).value_or("")) != "y") continue;
    }
    std::vector<RuleFilter> filters;
    for (const Rule& r : rules)
      filters.push_back(
          {r.type, r.pattern, r.name, r.principal, r.host, r.operation, r.permission});
    if (rules.empty()) filters.push_back(resource.filter());
    TRY(client::AccessAdmin(run.cluster).remove_rules(task, filters, run.deadline()));
  }
  return {};
}

Result<> list_acls(Task& task, const ToolRun& run) {
  std::vector<RuleFilter> filters;
  for (const AclResource& resource : TRY(acl_resources(run.given)))
    filters.push_back(resource.filter());
  if (filters.empty()) filters.emplace_back();
  AclsByResource found;
  for (const RuleFilter& filter : filters)
    for (const Rule& rule :
         TRY(client::AccessAdmin(run.cluster).rules(task, filter, run.deadline())))
      found[{rule.type, rule.pattern, rule.name}].insert(rule);
  std::string text;
  const auto list = [&](const std::optional<std::string>& principal) {
    for (auto [resource, rules] : found) {
      std::erase_if(rules,
                    [&](const Rule& rule) { return principal && rule.principal != *principal; });
      if (!rules.empty())
        text += fmt::format("Current ACLs for resource `{}`:\n{}\n", resource.text(),
                            acl_entry_lines(rules));
    }
  };
  for (const std::string& principal : TRY(kafka_principals(run.given, "principal"))) {
    text += fmt::format("ACLs for principal `{}`\n", printable(principal));
    list(principal);
  }
  if (!run.given.has("principal")) list(std::nullopt);
  return run.print(task, text);
}

/// Names the resources that Kafka's tool passes over in silence.
Result<> warn_of_ignored_resources(Task& task, const ToolRun& run) {
  if (run.given.has("cluster") && TRY(acl_pattern_type(run.given)) != PatternType::kLiteral)
    TRY(run.warn(task, "--cluster is ignored, because --resource-pattern-type is not literal."));
  if (run.given.has("list")) return {};
  for (const AclResource& resource : TRY(acl_resources(run.given)))
    if (TRY(acl_operations(run.given, resource.type)).empty())
      TRY(run.warn(task,
                   fmt::format("{} is ignored, because the given role has no operation on it.",
                               resource.text())));
  return {};
}

Result<ExitCode> run_acls(Task& task, const ToolRun& run) {
  TRY(warn_of_ignored_resources(task, run));
  const auto action = run.given.has("add")      ? add_acls
                      : run.given.has("remove") ? remove_acls
                                                : list_acls;
  const Result<> done = action(task, run);
  if (done) return ExitCode::kOk;
  if (done.error().code == Errc::kCancelled) return std::unexpected(done.error());
  TRY(run.print(
      task, fmt::format("Error while executing ACL command: {}\n", said_by_broker(done.error()))));
  return ExitCode::kFailed;
}

}  // namespace

const KafkaTool& kafka_acls_tool() {
  static const KafkaTool tool{"kafka-acls",
                              "This tool lists, adds and removes access rules (ACLs).",
                              kAclsOptions, &check_acls, &run_acls};
  return tool;
}

}  // namespace taffrail::cli
