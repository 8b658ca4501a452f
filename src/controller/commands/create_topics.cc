// Creating topics. Errors and their order are those of Kafka's controller, whose texts people
// search for.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/check.h"
#include "base/internal_topics.h"
#include "base/text/strings.h"
#include "controller/balance/new_partitions.h"
#include "controller/command_table.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/configs/topic_limits.h"
#include "controller/image/assignments.h"
#include "controller/mirror/filters.h"
#include "controller/roles.h"
#include "controller/schemas_topic.h"

namespace taffrail {

using protocol::ErrorCode;

std::optional<std::string> bad_topic_name(std::string_view name) {
  constexpr size_t kNameMax = 249;
  if (name.empty()) return "Topic name is invalid: the empty string is not allowed";
  if (name == "." || name == "..")
    return fmt::format("Topic name is invalid: '{}' is not allowed", name);
  if (name.size() > kNameMax)
    return fmt::format(
        "Topic name is invalid: the length of the name, {}, is longer than the max allowed length "
        "{}",
        name.size(), kNameMax);
  const bool legal = is_alphanumeric(name, "._-");
  if (legal) return std::nullopt;
  return "Topic name is invalid: it contains one or more characters other than ASCII "
         "alphanumerics, '.', '_' and '-'";
}

namespace {

// Earlier versions would look for the partitions of a packed topic on other shards. The partitions
// of internal topics exist to spread their coordinators. A single partition gains nothing, and may
// be given more in order to use more cores.
bool is_to_be_packed(const ClusterImage& image, const TopicRecord& topic,
                     const DecisionContext& context) {
  return context.pack_small_topics && topic.partitions.size() > 1 &&
         std::ssize(topic.partitions) <= kPackedPartitions && !is_internal_topic(topic.name) &&
         feature_level(image, kFormatVersion) >= kOperationsFormatLevel;
}

// A random UUID, as Kafka's topic ids are. Ids that mean something (zero, group 0) cannot come out.
TopicId new_topic_id(const ClusterImage& image, Random& random, bool packed) {
  for (;;) {
    TopicId id;
    id.high = random.next();
    id.low = random.next();
    id.high = (id.high & ~uint64_t{0xf000}) | (packed ? kPackedIdVersion : 4) << 12;
    id.low = (id.low & ~(uint64_t{3} << 62)) | (uint64_t{1} << 63);
    // A command line would take an id that begins with a dash for an option.
    if (image.find_topic(id) == nullptr && !id.text().starts_with('-')) return id;
  }
}

// '.' and '_' make the same metric name, so Kafka lets only one of "a.b" and "a_b" exist.
bool may_collide(std::string_view name) {
  return name.find_first_of("._") != std::string_view::npos;
}
std::string unified(std::string_view name) {
  std::string out(name);
  std::replace(out.begin(), out.end(), '.', '_');
  return out;
}

OrRefusal<std::vector<PartitionRecord>> partitions_of(const ClusterImage& image,
                                                      const NewTopic& topic, BrokerLoads& loads,
                                                      const DecisionContext& context,
                                                      int64_t budget) {
  constexpr std::string_view kExcessive = "Excessively large number of partitions per request.";
  if (!topic.assignments.empty()) {
    if (topic.replication_factor != -1)
      return refuse(ErrorCode::kInvalidRequest,
                    "A manual partition assignment was specified, but replication "
                    "factor was not set to -1.");
    if (topic.partition_count != -1)
      return refuse(ErrorCode::kInvalidRequest,
                    "A manual partition assignment was specified, but numPartitions "
                    "was not set to -1.");
    if (static_cast<int64_t>(topic.assignments.size()) > budget)
      return refuse(ErrorCode::kPolicyViolation, std::string(kExcessive));
    std::vector<std::vector<BrokerId>> by_partition(topic.assignments.size());
    std::set<int32_t> given;
    for (const auto& [partition, brokers] : topic.assignments) {
      if (!given.insert(partition).second)
        return refuse(
            ErrorCode::kInvalidReplicaAssignment,
            fmt::format("Found multiple manual partition assignments for partition {}", partition));
      if (partition < 0 || static_cast<size_t>(partition) >= by_partition.size())
        return refuse(ErrorCode::kInvalidReplicaAssignment,
                      "partitions should be a consecutive 0-based integer sequence");
      by_partition[static_cast<size_t>(partition)] = brokers;
    }
    return place_by_hand(image, by_partition, 0, context);
  }

  if (topic.replication_factor < -1 || topic.replication_factor == 0)
    return refuse(ErrorCode::kInvalidReplicationFactor,
                  "Replication factor must be larger than 0, or -1 to use the default value.");
  if (topic.partition_count < -1 || topic.partition_count == 0)
    return refuse(ErrorCode::kInvalidPartitions,
                  "Number of partitions was set to an invalid non-positive value.");
  const int32_t count =
      topic.partition_count == -1 ? context.default_partitions : topic.partition_count;
  if (count > budget) return refuse(ErrorCode::kPolicyViolation, std::string(kExcessive));
  int16_t replicas = topic.replication_factor;
  if (replicas == -1)
    replicas = needs_full_factor(image, context.static_configs)
                   ? context.default_replicas
                   : replicas_by_default(image, context.quorum, context.default_replicas);
  return place(image, count, replicas, nullptr, loads, context);
}

// Names as the image will have them, for collisions: made only when a name asks for it.
class Names {
 public:
  explicit Names(const ClusterImage& image) : image_(image) {}
  /// The topic that `name` collides with; nothing if it does not.
  std::optional<std::string> colliding(const std::string& name) {
    if (!may_collide(name)) return std::nullopt;
    if (!loaded_) {
      for (const auto& [existing, id] : image_.names())
        if (may_collide(existing)) by_unified_.emplace(unified(existing), existing);
      for (const std::string& added : added_) by_unified_.emplace(unified(added), added);
      loaded_ = true;
    }
    const auto it = by_unified_.find(unified(name));
    if (it == by_unified_.end()) return std::nullopt;
    return it->second;
  }
  void add(const std::string& name) {
    if (!may_collide(name)) return;
    if (loaded_)
      by_unified_.emplace(unified(name), name);
    else
      added_.push_back(name);
  }

