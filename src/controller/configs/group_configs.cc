#include "controller/configs/group_configs.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/iso_duration.h"
#include "base/text/strings.h"
#include "controller/commands.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/features.h"
#include "queue/filter_spec.h"
#include "security/identity.h"

namespace taffrail {
namespace {

constexpr std::string_view kShareResetConfig = "share.auto.offset.reset";
constexpr std::string_view kBackoffConfig = "taffrail.share.backoff.ms";
constexpr std::string_view kBackoffMaxConfig = "taffrail.share.backoff.max.ms";
constexpr std::string_view kAcquireModeConfig = "taffrail.share.acquire.mode";
constexpr std::string_view kFreeClosesConfig = "taffrail.share.free.closes";
constexpr std::array<std::string_view, 2> kWiderConfigs{"taffrail.share.delivery.count.limit",
                                                        "taffrail.share.record.lock.duration.ms"};

/// Each of kWiderConfigs replaces a config of Kafka. Any other name is returned as it is.
std::string_view replaced_config(std::string_view name) {
  return std::ranges::count(kWiderConfigs, name) > 0 ? name.substr(name.find('.') + 1) : name;
}

std::optional<std::pair<queue::Config::Reset, Duration>> parse_share_reset(std::string_view text) {
  using enum queue::Config::Reset;
  constexpr std::string_view kAgo = "by_duration:";
  if (text == "latest") return std::pair(kLatest, Duration{});
  if (text == "earliest") return std::pair(kEarliest, Duration{});
  if (!text.starts_with(kAgo)) return std::nullopt;
  const std::optional<Duration> age = iso_duration(text.substr(kAgo.size()));
  if (!age) return std::nullopt;
  return std::pair(kByDuration, *age);
}

/// The checks of one change of a group's configs.
struct GroupConfigCheck {
  const ClusterImage& image;
  const ConfigMap& statics;
  const ConfigMap& before;
  const ConfigMap& after;

  bool changes(std::string_view name) const {
    const auto was = before.find(name);
    const auto is = after.find(name);
    if (was == before.end() || is == after.end()) return was != before.end() || is != after.end();
    return was->second != is->second;
  }

  std::string of_brokers(std::string_view name, std::string_view otherwise) const {
    const std::vector<ConfigLayer> layers = config_layers(image, kNoBroker, statics, name);
    return layers.empty() ? std::string(otherwise) : layers.front().value;
  }

  /// The value that the group's numeric config has after the change.
  int64_t number(std::string_view name) const {
    if (const auto it = after.find(name); it != after.end()) return config_number(it->second);
    const TopicConfigKey& key = *find_setting(group_config_keys(), name);
    return config_number(of_brokers(key.broker_synonym, key.default_value));
  }

  /// The bounds of TYPE.REST are group.TYPE.min.REST and group.TYPE.max.REST, where they exist.
  /// Their defaults do not bound a wider config.
  Result<> check_range(TopicConfigKey key, std::string_view value) const {
    const std::string_view bounded = replaced_config(key.name);
    const std::string_view type = bounded.substr(0, bounded.find('.'));
    std::string_view rest = bounded.substr(type.size() + 1);
    if (rest == "num.standby.replicas") rest = "standby.replicas";
    std::string bounds;
    for (const auto& [end, limit] : {std::pair("min", &key.min), std::pair("max", &key.max)}) {
      const std::string name = fmt::format("group.{}.{}.{}", type, end, rest);
      const TopicConfigKey* bound = find_setting(broker_config_keys(), name);
      if (bound == nullptr || (bounded != key.name && of_brokers(name, "").empty())) continue;
      *limit = config_number(of_brokers(name, bound->default_value));
      bounds += (bounds.empty() ? "; see the broker config " : " and ") + name;
    }
    const Result<> fits = check_config(key, value);
    if (fits) return {};
    return fail(Errc::kInvalid, fits.error().message + bounds);
  }

