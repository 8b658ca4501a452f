// The Raft state of a partition, and of the cluster's metadata.
#include "admin/health/raft_state.h"
#include "gateway/console/cluster_handlers.h"
#include "gateway/records/brokers.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

json::Object describe_replica(const admin::RaftReplica& replica) {
  const auto own = [&](int64_t admin::RaftReplica::Own::* number) {
    return replica.own ? json::Value(*replica.own.*number) : json::Value();
  };
  json::Object out;
  put(out, "broker", replica.broker.value);
  put(out, "disk", replica.disk.is_zero() ? json::Value() : json::Value(replica.disk.text()));
  put(out, "membership",
      replica.is_voter ? json::Value(*replica.is_voter ? "voter" : "learner") : json::Value());
  put(out, "role", replica.own ? json::Value(replica.own->role) : json::Value());
  put(out, "term", own(&admin::RaftReplica::Own::term));
  put(out, "last_index", own(&admin::RaftReplica::Own::last_index));
  put(out, "durable_index", own(&admin::RaftReplica::Own::durable_index));
  put(out, "commit_index", own(&admin::RaftReplica::Own::commit_index));
  put(out, "match_index", number_or_null(replica.match_index));
  put(out, "lag_entries", number_or_null(replica.lag));
  put(out, "silent_ms", number_or_null(replica.silent_ms));
  put(out, "problem", replica.problem.empty() ? json::Value() : json::Value(replica.problem));
  return out;
}

Outcome<http::Response> reply_raft(const Call& call, const Result<admin::RaftState>& state) {
  // The topic has been described already, so the right on the cluster is the missing one.
  if (!state)
    return std::unexpected(
        refusal_needing(state.error(), security::on_cluster(security::Operation::kDescribe)));
  json::Array replicas;
  for (const admin::RaftReplica& replica : state->replicas)
    replicas.emplace_back(describe_replica(replica));
  json::Object out;
  put(out, "term", number_or_null(state->term));
  put(out, "leader", broker_or_null(state->leader));
  put(out, "commit_index", number_or_null(state->commit_index));
  put(out, "high_watermark", number_or_null(state->high_watermark));
  put(out, "replicas", std::move(replicas));
  return call.reply(std::move(out));
}

}  // namespace

Outcome<http::Response> get_partition_raft(Task& task, Call& call) {
  admin::Inquiry inquiry(call.caller->cluster());
  const client::TopicView topic = TRY(topic_in_path(task, call, inquiry));
  const int32_t index =
      TRY(partition_in(topic.name, topic.partitions.size(), call.part("partition")));
  return reply_raft(call, admin::raft_state(task, inquiry, {topic.name, index}));
}

Outcome<http::Response> get_metadata_raft(Task& task, Call& call) {
  admin::Inquiry inquiry(call.caller->cluster());
  return reply_raft(call, admin::raft_state(task, inquiry, {kMetadataTopic, 0}));
}

}  // namespace taffrail::gateway::console::cluster_api
