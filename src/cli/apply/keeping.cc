#include "cli/apply/keeping.h"

#include <fmt/core.h>

#include "admin/queues.h"
#include "admin/trash.h"
#include "base/internal_topics.h"
#include "base/text/shell.h"
#include "cli/apply/losses.h"
#include "cli/queue/setup.h"
#include "client/admin/access_admin.h"
#include "client/admin/config_admin.h"
#include "controller/configs/setting_keys.h"
#include "security/identity.h"

namespace taffrail::cli::declared {
namespace {

using ChangedConfig = ConfigChanges::value_type;

struct ActingConfigs {
  ConfigMap values;
  std::set<std::string, std::less<>> own;

  bool is_worsened_by(const Loss& loss, const ChangedConfig& change) const {
    const auto old = values.find(loss.config);
    if (old == values.end()) return loss.safest == nullptr || change.second != loss.safest;
    return loss.follows(old->second, change.second);
  }
};

/// The values stand under the names of Loss::config.
Result<ActingConfigs> describe_acting(Task& task, Target& at, const client::ConfigResource& of) {
  ActingConfigs configs;
  for (const auto& config :
       TRY(client::ConfigAdmin(at.cluster).describe(task, of, at.session.deadline()))) {
    const Loss* loss = find_loss(config.name);
    if (loss == nullptr) continue;
    using enum protocol::ConfigSource;
    const std::string name(loss->config);
    const bool is_own =
        config.config_source == kTopicConfig || config.config_source == kGroupConfig;
    if (is_own) configs.own.insert(name);
    // A wider config follows Kafka's in the list, and replaces it only if it is set.
    if (is_own || !configs.values.contains(name)) configs.values[name] = config.value.value_or("");
    // The delay limits the trash only where it is set.
    if (name == "file.delete.delay.ms" && config.config_source == kDefaultConfig)
      configs.values[name] = "-1";
  }
  return configs;
}

bool has_records_to_lose(const ActingConfigs& topic, const Loss& loss) {
  const TopicConfig config = TopicConfig::from(topic.values);
  if (loss.of == Loss::kExpiredRecords) return config.deleted;
  return loss.of == Loss::kCompactedRecords ? config.compacted : loss.of != Loss::kNoRecords;
}

/// An empty `topic` stands for all.
bool may_have_trash(Task& task, Target& at, std::string_view topic) {
  const auto trash = admin::ask_every_trash(task, at.cluster, {}, at.session.deadline());
  return !trash || !trash->failed.empty() ||
         std::ranges::any_of(
             trash->logs, [&](const ClosedLog& log) { return topic.empty() || log.name == topic; });
}

std::unexpected<Error> refuse_loss(const YamlNode& configs, const ChangedConfig& change,
                                   std::string_view what, std::string_view command) {
  const auto& [name, value] = change;
  return (configs[name] ? configs[name] : configs)
      .mistake(fmt::format(
          "this change of {} could delete {}, which apply never does. If that is intended, first "
          "run "
          "`taffrail {} {}`",
          name, what, command,
          value ? "-C " + name + "=" + shell_word(*value) : "--default " + name));
}

/// Checks what no topic can override: the brokers' own configs, and what the trash inherits.
Result<> check_brokers_keep_data(Task& task, Target& at, const YamlNode& configs,
                                 const ChangedConfig& change, const Loss& loss) {
  if (!loss.shortens_trash && find_topic_config_key(loss.config) != nullptr) return {};
  // A request may refresh the list.
  for (const auto brokers = at.cluster.brokers(); const auto& [id, broker] : brokers) {
    const client::ConfigResource of{protocol::ConfigResourceType::kBroker,
                                    std::to_string(id.value)};
    if (!TRY(describe_acting(task, at, of)).is_worsened_by(loss, change)) continue;
    if (loss.shortens_trash && !may_have_trash(task, at, "")) break;
    return refuse_loss(configs, change, loss.shortens_trash ? "logs in the trash" : "records",
                       "cluster config");
  }
  return {};
}

bool expires_unfinished_jobs(const ActingConfigs& topic) {
  const TopicConfig config = TopicConfig::from(topic.values);
  const bool by_time = config.retention_ms >= 0 && !config.keeps_unfinished;
  return config.compacted || (config.deleted && (by_time || config.retention_bytes >= 0));
}

/// Some changes only make jobs or dead letters wait, which loses them where a topic does not wait.
Result<bool> endangers_jobs(Task& task, Target& at, const std::vector<std::string>& topics,
                            const ChangedConfig& change) {
  const auto& [name, value] = change;
  if (name != "taffrail.share.delay.ms" && name != kCopiedTopicsConfig) return true;
  for (const std::string& topic : topics) {
    if (name == kCopiedTopicsConfig && value && std::ranges::count(config_list(*value), topic) > 0)
      continue;
    if (expires_unfinished_jobs(TRY(describe_acting(task, at, {.name = topic})))) return true;
  }
  return false;
}

}  // namespace

bool is_system_topic(const std::string& name) {
  return is_internal_topic(name) || name == security::kSchemasTopic;
}

Result<> check_topic_keeps_data(Task& task, Target& at, const std::string& topic,
                                const YamlNode& configs, const ConfigChanges& changes) {
  if (changes.empty()) return {};
  const ActingConfigs now = TRY(describe_acting(task, at, {.name = topic}));
  for (const ChangedConfig& change : changes) {
    const Loss* loss = find_loss(change.first);
    if (loss == nullptr || !now.is_worsened_by(*loss, change)) continue;
    const std::string command = "topic alter " + topic;
    if (has_records_to_lose(now, *loss))
      return refuse_loss(configs, change, loss->of == Loss::kJobs ? "unfinished jobs" : "records",
                         command);
    if (loss->of == Loss::kNoRecords && may_have_trash(task, at, topic))
      return refuse_loss(configs, change, "logs in the trash", command);
  }
  return {};
}

Result<> check_queue_keeps_data(Task& task, Target& at, const std::string& group,
                                const YamlNode& configs, const ConfigChanges& changes) {
  if (changes.empty()) return {};
  const ActingConfigs now =
      TRY(describe_acting(task, at, {protocol::ConfigResourceType::kGroup, group}));
  const bool has_letters = !dead_letters_of({now.values.begin(), now.values.end()}).empty() ||
                           !dead_letters_of(changes).empty();
  ConfigMap after = now.values;
  for (const auto& [name, value] : changes) after[name] = value.value_or("");
  const bool keeps_failed_jobs = has_letters && is_config_true(after, kDeadLetterCopyConfig);
  for (const ChangedConfig& change : changes) {
    const Loss* loss = find_loss(change.first);
    if (loss == nullptr || !now.is_worsened_by(*loss, change)) continue;
    if (keeps_failed_jobs && loss->of == Loss::kFailedJobs) continue;
    if (!has_letters && loss->config == kDeadLetterCopyConfig) continue;
    const auto queue = admin::read_queue(task, at.cluster, group, at.session.deadline());
    if (!queue && queue.error().code == Errc::kNotFound) break;
    TRY(configs.blame(queue));
    if (!TRY(endangers_jobs(task, at, queue->topics(), change))) continue;
    return refuse_loss(configs, change, "unfinished jobs", "queue alter " + shell_word(group));
  }
  return {};
}

Result<> check_cluster_keeps_data(Task& task, Target& at, const YamlNode& configs,
                                  const ConfigChanges& changes) {
  ConfigChanges inherited;
  for (const ChangedConfig& change : changes) {
    const Loss* loss = find_loss(change.first);
    if (loss == nullptr) continue;
    TRY(check_brokers_keep_data(task, at, configs, change, *loss));
    if (loss->of != Loss::kNoRecords && find_topic_config_key(loss->config) != nullptr)
      inherited.insert(change);
  }
  if (inherited.empty()) return {};
  TRY(client::AccessAdmin(at.cluster).check_that_all_is_visible(task, at.session.deadline()));
  for (const client::TopicView& topic : TRY(at.cluster.list_topics(task, at.session.deadline()))) {
    const ActingConfigs now = TRY(describe_acting(task, at, {.name = topic.name}));
    for (const ChangedConfig& change : inherited) {
      const Loss& loss = *find_loss(change.first);
      // The cluster needs only the last record of each of its own keys.
      if (is_system_topic(topic.name) && loss.of == Loss::kCompactedRecords) continue;
      if (!now.own.contains(loss.config) && has_records_to_lose(now, loss) &&
          now.is_worsened_by(loss, change))
        return refuse_loss(configs, change, "records of topic " + topic.name, "cluster config");
    }
  }
  return {};
}

}  // namespace taffrail::cli::declared
