// The section "topics".
#include <fmt/core.h>

#include "admin/inquiry.h"
#include "admin/placement.h"
#include "base/text/strings.h"
#include "cli/apply/configs.h"
#include "cli/apply/keeping.h"
#include "client/admin/balance_admin.h"
#include "controller/balance/required_moves.h"

namespace taffrail::cli::declared {
namespace {

/// A user who may not list the moves can still declare topics.
Result<client::ReplicaMoves> running_moves(Task& task, Target& at) {
  auto moves = client::BalanceAdmin(at.cluster).moves(task, at.session.deadline());
  if (!moves && moves.error().code == Errc::kRefused) return client::ReplicaMoves();
  return moves;
}

/// Metadata lists both the old and the new replicas of a moving partition.
int64_t replicas_of(const client::TopicView& topic, const client::ReplicaMoves& moves) {
  int64_t most = 0;
  for (const client::PartitionView& p : topic.partitions) {
    const auto move = moves.find({topic.name, p.index});
    most = std::max<int64_t>(most, std::ssize(move == moves.end() ? p.replicas : move->second.to));
  }
  return most;
}

Result<> plan_new_topic(Task& task, Plan& plan, const YamlNode& entry,
                        const ConfigChanges& configs) {
  const int32_t partitions = TRY(entry["partitions"].count());
  const auto replicas = static_cast<int16_t>(TRY(entry["replicas"].count(INT16_MAX)));
  const auto create = [=, &plan, &entry](Task& t, const ConfigChanges& part, bool validate_only) {
    client::NewTopic topic{entry.key, partitions, replicas, {}, validate_only};
    for (const auto& [name, value] : part) topic.configs[name] = *value;
    return client::Admin(plan.cluster).create_topic(t, topic, plan.session.deadline());
  };
  client::CreatedTopic shape;
  TRY(validate(plan, entry, configs, [&](const ConfigChanges& part) -> Result<> {
    shape = TRY(create(task, part, true));
    return {};
  }));
  TRY(note_idle_configs(task, plan.session, configs));
  TRY(note_two_replicas(task, plan.session, entry.key, shape));
  std::string details =
      fmt::format("partitions={}, replicas={}", shape.partitions, shape.replication_factor);
  if (!configs.empty()) append_item(details, changes_text(configs));
  plan.new_topics.insert(entry.key);
  plan.steps.push_back(
      {&entry, "create", "topic", entry.key, details, [=, &plan, &entry](Task& t) -> Result<> {
         TRY(create(t, configs, false));
         return admin::await_topic(t, plan.cluster, entry.key, plan.session.deadline());
       }});
  return {};
}

Result<> plan_partitions(Task& task, Plan& plan, const YamlNode& entry, int64_t present) {
  const YamlNode& node = entry["partitions"];
  const int32_t wanted = TRY(node.count());
  if (!node || wanted == present) return {};
  if (wanted < present)
    return node.mistake(
        fmt::format("topic {} has {} partitions, and cannot lose any", entry.key, present));
  const auto grow = [&plan, &entry, wanted](Task& t, bool validate_only = false) {
    return client::Admin(plan.cluster)
        .grow_topic(t, entry.key, wanted, plan.session.deadline(), {}, validate_only);
  };
  TRY(node.blame(grow(task, true)));
  plan.steps.push_back(
      {&node, "change", "topic", entry.key,
       fmt::format("partitions={} (was {}), so keys map to other partitions", wanted, present),
       grow});
  return {};
}

Result<> plan_replicas(Task& task, Plan& plan, const YamlNode& entry,
                       const client::TopicView& topic) {
  const YamlNode& node = entry["replicas"];
  const int32_t wanted = TRY(node.count(INT16_MAX));
  if (!node || wanted == replicas_of(topic, {})) return {};
  const int64_t present = replicas_of(topic, TRY(running_moves(task, plan)));
  if (wanted == present) return {};
  if (wanted < present)
    return node.mistake(fmt::format(
        "topic {0} has {1} replicas, and apply deletes none. If that is intended, first run "
        "`taffrail topic alter {0} --replicas {2}`",
        entry.key, present, wanted));
  const auto alter = [&plan, &entry, wanted](Task& t, bool validate_only) {
    return client::ConfigAdmin(plan.cluster)
        .alter(t, {.name = entry.key}, {{std::string(kReplicasConfig), std::to_string(wanted)}},
               plan.session.deadline(), validate_only);
  };
  TRY(node.blame(alter(task, true)));
  const auto run = [=, &plan, &entry](Task& t) -> Result<> {
    TRY(alter(t, false));
    // The next run sees the change only once a move has begun.
    TRY(admin::wait_for_partitions(
        t, plan.cluster, plan.session.deadline(), [&](const admin::Placed& p) {
          return p.at.topic == entry.key && std::ssize(p.replicas) < wanted;
        }));
    return {};
  };
  plan.steps.push_back({&node, "change", "topic", entry.key,
                        fmt::format("replicas={} (was {})", wanted, present), run});
  return {};
}

Result<> plan_topic(Task& task, Plan& plan, const YamlNode& entry) {
  TRY(entry.check_keys({"partitions", "replicas", "configs"}));
  if (is_system_topic(entry.key)) return entry.mistake("the cluster manages this topic itself");
  ConfigChanges configs = TRY(read_configs(entry["configs"]));
  for (const YamlNode& config : entry["configs"].children)
    TRY(config.blame(check_topic_config_name(config.key)));
  // The brokers accept these without storing them, so they would differ in every run.
  std::erase_if(configs, [](const auto& config) { return is_retired_topic_config(config.first); });
  const auto found = plan.cluster.topic(task, entry.key, plan.session.deadline());
  if (!found && found.error().code == Errc::kNotFound)
    return plan_new_topic(task, plan, entry, differences(configs, {}));
  const client::TopicView topic = TRY(entry.blame(found));
  TRY(plan_partitions(task, plan, entry, std::ssize(topic.partitions)));
  TRY(plan_replicas(task, plan, entry, topic));
  const ConfigChanges changes =
      TRY(plan_configs(task, plan, entry, "topic", {.name = entry.key}, configs));
  return check_topic_keeps_data(task, plan, entry.key, entry["configs"], changes);
}

}  // namespace

Result<> plan_topics(Task& task, Plan& plan, const YamlNode& section) {
  // The brokers validate one topic at a time, so they miss a collision between two new names.
  std::set<std::string> names;
  for (const YamlNode& entry : TRY(section.members())) {
    if (!names.insert(joined(split_at(entry.key, "."), "_")).second)
      return entry.mistake("this name differs from that of another topic only in '.' and '_'");
    TRY(plan_topic(task, plan, entry));
  }
  return {};
}

Result<json::Value> export_topics(Task& task, Target& from) {
  const auto all = TRY(from.cluster.list_topics(task, from.session.deadline()));
  const client::ReplicaMoves moves = TRY(running_moves(task, from));
  json::Object topics;
  for (const client::TopicView& topic : all) {
    if (is_system_topic(topic.name)) continue;
    const ConfigChanges configs = TRY(own_configs(task, from, {.name = topic.name}));
    topics.emplace_back(topic.name, with_configs({{"partitions", topic.partitions.size()},
                                                  {"replicas", replicas_of(topic, moves)}},
                                                 configs));
  }
  return topics;
}

}  // namespace taffrail::cli::declared
