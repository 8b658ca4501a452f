#include "api/access/rule_changes.h"

#include "runtime/remote.h"

namespace taffrail::handlers {

// Shard 0 passes each entry to all other shards in the turn in which it applies it. Messages from
// one shard to another keep their order, so a later message through shard 0 arrives after it.
Result<> await_all_shards(Task& task, BrokerContext& broker) {
  std::vector<Question<bool>> questions;
  for (uint32_t shard = 1; shard < broker.runtime().shard_count(); ++shard) {
    const auto answer = questions.emplace_back(broker.runtime()).answer();
    broker.post(ShardId(0), [answer, shard](BrokerContext& first) {
      first.post(ShardId(shard),
                 [answer](BrokerContext& there) { answer.give(there.runtime(), true); });
    });
  }
  const Instant deadline = broker.runtime().now() + 10_s;
  for (auto& question : questions) TRY(question.wait(task, deadline));
  return {};
}

std::vector<ItemReply> change_rules(Task& task, BrokerContext& broker,
                                    const ControllerCommand& command, size_t count) {
  Result<ControllerReply> reply =
      broker.controller().submit(task, command, broker.runtime().now() + 30_s);
  if (reply && !await_all_shards(task, broker))
    reply = fail(Errc::kTimedOut, "the change is stored, but a shard has not applied it yet");
  return items_of(reply, count);
}

}  // namespace taffrail::handlers
