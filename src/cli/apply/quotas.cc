// The section "quotas".
#include "admin/quotas.h"

#include <fmt/core.h>

#include "cli/apply/configs.h"
#include "security/identity.h"

namespace taffrail::cli::declared {
namespace {

Result<admin::QuotaOwner> read_owner(const YamlNode& entry) {
  TRY(entry.check_keys({"user", "client-id", "ip"}, {"limits"}));
  admin::QuotaOwner owner;
  for (const YamlNode& part : entry.children) {
    if (part.key == "limits") continue;
    if (part.kind == YamlNode::kScalar)
      owner[part.key] = part.scalar;
    else if (part.children.size() == 1 && TRY(part["default"].flag()))
      owner[part.key] = std::nullopt;
    else
      return part.mistake(part.key + " must be a name, or {default: true}");
  }
  if (owner.empty()) return entry.mistake("a quota needs the key user, client-id or ip");
  return owner;
}

}  // namespace

Result<> plan_quotas(Task& task, Plan& plan, const YamlNode& section) {
  auto present =
      TRY(section.blame(admin::read_quotas(task, plan.cluster, plan.session.deadline())));
  std::set<admin::QuotaOwner> seen;
  for (const YamlNode& entry : TRY(section.items())) {
    const admin::QuotaOwner owner = TRY(read_owner(entry));
    const std::string name = admin::quota_owner_text(owner);
    if (!seen.insert(owner).second)
      return entry.mistake(fmt::format("the quota of {} is declared twice", name));
    admin::QuotaLimits wanted;
    for (const YamlNode& limit : TRY(entry["limits"].members())) {
      std::optional<std::string>& value = wanted[limit.key];
      if (limit.kind != YamlNode::kNull)
        value = TRY(limit.blame(admin::quota_number(limit.key, TRY(limit.number_text()))));
    }
    const admin::QuotaLimits& before = present[owner];
    const admin::QuotaLimits changes = differences(wanted, before);
    if (changes.empty()) continue;
    // Kafka's tools store such names too, so an export may have one.
    if (const std::string& user = entry["user"].scalar;
        user.starts_with(security::kUserPrefix) || user.starts_with(security::kGroupPrefix))
      TRY(plan.session.out.note(
          task, printable(fmt::format("warning: {}: this limits only a user whose name is \"{}\"; "
                                      "quotas take bare names, and no groups",
                                      entry.place, user))));
    const auto alter = [&plan, owner](Task& t, const admin::QuotaLimits& part, bool validate_only) {
      return admin::change_quota(t, plan.cluster, owner, part, plan.session.deadline(),
                                 validate_only);
    };
    for (const auto& change : changes)
      TRY(entry["limits"][change.first].blame(alter(task, {change}, true)));
    plan.steps.push_back({&entry, before.empty() ? "create" : "change", "quota", name,
                          changes_text(changes, before),
                          [=](Task& t) { return alter(t, changes, false); }});
  }
  return {};
}

Result<json::Value> export_quotas(Task& task, Target& from) {
  json::Array quotas;
  for (const auto& [owner, limits] :
       TRY(admin::read_quotas(task, from.cluster, from.session.deadline()))) {
    json::Object entry;
    for (const auto& [type, name] : owner)
      entry.emplace_back(type, name ? json::Value(*name) : json::Object{{"default", true}});
    json::Object values;
    for (const auto& [key, value] : limits) values.emplace_back(key, json::Number{*value});
    entry.emplace_back("limits", std::move(values));
    quotas.emplace_back(std::move(entry));
  }
  return quotas;
}

}  // namespace taffrail::cli::declared
