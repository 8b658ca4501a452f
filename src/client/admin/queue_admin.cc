#include "client/admin/queue_admin.h"

#include "client/admin/admin.h"
#include "client/admin/admin_calls.h"
#include "client/admin/group_calls.h"
#include "protocol/messages/alter_share_group_offsets.h"
#include "protocol/messages/delete_share_group_offsets.h"
#include "protocol/messages/share_acknowledge.h"

namespace taffrail::client {

using calls::at_coordinator;
using calls::ByName;
using calls::group_verdict;
using protocol::ErrorCode;

namespace {

// As group_verdict(), but it keeps the broker's message.
template <class Answer>
Result<> share_verdict(const Answer& answer, const std::string& group) {
  const Result<> known = group_verdict(answer.error_code, group);
  if (known || known.error().code == Errc::kNotFound || known.error().code == Errc::kBusy)
    return known;
  return calls::verdict(answer, "group " + group);
}

Result<QueueStates> states_in(const protocol::DescribeShareGroupOffsetsResponse::Group& group) {
  TRY(share_verdict(group, group.group_id));
  QueueStates states;
  for (const auto& topic : group.topics)
    for (const auto& p : topic.partitions) {
      const TopicPartition at{topic.topic_name, p.partition_index};
      Result<QueueState>& state = states[at];
      if (p.error_code != ErrorCode::kNone) {
        const Error error = kafka_error(p.error_code, p.error_message.value_or(""));
        // The coordinator reports an opening with this code. A partition without a leader has
        // another.
        if (p.error_code == ErrorCode::kOffsetNotAvailable)
          state = QueueState{.explanation = error.message, .is_opening = true};
        else
          state = std::unexpected(error);
        continue;
      }
      state = QueueState{p.start_offset, std::nullopt, p.queue, p.error_message.value_or("")};
      // Kafka reports a negative lag if the start lies beyond the end.
      if (p.lag != -1) state->lag = std::max<int64_t>(p.lag, 0);
    }
  return states;
}

using AlterMode = protocol::AlterShareGroupOffsetsRequest::Mode;

Result<> alter_queues(Task& task, Cluster& cluster, AlterMode mode, const std::string& group,
                      const std::map<TopicPartition, Offset>& offsets, Instant deadline,
                      std::map<std::string, TopicId> topic_ids = {}) {
  protocol::AlterShareGroupOffsetsRequest request;
  request.group_id = group;
  request.mode = mode;
  for (const auto& [at, offset] : offsets) {
    if (request.topics.empty() || request.topics.back().topic_name != at.topic)
      request.topics.push_back({.topic_name = at.topic, .topic_id = topic_ids[at.topic]});
    request.topics.back().partitions.push_back({at.partition, offset, {}});
  }
  const auto attempt = [&](KafkaConnection& connection, BrokerId) -> Result<> {
    const auto response = TRY(connection.call(task, request, deadline));
    if (response.error_code == ErrorCode::kGroupIdNotFound)
      return fail(Errc::kInvalid, fmt::format("group {} is not a share group", group));
    TRY(share_verdict(response, group));
    size_t changed = 0;
    for (const auto& topic : response.responses)
      for (const auto& p : topic.partitions) {
        TRY(calls::verdict(p, TopicPartition{topic.topic_name, p.partition_index}.text()));
        ++changed;
      }
    if (changed != offsets.size()) return mismatched_response("AlterShareGroupOffsets");
    return {};
  };
  return calls::until_level_allows(task, cluster, deadline, [&] {
    return at_coordinator(task, cluster, group, deadline, attempt);
  });
}

std::unexpected<Error> needs_operations(std::string_view what) {
  return fail(Errc::kUnsupported,
              fmt::format("{} needs Taffrail 0.5 or later on all brokers", what));
}

Result<protocol::ScheduleAnswer> ask_about_schedule(Task& task, Cluster& cluster,
                                                    const std::string& group,
                                                    const TopicPartition& at,
                                                    protocol::ScheduleQuestion question,
                                                    Instant deadline) {
  question.partition_index = at.partition;
  const auto attempt = [&]() -> Result<protocol::ScheduleAnswer> {
    const LeaderView leader = TRY(cluster.leader(task, at, deadline));
    // In a topic that was created again meanwhile, the offset would name another record.
    if (question.topic_id.is_zero()) question.topic_id = leader.topic_id;
    const protocol::ShareAcknowledgeRequest request{.group_id = group, .schedule = question};
    auto sent = cluster.call(task, leader.broker, request, deadline);
    if (!sent || sent->error_code != ErrorCode::kNone) cluster.forget_leader(at, leader.epoch);
    auto response = TRY(std::move(sent));
    const Result<> verdict = calls::verdict(response, at.text());
    if (!response.schedule && (verdict || (verdict.error().code != Errc::kRefused &&
                                           verdict.error().code != Errc::kNotFound)))
      return needs_operations("listing or cancelling scheduled records");
    TRY(verdict);
    return *std::move(response.schedule);
  };
  return retry(task, cluster, Repeat::kAtLeastOnce, deadline, attempt);
}

}  // namespace

Result<GroupDescription> calls::share_description(
    const protocol::ShareGroupDescribeResponse::DescribedGroup& found, BrokerId coordinator) {
  TRY(share_verdict(found, found.group_id));
  GroupDescription out{
      "share",           found.group_state,     "share", found.assignor_name, coordinator, {},
      found.group_epoch, found.assignment_epoch};
  for (const auto& m : found.members) {
    std::vector<TopicPartition> partitions;
    for (const auto& topic : m.assignment.topic_partitions)
      for (const int32_t index : topic.partitions) partitions.push_back({topic.topic_name, index});
    out.members.push_back({m.member_id, std::nullopt, m.client_id, m.client_host, partitions,
                           m.member_epoch, partitions, true, m.subscribed_topic_names});
  }
  return out;
}

Result<std::vector<Result<GroupDescription>>> QueueAdmin::describe_at(
    Task& task, BrokerId broker, const std::vector<std::string>& groups, Instant deadline) {
  protocol::ShareGroupDescribeRequest request;
  request.group_ids = groups;
  const auto response = TRY(cluster_.call(task, broker, request, deadline));
  ByName<GroupDescription> found(groups, "ShareGroupDescribe");
  for (const auto& group : response.groups)
    found.set(group.group_id, calls::share_description(group, broker));
  return std::move(found.results);
}

Result<std::vector<Result<QueueStates>>> QueueAdmin::states_at(
    Task& task, BrokerId broker, const std::vector<std::string>& groups, Instant deadline) {
  protocol::DescribeShareGroupOffsetsRequest request;
  request.include_queues = true;
  for (const std::string& group : groups) request.groups.push_back({group, std::nullopt, {}});
  const auto response = TRY(cluster_.call(task, broker, request, deadline));
  ByName<QueueStates> found(groups, "DescribeShareGroupOffsets");
  for (const auto& group : response.groups) found.set(group.group_id, states_in(group));
  return std::move(found.results);
}

Result<GroupDescription> QueueAdmin::describe(Task& task, const std::string& group,
                                              Instant deadline) {
  const auto attempt = [&](KafkaConnection&, BrokerId coordinator) -> Result<GroupDescription> {
    auto found = TRY(describe_at(task, coordinator, {group}, deadline));
    return std::move(found.front());
  };
  return calls::until_level_allows(task, cluster_, deadline, [&] {
    return at_coordinator(task, cluster_, group, deadline, attempt);
  });
}

Result<QueueStates> QueueAdmin::states(Task& task, const std::string& group, Instant deadline) {
  return at_coordinator(task, cluster_, group, deadline,
                        [&](KafkaConnection&, BrokerId coordinator) -> Result<QueueStates> {
                          auto found = TRY(states_at(task, coordinator, {group}, deadline));
                          return std::move(found.front());
                        });
}

Result<> QueueAdmin::set_offsets(Task& task, const std::string& group,
                                 const std::map<TopicPartition, Offset>& offsets, Instant deadline,
                                 const std::map<std::string, TopicId>& topic_ids) {
  return alter_queues(task, cluster_, AlterMode::kReset, group, offsets, deadline, topic_ids);
}

Result<> QueueAdmin::complete(Task& task, const std::string& group,
                              const std::map<TopicPartition, Offset>& offsets, Instant deadline) {
  return alter_queues(task, cluster_, AlterMode::kComplete, group, offsets, deadline);
}

Result<> QueueAdmin::purge(Task& task, const std::string& group,
                           const std::vector<TopicPartition>& partitions, Instant deadline) {
  if (!TRY(has_operations(task, group, deadline))) return needs_operations("a purge");
  std::map<TopicPartition, Offset> offsets;
  std::map<std::string, TopicId> topic_ids;
  // The order may be carried out much later, and must spare the records that arrive meanwhile,
  // also those of a new topic with the same name.
  for (const TopicPartition& at : partitions) {
    if (!topic_ids.contains(at.topic))
      topic_ids[at.topic] = TRY(cluster_.topic(task, at.topic, deadline)).id;
    offsets[at] = TRY(Admin(cluster_).offsets(task, at, deadline)).end;
  }
  return alter_queues(task, cluster_, AlterMode::kPurge, group, offsets, deadline, topic_ids);
}

Result<bool> QueueAdmin::has_operations(Task& task, const std::string& group, Instant deadline) {
  const auto attempt = [&](KafkaConnection& connection, BrokerId) -> Result<bool> {
    return TRY(connection.feature_level(task, "taffrail.version", deadline)) >= 5;
  };
  return at_coordinator(task, cluster_, group, deadline, attempt);
}

Result<protocol::ScheduleAnswer> QueueAdmin::scheduled(Task& task, const std::string& group,
                                                       const TopicPartition& at, Offset from,
                                                       int32_t most, Instant deadline) {
  return ask_about_schedule(task, cluster_, group, at, {.offset = from, .max_records = most},
                            deadline);
}

Result<> QueueAdmin::cancel(Task& task, const std::string& group, const TopicPartition& at,
                            Offset offset, Instant deadline) {
  TRY(ask_about_schedule(task, cluster_, group, at, {.cancels = true, .offset = offset}, deadline));
  return {};
}

Result<> QueueAdmin::forget_topics(Task& task, const std::string& group,
                                   const std::vector<std::string>& topics, Instant deadline) {
  protocol::DeleteShareGroupOffsetsRequest request;
  request.group_id = group;
  for (const std::string& topic : topics) request.topics.push_back({topic, {}});
  return at_coordinator(task, cluster_, group, deadline,
                        [&](KafkaConnection& connection, BrokerId) -> Result<> {
                          const auto response = TRY(connection.call(task, request, deadline));
                          TRY(share_verdict(response, group));
                          for (const auto& topic : response.responses)
                            TRY(calls::verdict(topic, "topic " + topic.topic_name));
                          if (response.responses.empty() != topics.empty())
                            return mismatched_response("DeleteShareGroupOffsets");
                          return {};
                        });
}

}  // namespace taffrail::client
