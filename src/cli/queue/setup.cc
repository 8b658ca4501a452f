#include "cli/queue/setup.h"

#include <fmt/format.h>

#include "admin/dead_letters.h"
#include "admin/offset_reset.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/queue/queue.h"
#include "cli/words.h"
#include "client/admin/config_admin.h"
#include "controller/commands.h"
#include "controller/configs/group_configs.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::cli {
namespace {

bool deletes_dead_letters(const client::ConfigEntry& config) {
  if (!config.value) return false;
  if (config.name == "cleanup.policy") return config.value->contains("compact");
  return (config.name == "retention.ms" || config.name == "retention.bytes") &&
         !config.value->starts_with('-');
}

/// The config that can replace Kafka's config `name`, and has wider bounds; empty if there is none.
std::string wider_config(const std::string& name) {
  const std::string wider = "taffrail." + name;
  return find_setting(group_config_keys(), wider) == nullptr ? "" : wider;
}

// A value goes to Kafka's config if its bounds allow that, because Kafka's tools know only that.
Result<> store_queue_configs(Task& task, Session& session, client::Cluster& cluster,
                             const std::string& name, const ConfigChanges& changes,
                             bool validate_only) {
  const auto alter = [&](const ConfigChanges& to) {
    return client::ConfigAdmin(cluster).alter(task, {protocol::ConfigResourceType::kGroup, name},
                                              to, session.deadline(), validate_only);
  };
  ConfigChanges narrow = changes;
  ConfigChanges wide = changes;
  for (const auto& [key, value] : changes) {
    const std::string wider = wider_config(key);
    if (wider.empty() || changes.contains(wider)) continue;
    narrow[wider] = wide[wider] = std::nullopt;
    if (value && !check_config(*find_setting(group_config_keys(), key), *value))
      std::swap(wide[key], wide[wider]);
  }
  if (narrow == changes ||
      !TRY(client::QueueAdmin(cluster).has_operations(task, name, session.deadline())))
    return alter(changes);
  const Result<> altered = alter(narrow);
  return !altered && altered.error().cause == Cause::kConfigOutOfBounds ? alter(wide) : altered;
}

}  // namespace

Result<> check_queue_config_name(const std::string& name) {
  std::vector<std::string> known;
  for (const TopicConfigKey& key : group_config_keys())
    if (!key.name.starts_with("consumer.") && !key.name.starts_with("streams."))
      known.emplace_back(key.name);
  if (std::ranges::count(known, name) > 0) return {};
  if (find_topic_config_key(name) != nullptr)
    return fail(Errc::kInvalid,
                fmt::format("{} is a config of topics; set it with `taffrail topic alter`", name));
  const auto longer = std::ranges::find_if(known, [&](const std::string& key) {
    return key.ends_with("." + name + ".ms") || key.ends_with("." + name);
  });
  return fail(Errc::kInvalid,
              fmt::format("queues have no config {}{}", name,
                          longer == known.end() ? did_you_mean(name, known)
                                                : "; did you mean " + *longer + "?"));
}

std::string dead_letters_of(const ConfigChanges& changes) {
  const auto found = changes.find(std::string(kDeadLetterTopicConfig));
  if (found == changes.end() || !found->second) return "";
  return std::string(dead_letter_topic_in(*found->second));
}

// A letter is larger than its record by its headers, and may be compressed less well.
client::NewTopic dead_letter_topic_for(Task& task, Session& session, client::Cluster& cluster,
                                       const std::string& name,
                                       const std::vector<std::string>& topics) {
  client::NewTopic made{.name = name,
                        .partitions = 1,
                        .configs = {kDeadLetterConfigs.begin(), kDeadLetterConfigs.end()}};
  made.configs["compression.type"] = "producer";
  int64_t largest = 0;
  for (const std::string& topic : topics)
    if (const auto configs = client::Admin(cluster).describe_topic(task, topic, session.deadline()))
      for (const client::ConfigEntry& config : *configs)
        if (config.name == "max.message.bytes")
          largest = std::max(largest, config_number(config.value.value_or("0")));
  constexpr int64_t kMarginBytes = 1 << 20;
  if (largest > 0)
    made.configs["max.message.bytes"] =
        std::to_string(std::min(largest, INT32_MAX - kMarginBytes) + kMarginBytes);
  return made;
}