 private:
  const ClusterImage& image_;
  bool loaded_ = false;
  std::vector<std::string> added_;
  std::map<std::string, std::string> by_unified_;
};

OrRefusal<TopicRecord> create_one(const ClusterImage& image, NewTopic topic, Names& names,
                                  BrokerLoads& loads, const DecisionContext& context,
                                  int64_t budget) {
  if (const auto why = bad_topic_name(topic.name))
    return refuse(ErrorCode::kInvalidTopicException, *why);
  // By this name DescribeQuorum and ElectLeaders speak of group 0.
  if (topic.name == kMetadataTopic)
    return refuse(ErrorCode::kInvalidRequest,
                  fmt::format("Creation of internal topic {} is prohibited.", kMetadataTopic));
  if (image.find_topic(topic.name) != nullptr)
    return refuse(ErrorCode::kTopicAlreadyExists,
                  fmt::format("Topic '{}' already exists.", topic.name));
  if (const auto other = names.colliding(topic.name))
    return refuse(ErrorCode::kInvalidTopicException,
                  fmt::format("Topic '{}' collides with existing topic: {}", topic.name, *other));
  if (const auto why = shape_schemas_topic(topic)) return refuse(ErrorCode::kPolicyViolation, *why);

  TopicRecord record;
  record.name = topic.name;
  for (const auto& [name, value] : topic.configs)
    if (!is_retired_topic_config(name)) record.configs.emplace(name, value);
  if (const Result<> checked = check_topic_configs(record.configs, context.limits); !checked)
    return refuse(ErrorCode::kInvalidConfig, checked.error().message);
  if (const auto why = unserved_topic_config(image, topic.name, {}, record.configs))
    return refuse(ErrorCode::kInvalidConfig, *why);
  auto partitions = partitions_of(image, topic, loads, context, budget);
  if (!partitions) return std::unexpected(std::move(partitions).error());
  record.partitions = std::move(*partitions);
  return record;
}

Decision decide_create_topics(const ClusterImage& image, const CreateTopicsCommand& command,
                              const DecisionContext& context) {
  CHECK(context.random != nullptr && context.default_partitions >= 1);
  std::map<std::string_view, int> mentions;
  for (const NewTopic& topic : command.topics) ++mentions[topic.name];

  Decision out;
  Names names(image);
  BrokerLoads loads;
  TopicLimits limits(image, context.static_configs);
  const ReservedNames reserved(image);
  int64_t budget = kNewPartitionsMax;
  for (const NewTopic& topic : command.topics) {
    ItemReply& reply = out.reply.items.emplace_back();
    reply.name = topic.name;
    if (mentions[topic.name] > 1) {
      refuse(reply, {ErrorCode::kInvalidRequest, "Found multiple entries for this topic."});
      continue;
    }
    OrRefusal<TopicRecord> made = create_one(image, topic, names, loads, context, budget);
    if (!made) {
      refuse(reply, std::move(made).error());
      continue;
    }
    // The budget bounds the work of placing, so it also counts what the limits refuse.
    budget -= static_cast<int64_t>(made->partitions.size());
    if (auto why = reserved.refusal(topic.name)) {
      refuse(reply, ErrorCode::kPolicyViolation, *std::move(why));
      continue;
    }
    if (const Result<> admitted = limits.admit_topic(*made); !admitted) {
      refuse(reply, ErrorCode::kPolicyViolation, admitted.error().message);
      continue;
    }
    names.add(topic.name);
    reply.partition_count = static_cast<int32_t>(made->partitions.size());
    reply.replication_factor = static_cast<int16_t>(made->partitions.front().replicas.size());
    if (command.validate_only) continue;
    made->id = new_topic_id(image, *context.random, is_to_be_packed(image, *made, context));
    put_on_disks(image, made->id, 0, made->partitions);
    reply.topic = made->id;
    out.records.push_back(CreateTopic{std::move(*made)});
    if (!topic.assignments.empty()) record_manual_placement(image, reply.topic, out.records);
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const CreateTopic& record, LogIndex index) {
  if (!well_formed(record.topic, brokers_)) return false;
  if (topics_.contains(record.topic.id) || names_.contains(record.topic.name)) return false;
  TopicRecord topic = record.topic;
  set_revision(topic.partitions, 0, index);
  names_.emplace(topic.name, topic.id);
  topics_.add(std::move(topic));
  return true;
}

void add_create_topics(CommandTable& table) {
  const auto topic = [](auto& self, auto& walk) {
    walk("name", self.name);
    walk("partition_count", self.partition_count);
    walk("replication_factor", self.replication_factor);
    walk("assignments", self.assignments);
    walk("configs", self.configs);
  };
  table.command<CreateTopicsCommand>(1, decide_create_topics, [topic](auto& self, auto& walk) {
    walk("validate_only", self.validate_only);
    walk.each("topics", self.topics, topic);
  });
  table.record<CreateTopic>(2, 1, [](auto& self, auto& walk) { walk("topic", self.topic); });
}

}  // namespace taffrail
