#include "admin/health/raft_state.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "protocol/messages/describe_quorum.h"

namespace taffrail::admin {
namespace {

using OwnReplica = protocol::DescribeQuorumResponse::OwnReplica;

Result<OwnReplica> ask_for_own_replica(Task& task, client::KafkaConnection& connection,
                                       const client::TopicPartition& of, Instant deadline) {
  protocol::DescribeQuorumRequest request;
  request.topics.push_back({of.topic, {{of.partition}}});
  request.own_replica = true;
  auto response = TRY(connection.call(task, request, deadline));
  if (response.error_code != protocol::ErrorCode::kNone)
    return std::unexpected(
        client::kafka_error(response.error_code, response.error_message.value_or("")));
  if (response.own_replica.broker_id == kNoBroker) return fail(Errc::kUnsupported);
  return std::move(response.own_replica);
}

bool leads_its_term(const OwnReplica& replica) { return replica.role == "leader"; }

RaftState combined_state(const std::map<BrokerId, OwnReplica>& reports,
                         std::map<BrokerId, std::string> problems) {
  RaftState state;
  // The members come from the leader of the highest term, or else from the longest log of that
  // term.
  const OwnReplica* newest = nullptr;
  const auto rank = [](const OwnReplica& r) {
    return std::tuple(r.term, leads_its_term(r), r.last_index);
  };
  for (const auto& [id, report] : reports)
    if (newest == nullptr || rank(report) > rank(*newest)) newest = &report;

  std::map<std::pair<BrokerId, Uuid>, RaftReplica> replicas;
  for (const auto& [id, report] : reports) {
    state.term = newest->term;
    if (report.term == newest->term && report.leader_id != kNoBroker)
      state.leader = report.leader_id;
    state.commit_index = std::max(state.commit_index.value_or(0), report.commit_index);
    state.high_watermark = std::max(state.high_watermark.value_or(0), report.high_watermark);
    RaftReplica& replica = replicas[{id, report.disk_id}];
    replica.own = {report.role, report.term, report.last_index, report.durable_index,
                   report.commit_index};
    replica.problem = report.trouble;
  }
  for (size_t i = 0; newest != nullptr && i < newest->members.size(); ++i) {
    const auto& member = newest->members[i];
    RaftReplica& replica = replicas[{member.broker_id, member.disk_id}];
    replica.is_voter = member.is_voter;
    if (!replica.own && reports.contains(member.broker_id))
      replica.problem = "The broker now has another disk.";
    if (member.match_index < 0) continue;
    replica.match_index = member.match_index;
    replica.lag = std::max<int64_t>(newest->last_index - member.match_index, 0);
    replica.silent_ms = member.silent_ms;
  }
  for (auto& [id, problem] : problems) {
    const auto member = replicas.lower_bound({id, Uuid()});
    const bool is_listed = member != replicas.end() && member->first.first == id;
    (is_listed ? member->second : replicas[{id, Uuid()}]).problem = std::move(problem);
  }
  for (auto& [id, replica] : replicas) {
    std::tie(replica.broker, replica.disk) = id;
    state.replicas.push_back(std::move(replica));
  }
  return state;
}

/// The brokers that have a replica, and whether each is alive.
Result<std::map<BrokerId, bool>> holders_of_group(Task& task, Inquiry& inquiry,
                                                  const client::TopicPartition& of) {
  std::map<BrokerId, bool> holders;
  if (of.topic == kMetadataTopic && of.partition == 0) {
    const BrokerList list = TRY(survey_brokers(task, inquiry));
    for (const SurveyedBroker& broker : list.brokers) holders[broker.view.id] = broker.alive;
    return holders;
  }
  const client::TopicView topic = TRY(survey_topic(task, inquiry, of.topic));
  const client::PartitionView* view = topic.find(of.partition);
  if (view == nullptr)
    return fail(Errc::kNotFound, Cause::kUnknownPartition,
                fmt::format("topic {} has no partition {}", of.topic, of.partition));
  for (const BrokerId id : view->replicas) holders[id] = true;
  for (const BrokerId id : view->offline) holders[id] = false;
  return holders;
}

}  // namespace

Result<RaftState> raft_state(Task& task, Inquiry& inquiry, const client::TopicPartition& of) {
  std::map<BrokerId, std::string> problems;
  std::vector<BrokerId> asked;
  for (const auto& [id, alive] : TRY(holders_of_group(task, inquiry, of)))
    if (alive)
      asked.push_back(id);
    else
      problems[id] = "The broker is down.";
  std::map<BrokerId, OwnReplica> reports;
  const auto ask = [&](Task& t, BrokerId id, client::KafkaConnection& to,
                       Instant deadline) -> Result<> {
    OwnReplica report = TRY(ask_for_own_replica(t, to, of, deadline));
    reports[id] = std::move(report);
    return {};
  };
  for (const auto& [id, error] : inquiry.ask_each(task, asked, ask)) {
    if (error.code == Errc::kRefused) return std::unexpected(error);
    problems[id] = inquiry.is_silent(id) ? "The broker does not respond."
                   : error.code == Errc::kUnsupported
                       ? "The broker's version does not report the state of its replicas."
                       : error.text();
  }
  return combined_state(reports, std::move(problems));
}

}  // namespace taffrail::admin
