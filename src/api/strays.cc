#include "api/strays.h"

#include <fmt/core.h>

#include "api/trash.h"

namespace taffrail {

std::set<std::pair<BrokerId, PartitionKey>> find_strays(Task& task, BrokerContext& broker) {
  std::set<std::pair<BrokerId, PartitionKey>> found;
  if (broker.controller().image().rewound() == Rewound{}) return found;
  for (const BrokerId id : broker.alive_brokers()) {
    const Result<Slice> answer =
        id == broker.id()
            ? serve_trash(task, broker, encode_trash_request({}))
            : broker.ask_node(task, id, kClosedLogsService, broker.runtime().now() + 2_s);
    if (!answer) continue;
    const TrashReply reply = decode_trash_reply(*answer).value_or(TrashReply{});
    for (const ClosedLog& log : reply.logs)
      if (log.fate == Fate::kStray) found.emplace(id, log.key);
  }
  return found;
}

std::string stray_refusal_text(BrokerId broker, const PartitionKey& key) {
  return fmt::format(
      "Broker {0} has a stray log of partition {1}, which a new replica would overwrite. Save its "
      "records with `taffrail topic undelete NAME --id {2} --partial`, and then run "
      "`taffrail trash purge {2} --yes`.",
      broker.value, key.partition, key.topic.text());
}

std::map<std::string, std::string> find_lost_partitions(Task& task, BrokerContext& broker) {
  std::map<std::string, std::string> found;
  for (const auto& [id, key] : find_strays(task, broker))
    if (const TopicRecord* topic = broker.controller().image().find_topic(key.topic);
        topic != nullptr && key.partition >= std::ssize(topic->partitions))
      found[topic->name] = stray_refusal_text(id, key);
  return found;
}

}  // namespace taffrail
