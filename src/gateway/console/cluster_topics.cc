// Topics, with their partitions and configs.
#include <algorithm>

#include "base/text/numbers.h"
#include "gateway/console/cluster_handlers.h"
#include "gateway/console/console.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

using admin::SurveyedPartition;
using TopicList = std::vector<const client::TopicView*>;

/// Measures the partitions of all `topics` with the same requests, or only counts them.
std::vector<Totals> totals_by_topic(Task& task, admin::Inquiry& inquiry, const TopicList& topics,
                                    bool measures) {
  std::vector<SurveyedPartition> partitions;
  for (const client::TopicView* topic : topics) admin::append_partitions(*topic, partitions);
  if (measures) {
    admin::add_offsets(task, inquiry, partitions);
    admin::add_sizes(task, inquiry, partitions);
  }
  std::vector<Totals> totals;
  std::span<const SurveyedPartition> rest = partitions;
  for (const client::TopicView* topic : topics) {
    totals.push_back(totals_of(rest.first(topic->partitions.size())));
    rest = rest.subspan(topic->partitions.size());
  }
  return totals;
}

bool needs_measuring(const Paging& paging) {
  return paging.column == "records" || paging.column == "size_bytes";
}

SortKey key_of_totals(const Paging& paging, const Totals& totals) {
  if (paging.column == "records") return SortKey(totals.records);
  if (paging.column == "size_bytes") return SortKey(totals.size_bytes);
  if (paging.column == "partitions") return SortKey(totals.partitions);
  if (paging.column == "replication_factor") return SortKey(totals.replicas_max);
  // The column is "health", in which the worst comes first.
  return SortKey(int64_t{totals.without_leader > 0 ? 0 : totals.under_replicated > 0 ? 1 : 2});
}

json::Object describe_topic(const Call& call, const client::TopicView& topic,
                            const Totals& totals) {
  json::Object out;
  put(out, "name", topic.name);
  put(out, "id", topic.id.text());
  put(out, "internal", is_listed_as_internal(call, topic));
  put(out, "holds_schemas", topic.name == call.services.console.schemas_topic);
  put(out, "health", health_of(totals));
  put(out, "partitions", totals.partitions);
  put(out, "partitions_without_leader", totals.without_leader);
  put(out, "partitions_under_replicated", totals.under_replicated);
  put(out, "replication_factor", totals.replicas_max);
  put(out, "records", number_or_null(totals.records));
  put(out, "size_bytes", number_or_null(totals.size_bytes));
  return out;
}

/// Unknown configs are null. Many users lack DescribeConfigs, so a refusal is not reported as a
/// gap.
void put_cleanup(Task& task, admin::Inquiry& inquiry, const std::string& topic, json::Object& out) {
  const auto configs = admin::survey_topic_configs(task, inquiry, topic);
  if (!configs && configs.error().code != Errc::kRefused)
    inquiry.missing.insert("The cleanup policy is unknown: " + configs.error().text() + ".");
  const auto value_of = [&](std::string_view name) -> std::optional<std::string> {
    if (!configs) return std::nullopt;
    const auto found = std::ranges::find(*configs, name, &admin::SurveyedConfig::name);
    return found == configs->end() ? std::nullopt : found->value;
  };
  const std::optional<std::string> policy = value_of("cleanup.policy");
  put(out, "cleanup_policy", policy ? json::Value(*policy) : json::Value());
  put(out, "retention_ms", number_or_null(parse_number(value_of("retention.ms").value_or(""))));
  put(out, "retention_bytes",
      number_or_null(parse_number(value_of("retention.bytes").value_or(""))));
}

}  // namespace

bool is_listed_as_internal(const Call& call, const client::TopicView& topic) {
  return topic.internal || topic.name == call.services.console.schemas_topic;
}