Result<> prepare_dead_letter_topic(Task& task, Session& session, client::Cluster& cluster,
                                   const std::string& name,
                                   const std::vector<std::string>& topics) {
  if (name.empty()) return {};
  const std::string enable(kDeadLetterEnableConfig);
  client::Admin admin(cluster);
  const auto existing = admin.describe_topic(task, name, session.deadline());
  if (existing) {
    for (const client::ConfigEntry& config : *existing)
      if (deletes_dead_letters(config))
        TRY(session.out.note(
            task, printable(fmt::format("warning: topic {} has {}={}, so it can delete dead "
                                        "letters that were not redriven",
                                        name, config.name, *config.value))));
    for (const client::ConfigEntry& config : *existing)
      if (config.name == enable && config.value == "true") return {};
    TRY(admin.alter_topic(task, name, {{enable, "true"}}, session.deadline()));
    return session.out.note(
        task, fmt::format("note: the existing topic {} now accepts dead letters", printable(name)));
  }
  if (existing.error().code != Errc::kNotFound) return std::unexpected(existing.error());
  const client::NewTopic topic = dead_letter_topic_for(task, session, cluster, name, topics);
  const client::CreatedTopic made = TRY(admin.create_topic(task, topic, session.deadline()));
  TRY(note_two_replicas(task, session, name, made));
  return admin::await_topic(task, cluster, name, session.deadline());
}

Result<> apply_queue_changes(Task& task, Session& session, client::Cluster& cluster,
                             const std::string& name, const ConfigChanges& changes,
                             const std::vector<std::string>& topics, bool validate_only) {
  const std::string letters = dead_letters_of(changes);
  if (std::ranges::count(topics, letters) > 0)
    return fail(
        Errc::kInvalid,
        fmt::format("the queue reads topic {}, so its dead letters cannot go there", letters));
  const std::string progress = admin::DeadLetters{name, letters, {}}.progress_topic();
  if (!bad_topic_name(letters) && bad_topic_name(progress))
    return fail(Errc::kInvalid,
                "the name of the dead-letter topic is too long, because a redrive adds "
                "\".redriven\" to it; name a shorter one with --dead-letters");
  Result<> altered = store_queue_configs(task, session, cluster, name, changes, validate_only);
  // A user who may not read every topic can have copies from the queue's own topics.
  if (!altered && refused_resource(altered.error()) == security::ResourceType::kTopic) {
    ConfigChanges narrowed = changes;
    narrowed.try_emplace(std::string(kCopiedTopicsConfig), joined(topics, ","));
    altered = store_queue_configs(task, session, cluster, name, narrowed, validate_only);
  }
  if (!altered && altered.error().cause == Cause::kBadDeadLetterTopic)
    session.out.suggest("name another topic with --dead-letters, or give --no-dead-letters");
  return altered;
}

std::string narrow_config(const std::string& name) {
  const std::string rest = name.substr(name.find('.') + 1);
  return name.starts_with("taffrail.") && find_setting(group_config_keys(), rest) != nullptr ? rest
                                                                                             : name;
}

Result<ConfigChanges> own_queue_configs(Task& task, Session& session, client::Cluster& cluster,
                                        const std::string& name) {
  ConfigChanges set;
  for (const auto& config : TRY(client::ConfigAdmin(cluster).describe(
           task, {protocol::ConfigResourceType::kGroup, name}, session.deadline())))
    if (config.config_source == protocol::ConfigSource::kGroupConfig &&
        check_queue_config_name(config.name))
      set[narrow_config(config.name)] = config.value;
  return set;
}

