#include "controller/configs/topic_limits.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/internal_topics.h"
#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/setting_keys.h"
#include "controller/roles.h"
#include "security/identity.h"

namespace taffrail {
namespace {

constexpr std::string_view kTotalPartitions = "total.partitions";
/// What can be bounded besides configs.
constexpr TopicConfigKey kTopicCounts[] = {
    {"partitions", ConfigType::kInt, "", "", true, "", 0},
    {"replicas", ConfigType::kInt, "", "", true, "", 1},
    {kTotalPartitions, ConfigType::kInt, "", "", true, "", 0}};

/// A record outlasts `retention` by as much as the value of `config`. The two have the same unit.
struct RetentionDelay {
  std::string_view retention;
  std::string_view config;
};
constexpr RetentionDelay kRetentionDelays[] = {
    {"retention.ms", "message.timestamp.after.max.ms"},
    {"retention.ms", "segment.ms"},
    {"retention.bytes", "segment.bytes"},
    {"local.retention.ms", "message.timestamp.after.max.ms"},
    {"local.retention.ms", "segment.ms"},
    {"local.retention.bytes", "segment.bytes"}};

const TopicConfigKey* find_bounded_key(std::string_view name) {
  const TopicConfigKey* count = find_setting(kTopicCounts, name);
  return count != nullptr ? count : find_topic_config_key(name);
}

bool takes_ranges(const TopicConfigKey& key) {
  using enum ConfigType;
  return key.type != kBoolean && key.type != kString && key.type != kList;
}

/// Orders the values of a numeric key. A retention without a limit is the longest.
int64_t magnitude_of(const TopicConfigKey& key, std::string_view value) {
  // The only fraction is min.cleanable.dirty.ratio.
  if (key.type == ConfigType::kDouble)
    return TopicConfig::from({{std::string(key.name), std::string(value)}}).dirty_permille;
  const int64_t number = config_number(value);
  const bool is_retention =
      key.name.starts_with("retention.") || key.name.starts_with("local.retention.");
  return number < 0 && is_retention ? INT64_MAX : number;
}

Result<int64_t> read_range_end(const TopicConfigKey& key, std::string_view text, int64_t if_open) {
  std::string plain(without_blanks(text));
  if (plain.empty()) return if_open;
  const bool is_time = key.name.ends_with(".ms");
  if (is_letter(plain.back()) && (is_time || key.name.ends_with(".bytes")))
    plain = std::to_string(
        TRY(parse_quantity(plain, is_time ? BaseUnit::kMilliseconds : BaseUnit::kBytes)));
  TRY(check_config(key, plain));
  return magnitude_of(key, plain);
}

/// Reads "LEAST..MOST", where either may be missing, or one number. Both ends are included.
Result<std::pair<int64_t, int64_t>> read_allowed_range(const TopicConfigKey& key,
                                                       std::string_view text) {
  const std::vector<std::string_view> ends = split_at(text, "..");
  const int64_t least = TRY(read_range_end(key, ends.front(), INT64_MIN));
  const int64_t most = TRY(read_range_end(key, ends.back(), INT64_MAX));
  if (without_blanks(text).empty() || ends.size() > 2)
    return fail(Errc::kInvalid,
                fmt::format("{}: \"{:.64}\" is neither a number nor LEAST..MOST", key.name, text));
  if (least > most)
    return fail(Errc::kInvalid,
                fmt::format("{}: \"{:.64}\" must be LEAST..MOST, with the smaller end first",
                            key.name, text));
  return std::pair(least, most);
}

int64_t largest_allowed(const TopicConfigKey& key, std::string_view allowed) {
  int64_t largest = 0;
  for (const std::string_view choice : split_at(allowed, "|"))
    if (const auto range = read_allowed_range(key, choice))
      largest = std::max(largest, range->second);
  return largest;
}

bool is_allowed_value(const TopicConfigKey& key, std::string_view allowed, std::string_view value) {
  const auto is_choice = [&](std::string_view element) {
    return std::ranges::any_of(split_at(allowed, "|"), [&](std::string_view choice) {
      if (!takes_ranges(key)) return equal_ignoring_case(without_blanks(choice), element);
      const auto range = read_allowed_range(key, choice);
      const int64_t magnitude = magnitude_of(key, element);
      return range && range->first <= magnitude && magnitude <= range->second;
    });
  };
  // An empty cleanup.policy keeps everything, so an empty list needs a choice of its own.
  const std::vector<std::string_view> elements = config_list(value);
  return elements.empty() ? is_choice("") : std::ranges::all_of(elements, is_choice);
}

/// Returns the allowed values by name.
Result<ConfigMap> read_topic_limits(std::string_view list) {
  ConfigMap limits;
  for (const std::string_view limit : config_list(list)) {
    const std::vector<std::string_view> sides = split_at(limit, "=");
    const TopicConfigKey* key = find_bounded_key(without_blanks(sides[0]));
    if (sides.size() != 2 || key == nullptr)
      return fail(Errc::kInvalid,
                  fmt::format("\"{:.64}\" is not NAME=ALLOWED, where NAME is {} or a topic config",
                              limit, joined(kTopicCounts, ", ", &TopicConfigKey::name)));
    const std::string_view allowed = without_blanks(sides[1]);
    for (const std::string_view choice : split_at(allowed, "|")) {
      if (takes_ranges(*key))
        TRY(read_allowed_range(*key, choice));
      else
        TRY(check_config(*key, choice));
    }
    // A least total would refuse the first topic.
    if (key->name == kTotalPartitions && (!allowed.starts_with("..") || allowed.contains('|')))
      return fail(Errc::kInvalid, fmt::format("write {}=..MOST", key->name));
    if (!limits.emplace(key->name, allowed).second)
      return fail(Errc::kInvalid, fmt::format("{} is named twice", key->name));
  }
  return limits;
}

std::string_view limited_prefix(std::string_view config) {
  return config.substr(std::min(config.size(), kTopicLimitsConfig.size() + 1));
}

/// The cluster needs these topics as they are.
bool is_exempt_from_limits(std::string_view topic) {
  return is_internal_topic(topic) || topic == security::kSchemasTopic;
}

/// The brokers' defaults for topics. A node that is only a controller may lack their files, but
/// they register the values that decide deletion.
ConfigMap inherited_by_topics(const ClusterImage& image, const ConfigMap& statics) {
  const auto broker = std::ranges::find_if(
      image.brokers(), [](const auto& one) { return !is_controller_only(one.second); });
  if (broker == image.brokers().end()) return {};
  ConfigMap known = broker->second.settings;
  known.insert(statics.begin(), statics.end());
  return with_cluster_defaults({}, keeping_configs(image, broker->first, known));
}

}  // namespace

Result<> check_topic_limits(std::string_view config, std::string_view value) {
  if (config != kTopicLimitsConfig &&
      (limited_prefix(config).empty() || !is_alphanumeric(config, "._-")))
    return fail(Errc::kInvalid,
                fmt::format("{}. must be followed by the beginning of a topic's name, without *",
                            kTopicLimitsConfig));
  if (const auto limits = read_topic_limits(value); !limits) return fail(limits.error(), config);
  return {};
}

TopicLimits::TopicLimits(const ClusterImage& image, const ConfigMap& statics) : image_(image) {
  // Only values that check_topic_limits() has accepted are stored.
  for (const auto& [name, value] : image.cluster_configs())
    if (is_topic_limits_config(name))
      tenants_[limited_prefix(name)] = {name, limited_prefix(name),
                                        read_topic_limits(value).value_or(ConfigMap())};
  if (!tenants_.empty()) inherited_ = inherited_by_topics(image, statics);
}

std::vector<const TopicLimits::Tenant*> TopicLimits::tenants_of(std::string_view topic) const {
  std::vector<const Tenant*> found;
  if (tenants_.empty() || is_exempt_from_limits(topic)) return found;
  for (size_t size = topic.size() + 1; size-- > 0;)
    if (const auto it = tenants_.find(topic.substr(0, size)); it != tenants_.end())
      found.push_back(&it->second);
  return found;
}

std::string_view TopicLimits::team_of(std::string_view topic) const {
  std::string_view team;
  for (const Tenant* tenant : tenants_of(topic))
    if (!tenant->prefix.empty()) team = tenant->prefix;
  return team;
}

Result<> TopicLimits::admit_value(std::string_view topic, std::string_view name,
                                  std::string_view value, std::string_view origin) const {
  for (const Tenant* tenant : tenants_of(topic)) {
    const auto limit = tenant->allowed.find(name);
    if (limit == tenant->allowed.end()) continue;
    if (is_allowed_value(*find_bounded_key(name), limit->second, value)) break;
    return fail(Errc::kRefused,
                fmt::format("The topic would have {0}={1:.64}{2}, but {3} allows only {0}={4}",
                            name, value, origin, tenant->config, limit->second));
  }
  return {};
}

Result<> TopicLimits::admit_config(std::string_view topic, const TopicConfigKey& key,
                                   const ConfigMap& set) const {
  const auto shared = inherited_.find(key.name);
  const std::string_view standard =
      shared == inherited_.end() ? key.default_value : std::string_view(shared->second);
  const auto own = set.find(key.name);
  if (own == set.end()) return admit_value(topic, key.name, standard, " by default");
  TRY(admit_value(topic, key.name, own->second));
  for (const auto& [retention, config] : kRetentionDelays) {
    if (config != key.name) continue;
    for (const Tenant* tenant : tenants_of(topic)) {
      if (tenant->allowed.contains(config)) break;
      const auto limit = tenant->allowed.find(retention);
      if (limit == tenant->allowed.end()) continue;
      const int64_t most = std::max(largest_allowed(*find_bounded_key(retention), limit->second),
                                    config_number(standard));
      if (config_number(own->second) <= most) break;
      return fail(Errc::kRefused,
                  fmt::format("The topic would have {0}={1:.64}, which delays its retention, but "
                              "{2} has {3}={4} and so allows only {0}=..{5}",
                              config, own->second, tenant->config, retention, limit->second, most));
    }
  }
  return {};
}

int64_t& TopicLimits::total_of(std::string_view prefix) {
  const auto [total, is_new] = totals_.try_emplace(prefix, 0);
  const auto& names = image_.names();
  if (is_new)
    for (auto it = names.lower_bound(prefix); it != names.end() && it->first.starts_with(prefix);
         ++it)
      if (!is_exempt_from_limits(it->first))
        total->second += std::ssize(image_.find_topic(it->second)->partitions);
  return total->second;
}

Result<> TopicLimits::admit_topic(const TopicRecord& topic) {
  for (const Tenant* tenant : tenants_of(topic.name))
    for (const auto& [name, allowed] : tenant->allowed)
      if (const TopicConfigKey* key = find_topic_config_key(name))
        TRY(admit_config(topic.name, *key, topic.configs));
  TRY(admit_configs(topic.name, {}, topic.configs));
  TRY(admit_value(topic.name, "replicas",
                  std::to_string(topic.partitions.front().replicas.size())));
  return admit_partitions(topic.name, 0, std::ssize(topic.partitions));
}

Result<> TopicLimits::admit_partitions(std::string_view topic, int64_t before, int64_t after) {
  TRY(admit_value(topic, "partitions", std::to_string(after)));
  std::vector<int64_t*> totals;
  for (const Tenant* tenant : tenants_of(topic)) {
    const auto limit = tenant->allowed.find(kTotalPartitions);
    if (limit == tenant->allowed.end()) continue;
    totals.push_back(&total_of(tenant->prefix));
    const std::string wanted = std::to_string(*totals.back() + after - before);
    if (!is_allowed_value(*find_bounded_key(kTotalPartitions), limit->second, wanted))
      return fail(Errc::kRefused,
                  fmt::format("The topics {}* would have {} partitions, but {} allows only {}={}",
                              tenant->prefix, wanted, tenant->config, limit->first, limit->second));
  }
  for (int64_t* total : totals) *total += after - before;
  return {};
}

Result<> TopicLimits::admit_configs(std::string_view topic, const ConfigMap& before,
                                    const ConfigMap& after) const {
  ConfigMap changed;
  std::ranges::set_symmetric_difference(before, after, std::inserter(changed, changed.end()));
  for (const auto& [name, value] : changed)
    if (const TopicConfigKey* key = find_topic_config_key(name))
      TRY(admit_config(topic, *key, after));
  return {};
}

}  // namespace taffrail
