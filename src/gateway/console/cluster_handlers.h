// The handlers of cluster_routes.cc, and what they share.
#pragma once

#include <span>
#include <string_view>

#include "admin/survey.h"
#include "gateway/call.h"
#include "gateway/console/paging.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::cluster_api {

// cluster_overview.cc
Outcome<http::Response> get_overview(Task& task, Call& call);
Outcome<http::Response> get_health(Task& task, Call& call);
Outcome<http::Response> get_throughput(Task& task, Call& call);
Outcome<http::Response> get_throughput_history(Task& task, Call& call);
// cluster_brokers.cc
Outcome<http::Response> get_brokers(Task& task, Call& call);
Outcome<http::Response> get_broker(Task& task, Call& call);
Outcome<http::Response> get_broker_configs(Task& task, Call& call);
Outcome<http::Response> get_broker_partitions(Task& task, Call& call);
Outcome<http::Response> change_drain(Task& task, Call& call);
// cluster_backups.cc
Outcome<http::Response> get_backups(Task& task, Call& call);
Outcome<http::Response> get_uploads(Task& task, Call& call);
// cluster_balance.cc
Outcome<http::Response> get_balance(Task& task, Call& call);
// cluster_mirrors.cc
Outcome<http::Response> get_mirrors(Task& task, Call& call);
Outcome<http::Response> get_mirror(Task& task, Call& call);
// cluster_quotas.cc
Outcome<http::Response> get_quotas(Task& task, Call& call);
Outcome<http::Response> change_quota(Task& task, Call& call);
// cluster_topics.cc
Outcome<http::Response> get_topics(Task& task, Call& call);
Outcome<http::Response> get_topic(Task& task, Call& call);
Outcome<http::Response> get_topic_partitions(Task& task, Call& call);
Outcome<http::Response> get_topic_configs(Task& task, Call& call);
// cluster_changes.cc
Outcome<http::Response> create_topic(Task& task, Call& call);
Outcome<http::Response> delete_topic(Task& task, Call& call);
Outcome<http::Response> add_partitions(Task& task, Call& call);
Outcome<http::Response> change_topic_configs(Task& task, Call& call);
Outcome<http::Response> trim_topic(Task& task, Call& call);
// cluster_raft.cc
Outcome<http::Response> get_partition_raft(Task& task, Call& call);
Outcome<http::Response> get_metadata_raft(Task& task, Call& call);

// cluster_handlers.cc

/// As refusal_of(), but a missing right is named, and what the brokers refuse is the caller's
/// error.
Refusal refusal_needing(const Error& error, const security::Right& right);
template <class T>
Outcome<T> needing_on_cluster(security::Operation operation, Result<T> result) {
  return as_outcome(std::move(result), [&](const Error& error) {
    return refusal_needing(error, security::on_cluster(operation));
  });
}
security::Right right_on_topic(security::Operation operation, std::string_view name);
/// The topic of the path's {topic}. Errors: 40401, 40301.
Outcome<client::TopicView> topic_in_path(Task& task, const Call& call, admin::Inquiry& inquiry);

/// The console lists the registry's topic with the brokers' internal topics.
bool is_listed_as_internal(const Call& call, const client::TopicView& topic);

/// Sums over partitions. A sum is unknown if any of its terms is.
struct Totals {
  int64_t partitions = 0;
  int64_t without_leader = 0;
  int64_t under_replicated = 0;  ///< They have a leader, and a replica that is not in sync.
  int64_t replicas_max = 0;
  std::optional<int64_t> records = 0;
  std::optional<int64_t> size_bytes = 0;
};
Totals totals_of(std::span<const admin::SurveyedPartition> partitions);
/// "healthy", "under_replicated" or "no_leader".
std::string_view health_of(const Totals& totals);
std::optional<int64_t> records_in(const admin::SurveyedPartition& partition);

/// Adds a member. It keeps the code that builds objects small.
void put(json::Object& object, const char* name, json::Value value);
json::Array broker_ids(const std::vector<BrokerId>& brokers);
/// Null for kNoBroker.
json::Value broker_or_null(BrokerId id);
/// The members `topic`, `partition`, `leader`, `replicas`, `in_sync`, `offline` and `health`.
json::Object describe_placement(const admin::SurveyedPartition& partition);
/// Replies with `object` and the member `missing`.
http::Response reply_surveyed(const Call& call, json::Object object, const admin::Inquiry& inquiry);
/// Replies with a page of configs, in the order that `paging` asks for.
http::Response reply_configs(const Call& call, const Paging& paging,
                             std::vector<admin::SurveyedConfig> configs, json::Object more = {});

}  // namespace taffrail::gateway::console::cluster_api
