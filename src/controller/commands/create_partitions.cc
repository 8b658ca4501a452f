#include <fmt/core.h>

#include <map>

#include "base/check.h"
#include "base/internal_topics.h"
#include "controller/balance/new_partitions.h"
#include "controller/balance/required_moves.h"
#include "controller/command_table.h"
#include "controller/configs/features.h"
#include "controller/configs/topic_limits.h"
#include "controller/coordinator_partitions.h"
#include "controller/image/assignments.h"
#include "controller/image/rewinds.h"
#include "controller/schemas_topic.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

OrRefusal<AddPartitions> widen_one(const ClusterImage& image,
                                   const CreatePartitionsCommand::Topic& wanted, BrokerLoads& loads,
                                   const DecisionContext& context, int64_t budget) {
  const TopicRecord* topic = image.find_topic(wanted.name);
  if (topic == nullptr)
    return refuse(ErrorCode::kUnknownTopicOrPartition,
                  "This server does not host this topic-partition.");
  if (const TopicMirror& role = topic->mirror; role.role != MirrorRole::kWritable)
    return refuse(ErrorCode::kPolicyViolation,
                  fmt::format("Topic {} {}, so partitions cannot be added.", topic->name,
                              role.role == MirrorRole::kSealed ? "is sealed"
                              : role.is_recovered()            ? "is being undeleted or restored"
                                                               : "follows mirror " + role.mirror));
  const auto present = static_cast<int32_t>(topic->partitions.size());
  if (wanted.count == present)
    return refuse(ErrorCode::kInvalidPartitions,
                  fmt::format("Topic already has {} partition(s).", present));
  if (wanted.count < present)
    return refuse(
        ErrorCode::kInvalidPartitions,
        fmt::format("The topic {} currently has {} partition(s); {} would not be an increase.",
                    wanted.name, present, wanted.count));
  // A broker of an earlier release would look for coordinators among all partitions.
  if (is_internal_topic(topic->name) && feature_level(image, kFormatVersion) < 3)
    return refuse(
        ErrorCode::kPolicyViolation,
        fmt::format("Partitions can be added to {} once every broker is upgraded.", topic->name));
  if (const auto why = bad_partitions_of_schemas(wanted.name, wanted.count))
    return refuse(ErrorCode::kPolicyViolation, *why);
  const int32_t added = wanted.count - present;
  if (wanted.assignments && wanted.assignments->size() != static_cast<size_t>(added))
    return refuse(ErrorCode::kInvalidReplicaAssignment,
                  fmt::format("Attempted to add {} additional partition(s), but only {} "
                              "assignment(s) were specified.",
                              added, wanted.assignments->size()));
  if (added > budget)
    return refuse(ErrorCode::kPolicyViolation,
                  "Excessively large number of partitions per request.");

  // Use the topic's replication factor: fewer replicas would silently weaken it.
  const size_t replicas = Requirements(image).wanted_replicas(*topic, topic->partitions.front());
  auto placed = wanted.assignments
                    ? place_by_hand(image, *wanted.assignments, replicas, context)
                    : place(image, added, static_cast<int16_t>(replicas), topic, loads, context);
  if (!placed) return std::unexpected(std::move(placed).error());
  put_on_disks(image, topic->id, static_cast<size_t>(present), *placed);
  return AddPartitions{topic->id, std::move(*placed)};
}

constexpr std::string_view kMayHaveStrays =
    "The metadata may have lost partitions, whose logs new partitions would overwrite. Let every "
    "broker run version 0.5 or later first.";