  std::optional<std::string> why_no_dead_letter_topic(std::string_view topic) const {
    if (topic.empty()) return std::nullopt;
    if (auto why = bad_topic_name(topic)) return why;
    if (topic.starts_with("__") || topic == security::kSchemasTopic)
      return fmt::format("the name must not begin with __, and must not be {}",
                         security::kSchemasTopic);
    const std::string prefix =
        of_brokers(kDeadLetterPrefixConfig,
                   find_setting(broker_config_keys(), kDeadLetterPrefixConfig)->default_value);
    if (topic.starts_with(without_blanks(prefix))) return std::nullopt;
    return fmt::format("the name must begin with \"{:.249}\"; see the broker config {}",
                       without_blanks(prefix), kDeadLetterPrefixConfig);
  }

  std::optional<std::string> why_text_is_wrong(std::string_view name, std::string_view text) const {
    if (name == kDeadLetterTopicConfig) return why_no_dead_letter_topic(text);
    if (name == kCopiedTopicsConfig)
      for (const std::string_view topic : config_list(text))
        if (auto why = bad_topic_name(topic)) return why;
    if (name == kShareResetConfig && !parse_share_reset(text))
      return "the value must be earliest, latest or by_duration:PnDTnHnMn.nS";
    if (name == kShareFilterConfig && !text.empty())
      if (const auto filter = queue::FilterSpec::parse(text); !filter)
        return filter.error().message;
    return std::nullopt;
  }

  Result<> check_value(const TopicConfigKey& key, std::string_view value) const {
    // A coordinator or a leader of an earlier release would ignore the config.
    if (!key.name.starts_with("consumer."))
      if (auto why = why_queue_level_is_missing(image, key.name))
        return fail(Errc::kInvalid, *std::move(why));
    const bool is_newer = key.name == kAcquireModeConfig || key.name == kFreeClosesConfig ||
                          key.name == kCopiedTopicsConfig || replaced_config(key.name) != key.name;
    if (const int16_t level = feature_level(image, kFormatVersion);
        is_newer && level < kOperationsFormatLevel)
      return fail(Errc::kInvalid,
                  fmt::format("{} needs {} {}, and the cluster is at {}. The level rises by itself "
                              "once every broker runs version 0.5 or later.",
                              key.name, kFormatVersion, kOperationsFormatLevel, level));
    if (key.name == "streams.assignor.name" || key.name == "streams.rack.aware.assignment.tags")
      if (auto why = why_delivery_level_is_missing(image, key.name))
        return fail(Errc::kInvalid, *std::move(why));
    TRY(check_range(key, value));
    if (const auto why = why_text_is_wrong(key.name, without_blanks(value)))
      return fail(Errc::kInvalid, fmt::format("{}: {}", key.name, *why));
    return {};
  }

