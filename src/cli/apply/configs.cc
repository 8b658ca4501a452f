#include "cli/apply/configs.h"

#include <fmt/core.h>

#include "base/text/strings.h"
#include "cli/apply/keeping.h"
#include "client/admin/group_admin.h"
#include "controller/configs/group_configs.h"
#include "controller/configs/strictness.h"
#include "controller/image/rewinds.h"

namespace taffrail::cli::declared {
namespace {

using protocol::ConfigResourceType;

/// The cluster sets these after a restore or a loss, and only a person may end that state.
constexpr std::string_view kRecoveryConfigs[] = {kRetentionPausedConfig, kUnconfirmedLossConfig};

bool limits_topics(const ConfigChanges::value_type& config) {
  return is_topic_limits_config(config.first);
}

}  // namespace

Result<ConfigChanges> read_configs(const YamlNode& configs) {
  ConfigChanges all;
  for (const YamlNode& config : TRY(configs.members())) {
    if (config.key.contains('=')) return config.mistake("write a config as \"NAME: VALUE\"");
    if (config.kind == YamlNode::kNull) {
      all[config.key] = std::nullopt;
      continue;
    }
    const std::string value = config.kind == YamlNode::kList ? joined(TRY(config.texts()), ",")
                                                             : TRY(config.number_text());
    all.merge(TRY(config.blame(read_config_changes(std::vector{config.key + "=" + value}))));
  }
  return all;
}

Result<ConfigChanges> own_configs(Task& task, Target& at, const client::ConfigResource& of) {
  using enum protocol::ConfigSource;
  const auto own = of.type == ConfigResourceType::kTopic   ? kTopicConfig
                   : of.type == ConfigResourceType::kGroup ? kGroupConfig
                                                           : kDynamicDefaultBrokerConfig;
  ConfigChanges set;
  for (const auto& config :
       TRY(client::ConfigAdmin(at.cluster).describe(task, of, at.session.deadline())))
    if (config.config_source == own && config.value) set[config.name] = config.value;
  return set;
}

ConfigChanges differences(ConfigChanges wanted, const ConfigChanges& present) {
  std::erase_if(wanted, [&](const auto& config) {
    const auto found = present.find(config.first);
    return found == present.end() ? !config.second : found->second == config.second;
  });
  return wanted;
}

std::string changes_text(const ConfigChanges& changes, const ConfigChanges& present) {
  return joined(changes, ", ", [&](const auto& change) {
    const auto old = present.find(change.first);
    return fmt::format("{}={}{}", change.first, change.second.value_or("(default)"),
                       old == present.end() ? "" : " (was " + old->second.value_or("") + ")");
  });
}

json::Object with_configs(json::Object entry, const ConfigChanges& configs) {
  json::Object values;
  for (const auto& [name, value] : configs)
    values.emplace_back(name, value ? json::Value(*value) : json::Value());
  if (!values.empty()) entry.emplace_back("configs", std::move(values));
  return entry;
}

Result<> validate(const Plan& plan, const YamlNode& entry, const ConfigChanges& changes,
                  const std::function<Result<>(const ConfigChanges&)>& ask) {
  const Result<> verdict = ask(changes);
  if (verdict) return {};
  const Error& error = verdict.error();
  if (plan.moves_group_bounds &&
      (error.cause == Cause::kConfigOutOfBounds || error.cause == Cause::kBadDeadLetterTopic))
    return {};
  const auto fails_alike = [&](const ConfigChanges& part) {
    const Result<> again = ask(part);
    return !again && again.error() == error;
  };
  if (error.code == Errc::kInvalid && !fails_alike({}))
    for (const auto& change : changes)
      if (const YamlNode& config = entry["configs"][change.first]; config && fails_alike({change}))
        return config.blame(verdict);
  return entry.blame(verdict);
}

Result<ConfigChanges> plan_configs(Task& task, Plan& plan, const YamlNode& entry, std::string kind,
                                   const client::ConfigResource& of, const ConfigChanges& wanted) {
  if (wanted.empty()) return wanted;
  const ConfigChanges present = TRY(entry.blame(own_configs(task, plan, of)));
  const ConfigChanges changes = differences(wanted, present);
  if (changes.empty()) return changes;
  const auto alter = [&plan, of](Task& t, const ConfigChanges& part, bool validate_only) {
    return client::ConfigAdmin(plan.cluster)
        .alter(t, of, part, plan.session.deadline(), validate_only);
  };
  TRY(validate(plan, entry, changes, [&](const auto& part) { return alter(task, part, true); }));
  TRY(note_idle_configs(task, plan.session, changes));
  plan.steps.push_back({&entry, "change", std::move(kind), of.name, changes_text(changes, present),
                        [=](Task& t) { return alter(t, changes, false); }});
  return changes;
}

Result<> plan_cluster(Task& task, Plan& plan, const YamlNode& section) {
  TRY(section.check_keys({"configs"}));
  const YamlNode& configs = section["configs"];
  for (const std::string_view name : kRecoveryConfigs)
    if (configs[name])
      return configs[name].mistake(fmt::format(
          "{} protects data after a recovery; change it with `taffrail cluster config`", name));
  ConfigChanges wanted = TRY(read_configs(configs));
  if ((plan.file["topics"] || plan.file["queues"]) && std::ranges::any_of(wanted, limits_topics)) {
    const auto present =
        TRY(section.blame(own_configs(task, plan, {ConfigResourceType::kBroker, ""})));
    if (std::ranges::any_of(differences(wanted, present), limits_topics))
      TRY(plan.session.out.note(
          task,
          "note: the file's topics are checked against the present limits, not against its new "
          "ones; to use a higher limit, apply that first"));
  }
  std::erase_if(wanted, limits_topics);
  const ConfigChanges changes =
      TRY(plan_configs(task, plan, section, "cluster", {ConfigResourceType::kBroker, ""}, wanted));
  for (const auto& [name, value] : changes) plan.moves_group_bounds |= bounds_group_configs(name);
  return check_cluster_keeps_data(task, plan, configs, changes);
}

Result<> plan_topic_limits(Task& task, Plan& plan, const YamlNode& section) {
  ConfigChanges wanted = TRY(read_configs(section["configs"]));
  std::erase_if(wanted, std::not_fn(limits_topics));
  TRY(plan_configs(task, plan, section, "cluster", {ConfigResourceType::kBroker, ""}, wanted));
  return {};
}

Result<json::Value> export_cluster(Task& task, Target& from) {
  ConfigChanges configs = TRY(own_configs(task, from, {ConfigResourceType::kBroker, ""}));
  for (const std::string_view name : kRecoveryConfigs) configs.erase(std::string(name));
  // An upgrade turns this off for the clients of that cluster, and a copy should not inherit that.
  configs.erase(std::string(kStrictConfig));
  return with_configs({}, configs);
}

Result<> plan_groups(Task& task, Plan& plan, const YamlNode& section) {
  for (const YamlNode& group : TRY(section.members())) {
    TRY(group.check_keys({"configs"}));
    if (plan.file["queues"][group.key])
      return group.mistake("this group is also declared as a queue; set its configs there");
    const ConfigChanges wanted = TRY(read_configs(group["configs"]));
    const ConfigChanges changes = TRY(
        plan_configs(task, plan, group, "group", {ConfigResourceType::kGroup, group.key}, wanted));
    TRY(check_queue_keeps_data(task, plan, group.key, group["configs"], changes));
  }
  return {};
}

Result<json::Value> export_groups(Task& task, Target& from) {
  const Instant deadline = from.session.deadline();
  auto names =
      TRY(client::ConfigAdmin(from.cluster).names(task, ConfigResourceType::kGroup, deadline));
  for (const auto& group : TRY(client::GroupAdmin(from.cluster).list(task, deadline)))
    if (group.type == "share") std::erase(names, group.group);
  json::Object groups;
  for (const std::string& name : names) {
    const ConfigChanges configs = TRY(own_configs(task, from, {ConfigResourceType::kGroup, name}));
    if (!configs.empty()) groups.emplace_back(name, with_configs({}, configs));
  }
  return groups;
}

}  // namespace taffrail::cli::declared
