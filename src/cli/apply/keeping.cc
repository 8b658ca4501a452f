#include "cli/apply/keeping.h"

#include <fmt/core.h>

#include "admin/access/grants.h"
#include "admin/queues.h"
#include "admin/trash.h"
#include "base/internal_topics.h"
#include "base/text/strings.h"
#include "client/admin/access_admin.h"
#include "client/admin/cluster_admin.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/setting_keys.h"
#include "security/identity.h"

namespace taffrail::cli::declared {
namespace {

using NewValue = std::optional<std::string>;

struct ActingConfigs {
  ConfigMap values;
  std::set<std::string, std::less<>> own;
};

Result<ActingConfigs> configs_of_topic(Task& task, Target& at, const std::string& topic) {
  ActingConfigs configs;
  for (const auto& config :
       TRY(client::Admin(at.cluster).describe_topic(task, topic, at.session.deadline()))) {
    if (config.value) configs.values[config.name] = *config.value;
    if (config.is_set()) configs.own.insert(config.name);
  }
  return configs;
}

bool keeps_less(const ConfigMap& now, const TopicConfigKey& key, const NewValue& value) {
  const TopicConfig acting = TopicConfig::from(now);
  if (key.name == "taffrail.share.retain")
    return acting.keeps_unfinished &&
           !is_config_true({{std::string(key.name), value.value_or("")}}, key.name);
  const std::string_view setting = key.broker_synonym;
  if (!decides_deletion(setting)) return false;
  if (setting.starts_with("log.retention.") && !acting.deleted) return false;
  if (setting.starts_with("log.cleaner.") && !acting.compacted) return false;
  const auto old = now.find(key.name);
  return !value || old == now.end() || keeping_both(setting, *value, old->second) != *value;
}

std::unexpected<Error> refuse_loss(const YamlNode& config, const NewValue& value,
                                   std::string_view what, std::string_view command) {
  return config.mistake(fmt::format(
      "this change of {} could delete {}, which apply never does. If that is intended, first run "
      "`taffrail {} {}`",
      config.key, what, command,
      value ? "-C " + config.key + "=" + admin::shell_word(*value) : "--default " + config.key));
}

/// The configs of brokers that act on all topics at once, or on the trash.
Result<> check_brokers_keep_data(Task& task, Target& at, const YamlNode& config,
                                 const NewValue& value) {
  // These are the inputs of trash_retention_ms(), since a deleted topic goes on inheriting.
  constexpr std::string_view kOfTrash[] = {
      "log.cleaner.max.compaction.lag.ms", "log.cleanup.policy", "log.retention.ms",
      "log.segment.delete.delay.ms", "taffrail.trash.retention.ms"};
  const bool is_cleaner = config.key == "log.cleaner.threads";
  const bool is_delay = config.key == "log.segment.delete.delay.ms";
  if (!is_cleaner && std::ranges::count(kOfTrash, config.key) == 0) return {};
  const Instant deadline = at.session.deadline();
  const auto all =
      TRY(client::ClusterAdmin(at.cluster).configs(task, at.cluster.controller(), deadline));
  const auto old = std::ranges::find(all, config.key, &client::ConfigEntry::name);
  // The delay limits the trash only where it is set.
  const bool acts = old != all.end() && old->value &&
                    !(is_delay && old->source == protocol::ConfigSource::kDefaultConfig);
  const std::string before = acts ? *old->value : "-1";
  if (is_cleaner) {
    if (config_number(before) != 0 || value == "0") return {};
    return refuse_loss(config, value, "records of compacted topics", "cluster config");
  }
  if (value && keeping_both(config.key, *value, before) == *value) return {};
  const auto trash = admin::ask_every_trash(task, at.cluster, {}, deadline);
  if (trash && trash->logs.empty() && trash->failed.empty()) return {};
  return refuse_loss(config, value, "logs in the trash", "cluster config");
}

}  // namespace

bool is_system_topic(const std::string& name) {
  return is_internal_topic(name) || name == security::kSchemasTopic;
}

Result<> check_topic_keeps_data(Task& task, Target& at, const std::string& topic,
                                const YamlNode& configs, const ConfigChanges& changes) {
  if (changes.empty()) return {};
  const ActingConfigs now = TRY(configs_of_topic(task, at, topic));
  for (const auto& [name, value] : changes)
    if (keeps_less(now.values, *find_topic_config_key(name), value))
      return refuse_loss(configs[name], value, "records", "topic alter " + topic);
  return {};
}

Result<> check_queue_keeps_data(Task& task, Target& at, const std::string& group,
                                const YamlNode& configs, const ConfigChanges& changes) {
  for (const auto& [name, value] : changes) {
    const std::string text(without_blanks(value.value_or("")));
    const bool filters = name == kShareFilterConfig && !text.empty();
    const bool ends_letters = (name == kDeadLetterTopicConfig && text.empty()) ||
                              (name == kDeadLetterCopyConfig && !equal_ignoring_case(text, "true"));
    if (!filters && !ends_letters) continue;
    const auto queue = admin::read_queue(task, at.cluster, group, at.session.deadline());
    if (!queue && queue.error().code == Errc::kNotFound) return {};
    TRY(configs.blame(queue));
    if (filters || !queue->configs || !queue->dead_letter_topic().empty())
      return refuse_loss(configs[name], value, "unfinished jobs",
                         "queue alter " + admin::shell_word(group));
  }
  return {};
}

Result<> check_cluster_keeps_data(Task& task, Target& at, const YamlNode& configs,
                                  const ConfigChanges& changes) {
  ConfigChanges inherited;
  for (const auto& [name, value] : changes) {
    TRY(check_brokers_keep_data(task, at, configs[name], value));
    if (decides_deletion(name)) inherited[name] = value;
  }
  if (inherited.empty()) return {};
  TRY(client::AccessAdmin(at.cluster).check_that_all_is_visible(task, at.session.deadline()));
  for (const client::TopicView& topic : TRY(at.cluster.list_topics(task, at.session.deadline()))) {
    const ActingConfigs now = TRY(configs_of_topic(task, at, topic.name));
    for (const auto& [name, value] : inherited) {
      // The cluster needs only the last record of each of its own keys.
      if (is_system_topic(topic.name) && name.starts_with("log.cleaner.")) continue;
      const TopicConfigKey& key = *find_topic_config_by_synonym(name);
      if (!now.own.contains(key.name) && keeps_less(now.values, key, value))
        return refuse_loss(configs[name], value, "records of topic " + topic.name,
                           "cluster config");
    }
  }
  return {};
}

}  // namespace taffrail::cli::declared
