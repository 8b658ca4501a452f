#include "admin/access/grants.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "base/printable.h"
#include "base/text/shell.h"
#include "base/text/strings.h"
#include "controller/commands.h"
#include "security/address_range.h"
#include "security/identity.h"
#include "security/patterns.h"

namespace taffrail::admin {

using security::Operation;
using security::PatternType;
using security::ResourceType;
using security::Rule;

namespace {

/// "describe-configs".
std::string operation_word(Operation operation) {
  std::string word = security::constant_name(name_of(operation));
  for (char& c : word) c = c == '_' ? '-' : lower_case(c);
  return word;
}

std::string_view flag_of_resource(ResourceType type) {
  switch (type) {
    case ResourceType::kGroup:
      return "--group";
    case ResourceType::kTransactionalId:
      return "--txn";
    case ResourceType::kDelegationToken:
      return "--token";
    case ResourceType::kUser:
      return "--user";
    default:
      return "--topic";
  }
}

bool reads_as_prefix(std::string_view name) { return name.size() > 1 && name.ends_with('*'); }

class GrantedRules {
 public:
  static constexpr size_t kOfStreamsApp = 7;

  explicit GrantedRules(const Grant& grant) : grant_(grant) {}

  void add(Operation operation, ResourceType type, const std::string& typed) {
    if (!grant_.literal && reads_as_prefix(typed))
      add(operation, type, PatternType::kPrefixed, typed.substr(0, typed.size() - 1));
    else
      add(operation, type, PatternType::kLiteral, typed);
  }

  // Kafka Streams uses its application.id as its group, and begins the names of its internal topics
  // and transactional ids with it. It deletes the records of a repartition topic once it has read
  // them, and can compare the configs of its topics with those that it needs.
  void add_streams_app(const std::string& id) {
    using enum Operation;
    add(kRead, ResourceType::kGroup, PatternType::kLiteral, id);
    add(kWrite, ResourceType::kTransactionalId, PatternType::kPrefixed, id + "-");
    for (const Operation operation : {kCreate, kRead, kWrite, kDelete, kDescribeConfigs})
      add(operation, ResourceType::kTopic, PatternType::kPrefixed, id + "-");
  }

  std::vector<Rule> sorted() const { return {rules_.begin(), rules_.end()}; }

 private:
  void add(Operation operation, ResourceType type, PatternType pattern, const std::string& name) {
    for (const std::string& host :
         grant_.hosts.empty() ? std::vector<std::string>{"*"} : grant_.hosts)
      rules_.insert({type, pattern, name, principal_of(grant_.user), host, operation,
                     grant_.deny ? security::Permission::kDeny : security::Permission::kAllow});
  }

