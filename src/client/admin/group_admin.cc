#include "client/admin/group_admin.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "client/admin/admin.h"
#include "client/admin/group_calls.h"
#include "protocol/messages/commit_age.h"
#include "protocol/messages/consumer_group_describe.h"
#include "protocol/messages/delete_groups.h"
#include "protocol/messages/describe_groups.h"
#include "protocol/messages/find_coordinator.h"
#include "protocol/messages/list_groups.h"
#include "protocol/messages/offset_commit.h"
#include "protocol/messages/offset_delete.h"
#include "protocol/messages/offset_fetch.h"
#include "protocol/messages/streams_group_describe.h"

namespace taffrail::client {

using calls::at_coordinator;
using calls::ByName;
using calls::group_verdict;
using calls::share_description;
using protocol::ErrorCode;

namespace {

Result<GroupDescription> classic_description(const protocol::DescribeGroupsResponse::Group& found,
                                             BrokerId coordinator) {
  TRY(group_verdict(found.error_code, found.group_id));
  if (found.group_state == "Dead")
    return fail(Errc::kNotFound, Cause::kUnknownGroup,
                fmt::format("there is no group {}", found.group_id));
  GroupDescription out{"classic",           found.group_state, found.protocol_type,
                       found.protocol_data, coordinator,       {}};
  for (const auto& m : found.members) {
    std::vector<TopicPartition> partitions;
    // Other protocol types have opaque assignments.
    if (found.protocol_type == "consumer")
      partitions = decode_assignment(m.member_assignment).value_or(std::vector<TopicPartition>());
    out.members.push_back(
        {m.member_id, m.group_instance_id, m.client_id, m.client_host, std::move(partitions)});
  }
  return out;
}

Result<GroupDescription> consumer_description(
    const protocol::ConsumerGroupDescribeResponse::DescribedGroup& found, BrokerId coordinator) {
  TRY(group_verdict(found.error_code, found.group_id));
  GroupDescription out{"consumer",          found.group_state, "consumer",
                       found.assignor_name, coordinator,       {}};
  for (const auto& m : found.members) {
    auto& member = out.members.emplace_back();
    member.id = m.member_id;
    member.instance = m.instance_id;
    member.client = m.client_id;
    member.host = m.client_host;
    member.epoch = m.member_epoch;
    member.upgraded = static_cast<int>(m.member_type) != 0;
    const auto add = [](const auto& assignment, std::vector<TopicPartition>& to) {
      for (const auto& topic : assignment.topic_partitions)
        for (const int32_t partition : topic.partitions)
          to.push_back({topic.topic_name, partition});
    };
    add(m.assignment, member.partitions);
    add(m.target_assignment, member.target);
  }
  out.epoch = found.group_epoch;
  out.assignment_epoch = found.assignment_epoch;
  return out;
}

template <class Topics>
GroupOffsetMap offsets_in(const Topics& topics) {
  GroupOffsetMap all;
  for (const auto& topic : topics)
    for (const auto& p : topic.partitions)
      if (p.error_code == ErrorCode::kNone && p.committed_offset != kNoOffset)
        all[{topic.name, p.partition_index}] = {p.committed_offset, p.metadata.value_or(""),
                                                p.committed_leader_epoch,
                                                protocol::commit_age_ms(p.unknown_tags)};
  return all;
}

// A task reads the partition of its number in every source topic of its subtopology.
std::vector<TopicPartition> partitions_of_tasks(
    const protocol::StreamsGroupDescribeResponse::DescribedGroup& group,
    const std::vector<protocol::StreamsTaskIds>& tasks) {
  std::set<TopicPartition> partitions;
  if (!group.topology || !group.topology->subtopologies) return {};
  for (const auto& subtopology : *group.topology->subtopologies)
    for (const protocol::StreamsTaskIds& ids : tasks) {
      if (ids.subtopology_id != subtopology.subtopology_id) continue;
      for (const int32_t index : ids.partitions) {
        for (const std::string& topic : subtopology.source_topics)
          partitions.insert({topic, index});
        for (const auto& topic : subtopology.repartition_source_topics)
          partitions.insert({topic.name, index});
      }
    }
  return {partitions.begin(), partitions.end()};
}

Result<GroupDescription> streams_description(
    const protocol::StreamsGroupDescribeResponse::DescribedGroup& found, BrokerId coordinator) {
  TRY(group_verdict(found.error_code, found.group_id));
  GroupDescription out{"streams",         found.group_state,     "streams", "", coordinator, {},
                       found.group_epoch, found.assignment_epoch};
  for (const auto& m : found.members)
    out.members.push_back({m.member_id, m.instance_id, m.client_id, m.client_host,
                           partitions_of_tasks(found, m.assignment.active_tasks), m.member_epoch,
                           partitions_of_tasks(found, m.target_assignment.active_tasks),
                           !m.is_classic});
  return out;
}

// Each request reports the groups of other types as missing. This asks for those that still are.
template <class Request, class Describe>
Result<> describe_missing(Task& task, KafkaConnection& connection, BrokerId broker,
                          const std::vector<std::string>& groups, ByName<GroupDescription>& found,
                          Instant deadline, Describe describe) {
  Request request;
  for (size_t i = 0; i < groups.size(); ++i)
    if (!found.results[i] && found.results[i].error().code == Errc::kNotFound)
      request.group_ids.push_back(groups[i]);
  if (request.group_ids.empty() || !connection.version_of(Request::kApi.key)) return {};
  const auto response = TRY(connection.call(task, request, deadline));
  for (const auto& group : response.groups)
    if (group.error_code != ErrorCode::kUnsupportedVersion)
      found.set(group.group_id, describe(group, broker));
  return {};
}

}  // namespace

Result<std::vector<GroupListing>> GroupAdmin::list(Task& task, Instant deadline) {
  // Metadata also names brokers that have just died, and DescribeCluster does not.
  const auto ask_all = [&]() -> Result<std::vector<GroupListing>> {
    const ClusterView alive = TRY(Admin(cluster_).describe_cluster(task, deadline));
    std::vector<GroupListing> listed;
    for (const BrokerView& broker : alive.brokers) {
      cluster_.learn_broker(broker.id, broker.at, broker.rack);
      std::ranges::move(TRY(list_at(task, broker.id, deadline)), std::back_inserter(listed));
    }
    return listed;
  };
  auto all = TRY(retry(task, cluster_, Repeat::kAtLeastOnce, deadline, ask_all));
  std::ranges::sort(all, {}, &GroupListing::group);
  return all;
}

Result<std::vector<GroupListing>> GroupAdmin::list_at(Task& task, BrokerId broker,
                                                      Instant deadline) {
  auto answer = TRY(cluster_.call(task, broker, protocol::ListGroupsRequest(), deadline));
  TRY(group_verdict(answer.error_code,
                    fmt::format("listing the groups of broker {}", broker.value)));
  std::vector<GroupListing> listed;
  listed.reserve(answer.groups.size());
  for (auto& g : answer.groups)
    listed.push_back({std::move(g.group_id), std::move(g.protocol_type), std::move(g.group_state),
                      std::move(g.group_type), broker});
  return listed;
}

Result<std::vector<Result<BrokerId>>> GroupAdmin::find_at(Task& task, BrokerId broker,
                                                          const std::vector<std::string>& groups,
                                                          Instant deadline) {
  protocol::FindCoordinatorRequest request;
  request.coordinator_keys = groups;
  const auto answer = TRY(cluster_.call(task, broker, request, deadline));
  ByName<BrokerId> found(groups, "FindCoordinator");
  for (const auto& one : answer.coordinators) {
    const Result<> known = group_verdict(one.error_code, one.key);
    found.set(one.key, known ? Result<BrokerId>(one.node_id) : std::unexpected(known.error()));
  }
  return std::move(found.results);
}

Result<std::vector<Result<GroupDescription>>> GroupAdmin::describe_at(
    Task& task, BrokerId broker, const std::vector<std::string>& groups, Instant deadline) {
  const auto connection = TRY(cluster_.connect(task, broker, deadline));
  protocol::DescribeGroupsRequest request;
  request.groups = groups;
  const auto answer = TRY(connection->call(task, request, deadline));
  ByName<GroupDescription> found(groups, "DescribeGroups");
  for (const auto& group : answer.groups)
    found.set(group.group_id, classic_description(group, broker));
  TRY(describe_missing<protocol::ConsumerGroupDescribeRequest>(
      task, *connection, broker, groups, found, deadline, consumer_description));
  TRY(describe_missing<protocol::ShareGroupDescribeRequest>(task, *connection, broker, groups,
                                                            found, deadline, share_description));
  TRY(describe_missing<protocol::StreamsGroupDescribeRequest>(
      task, *connection, broker, groups, found, deadline, streams_description));
  return std::move(found.results);
}

Result<std::vector<Result<GroupOffsetMap>>> GroupAdmin::committed_at(
    Task& task, BrokerId broker, const std::vector<std::string>& groups, Instant deadline) {
  const auto connection = TRY(cluster_.connect(task, broker, deadline));
  const int16_t version = TRY(connection->version_of(protocol::ApiKey::kOffsetFetch, 9));
  ByName<GroupOffsetMap> found(groups, "OffsetFetch");
  const auto keep = [&](const std::string& group, const auto& answer) {
    const Result<> known = group_verdict(answer.error_code, group);
    found.set(group, known ? Result<GroupOffsetMap>(offsets_in(answer.topics))
                           : std::unexpected(known.error()));
  };
  protocol::OffsetFetchRequest request;
  if (version < 8) {
    request.topics.reset();
    for (const std::string& group : groups) {
      request.group_id = group;
      keep(group, TRY(connection->call(task, request, deadline, version)));
    }
    return std::move(found.results);
  }
  for (const std::string& group : groups) {
    request.groups.push_back({group, {}, -1, std::nullopt, {}});
    protocol::ask_for_commit_ages(request.groups.back().unknown_tags);
  }
  const auto answer = TRY(connection->call(task, request, deadline, version));
  for (const auto& group : answer.groups) keep(group.group_id, group);
  return std::move(found.results);
}

Result<GroupDescription> GroupAdmin::describe(Task& task, const std::string& group,
                                              Instant deadline) {
  return at_coordinator(task, cluster_, group, deadline,
                        [&](KafkaConnection&, BrokerId coordinator) -> Result<GroupDescription> {
                          auto found = TRY(describe_at(task, coordinator, {group}, deadline));
                          return std::move(found.front());
                        });
}

Result<GroupOffsetMap> GroupAdmin::committed(Task& task, const std::string& group,
                                             Instant deadline) {
  return at_coordinator(task, cluster_, group, deadline,
                        [&](KafkaConnection&, BrokerId coordinator) -> Result<GroupOffsetMap> {
                          auto found = TRY(committed_at(task, coordinator, {group}, deadline));
                          return std::move(found.front());
                        });
}

Result<> GroupAdmin::set_offsets(Task& task, const std::string& group,
                                 const std::map<TopicPartition, Offset>& offsets, Instant deadline,
                                 const std::map<std::string, TopicId>& topic_ids) {
  protocol::OffsetCommitRequest request;
  request.group_id = group;
  for (const auto& [at, offset] : offsets) {
    if (request.topics.empty() || request.topics.back().name != at.topic) {
      request.topics.emplace_back().name = at.topic;
      if (!topic_ids.empty()) request.topics.back().topic_id = topic_ids.at(at.topic);
    }
    auto& p = request.topics.back().partitions.emplace_back();
    p.partition_index = at.partition;
    p.committed_offset = offset;
  }
  const int16_t version_max = topic_ids.empty() ? 9 : 10;
  return at_coordinator(
      task, cluster_, group, deadline, [&](KafkaConnection& connection, BrokerId) -> Result<> {
        const auto answer = TRY(connection.call(task, request, deadline, version_max));
        size_t stored = 0;
        for (const auto& topic : answer.topics) {
          for (const auto& p : topic.partitions) TRY(group_verdict(p.error_code, group));
          stored += topic.partitions.size();
        }
        if (stored != offsets.size()) return mismatched_response("OffsetCommit");
        return {};
      });
}

Result<std::map<TopicPartition, std::optional<Error>>> GroupAdmin::forget_offsets(
    Task& task, const std::string& group, const std::vector<TopicPartition>& of, Instant deadline) {
  using Outcomes = std::map<TopicPartition, std::optional<Error>>;
  return at_coordinator(task, cluster_, group, deadline,
                        [&](KafkaConnection& connection, BrokerId) -> Result<Outcomes> {
                          protocol::OffsetDeleteRequest request;
                          request.group_id = group;
                          for (const TopicPartition& at : of) {
                            if (request.topics.empty() || request.topics.back().name != at.topic)
                              request.topics.emplace_back().name = at.topic;
                            request.topics.back().partitions.push_back({at.partition, {}});
                          }
                          const auto answer = TRY(connection.call(task, request, deadline));
                          TRY(group_verdict(answer.error_code, group));
                          Outcomes outcomes;
                          for (const auto& topic : answer.topics)
                            for (const auto& p : topic.partitions) {
                              auto& outcome = outcomes[{topic.name, p.partition_index}];
                              if (p.error_code != ErrorCode::kNone)
                                outcome = kafka_error(p.error_code, "");
                            }
                          return outcomes;
                        });
}

Result<> GroupAdmin::remove(Task& task, const std::string& group, Instant deadline) {
  return at_coordinator(task, cluster_, group, deadline,
                        [&](KafkaConnection& connection, BrokerId) -> Result<> {
                          protocol::DeleteGroupsRequest request;
                          request.groups_names = {group};
                          const auto answer = TRY(connection.call(task, request, deadline));
                          if (answer.results.size() != 1)
                            return mismatched_response("DeleteGroups");
                          return group_verdict(answer.results[0].error_code, group);
                        });
}

}  // namespace taffrail::client
