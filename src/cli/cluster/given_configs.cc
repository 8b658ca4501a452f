#include "cli/cluster/given_configs.h"

#include <fmt/core.h>

#include "admin/words.h"
#include "base/text/numbers.h"
#include "cli/base/quantity.h"
#include "cli/words.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::cli {
namespace {

Result<std::pair<std::string, std::string>> split_pair(std::string_view text) {
  const size_t at = text.find('=');
  if (at == std::string_view::npos || at == 0)
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not KEY=VALUE", text));
  return std::pair(std::string(text.substr(0, at)), std::string(text.substr(at + 1)));
}

// Below 1,000, these values were probably meant as days, hours or gigabytes.
Result<> note_likely_unit(Task& task, Session& session, const std::string& name,
                          std::string_view topic_config, const std::string& value) {
  const int64_t number = parse_number(value).value_or(0);
  const bool is_size = topic_config.ends_with("retention.bytes");
  if (number <= 0 || number >= 1000 ||
      (!is_size && !topic_config.ends_with("retention.ms") && topic_config != "segment.ms"))
    return {};
  return session.out.note(task, fmt::format("note: {0}={1} means {1} {2}; for {3}, write {1}{4}",
                                            name, number, is_size ? "bytes" : "milliseconds",
                                            is_size ? "gibibytes" : "days", is_size ? "GiB" : "d"));
}

}  // namespace

Result<ConfigChanges> read_config_changes(std::span<const std::string> set,
                                          std::span<const std::string> remove) {
  ConfigChanges changes;
  for (const std::string& pair : set) {
    auto [key, value] = TRY(split_pair(pair));
    if (const std::optional<BaseUnit> unit = unit_of_config(key)) {
      Result<std::string> plain = without_unit(value, *unit);
      if (!plain) return fail(plain.error(), key);
      value = *std::move(plain);
    }
    changes[std::move(key)] = std::move(value);
  }
  for (const std::string& key : remove) changes[key] = std::nullopt;
  return changes;
}

Result<> check_topic_config_name(const std::string& name) {
  if (find_topic_config_key(name) != nullptr || is_retired_topic_config(name)) return {};
  if (find_setting(group_config_keys(), name) != nullptr && !name.starts_with("consumer.") &&
      !name.starts_with("streams."))
    return fail(Errc::kInvalid,
                fmt::format("{} is a config of queues; set it with `taffrail queue alter`", name));
  if (find_setting(broker_config_keys(), name) != nullptr)
    return fail(
        Errc::kInvalid,
        fmt::format("{} is a config of the cluster; set it with `taffrail cluster config`", name));
  std::vector<std::string> known;
  for (const TopicConfigKey& key : topic_config_keys()) known.emplace_back(key.name);
  return fail(Errc::kInvalid,
              fmt::format("there is no config {}{}", name, did_you_mean(name, known)));
}

Result<> note_idle_configs(Task& task, Session& session, const ConfigChanges& changes) {
  for (const auto& [name, value] : changes) {
    const TopicConfigKey* key = find_topic_config_key(name);
    if (key == nullptr) key = find_topic_config_by_synonym(name);
    if (key == nullptr) key = find_setting(broker_config_keys(), name);
    if (value && key != nullptr && !key->acts)
      TRY(session.out.note(task, "note: " + name + " is stored but has no effect"));
    if (value && key != nullptr) TRY(note_likely_unit(task, session, name, key->name, *value));
    if (value && key != nullptr && key->name == "flush.ms" &&
        !changes.contains(std::string(kWriteCachingConfig)))
      TRY(session.out.note(task, "note: " + name + " affects only topics with write.caching=true"));
  }
  return {};
}

Result<> note_retention_below_segment(
    Task& task, Session& session, const ConfigChanges& changes, const std::string& prefix,
    const std::function<Result<std::vector<client::ConfigEntry>>()>& describe) {
  ConfigMap sizes;
  for (const std::string name : {"retention.bytes", "segment.bytes"})
    if (const auto given = changes.find(prefix + name); given != changes.end() && given->second)
      sizes[name] = *given->second;
  if (sizes.empty()) return {};
  const auto in_force = describe();
  if (!in_force) return {};
  // The given values win, because the broker that answers may not have applied them yet.
  for (const client::ConfigEntry& entry : *in_force)
    if (entry.value && entry.name.starts_with(prefix))
      sizes.emplace(entry.name.substr(prefix.size()), *entry.value);
  const TopicConfig config = TopicConfig::from(sizes);
  if (config.retention_bytes < 0 || config.retention_bytes >= config.segment_bytes) return {};
  return session.out.note(
      task,
      fmt::format("note: {0}retention.bytes ({1}) is below {0}segment.bytes ({2}). Only whole "
                  "segments are deleted, so a partition can keep that much more. To free "
                  "space, lower {0}segment.bytes or {0}retention.ms too",
                  prefix, config.retention_bytes, config.segment_bytes));
}

Result<> note_two_replicas(Task& task, Session& session, const std::string& topic,
                           const client::CreatedTopic& made) {
  if (made.replication_factor != 2) return {};
  return session.out.note(task, "note: " + admin::few_replicas_text(2, topic));
}

}  // namespace taffrail::cli
