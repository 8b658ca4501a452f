#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "base/text/numbers.h"
#include "controller/command_table.h"
#include "controller/configs/features.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

Decision decide_delete_topics(const ClusterImage& image, const DeleteTopicsCommand& command,
                              const DecisionContext& context) {
  // Detect a topic named twice, by name or id: the results would be ambiguous.
  std::map<TopicId, int> mentions;
  const auto find = [&](const DeleteTopicsCommand::Which& which) {
    return which.name ? image.find_topic(*which.name) : image.find_topic(which.id);
  };
  for (const auto& which : command.topics)
    if (const TopicRecord* topic = find(which)) ++mentions[topic->id];

  const bool has_trash = feature_level(image, kFormatVersion) >= kOperationsFormatLevel;
  Decision out;
  for (const auto& which : command.topics) {
    ItemReply& reply = out.reply.items.emplace_back();
    reply.name = which.name.value_or("");
    reply.topic = which.id;
    if (which.name && !which.id.is_zero()) {
      refuse(reply,
             {ErrorCode::kInvalidRequest, "You may not specify both topic name and topic id."});
      continue;
    }
    if (!which.name && which.id.is_zero()) {
      refuse(reply, {ErrorCode::kInvalidRequest, "Neither topic name nor id were specified."});
      continue;
    }
    const TopicRecord* topic = find(which);
    if (topic == nullptr) {
      refuse(reply, which.name ? Refusal{ErrorCode::kUnknownTopicOrPartition,
                                         "This server does not host this topic-partition."}
                               : Refusal{ErrorCode::kUnknownTopicId,
                                         "This server does not host this topic ID."});
      continue;
    }
    if (mentions[topic->id] > 1) {
      refuse(reply, {ErrorCode::kInvalidRequest,
                     which.name ? "Duplicate topic name." : "Duplicate topic id."});
      continue;
    }
    reply.name = topic->name;
    reply.topic = topic->id;
    out.records.push_back(has_trash ? DeleteTopic{topic->id, context.agreed_time, command.purge}
                                    : DeleteTopic{topic->id});
  }
  return out;
}

// A valid value may have any number of blanks or digits. Nobody can remove a deleted topic from the
// metadata, so its size must be bounded.
std::string without_padding(std::string_view name, std::string_view value) {
  std::string text = fmt::format("{}", fmt::join(config_list(value), ","));
  const TopicConfigKey* key = find_topic_config_key(name);
  constexpr size_t kNumberLengthMax = 24;
  if (key == nullptr || key->type == ConfigType::kString || key->type == ConfigType::kList ||
      text.size() <= kNumberLengthMax)
    return text;
  if (key->type != ConfigType::kDouble) return std::to_string(config_number(text));
  return fmt::format("{}", parse_java_number<double>(text).value_or(0));
}

DeletedTopic as_deleted(const TopicRecord& topic, const DeleteTopic& record, int64_t number) {
  DeletedTopic deleted{.id = topic.id,
                       .number = number,
                       .name = topic.name,
                       .partitions = static_cast<int32_t>(topic.partitions.size()),
                       .configs = topic.configs,
                       .time = record.time.value_or(WallTime{}),
                       .is_purged = record.purge};
  for (const PartitionRecord& partition : topic.partitions) {
    deleted.replicas = std::max(deleted.replicas, static_cast<int16_t>(partition.replicas.size()));
    deleted.founders =
        std::max(deleted.founders, static_cast<int16_t>(partition.first_members().size()));
  }
  // These lists can be long, and mean nothing without the replicas.
  std::erase_if(deleted.configs,
                [](const auto& config) { return config.first.ends_with(".throttled.replicas"); });
  // An assignment could keep the memory of the long value.
  for (auto& [name, value] : deleted.configs) without_padding(name, value).swap(value);
  return deleted;
}

}  // namespace

bool ClusterImage::apply_one(const DeleteTopic& record, LogIndex) {
  const auto it = topics_.find(record.topic);
  if (it == topics_.end()) return false;
  Removals& list = record.time ? removals_ : unsaved_removals_;
  // Ids are random. If one were used twice, its first entry would name the logs too.
  (void)list.add(as_deleted(it->second, record, list.next_number()));
  list.forget_old_topics(record.time.value_or(WallTime{}));
  removals_.forget_departures(record.topic);
  unsaved_removals_.forget_departures(record.topic);
  names_.erase(it->second.name);
  topics_.erase(record.topic);
  return true;
}

bool ClusterImage::apply_one(const DeletedTopic& record, LogIndex) { return removals_.add(record); }

void add_delete_topics(CommandTable& table) {
  const auto which = [](auto& self, auto& walk) {
    walk("name", self.name);
    walk("id", self.id);
  };
  // The first row that holds a command or a record writes it.
  table.command<DeleteTopicsCommand>(
      30, decide_delete_topics,
      [which](auto& self, auto& walk) {
        walk.each("topics", self.topics, which);
        if constexpr (!std::is_const_v<std::remove_reference_t<decltype(self)>>) self.purge = true;
      },
      [](const auto& self) { return self.purge; });
  table.command<DeleteTopicsCommand>(2, decide_delete_topics, [which](auto& self, auto& walk) {
    walk.each("topics", self.topics, which);
  });
  table.record<DeletedTopic>(26, 7, kDeletedTopicFields);
  table.record<DeleteTopic>(
      24, 7,
      [](auto& self, auto& walk) {
        walk("topic", self.topic);
        walk.present("time", self.time);
        walk("purge", self.purge);
      },
      [](const auto& self) { return self.time.has_value(); });
  table.record<DeleteTopic>(3, 1, [](auto& self, auto& walk) { walk("topic", self.topic); });
}

}  // namespace taffrail