  Result<> check_pairs() const {
    for (const char* type : {"share", "streams"}) {
      const std::string session = fmt::format("{}.session.timeout.ms", type);
      const std::string heartbeat = fmt::format("{}.heartbeat.interval.ms", type);
      if ((changes(session) || changes(heartbeat)) && number(session) <= number(heartbeat))
        return fail(Errc::kInvalid, fmt::format("{}: {} is not more than {}, {}", session,
                                                number(session), heartbeat, number(heartbeat)));
    }
    for (const std::string_view wider : kWiderConfigs)
      if (after.contains(wider) && after.contains(replaced_config(wider)))
        return fail(Errc::kInvalid, fmt::format("{} replaces {}; remove one of the two", wider,
                                                replaced_config(wider)));
    if (number(kBackoffConfig) <= number(kBackoffMaxConfig)) return {};
    return fail(Errc::kInvalid,
                fmt::format("{}: {} is more than {}, {}", kBackoffConfig, number(kBackoffConfig),
                            kBackoffMaxConfig, number(kBackoffMaxConfig)));
  }
};

}  // namespace

bool bounds_group_configs(std::string_view name) {
  if (name == kDeadLetterPrefixConfig) return true;
  const bool is_bound =
      name.starts_with("group.share.min.") || name.starts_with("group.share.max.") ||
      name.starts_with("group.streams.min.") || name.starts_with("group.streams.max.");
  return is_bound && find_setting(broker_config_keys(), name) != nullptr;
}

Result<> check_group_configs(const ClusterImage& image, const ConfigMap& statics,
                             const ConfigMap& before, const ConfigMap& after) {
  const GroupConfigCheck check{image, statics, before, after};
  for (const auto& [name, value] : after)
    if (const TopicConfigKey* key = find_setting(group_config_keys(), name);
        key != nullptr && check.changes(name))
      TRY(check.check_value(*key, value));
  return check.check_pairs();
}

GroupSettings group_settings(const ClusterImage& image, std::string_view group,
                             std::string_view type) {
  GroupSettings out;
  for (const auto& [name, value] : image.settings().configs_of_group(group)) {
    if (!name.starts_with(type)) continue;
    const std::string_view rest = std::string_view(name).substr(type.size());
    const int64_t number = config_number(value);
    const Duration time = Duration::from_ms(number);
    if (rest == ".session.timeout.ms") out.session_timeout = time;
    if (rest == ".heartbeat.interval.ms") out.heartbeat_interval = time;
    if (rest == ".assignment.interval.ms") out.assignment_interval = time;
    if (rest == ".initial.rebalance.delay.ms") out.initial_rebalance_delay = time;
    if (rest == ".num.standby.replicas") out.standby_replicas = static_cast<int32_t>(number);
  }
  return out;
}

queue::Config queue_config(const ClusterImage& image, std::string_view group,
                           const queue::Config& defaults) {
  queue::Config out = defaults;
  const ConfigMap& set = image.settings().configs_of_group(group);
  for (const auto& entry : set) {
    const std::string_view name = replaced_config(entry.first);
    const std::string_view text = without_blanks(entry.second);
    const auto time = [text] { return Duration::from_ms(config_number(text)); };
    const auto count = [text] { return static_cast<int32_t>(config_number(text)); };
    if (name == kShareResetConfig)
      if (const auto reset = parse_share_reset(text)) std::tie(out.reset, out.reset_age) = *reset;
    if (name == "share.record.lock.duration.ms") out.lock_duration = time();
    if (name == "share.delivery.count.limit") out.delivery_limit = count();
    if (name == "share.partition.max.record.locks") out.locks_max = count();
    if (name == "share.isolation.level") out.read_committed = text == "read_committed";
    if (name == "share.renew.acknowledge.enable") out.allows_renewal = is_config_true(set, name);
    if (name == kDeadLetterTopicConfig) out.dead_letter_topic = text;
    if (name == kDeadLetterCopyConfig) out.copies_dead_records = is_config_true(set, name);
    if (name == kCopiedTopicsConfig) out.copied_topics = text;
    if (name == kBackoffConfig) out.backoff = time();
    if (name == kBackoffMaxConfig) out.backoff_max = time();
    if (name == "taffrail.share.delay.ms") out.delay = time();
    if (name == "taffrail.share.max.waiting") out.waiting_max = count();
    if (name == "taffrail.share.order") out.orders_by_key = text == "key";
    if (name == kShareFilterConfig) out.filter = text;
    if (name == kAcquireModeConfig) out.limits_records = text == "record_limit";
    if (name == kFreeClosesConfig) out.free_closes = count();
  }
  return out;
}

std::string_view dead_letter_topic_in(std::string_view value) { return without_blanks(value); }

DeadLetterTarget dead_letter_target(const ClusterImage& image, BrokerId broker,
                                    const ConfigMap& statics, std::string_view name) {
  const TopicRecord* topic = image.find_topic(name);
  if (topic == nullptr)
    return {
        .problem = fmt::format("the dead-letter topic {} does not exist; create it with {}=true",
                               name, kDeadLetterEnableConfig),
        .is_to_be_created =
            is_config_true(acting_configs(image, broker, statics), kDeadLetterCreationConfig)};
  if (!is_config_true(topic->configs, kDeadLetterEnableConfig))
    return {.problem = fmt::format("the topic {} accepts no dead letters; set {}=true on it", name,
                                   kDeadLetterEnableConfig)};
  return {.topic = topic};
}

}  // namespace taffrail
