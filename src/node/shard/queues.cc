#include "node/shard/queues.h"

#include <fmt/core.h>

#include "api/routing/on_groups.h"
#include "base/internal_topics.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/features.h"
#include "controller/configs/group_configs.h"
#include "partition/queues/queues.h"
#include "runtime/log.h"

namespace taffrail {

ShardQueues::ShardQueues(BrokerContext& broker, const NodeConfig& config, PeerChannel& peers,
                         QueueExchange::ToShard to_shard)
    : broker_(broker),
      exchange_(broker, peers, std::move(to_shard), *this, config.groups.share.retry_interval) {
  budget.table_bytes_max = config.queues.memory;
  budget.partition_queues_max = static_cast<size_t>(config.queues.per_partition_max);
}

void ShardQueues::on_applied() {
  const auto& configs = broker_.controller().image().settings().groups;
  if (configs == seen_configs_) return;
  seen_configs_ = configs;
  for (Partition* partition : broker_.partitions()) partition->queues().on_config_change();
}

queue::Config ShardQueues::config_of(std::string_view group) {
  return queue_config(broker_.controller().image(), group, broker_.config().groups.share.queue);
}

Result<const TopicRecord*> ShardQueues::find_dead_letter_topic(std::string_view name) {
  const DeadLetterTarget target = dead_letter_target(broker_.controller().image(), broker_.id(),
                                                     broker_.config().static_configs, name);
  if (target.topic != nullptr) return target.topic;
  if (target.is_to_be_created) create_dead_letter_topic(std::string(name));
  const bool was_refused = target.is_to_be_created && refused_.first == name;
  return fail(Errc::kUnavailable, was_refused ? refused_.second : target.problem);
}

// The queue asks again after a pause, so a failure here is repeated too.
void ShardQueues::create_dead_letter_topic(const std::string& name) {
  if (!broker_.topics_underway().insert(name).second) return;
  broker_.run("queue/dead-letter-topic", [this, name](Task& task) {
    CreateTopicsCommand command;
    command.topics.push_back(
        {.name = name, .configs = {kDeadLetterConfigs.begin(), kDeadLetterConfigs.end()}});
    const auto reply = broker_.controller().submit(task, command, broker_.runtime().now() + 5_s);
    broker_.topics_underway().erase(name);
    if (!reply) return;
    refused_ = {};
    for (const ItemReply& item : reply->items) {
      if (item.error == protocol::ErrorCode::kNone ||
          item.error == protocol::ErrorCode::kTopicAlreadyExists)
        continue;
      refused_ = {name, fmt::format("could not create the dead-letter topic {}: {}", escaped(name),
                                    item.message)};
      broker_.runtime().log().warn("node", "{}", refused_.second);
    }
  });
}

Result<ByteCount> ShardQueues::dead_letter_bytes_max(std::string_view topic) {
  const TopicRecord* record = TRY(find_dead_letter_topic(topic));
  const ConfigMap defaults =
      acting_configs(broker_.controller().image(), broker_.id(), broker_.config().static_configs);
  return static_cast<ByteCount>(
      TopicConfig::from(with_cluster_defaults(record->configs, defaults)).max_message_bytes);
}

Result<> ShardQueues::write_dead_letters(Task& task, DeadLetters letters) {
  const TopicRecord* topic = TRY(find_dead_letter_topic(letters.topic));
  // Every loop of a group's letters passes this point, whether the subscription or the config came
  // first. Letters from its other topics are harmless, because they end here if they fail again.
  if (topic->id == letters.source.topic)
    return fail(Errc::kInvalid,
                fmt::format("the queue reads its own dead-letter topic {}, where a failing record "
                            "would loop; name another with `taffrail queue alter --dead-letters`",
                            letters.topic));
  const PartitionKey key{topic->id,
                         letters.source.partition % static_cast<int32_t>(topic->partitions.size())};
  const Result<> sent = exchange_.send_dead_letters(task, key, std::move(letters.batch));
  if (sent) return {};
  return fail(sent.error(), fmt::format("{}-{}", letters.topic, key.partition));
}

Result<> ShardQueues::take_census(Task& task, PartitionKey partition,
                                  std::vector<uint64_t> groups) {
  const TopicRecord* topic = broker_.controller().image().find_topic(kOffsetsTopic);
  if (topic == nullptr)
    return fail(Errc::kUnavailable, fmt::format("there is no topic {}", kOffsetsTopic));
  return exchange_.take_census(task, topic->id, static_cast<int32_t>(topic->partitions.size()),
                               partition, groups);
}

Result<> ShardQueues::report_use(Task& task, PartitionKey partition, std::string group,
                                 int64_t mirror_since) {
  // An older broker cannot decode the message.
  if (feature_level(broker_.controller().image(), kFormatVersion) < kDeliveryFormatLevel) return {};
  const std::optional<PartitionKey> coordinator = handlers::coordinator_of(broker_, group);
  if (!coordinator)
    return fail(Errc::kUnavailable, fmt::format("there is no topic {}", kOffsetsTopic));
  return exchange_.report_use(task, {*coordinator, partition, std::move(group), mirror_since});
}

}  // namespace taffrail
