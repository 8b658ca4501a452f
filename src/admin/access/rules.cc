#include "admin/access/rules.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <ranges>

#include "base/nearest_name.h"
#include "base/printable.h"
#include "client/admin/access_admin.h"
#include "client/admin/cluster_admin.h"
#include "security/identity.h"

namespace taffrail::admin {
namespace {

constexpr size_t kRulesIndexedAtOnce = 1000;

Result<> read_access_settings(Task& task, client::Cluster& cluster,
                              const std::vector<RegisteredBroker>& brokers, Instant deadline,
                              security::SecurityConfig& into) {
  const auto alive = std::ranges::find(brokers, false, &RegisteredBroker::fenced);
  if (alive == brokers.end()) return fail(Errc::kUnavailable, "no broker is alive");
  std::map<std::string, std::string> values;
  for (const client::ConfigEntry& entry :
       TRY(client::ClusterAdmin(cluster).configs(task, alive->view.id, deadline)))
    if (entry.value) values[entry.name] = *entry.value;
  if (!values.contains("security.acls"))
    return fail(Errc::kUnsupported, "the broker does not report them");
  if (values["security.acls"] == "warn") into.acls = security::AclMode::kWarn;
  for (const auto principal : std::views::split(values["super.users"], ';'))
    into.super_users.emplace_back(principal.begin(), principal.end());
  into.allow_without_rules = values["allow.everyone.if.no.acl.found"] == "true";
  into.oauth.groups_claim = values["oauth.groups.claim"];
  return {};
}

}  // namespace

AccessState access_state(Task& task, client::Cluster& cluster,
                         const std::vector<RegisteredBroker>& brokers,
                         const std::vector<security::Rule>& rules) {
  AccessState state;
  for (const security::Rule& rule : rules)
    if (state.rules.add(rule) && state.rules.size() % kRulesIndexedAtOnce == 0) give_way(task);
  state.config.acls = security::AclMode::kEnforce;
  const Result<> read =
      read_access_settings(task, cluster, brokers, cluster.runtime().now() + 2_s, state.config);
  if (!read)
    state.settings_unknown = read.error().code == Errc::kRefused
                                 ? "reading them needs DescribeConfigs on the cluster"
                                 : read.error().message;
  return state;
}

std::optional<std::string> note_on_unknown_user(Task& task, client::Cluster& cluster,
                                                const std::string& principal) {
  if (principal == security::kEveryUser || principal == security::kAnonymous) return std::nullopt;
  if (principal.starts_with(security::kGroupPrefix)) return std::nullopt;
  const std::string name = principal.substr(principal.find(':') + 1);
  const auto users = client::AccessAdmin(cluster).users(task, {}, cluster.runtime().now() + 2_s);
  if (!users || users->empty() || users->contains(name)) return std::nullopt;
  std::vector<std::string> names;
  // The comparison takes time in proportion to the product of the lengths.
  for (const auto& [known, hashes] : *users)
    if (known.size() <= 64 && name.size() <= 64) names.push_back(known);
  std::string meant;
  cluster.runtime().compute(task, [&] { meant = nearest_name(name, names); });
  return fmt::format("note: {} is not a stored user; {}", printable(name),
                     meant.empty() ? "it may log in another way, or be added later"
                                   : fmt::format("did you mean {}?", printable(meant)));
}

AwaitedChange rules_are_added(client::Cluster& cluster, std::vector<security::Rule> rules) {
  const bool restricts =
      std::ranges::count(rules, security::Permission::kDeny, &security::Rule::permission) > 0;
  return {[&cluster, rules = std::move(rules)](Task& task, const client::BrokerView& broker,
                                               Instant deadline) -> Result<bool> {
            const auto held = TRY(client::AccessAdmin(cluster).rules(
                task, {.principal = rules.front().principal}, deadline, broker.id));
            return std::ranges::includes(held, rules);
          },
          "still has the old rules", restricts};
}

AwaitedChange rules_are_removed(client::Cluster& cluster,
                                std::vector<security::RuleFilter> filters) {
  const bool restricts = std::ranges::count(filters, security::Permission::kAllow,
                                            &security::RuleFilter::permission) > 0;
  return {[&cluster, filters = std::move(filters)](Task& task, const client::BrokerView& broker,
                                                   Instant deadline) -> Result<bool> {
            const auto held = TRY(client::AccessAdmin(cluster).rules(
                task, {.principal = filters.front().principal}, deadline, broker.id));
            for (const security::RuleFilter& filter : filters) {
              for (const security::Rule& rule : held)
                if (filter.matches(rule)) return false;
              if (held.size() > kRulesIndexedAtOnce) give_way(task);
            }
            return true;
          },
          "still has the old rules", restricts};
}

}  // namespace taffrail::admin
