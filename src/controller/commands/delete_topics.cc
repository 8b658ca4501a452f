#include <map>

#include "controller/command_table.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

Decision decide_delete_topics(const ClusterImage& image, const DeleteTopicsCommand& command,
                              const DecisionContext&) {
  // Detect a topic named twice, by name or id: the results would be ambiguous.
  std::map<TopicId, int> mentions;
  const auto find = [&](const DeleteTopicsCommand::Which& which) {
    return which.name ? image.find_topic(*which.name) : image.find_topic(which.id);
  };
  for (const auto& which : command.topics)
    if (const TopicRecord* topic = find(which)) ++mentions[topic->id];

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
    out.records.push_back(DeleteTopic{topic->id});
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const DeleteTopic& record, LogIndex) {
  const auto it = topics_.find(record.topic);
  if (it == topics_.end()) return false;
  names_.erase(it->second.name);
  topics_.erase(record.topic);
  return true;
}

void add_delete_topics(CommandTable& table) {
  const auto which = [](auto& self, auto& walk) {
    walk("name", self.name);
    walk("id", self.id);
  };
  table.command<DeleteTopicsCommand>(2, decide_delete_topics, [which](auto& self, auto& walk) {
    walk.each("topics", self.topics, which);
  });
  table.record<DeleteTopic>(3, 1, [](auto& self, auto& walk) { walk("topic", self.topic); });
}

}  // namespace taffrail
