// The cluster as a whole: its key figures, its health and its throughput.
#include <fmt/core.h>

#include <algorithm>

#include "admin/health/health.h"
#include "admin/throughput.h"
#include "client/admin/access_admin.h"
#include "gateway/console/cluster_handlers.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

constexpr Duration kHealthTime = 6_s;
constexpr size_t kBusiestTopicsMax = 10;

Outcome<int64_t> parameter_up_to(const Call& call, std::string_view name, int64_t fallback,
                                 int64_t max) {
  const int64_t value = call.integer(name).value_or(fallback);
  if (value >= 1 && value <= max) return value;
  return refuse(400, fmt::format("The query parameter \"{}\" must be from 1 to {}, but is {}.",
                                 name, max, value));
}

}  // namespace

Outcome<http::Response> get_overview(Task& task, Call& call) {
  admin::Inquiry inquiry(call.caller->cluster());
  const admin::BrokerList list = TRY(from_brokers(admin::survey_brokers(task, inquiry)));
  const std::vector<client::TopicView> topics =
      TRY(from_brokers(admin::survey_topics(task, inquiry)));
  std::vector<admin::SurveyedPartition> partitions;
  int64_t topic_count = 0;
  for (const client::TopicView& topic : topics) {
    if (is_listed_as_internal(call, topic)) continue;
    ++topic_count;
    admin::append_partitions(topic, partitions);
  }
  admin::add_offsets(task, inquiry, partitions);
  admin::add_sizes(task, inquiry, partitions);
  const Totals totals = totals_of(partitions);
  const std::vector<BrokerId> alive = list.alive();
  json::Object out;
  put(out, "id", list.cluster_id);
  put(out, "brokers", list.brokers.size());
  put(out, "brokers_up",
      std::ranges::count_if(alive, [&](BrokerId id) { return !inquiry.is_silent(id); }));
  put(out, "topics", topic_count);
  put(out, "partitions", totals.partitions);
  put(out, "partitions_without_leader", totals.without_leader);
  put(out, "partitions_under_replicated", totals.under_replicated);
  put(out, "records", number_or_null(totals.records));
  put(out, "size_bytes", number_or_null(totals.size_bytes));
  return reply_surveyed(call, std::move(out), inquiry);
}

Outcome<http::Response> get_health(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"severity"}));
  client::Cluster& cluster = call.caller->cluster();
  admin::Inquiry inquiry(cluster);
  TRY(from_brokers(admin::choose_broker(task, inquiry)));
  const Result<admin::Health> health =
      admin::check_health(task, cluster, cluster.runtime().now() + kHealthTime);
  if (!health)
    return std::unexpected(
        refusal_needing(health.error(), security::on_cluster(security::Operation::kDescribe)));
  const Result<> sees_all =
      client::AccessAdmin(cluster).check_that_all_is_visible(task, cluster.runtime().now() + 2_s);
  if (!sees_all)
    inquiry.missing.insert(
        sees_all.error().code == Errc::kRefused
            ? "Only the topics that you may describe were checked. A complete check needs Describe "
              "on all topics."
            : fmt::format("Some topics may not have been checked: {}.", sees_all.error().text()));

  const std::vector<admin::MergedFinding> merged = admin::merge_by_cause(health->findings);
  std::vector<SortKey> keys;
  int64_t problems = 0;
  for (const admin::MergedFinding& finding : merged) {
    keys.emplace_back(int64_t{finding.first.wrong ? 0 : 1});
    problems += finding.first.wrong ? 1 : 0;
  }
  json::Array items;
  for (const size_t index : paging.visible(keys)) {
    const admin::Finding& finding = merged[index].first;
    json::Object item;
    put(item, "severity", finding.wrong ? "problem" : "note");
    put(item, "what", finding.what);
    put(item, "where", finding.where);
    put(item, "why", finding.why);
    put(item, "topic", finding.of.empty() ? json::Value() : json::Value(finding.of));
    put(item, "count", merged[index].count);
    put(item, "places", merged[index].places);
    items.emplace_back(std::move(item));
  }
  json::Object out = page_of(std::move(items), merged.size());
  // A check that may have overlooked topics cannot show that the cluster is healthy.
  put(out, "healthy", problems == 0 && !sees_all ? json::Value() : json::Value(problems == 0));
  put(out, "problems", problems);
  return reply_surveyed(call, std::move(out), inquiry);
}

Outcome<http::Response> get_throughput(Task& task, Call& call) {
  const int64_t seconds = TRY(parameter_up_to(call, "seconds", 2, 10));
  admin::Inquiry inquiry(call.caller->cluster());
  const admin::ThroughputSample sample =
      TRY(from_brokers(admin::sample_throughput(task, inquiry, 1_s * seconds)));
  json::Array busiest;
  for (const auto& [name, records] : sample.topics) {
    if (busiest.size() == kBusiestTopicsMax) break;
    json::Object topic;
    put(topic, "name", name);
    put(topic, "records", records);
    busiest.emplace_back(std::move(topic));
  }
  json::Object out;
  put(out, "elapsed_ms", sample.elapsed.ms());
  put(out, "records", number_or_null(sample.records));
  put(out, "busiest_topics", std::move(busiest));
  return reply_surveyed(call, std::move(out), inquiry);
}

Outcome<http::Response> get_throughput_history(Task& task, Call& call) {
  const int64_t minutes = TRY(parameter_up_to(call, "minutes", 60, 7 * 24 * 60));
  admin::Inquiry inquiry(call.caller->cluster());
  const admin::ThroughputHistory history =
      TRY(from_brokers(admin::throughput_history(task, inquiry, 60_s * minutes)));
  json::Array records;
  for (const int64_t count : history.records) records.emplace_back(count);
  json::Object out;
  put(out, "begin", history.begin.ms);
  put(out, "step_ms", history.step.ms());
  put(out, "records", records.empty() ? json::Value() : json::Value(std::move(records)));
  put(out, "records_ahead",
      history.records.empty() ? json::Value() : json::Value(history.records_ahead));
  return reply_surveyed(call, std::move(out), inquiry);
}

}  // namespace taffrail::gateway::console::cluster_api