  const Grant& grant_;
  std::set<Rule> rules_;
};

}  // namespace

std::vector<NamedResources::One> NamedResources::all() const {
  std::vector<One> out;
  const auto add = [&](ResourceType type, const std::vector<std::string>& names) {
    for (const std::string& name : names) out.push_back({type, name});
  };
  add(ResourceType::kTopic, topics);
  add(ResourceType::kGroup, groups);
  add(ResourceType::kTransactionalId, transactional_ids);
  add(ResourceType::kDelegationToken, tokens);
  for (const std::string& user : users)
    out.push_back(
        {ResourceType::kUser, user == security::kWildcard ? user : principal_of_user(user)});
  if (cluster) out.push_back({ResourceType::kCluster, std::string(security::kClusterName)});
  return out;
}

std::string principal_of_user(std::string_view user) {
  return fmt::format("{}{}", user.starts_with(security::kUserPrefix) ? "" : security::kUserPrefix,
                     user);
}

std::string principal_of(std::string_view typed) {
  return typed.starts_with(security::kGroupPrefix) ? std::string(typed) : principal_of_user(typed);
}

Result<Operation> operation_on(ResourceType type, const std::string& word) {
  const security::Operations possible = operations_of(type) | bit_of(Operation::kAll);
  const std::optional<Operation> operation = security::parse_operation(word);
  if (operation && (possible & bit_of(*operation)) != 0) return *operation;
  std::vector<std::string> words;
  for (int8_t number = 0; number < 32; ++number)
    if ((possible >> number & 1) != 0)
      words.push_back(operation_word(static_cast<Operation>(number)));
  return fail(Errc::kInvalid, fmt::format("\"{}\" is not an operation on a {}; those are {}",
                                          printable(word), name_of(type), fmt::join(words, ", ")));
}

Result<> RuleTally::add(const Grant& grant) {
  uint64_t for_each_host = 0;
  uint64_t names_bytes = 0;
  const auto count = [&](const std::string& name, size_t operations) {
    for_each_host += operations;
    names_bytes += operations * name.size();
  };
  for (const std::string& topic : grant.consumer_of) count(topic, 1);
  for (const std::string& topic : grant.producer_of) count(topic, 1);
  for (const std::string& id : grant.streams_apps) count(id, GrantedRules::kOfStreamsApp);
  for (const auto& [type, name] : grant.resources.all())
    count(name, std::max<size_t>(grant.operations.size(), 1));
  // Each factor is bounded before it is multiplied again, so that no product overflows.
  const uint64_t hosts = std::max<size_t>(grant.hosts.size(), 1);
  rules += std::min<uint64_t>(for_each_host, kRulesMax + 1) * hosts;
  if (rules > kRulesMax)
    return fail(Errc::kInvalid,
                fmt::format("this makes more than the {} rules that a cluster holds; name prefixes "
                            "instead of topics, or ranges instead of hosts",
                            kRulesMax));
  text_bytes += (names_bytes + for_each_host * grant.user.size()) * hosts;
  for (const std::string& host : grant.hosts) text_bytes += for_each_host * host.size();
  if (text_bytes <= kRulesTextMax) return {};
  return fail(Errc::kInvalid,
              fmt::format("the names in these rules exceed the {} bytes that a cluster holds",
                          kRulesTextMax));
}

Result<std::vector<Rule>> rules_of_grant(const Grant& grant) {
  TRY(RuleTally().add(grant));
  GrantedRules rules(grant);
  for (const std::string& topic : grant.consumer_of)
    rules.add(Operation::kRead, ResourceType::kTopic, topic);
  for (const std::string& topic : grant.producer_of)
    rules.add(Operation::kWrite, ResourceType::kTopic, topic);
  for (const std::string& id : grant.streams_apps) {
    if (bad_topic_name(id))
      return fail(Errc::kInvalid,
                  "--streams-app takes an application.id, which consists of letters, digits, '.', "
                  "'_' and '-'");
    rules.add_streams_app(id);
  }
  if (!grant.operations.empty() && !rules.sorted().empty())
    return fail(
        Errc::kInvalid,
        "--operation cannot be combined with --consumer-of, --producer-of or --streams-app");
  for (const auto& [type, name] : grant.resources.all()) {
    for (const std::string& word : grant.operations)
      rules.add(TRY(operation_on(type, word)), type, name);
    if (!grant.operations.empty()) continue;
    if (type != ResourceType::kGroup && type != ResourceType::kTransactionalId)
      return fail(Errc::kInvalid,
                  "--topic, --cluster, --token and --user need --operation; for a topic, "
                  "--consumer-of and --producer-of choose the operation");
    rules.add(type == ResourceType::kGroup ? Operation::kRead : Operation::kWrite, type, name);
  }
  const std::vector<Rule> all = rules.sorted();
  if (all.empty())
    return fail(
        Errc::kInvalid,
        "name a right with --consumer-of, --producer-of, --group, --txn or --streams-app, or with "
        "--operation and a resource");
  for (const Rule& rule : all)
    if (const auto why = why_invalid(rule)) return fail(Errc::kInvalid, *why);
  return all;
}

Result<> check_that_rule_can_apply(const Rule& rule) {
  if (rule.host != security::kWildcard && !security::AddressRange::parse(rule.host))
    return fail(Errc::kInvalid,
                fmt::format("--host takes an IP address or a range such as 10.0.0.0/8, not \"{}\"; "
                            "host names are not resolved",
                            printable(rule.host)));
  const bool is_prefix = rule.pattern == PatternType::kPrefixed;
  // The prefix "." is valid, although it is no name.
  const bool fits_a_topic =
      !bad_topic_name(rule.name) ||
      (is_prefix ? !bad_topic_name(rule.name + "x") : rule.name == security::kWildcard);
  if (rule.type == ResourceType::kTopic && !fits_a_topic)
    return fail(Errc::kInvalid,
                fmt::format("no topic can be named \"{}\"; repeat the flag for several topics, "
                            "or end a prefix with *",
                            printable(rule.name)));
  if (rule.principal == security::kUserPrefix || rule.principal == security::kGroupPrefix)
    return fail(Errc::kInvalid, "a name must follow " + rule.principal);
  if (const auto why = why_no_wildcard(rule)) return fail(Errc::kInvalid, *why);
  return {};
}

std::string acl_command(std::string_view verb, const Rule& rule) {
  std::string_view user = rule.principal;
  if (user.starts_with(security::kUserPrefix)) user.remove_prefix(security::kUserPrefix.size());
  // Such a name would be read as a flag, or as another principal.
  if (user.starts_with('-') || principal_of(user) != rule.principal) user = rule.principal;
  std::string command = fmt::format("taffrail acl {} {} --operation {}", verb, shell_word(user),
                                    operation_word(rule.operation));
  const auto add = [&](std::string_view flag, const std::string& value) {
    command += fmt::format(" {}{}{}", flag, value.starts_with('-') ? '=' : ' ', shell_word(value));
  };
  const bool is_prefix = rule.pattern == PatternType::kPrefixed;
  if (rule.type == ResourceType::kCluster)
    command += " --cluster";
  else
    add(flag_of_resource(rule.type), is_prefix ? rule.name + "*" : rule.name);
  if (!is_prefix && reads_as_prefix(rule.name)) command += " --literal";
  if (rule.host != security::kWildcard) add("--host", rule.host);
  if (rule.permission == security::Permission::kDeny) command += " --deny";
  return command;
}

}  // namespace taffrail::admin
