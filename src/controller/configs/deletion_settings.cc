#include "controller/configs/deletion_settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <vector>

#include "controller/configs/config_layers.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/roles.h"

namespace taffrail {
namespace {

constexpr std::string_view kPolicySetting = "log.cleanup.policy";
// log.cleaner.enable=false in Kafka's configuration sets this to 0. Only that value is registered.
constexpr std::string_view kCleanerSetting = "log.cleaner.threads";

struct ExpirySetting {
  std::string_view name;
  std::string_view kafka;  ///< The property of Kafka that sets it.
  Duration Expiries::* field;
};
constexpr std::array kExpirySettings{
    ExpirySetting{"groups.retention_ms", "offsets.retention.minutes", &Expiries::offsets},
    ExpirySetting{"topics.producer_expiration_ms", "producer.id.expiration.ms",
                  &Expiries::producers},
    ExpirySetting{"transactions.id_expiration_ms", "transactional.id.expiration.ms",
                  &Expiries::transactional_ids}};

bool is_registered_config(std::string_view name) {
  return decides_deletion(name) || name == kCleanerSetting;
}

std::vector<std::string_view> deletion_setting_names() {
  std::vector<std::string_view> names(kDeletionConfigs.begin(), kDeletionConfigs.end());
  names.push_back(kCleanerSetting);
  for (const ExpirySetting& expiry : kExpirySettings) names.push_back(expiry.name);
  return names;
}

// Values of the same meaning get the same spelling.
std::string canonical_setting(std::string_view name, std::string_view value) {
  if (name == kCleanerSetting) return config_number(value) > 0 ? "1" : "0";
  if (name != kPolicySetting) return std::to_string(std::max<int64_t>(config_number(value), -1));
  const std::vector<std::string_view> listed = config_list(value);
  const std::set<std::string_view> policies(listed.begin(), listed.end());
  return fmt::format("{}", fmt::join(policies, ","));
}

std::string own_setting(const ClusterImage& image, BrokerId broker, const ConfigMap& statics,
                        std::string_view name) {
  // Each replica compacts by itself, so a dynamic config may rest the cleaner of just one broker.
  if (name == kCleanerSetting && !statics.contains(name)) return "1";
  const std::vector<ConfigLayer> layers = config_layers(image, broker, statics, name);
  if (!layers.empty()) return canonical_setting(name, layers.front().value);
  const TopicConfigKey* key = find_topic_config_by_synonym(name);
  return key == nullptr ? "0" : std::string(key->default_value);
}

using ValuesOfBrokers = std::map<BrokerId, std::string>;

ValuesOfBrokers registered_values(const ClusterImage& image, std::string_view name) {
  ValuesOfBrokers values;
  for (const auto& [id, record] : image.brokers())
    if (!record.settings.empty() && !is_controller_only(record))
      values[id] = own_setting(image, id, record.settings, name);
  return values;
}

// `values` is not empty.
std::string keeping_all(std::string_view name, const ValuesOfBrokers& values) {
  std::string most = values.begin()->second;
  for (const auto& [id, value] : values) most = keeping_both(name, most, value);
  return most;
}

std::string_view shown_setting(std::string_view value) {
  return value.empty() ? "an empty list" : value;
}

std::string how_to_settle(const ClusterImage& image, std::string_view name) {
  if (const auto* expiry = std::ranges::find(kExpirySettings, name, &ExpirySetting::name);
      expiry != kExpirySettings.end())
    return fmt::format("First restart a remaining broker with the same {} ({})", name,
                       expiry->kafka);
  std::string text = fmt::format(
      "First choose the value for all brokers with `taffrail cluster config -C {}=VALUE`", name);
  for (const auto& [id, configs] : image.settings().brokers)
    if (configs.contains(name))
      text += fmt::format(", and run `taffrail cluster config --broker {} --default {}`", id.value,
                          name);
  return text;
}

std::optional<std::string> loss_without(const ClusterImage& image, BrokerId broker,
                                        std::string_view name) {
  ValuesOfBrokers staying = registered_values(image, name);
  const auto own = staying.extract(broker);
  // Without any other broker there is no record to delete.
  if (own.empty() || staying.empty()) return std::nullopt;
  const auto leaves = [&](const auto& other) {
    return retirement_of(image, other.first) == Retirement::kReplicas;
  };
  if (!std::ranges::all_of(staying, leaves)) std::erase_if(staying, leaves);
  const std::string after = keeping_all(name, staying);
  const std::string before = keeping_both(name, after, own.mapped());
  if (before == after) return std::nullopt;
  return fmt::format(
      "Broker {} cannot leave, because {} would then change from {} to {}, which deletes more. {}",
      broker.value, name, shown_setting(before), shown_setting(after), how_to_settle(image, name));
}

// A release before 0.5 registers no settings, so it may keep more than any broker that does.
std::optional<std::string> unknown_loss_without(const ClusterImage& image, BrokerId broker) {
  const BrokerRecord* own = image.find_broker(broker);
  if (own == nullptr || !own->settings.empty()) return std::nullopt;
  std::string choices;
  for (const auto& [name, value] : unchosen_deletion_configs(image))
    choices += fmt::format(" -C {}={}", name, value);
  if (choices.empty()) return std::nullopt;
  return fmt::format(
      "Broker {} cannot leave, because its version does not tell whether it keeps more records "
      "than the upgraded brokers. Upgrade it first, or compare its file with their values, and "
      "choose the values for all brokers with `taffrail cluster config{}`",
      broker.value, choices);
}

}  // namespace

ConfigMap deletion_settings(const ConfigMap& statics, const Expiries& expiries) {
  ConfigMap settings;
  for (const auto& [name, value] : statics)
    if (decides_deletion(name) || (name == kCleanerSetting && config_number(value) == 0))
      settings[name] = canonical_setting(name, value);
  for (const ExpirySetting& expiry : kExpirySettings)
    settings.emplace(expiry.name, std::to_string((expiries.*expiry.field).ms()));
  return settings;
}

std::string keeping_both(std::string_view name, std::string_view a, std::string_view b) {
  if (a == b) return std::string(a);
  if (name == kCleanerSetting) return std::string(b == "0" ? b : a);
  if (name != kPolicySetting) return std::string(keeps_more(name, b, a) ? b : a);
  std::vector<std::string_view> common = config_list(a);
  const std::vector<std::string_view> others = config_list(b);
  const size_t removed = std::erase_if(
      common, [&](std::string_view policy) { return std::ranges::count(others, policy) == 0; });
  return removed == 0 ? std::string(a) : fmt::format("{}", fmt::join(common, ","));
}

std::optional<std::string> kept_by_others(const ClusterImage& image, BrokerId broker,
                                          const ConfigMap& statics, std::string_view name) {
  if (!is_registered_config(name)) return std::nullopt;
  const ValuesOfBrokers values = registered_values(image, name);
  if (values.empty()) return std::nullopt;
  // Until this start is registered, the value of the broker's previous start counts as well.
  const std::string own = own_setting(image, broker, statics, name);
  std::string most = keeping_both(name, own, keeping_all(name, values));
  if (most == own) return std::nullopt;
  return most;
}

ConfigMap keeping_configs(const ClusterImage& image, BrokerId broker, const ConfigMap& statics) {
  ConfigMap configs = acting_configs(image, broker, statics);
  for (const std::string_view name : deletion_setting_names())
    if (auto kept = kept_by_others(image, broker, statics, name))
      configs[std::string(name)] = *std::move(kept);
  return configs;
}

Expiries longest_expiries(const ClusterImage& image) {
  constexpr int64_t kLongestMs = Duration{INT64_MAX}.ms();
  Expiries longest;
  for (const auto& [id, record] : image.brokers())
    for (const ExpirySetting& expiry : kExpirySettings)
      if (const auto set = record.settings.find(expiry.name); set != record.settings.end()) {
        const int64_t ms = std::clamp<int64_t>(config_number(set->second), 0, kLongestMs);
        longest.*expiry.field = std::max(longest.*expiry.field, Duration::from_ms(ms));
      }
  return longest;
}

ConfigMap unchosen_deletion_configs(const ClusterImage& image) {
  const ConfigMap& shared = image.cluster_configs();
  const bool can_confirm = feature_level(image, kFormatVersion) >= 3;
  ConfigMap unchosen;
  for (const std::string_view name : kDeletionConfigs) {
    const ValuesOfBrokers values = registered_values(image, name);
    if (values.empty()) break;
    if (shared.contains(name) && !(can_confirm && is_unconfirmed(shared, name))) continue;
    if (std::string value = keeping_all(name, values); value != "-1" && !value.empty())
      unchosen.emplace(name, std::move(value));
  }
  return unchosen;
}

std::optional<std::string> why_it_must_stay(const ClusterImage& image, BrokerId broker) {
  for (const std::string_view name : deletion_setting_names())
    if (auto loss = loss_without(image, broker, name)) return loss;
  return unknown_loss_without(image, broker);
}

std::optional<std::string> why_it_cannot_replace(const ClusterImage& image,
                                                 const BrokerRecord& broker) {
  const BrokerId id = broker.replica.node;
  const BrokerRecord* known = image.find_broker(id);
  if (known == nullptr || known->replica == broker.replica || broker.settings.empty() ||
      is_controller_only(broker))
    return std::nullopt;
  for (const std::string_view name : deletion_setting_names()) {
    ValuesOfBrokers values = registered_values(image, name);
    if (!values.contains(id)) break;
    const std::string before = keeping_all(name, values);
    values[id] = own_setting(image, id, broker.settings, name);
    const std::string after = keeping_all(name, values);
    if (keeping_both(name, after, before) != after)
      return fmt::format(
          "it replaces the disk of broker {}, and {} would change from {} to {}, which deletes "
          "more. "
          "Start it with the former value{}",
          id.value, name, shown_setting(before), shown_setting(after),
          is_registered_config(name) ? ", or set one for all brokers with `taffrail cluster config`"
                                     : "");
  }
  return std::nullopt;
}

ConfigMap describe_differences(const ClusterImage& image) {
  ConfigMap texts;
  for (const std::string_view name : deletion_setting_names()) {
    const ValuesOfBrokers values = registered_values(image, name);
    std::map<std::string, std::vector<int32_t>> brokers;
    for (const auto& [id, value] : values) brokers[value].push_back(id.value);
    if (brokers.size() < 2) continue;
    std::string& text = texts[std::string(name)];
    for (const auto& [value, ids] : brokers)
      text += fmt::format("{} on broker {}; ", shown_setting(value), fmt::join(ids, ", "));
    if (const auto deciding = brokers.find(keeping_all(name, values)); deciding != brokers.end())
      text += fmt::format("the value of broker {} applies everywhere, because it keeps most",
                          fmt::join(deciding->second, ", "));
    else
      text += "they have no policy in common, so topics that inherit it keep every record";
    for (const auto& [id, value] : values)
      if (retirement_of(image, id) == Retirement::kReplicas)
        if (const auto loss = loss_without(image, id, name)) text += ". " + *loss;
  }
  return texts;
}

}  // namespace taffrail