ConfigChanges with_queue_defaults(ConfigChanges changes, const std::string& name,
                                  const EarlierQueue& earlier, bool has_operations) {
  if (earlier.exists)
    for (const auto& config : earlier.configs)
      if (wider_config(config.first).empty()) changes.insert(config);
  changes.try_emplace(std::string(kDeadLetterTopicConfig), "dlq." + name);
  if (!dead_letters_of(changes).empty())
    changes.try_emplace(std::string(kDeadLetterCopyConfig), "true");
  // Otherwise workers would get the aborted copies of an interrupted redrive.
  changes.try_emplace("share.isolation.level", "read_committed");
  if (!has_operations) return changes;
  changes.try_emplace("taffrail.share.acquire.mode", "record_limit");
  changes.try_emplace("taffrail.share.free.closes", "3");
  // Five attempts then span 75 seconds.
  int64_t backoff_ms = 5000;
  for (const ConfigChanges& set : {changes, earlier.configs})
    if (const auto most = set.find("taffrail.share.backoff.max.ms"); most != set.end())
      backoff_ms = std::min(backoff_ms, config_number(most->second.value_or("")));
  changes.try_emplace("taffrail.share.backoff.ms", std::to_string(backoff_ms));
  return changes;
}

Result<> create_queue_topic(Task& task, Session& session, client::Cluster& cluster,
                            const std::string& name, int32_t partitions, bool validate_only) {
  const client::NewTopic topic{.name = name,
                               .partitions = partitions,
                               .configs = {{"cleanup.policy", "delete"},
                                           {"taffrail.share.headers", "true"},
                                           {"taffrail.share.retain", "true"}},
                               .validate_only = validate_only};
  const client::CreatedTopic made =
      TRY(client::Admin(cluster).create_topic(task, topic, session.deadline()));
  if (validate_only) return {};
  TRY(note_two_replicas(task, session, name, made));
  return admin::await_topic(task, cluster, name, session.deadline());
}

Result<int64_t> open_queue(Task& task, Session& session, client::Cluster& cluster,
                           const std::string& name, const std::vector<std::string>& topics,
                           const Place& from) {
  admin::ResetRequest request{.group = name, .to = from, .is_queue = true};
  for (const std::string& topic : topics) request.topics[topic];
  const auto plan = TRY(admin::plan_reset(task, cluster, request, session.deadline()));
  std::map<client::TopicPartition, Offset> offsets;
  for (const auto& change : plan) {
    offsets[change.at] = change.to;
    if (change.asked)
      TRY(session.out.note(
          task, fmt::format("note: offset {} is out of range for {}; using {}", change.asked->value,
                            change.at.text(), change.to.value)));
  }
  // Older brokers would reset a queue that exists. An opening after this check is later than the
  // plan, which then skips no records.
  client::QueueAdmin queues(cluster);
  const bool completes = TRY(queues.has_operations(task, name, session.deadline()));
  const client::QueueStates before = TRY(queues.states(task, name, session.deadline()));
  auto wanted = offsets;
  if (!completes)
    std::erase_if(wanted, [&](const auto& one) { return before.contains(one.first); });
  const Result<> opened =
      wanted.empty() ? Result<>() : queues.complete(task, name, wanted, session.deadline());
  // The coordinator goes on opening the queue after it has responded.
  if (!opened && admin::is_temporary(opened.error()))
    session.out.suggest(queue_command("show", name) + " shows whether the queue has opened since");
  TRY(opened);
  const client::QueueStates after = TRY(queues.states(task, name, session.deadline()));
  for (const auto& [at, state] : before)
    if (request.topics.contains(at.topic)) offsets.try_emplace(at);
  offsets.merge(TRY(open_missed_partitions(task, session, cluster, name, topics, offsets)));
  bool is_elsewhere = false;
  bool skips = false;
  for (const auto& change : plan) {
    const auto now = after.find(change.at);
    is_elsewhere |= now != after.end() && now->second && now->second->start != change.to;
    skips |= !before.contains(change.at) && change.to > change.log.begin;
  }
  if (is_elsewhere)
    TRY(session.out.note(task, "note: the queue keeps the position that it had; " +
                                   queue_command("seek", name) + " changes it"));
  else if (skips && from.kind == Place::kEnd)
    TRY(session.out.note(task, "note: the queue begins after the existing records; " +
                                   queue_command("seek", name, "--to start") + " includes them"));
  return std::ssize(offsets);
}

}  // namespace taffrail::cli