Decision decide_create_partitions(const ClusterImage& image, const CreatePartitionsCommand& command,
                                  const DecisionContext& context) {
  CHECK(context.random != nullptr);
  std::map<std::string_view, int> mentions;
  for (const auto& wanted : command.topics) ++mentions[wanted.name];

  const bool has_terms = feature_level(image, kFormatVersion) >= kOperationsFormatLevel;
  const bool may_have_lost = image.rewound().has_happened() || context.owes_rewind ||
                             find_registered_loss(image) != nullptr;
  Decision out;
  BrokerLoads loads;
  TopicLimits limits(image, context.static_configs);
  int64_t budget = kNewPartitionsMax;
  for (const auto& wanted : command.topics) {
    ItemReply& reply = out.reply.items.emplace_back();
    reply.name = wanted.name;
    if (mentions[wanted.name] > 1) {
      refuse(reply, {ErrorCode::kInvalidRequest, "Duplicate topic name."});
      continue;
    }
    OrRefusal<AddPartitions> made = widen_one(image, wanted, loads, context, budget);
    if (made && !has_terms && find_registered_loss(image) != nullptr)
      made = std::unexpected(Refusal{ErrorCode::kPolicyViolation, std::string(kMayHaveStrays)});
    if (!made) {
      refuse(reply, std::move(made).error());
      continue;
    }
    budget -= static_cast<int64_t>(made->partitions.size());
    const auto from = static_cast<int32_t>(wanted.count - std::ssize(made->partitions));
    if (const Result<> admitted = limits.admit_partitions(wanted.name, from, wanted.count);
        !admitted) {
      refuse(reply, ErrorCode::kPolicyViolation, admitted.error().message);
      continue;
    }
    reply.topic = made->topic;
    reply.partition_count = wanted.count;
    if (command.validate_only) continue;
    // Keys must stay with their coordinators when an internal topic is widened.
    if (is_internal_topic(wanted.name)) {
      const TopicRecord& topic = *image.find_topic(made->topic);
      ConfigMap configs = topic.configs;
      configs.emplace(kCoordinatorPartitions, std::to_string(topic.partitions.size()));
      out.records.push_back(SetConfigs{topic.id, std::move(configs)});
    }
    out.records.push_back(std::move(*made));
    if (may_have_lost && has_terms)
      out.records.emplace_back(SetFirstTerm{reply.topic, from, Term(narrow_floor(context.now))});
    if (wanted.assignments) record_manual_placement(image, reply.topic, out.records);
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const AddPartitions& record, LogIndex index) {
  TopicRecord* topic = topics_.edit(record.topic);
  if (topic == nullptr || record.partitions.empty()) return false;
  std::vector<PartitionRecord>& partitions = topic->partitions;
  const size_t before = partitions.size();
  if (!well_placed(record.topic, before, record.partitions, brokers_)) return false;
  partitions.insert(partitions.end(), record.partitions.begin(), record.partitions.end());
  set_revision(partitions, before, index);
  return true;
}

bool ClusterImage::apply_one(const SetFirstTerm& record, LogIndex) {
  if (find_partition({record.topic, record.from}) == nullptr || record.term.value < 0 ||
      record.term.value > INT32_MAX)
    return false;
  std::vector<PartitionRecord>& partitions = topics_.edit(record.topic)->partitions;
  for (auto p = static_cast<size_t>(record.from); p < partitions.size(); ++p)
    partitions[p].first_term = record.term;
  return true;
}

void add_create_partitions(CommandTable& table) {
  const auto topic = [](auto& self, auto& walk) {
    walk("name", self.name);
    walk("count", self.count);
    walk("assignments", self.assignments);
  };
  table.command<CreatePartitionsCommand>(3, decide_create_partitions,
                                         [topic](auto& self, auto& walk) {
                                           walk("validate_only", self.validate_only);
                                           walk.each("topics", self.topics, topic);
                                         });
  table.record<AddPartitions>(4, 1, [](auto& self, auto& walk) {
    walk("topic", self.topic);
    walk("partitions", self.partitions);
  });
  table.record<SetFirstTerm>(39, 7, [](auto& self, auto& walk) {
    walk("topic", self.topic);
    walk("from", self.from);
    walk("term", self.term.value);
  });
}

}  // namespace taffrail
