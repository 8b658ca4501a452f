#include "api/strays.h"

#include <fmt/core.h>

#include "api/trash.h"

namespace taffrail {

std::map<std::string, std::string> find_lost_partitions(Task& task, BrokerContext& broker) {
  std::map<std::string, std::string> found;
  if (broker.controller().image().rewound() == Rewound{}) return found;
  for (const BrokerId id : broker.alive_brokers()) {
    const Result<Slice> answer =
        id == broker.id()
            ? serve_trash(task, broker, encode_trash_request({}))
            : broker.ask_node(task, id, kClosedLogsService, broker.runtime().now() + 2_s);
    if (!answer) continue;
    const TrashReply reply = decode_trash_reply(*answer).value_or(TrashReply{});
    for (const ClosedLog& log : reply.logs) {
      const TopicRecord* topic = broker.controller().image().find_topic(log.key.topic);
      if (topic == nullptr || log.fate != Fate::kStray ||
          log.key.partition < std::ssize(topic->partitions))
        continue;
      found[topic->name] = fmt::format(
          "Broker {0} has a stray log of partition {1}, which a new partition would overwrite. "
          "Save "
          "its records with `taffrail topic undelete NAME --id {2} --partial`, and then run "
          "`taffrail trash purge {2} --yes`.",
          id.value, log.key.partition, log.key.topic.text());
    }
  }
  return found;
}

}  // namespace taffrail
