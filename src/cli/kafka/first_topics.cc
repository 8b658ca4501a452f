#include "cli/kafka/first_topics.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/context.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/translation.h"

namespace taffrail::cli {
namespace {

/// Removes and returns the text before the first of `separators`.
std::string_view take_topic_field(std::string_view& text, std::string_view separators) {
  const size_t end = std::min(text.find_first_of(separators), text.size());
  const std::string_view field = trimmed(text.substr(0, end));
  text.remove_prefix(std::min(end + 1, text.size()));
  return field;
}

/// Whether nothing more is to be done for `topic`. Logs why it waits if `tell` is set.
bool try_first_topic(Task& task, BrokerContext& broker, const FirstTopic& topic, bool tell) {
  using protocol::ErrorCode;
  CreateTopicsCommand command;
  NewTopic& wanted = command.topics.emplace_back(topic.name, topic.partitions, topic.replicas);
  if (!topic.cleanup_policy.empty()) wanted.configs["cleanup.policy"] = topic.cleanup_policy;
  const Result<ControllerReply> reply =
      broker.controller().submit(task, command, broker.runtime().now() + 10_s);
  if (!reply || reply->items.empty()) return false;
  const ItemReply& item = reply->items.front();
  if (item.error == ErrorCode::kNone || item.error == ErrorCode::kTopicAlreadyExists) return true;
  const bool waits = item.error == ErrorCode::kInvalidReplicationFactor;
  if (!waits || tell)
    broker.runtime().log().warn("config", "KAFKA_CREATE_TOPICS: {} is not created{}: {}",
                                topic.name, waits ? " yet" : "", item.message);
  return !waits;
}

}  // namespace

Result<std::vector<FirstTopic>> parse_first_topics(std::string_view text,
                                                   std::string_view separators) {
  // Compose files write a line end as the shell would.
  if (separators == "$'\\n'" || separators == "\\n") separators = "\n";
  std::vector<FirstTopic> topics;
  while (!text.empty()) {
    const std::string_view whole = take_topic_field(text, std::string(separators) + "\n");
    if (whole.empty()) continue;
    std::string_view rest = whole;
    const auto count = [&](int64_t most) -> std::optional<int64_t> {
      const std::string_view field = take_topic_field(rest, ":");
      if (field.empty()) return -1;
      const std::optional<int64_t> number = parse_java_number(field);
      return number >= 1 && number <= most ? number : std::nullopt;
    };
    const std::string name(take_topic_field(rest, ":"));
    const std::optional<int64_t> partitions = count(INT32_MAX);
    const std::optional<int64_t> replicas = count(INT16_MAX);
    if (bad_topic_name(name) || !partitions || !replicas ||
        !check_topic_config("cleanup.policy", rest))
      return fail(Errc::kInvalid,
                  fmt::format("\"{}\" is not NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY]", whole));
    topics.push_back({name, static_cast<int32_t>(*partitions), static_cast<int16_t>(*replicas),
                      std::string(rest)});
  }
  return topics;
}

void create_first_topics(Task& task, BrokerContext& broker, std::vector<FirstTopic> topics) {
  for (bool is_first = true; !topics.empty(); is_first = false) {
    std::erase_if(topics, [&](const FirstTopic& topic) {
      return try_first_topic(task, broker, topic, is_first);
    });
    if (!topics.empty() && !broker.runtime().sleep_for(task, 1_s)) return;
  }
}

}  // namespace taffrail::cli
