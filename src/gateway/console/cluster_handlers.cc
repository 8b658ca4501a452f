#include "gateway/console/cluster_handlers.h"

#include <fmt/core.h>

#include <algorithm>

#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

json::Value text_or_null(const std::optional<std::string>& text) {
  return text ? json::Value(*text) : json::Value();
}

// Both lists are in the order of Kafka's numbers. That of the sources is also their precedence.
constexpr const char* kConfigSources[] = {"unknown", "topic",  "broker",
                                          "cluster", "static", "default"};
constexpr const char* kConfigTypes[] = {"unknown", "boolean", "string", "int",   "short",
                                        "long",    "double",  "list",   "class", "password"};

const char* name_by_number(std::span<const char* const> names, int number) {
  return names[static_cast<size_t>(number) < names.size() ? static_cast<size_t>(number) : 0];
}

}  // namespace

json::Array broker_ids(const std::vector<BrokerId>& brokers) {
  json::Array ids;
  for (const BrokerId id : brokers) ids.emplace_back(id.value);
  return ids;
}

Refusal refusal_needing(const Error& error, const security::Right& right) {
  if (refusal_of(error).code == rest::kForbidden)
    return {rest::kForbidden, fmt::format("This needs {}.", right.text())};
  if (error.code == Errc::kExists) return {409, error.message};
  if (error.code == Errc::kInvalid || error.code == Errc::kOutOfRange) return {422, error.message};
  return refusal_of(error);
}

security::Right right_on_topic(security::Operation operation, std::string_view name) {
  return {operation, security::ResourceType::kTopic, name};
}

Outcome<client::TopicView> topic_in_path(Task& task, const Call& call, admin::Inquiry& inquiry) {
  const std::string& name = call.part("topic");
  if (const auto named = check_topic_name(name); !named)
    return refuse(rest::kNotFound, named.error().message);
  Result<client::TopicView> topic = admin::survey_topic(task, inquiry, name);
  if (topic) return *std::move(topic);
  if (topic.error().code == Errc::kNotFound)
    return refuse(rest::kNotFound, fmt::format("The topic {} does not exist.", name));
  return std::unexpected(
      refusal_needing(topic.error(), right_on_topic(security::Operation::kDescribe, name)));
}

std::optional<int64_t> records_in(const admin::SurveyedPartition& partition) {
  if (!partition.begin || !partition.end) return std::nullopt;
  return *partition.end - *partition.begin;
}

Totals totals_of(std::span<const admin::SurveyedPartition> partitions) {
  const auto add = [](std::optional<int64_t>& sum, std::optional<int64_t> term) {
    if (sum && (!term || __builtin_add_overflow(*sum, *term, &*sum))) sum.reset();
  };
  Totals totals;
  for (const admin::SurveyedPartition& p : partitions) {
    ++totals.partitions;
    if (p.view->leader == kNoBroker)
      ++totals.without_leader;
    else if (p.view->in_sync.size() < p.view->replicas.size())
      ++totals.under_replicated;
    totals.replicas_max = std::max<int64_t>(totals.replicas_max, std::ssize(p.view->replicas));
    add(totals.records, records_in(p));
    add(totals.size_bytes, p.size_bytes);
  }
  return totals;
}

std::string_view health_of(const Totals& totals) {
  if (totals.without_leader > 0) return "no_leader";
  return totals.under_replicated > 0 ? "under_replicated" : "healthy";
}

void put(json::Object& object, const char* name, json::Value value) {
  object.emplace_back(name, std::move(value));
}

json::Value broker_or_null(BrokerId id) {
  return id == kNoBroker ? json::Value() : json::Value(id.value);
}

json::Object describe_placement(const admin::SurveyedPartition& partition) {
  json::Object out;
  put(out, "topic", partition.topic->name);
  put(out, "partition", partition.view->index);
  put(out, "leader", broker_or_null(partition.view->leader));
  put(out, "replicas", broker_ids(partition.view->replicas));
  put(out, "in_sync", broker_ids(partition.view->in_sync));
  put(out, "offline", broker_ids(partition.view->offline));
  put(out, "health", health_of(totals_of({&partition, 1})));
  return out;
}

http::Response reply_surveyed(const Call& call, json::Object object,
                              const admin::Inquiry& inquiry) {
  json::Array missing;
  for (const std::string& sentence : inquiry.missing) missing.emplace_back(sentence);
  put(object, "missing", std::move(missing));
  return call.reply(std::move(object));
}

http::Response reply_configs(const Call& call, const Paging& paging,
                             std::vector<admin::SurveyedConfig> configs, json::Object more) {
  std::erase_if(configs, [&](const auto& config) { return !paging.matches(config.name); });
  std::vector<SortKey> keys;
  for (const admin::SurveyedConfig& config : configs) {
    // Within a source, retention comes first, and the configs that are only stored come last.
    const bool is_main = config.name == "cleanup.policy" || config.name.starts_with("retention.");
    const int64_t place = config.help.ends_with("no effect.") ? 2 : is_main ? 0 : 1;
    const int64_t rank = 3 * static_cast<int64_t>(config.source) + place;
    keys.push_back(paging.column == "source" ? SortKey(rank) : SortKey(config.name));
  }
  json::Array items;
  for (const size_t index : paging.visible(keys)) {
    const admin::SurveyedConfig& config = configs[index];
    json::Object item;
    put(item, "name", config.name);
    put(item, "value", text_or_null(config.value));
    put(item, "source", name_by_number(kConfigSources, static_cast<int>(config.source)));
    put(item, "inherited_value", text_or_null(config.inherited));
    put(item, "type", name_by_number(kConfigTypes, static_cast<int>(config.type)));
    put(item, "read_only", config.read_only);
    put(item, "sensitive", config.sensitive);
    put(item, "help", config.help);
    items.emplace_back(std::move(item));
  }
  json::Object page = page_of(std::move(items), configs.size());
  for (json::Member& member : more) page.push_back(std::move(member));
  return call.reply(std::move(page));
}

}  // namespace taffrail::gateway::console::cluster_api