Outcome<http::Response> get_topics(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(
      call, {"name", "partitions", "replication_factor", "records", "size_bytes", "health"}));
  admin::Inquiry inquiry(call.caller->cluster());
  const std::vector<client::TopicView> all = TRY(from_brokers(admin::survey_topics(task, inquiry)));
  const bool with_internal = call.flag("internal");
  TopicList topics;
  for (const client::TopicView& topic : all)
    if ((with_internal || !is_listed_as_internal(call, topic)) && paging.matches(topic.name))
      topics.push_back(&topic);

  const bool measures_all = needs_measuring(paging);
  const std::vector<Totals> totals = totals_by_topic(task, inquiry, topics, measures_all);
  std::vector<SortKey> keys;
  for (size_t i = 0; i < topics.size(); ++i)
    keys.push_back(paging.column == "name" ? SortKey(topics[i]->name)
                                           : key_of_totals(paging, totals[i]));
  TopicList visible;
  std::vector<Totals> shown;
  for (const size_t index : paging.visible(keys)) {
    visible.push_back(topics[index]);
    shown.push_back(totals[index]);
  }
  if (!measures_all) shown = totals_by_topic(task, inquiry, visible, true);
  json::Array items;
  for (size_t i = 0; i < visible.size(); ++i)
    items.emplace_back(describe_topic(call, *visible[i], shown[i]));
  return reply_surveyed(call, page_of(std::move(items), topics.size()), inquiry);
}

Outcome<http::Response> get_topic(Task& task, Call& call) {
  admin::Inquiry inquiry(call.caller->cluster());
  const client::TopicView topic = TRY(topic_in_path(task, call, inquiry));
  const Totals totals = totals_by_topic(task, inquiry, {&topic}, true).front();
  json::Object out = describe_topic(call, topic, totals);
  put_cleanup(task, inquiry, topic.name, out);
  return reply_surveyed(call, std::move(out), inquiry);
}

Outcome<http::Response> get_topic_partitions(Task& task, Call& call) {
  const Paging paging =
      TRY(paging_of(call, {"partition", "leader", "records", "size_bytes", "health"}));
  admin::Inquiry inquiry(call.caller->cluster());
  const client::TopicView topic = TRY(topic_in_path(task, call, inquiry));
  std::vector<SurveyedPartition> partitions;
  admin::append_partitions(topic, partitions);
  const auto measure = [&](std::vector<SurveyedPartition>& some) {
    admin::add_offsets(task, inquiry, some);
    admin::add_sizes(task, inquiry, some);
  };
  if (needs_measuring(paging)) measure(partitions);
  std::vector<SortKey> keys;
  for (const SurveyedPartition& p : partitions)
    if (paging.column == "partition")
      keys.emplace_back(int64_t{p.view->index});
    else if (paging.column == "leader")
      keys.push_back(p.view->leader == kNoBroker ? SortKey()
                                                 : SortKey(int64_t{p.view->leader.value}));
    else
      keys.push_back(key_of_totals(paging, totals_of({&p, 1})));
  std::vector<SurveyedPartition> visible;
  for (const size_t index : paging.visible(keys)) visible.push_back(partitions[index]);
  if (!needs_measuring(paging)) measure(visible);

  json::Array items;
  for (const SurveyedPartition& p : visible) {
    json::Object item = describe_placement(p);
    put(item, "begin_offset", number_or_null(p.begin));
    put(item, "end_offset", number_or_null(p.end));
    put(item, "records", number_or_null(records_in(p)));
    put(item, "size_bytes", number_or_null(p.size_bytes));
    items.emplace_back(std::move(item));
  }
  json::Object page = page_of(std::move(items), partitions.size());
  put(page, "topic_id", topic.id.text());
  return reply_surveyed(call, std::move(page), inquiry);
}

Outcome<http::Response> get_topic_configs(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"name", "source"}));
  admin::Inquiry inquiry(call.caller->cluster());
  const client::TopicView topic = TRY(topic_in_path(task, call, inquiry));
  auto configs = admin::survey_topic_configs(task, inquiry, topic.name);
  if (!configs)
    return std::unexpected(refusal_needing(
        configs.error(), right_on_topic(security::Operation::kDescribeConfigs, topic.name)));
  json::Object more;
  put(more, "topic_id", topic.id.text());
  return reply_configs(call, paging, *std::move(configs), std::move(more));
}

}  // namespace taffrail::gateway::console::cluster_api
