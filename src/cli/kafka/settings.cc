#include "cli/kafka/settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "api/broker_properties.h"
#include "base/check.h"
#include "base/nearest_name.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/translation.h"
#include "cli/words.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/connection_limits.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::cli {
namespace {

constexpr std::string_view kCleanupPolicy = "log.cleanup.policy";

Result<bool> parse_kafka_flag(const std::string& value) {
  const std::string word = lower_case(value);
  if (word == "true" || word == "false") return word == "true";
  return fail(Errc::kInvalid, fmt::format("\"{}\" is neither true nor false", value));
}

Result<int64_t> parse_kafka_number(const std::string& value) {
  if (const auto number = parse_java_number(value)) return *number;
  return fail(Errc::kInvalid,
              fmt::format("\"{}\" is not a whole number{}", value,
                          value.contains('#') ? " (a comment needs a line of its own)" : ""));
}

/// The ends of the range of a numeric setting, "1 to 1024".
std::pair<int64_t, int64_t> range_of_setting(const NodeSetting& setting) {
  const std::string_view range = setting.range;
  return {parse_java_number(range.substr(0, range.find(' '))).value_or(0),
          parse_java_number(range.substr(range.rfind(' ') + 1)).value_or(INT64_MAX)};
}

/// Whether `number` is Kafka's way to say that there is no limit, which leaves the default here.
bool means_no_limit(const NodeSetting& setting, int64_t number) {
  return (setting.kafka == "max.connections" && number == INT32_MAX) ||
         (setting.kafka == "queued.max.request.bytes" && number <= 0);
}

/// Kafka allows 0 for these times. The shortest time here is 1 ms.
bool allows_no_time(const NodeSetting& setting) {
  return setting.kafka == "group.consumer.assignment.interval.ms" ||
         setting.kafka == "group.min.session.timeout.ms";
}

/// A time, a size or a limit that Kafka allows and the setting cannot hold becomes the nearest one
/// that it can, with a note. A count of partitions or replicas does not.
Result<> translate_number(KafkaTranslation& t, const NodeSetting& setting, int64_t given) {
  if (means_no_limit(setting, given)) return {};
  auto [least, most] = range_of_setting(setting);
  const int64_t unit = setting.kafka.ends_with(".minutes") ? 60'000 : 1;
  most /= unit;
  int64_t number = given;
  if (given < 0 && (setting.decides_expiry || setting.kafka == "connections.max.idle.ms"))
    number = most;  // It means never.
  else if (given == 0 && allows_no_time(setting))
    given = number = 1;
  else if (given > 0 && (setting.kind != "number" || setting.kafka.contains("max")))
    number = std::clamp(given, least, most);
  if (number < least || number > most)
    return fail(Errc::kInvalid, fmt::format("{} is not in the range {} to {}", given, least, most));
  if (number != given)
    t.note(setting.kafka,
           fmt::format("{} is replaced by {}, the nearest supported value", given, number));
  return t.set(setting.key, number * unit, setting.kafka);
}

Result<> translate_value(KafkaTranslation& t, const NodeSetting& setting,
                         const std::string& value) {
  if (setting.kind == "flag")
    return t.set(setting.key, TRY(parse_kafka_flag(value)), setting.kafka);
  if (setting.kind != "text") return translate_number(t, setting, TRY(parse_kafka_number(value)));
  // A text with a range is one of some words, in any case.
  if (t.set(setting.key, setting.range.empty() ? value : lower_case(value), setting.kafka))
    return {};
  return fail(Errc::kInvalid, fmt::format("\"{}\" is not {}", value, setting.range));
}

void translate_setting(KafkaTranslation& t, const NodeSetting& setting, const std::string& value) {
  const Result<> done = translate_value(t, setting, value);
  if (done) return;
  const bool allows_deletion = setting.kafka == "delete.topic.enable";
  if (!setting.decides_expiry && !allows_deletion)
    return t.object(setting.kafka, done.error().message);
  t.object(setting.kafka, done.error().message + std::string(kDeletesNothing));
  CHECK(t.set(setting.key, allows_deletion ? SettingValue(false) : SettingValue(kExpiryMaxMs),
              setting.kafka),
        "the value that keeps everything is in range");
}

/// A property as the broker config that it sets.
struct BrokerConfig {
  std::string name;
  int64_t unit = 1;
  std::string overridden_by = {};  ///< The property of a finer unit, which Kafka prefers.
};

BrokerConfig broker_config_of(const KafkaTranslation& t, const std::string& property) {
  constexpr std::array<std::pair<const char*, int64_t>, 3> kUnits{
      {{".ms", 1}, {".minutes", 60'000}, {".hours", 3'600'000}}};
  const std::string stem = property.substr(0, property.rfind('.'));
  BrokerConfig config{stem + ".ms"};
  if (stem == "log.retention" || stem == "log.roll" || stem == "log.roll.jitter")
    for (const auto& [suffix, unit] : kUnits) {
      config.unit = unit;
      if (property == stem + suffix) return config;
      if (config.overridden_by.empty() && !t.get(stem + suffix).empty())
        config.overridden_by = stem + suffix;
    }
  return {property};
}

/// The value as the cluster's configs would hold it. Errors: kInvalid, without the name.
Result<std::string> checked_config(const BrokerConfig& config, const TopicConfigKey& key,
                                   std::string value) {
  const bool is_retention = config.name == "log.retention.ms";
  if (config.unit > 1 || is_retention) {
    const int64_t number = TRY(parse_kafka_number(value));
    if (is_retention && number == 0)
      return fail(Errc::kInvalid, "a retention must be at least 1, or -1 for no limit");
    int64_t ms = -1;
    if (number >= 0 && __builtin_mul_overflow(number, config.unit, &ms)) ms = INT64_MAX;
    value = std::to_string(ms);
  }
  const Result<> fits = check_config(key, value);
  if (fits) return value;
  return fail(Errc::kInvalid, fits.error().detail());
}

/// The value of a config that decides deletion with which it deletes nothing.
std::string value_that_keeps_all(std::string_view config) {
  if (config == kCleanupPolicy) return "";
  return config.starts_with("log.retention.") ? "-1" : std::to_string(INT64_MAX);
}

void translate_config(KafkaTranslation& t, const std::string& property, const std::string& value) {
  const BrokerConfig config = broker_config_of(t, property);
  const TopicConfigKey* key = find_topic_config_by_synonym(config.name);
  if (const TopicConfigKey* own = find_setting(broker_config_keys(), config.name);
      own && classify_broker_property(config.name) == PropertyClass::kActs && own->acts)
    key = own;
  if (key == nullptr) return;
  const Result<std::string> checked = checked_config(config, *key, value);
  const bool counts = config.overridden_by.empty();
  const bool keeps_all = !checked && counts && decides_deletion(config.name);
  if (!checked && key->acts)
    t.object(property, checked.error().message + std::string(keeps_all ? kDeletesNothing : ""));
  else if (!counts && key->acts)
    t.note(property, fmt::format("it is overridden by {}", config.overridden_by));
  if (keeps_all)
    t.out.static_configs[config.name] = value_that_keeps_all(config.name);
  else if (checked && counts)
    t.out.static_configs.emplace(config.name, *checked);
}

void translate_cleaner_switch(KafkaTranslation& t, const std::string& property) {
  const Result<bool> enabled = parse_kafka_flag(t.get(property));
  if (!enabled) t.object(property, enabled.error().message + std::string(kDeletesNothing));
  if (!enabled.value_or(false)) t.out.static_configs["log.cleaner.threads"] = "0";
}

void translate_group_protocols(KafkaTranslation& t, const std::string& property) {
  std::vector<std::string> protocols = kafka_list(lower_case(t.get(property)));
  const bool classic = std::erase(protocols, "classic") > 0;
  const bool consumer = std::erase(protocols, "consumer") > 0;
  const bool streams = std::erase(protocols, "streams") > 0;
  std::erase(protocols, "share");  // As in Kafka, only the feature share.version decides.
  if (!classic || !protocols.empty())
    return t.object(property, "it must list classic, and may list consumer, share and streams");
  CHECK(t.set("groups.consumer_protocol", consumer, property), "it is a flag");
  CHECK(t.set("streams.protocol", streams, property), "it is a flag");
}

void translate_acting(KafkaTranslation& t, const std::string& property, const std::string& value) {
  if (const NodeSetting* setting = t.setting_for(property))
    return translate_setting(t, *setting, value);
  if (property == "log.cleaner.enable") return translate_cleaner_switch(t, property);
  if (property == "group.coordinator.rebalance.protocols")
    return translate_group_protocols(t, property);
  if (property.ends_with(".overrides"))
    if (const auto limits = read_connection_limits({{property, value}}); !limits)
      return t.out.objections.push_back(
          fmt::format("{}: {}", t.properties().at(property).origin, limits.error().message));
  if (property != "create.topics") return translate_config(t, property, value);
  auto topics = parse_first_topics(value, t.get("create.topics.separator", ","));
  if (!topics) return t.object(property, topics.error().message);
  t.out.topics = *std::move(topics);
}

Result<> check_session_timeouts(const KafkaTranslation& t) {
  constexpr const char* kMin = "group.min.session.timeout.ms";
  constexpr const char* kMax = "group.max.session.timeout.ms";
  const group::Options unset;
  const int64_t min = parse_java_number(t.get(kMin)).value_or(unset.session_timeout_min.ms());
  const int64_t max = parse_java_number(t.get(kMax)).value_or(unset.session_timeout_max.ms());
  if (min <= max || max <= 0) return {};
  return t.refuse(t.get(kMin).empty() ? kMax : kMin,
                  fmt::format("{} is {}, which is more than {}, {}", kMin, min, kMax, max));
}

bool is_listener_of_cluster(const KafkaTranslation& t, std::string_view name) {
  // A file that is shared with the controllers also names their listeners.
  for (const char* list :
       {"listeners", "listener.security.protocol.map", "controller.listener.names"})
    for (const std::string& item : kafka_list(t.get(list)))
      if (lower_case(item.substr(0, item.find(':'))) == name) return true;
  return false;
}

/// Most security properties shut clients out if they are missed. A few let clients in, so a typing
/// mistake in them must not pass as a warning. Returns the mistake in the unused `property`, if
/// any.
std::string find_missed_restriction(const KafkaTranslation& t, std::string_view property,
                                    const std::string& value) {
  const std::vector<std::string> restrictions{
      "ssl.client.auth",         "ssl.enabled.protocols",       "ssl.cipher.suites",
      "sasl.enabled.mechanisms", "ssl.principal.mapping.rules", "connections.max.reauth.ms"};
  constexpr std::string_view kOfListener = "listener.name.";
  std::optional<std::string_view> listener;
  if (property.starts_with(kOfListener)) {
    property.remove_prefix(kOfListener.size());
    listener = property.substr(0, property.find('.'));
    property.remove_prefix(std::min(listener->size() + 1, property.size()));
  }
  const std::string meant = nearest_name(property, restrictions);
  const PropertyClass kind = classify_broker_property(property);
  if (meant.empty() || lower_case(value) == "none" ||
      (kind != PropertyClass::kSecures && kind != PropertyClass::kUnknown))
    return {};
  if (!property.ends_with(meant))  // A mechanism may stand before the name.
    return fmt::format("Kafka 4.4 has no such property. Did you mean {}?", meant);
  if (!listener || is_listener_of_cluster(t, *listener)) return {};
  // Further mechanisms admit nobody who lacks a password.
  if (meant == "sasl.enabled.mechanisms" && !t.get(meant).contains("OAUTHBEARER")) return {};
  // The common property has the same effect, except for certificates on a listener with SASL.
  if (value == t.get(meant) && meant != "ssl.client.auth") return {};
  return "it names no listener, so it would restrict nobody. Write the listener's name in lower "
         "case, and in a variable write each _ of the name as __";
}

Result<KafkaSettings> translate_all(KafkaTranslation& t) {
  std::vector<std::string> tuning;
  // If a backslash is missing in a key of several lines, its next line is read as a name.
  const bool holds_key = std::ranges::any_of(
      t.properties(), [](const auto& one) { return one.second.text.contains("PRIVATE KEY"); });
  for (const auto& [property, value] : t.properties()) {
    if (t.used.contains(property)) continue;
    const PropertyClass kind = classify_broker_property(property);
    const bool acts = kind == PropertyClass::kActs;
    if (const ImageVariable* row = find_image_variable(value.origin);
        row != nullptr && kind == PropertyClass::kUnknown) {
      tuning.push_back(value.origin);
      continue;
    }
    if ((acts || kind == PropertyClass::kPlaces) && !value.flaw.empty())
      t.object(property, value.flaw);
    const bool is_protected = t.listeners.some_are_protected;
    const std::string missed = is_protected ? find_missed_restriction(t, property, value.text) : "";
    // Such a name may be a piece of a key or a password that was wrapped onto its own line.
    if (kind == PropertyClass::kUnknown && (holds_key || is_protected) && !property.contains('.')) {
      t.out.notes.push_back(value.origin + ": this is no property of Kafka, and it has no effect");
    } else if (!missed.empty()) {
      t.object(property, missed);
    } else if (kind == PropertyClass::kUnknown) {
      t.note(property, "Kafka 4.4 has no such property, and it has no effect" +
                           did_you_mean(property, broker_property_names()));
    } else if (kind == PropertyClass::kRefused) {
      if (const std::string_view why = why_refused(property, value.text); !why.empty())
        t.object(property, fmt::format("{}. Remove the property to run without it", why));
    } else if (kind == PropertyClass::kSecures) {
      tuning.push_back(property);
    } else if (kind == PropertyClass::kTuning) {
      tuning.push_back(property);
      translate_config(t, property, value.text);  // DescribeConfigs shows defaults of topics.
    } else if (acts && value.text.empty() && property != kCleanupPolicy &&
               property != kDeadLetterPrefixConfig) {
      t.note(property, "it is empty, and counts as not set");
    } else if (acts) {
      translate_acting(t, property, value.text);
    }
  }
  TRY(check_session_timeouts(t));
  if (const auto limits = read_connection_limits(t.out.static_configs); !limits)
    t.out.objections.push_back(limits.error().message);
  if (!tuning.empty())
    t.out.notes.insert(t.out.notes.begin(),
                       fmt::format("these properties are not needed and have no effect: {}",
                                   fmt::join(tuning, ", ")));
  return std::move(t.out);
}

}  // namespace

Result<KafkaSettings> settings_of_kafka(const KafkaProperties& properties,
                                        const std::function<std::string()>& host_name,
                                        const KafkaMachine& machine) {
  KafkaTranslation translation(properties);
  TRY(place_broker(translation, host_name));
  TRY(secure_broker(translation, machine));
  return translate_all(translation);
}

Result<KafkaSettings> tuning_of_kafka(const KafkaProperties& properties) {
  KafkaTranslation translation(properties);
  for (const char* property :
       {"authorizer.class.name", "internal.secret", "internal.secret.file", "security.acls"}) {
    if (translation.get(property).empty()) continue;
    translation.used.insert(property);
    translation.object(property,
                       "the security of a node that has a node.toml is set only in that file");
  }
  return translate_all(translation);
}

}  // namespace taffrail::cli
