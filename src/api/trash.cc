#include "api/trash.h"

#include "api/context.h"
#include "runtime/remote.h"

namespace taffrail {
namespace {

Result<TrashReply> ask_trash_of_shards(Task& task, BrokerContext& broker, ByteView bytes) {
  const TrashRequest request = TRY(decode_trash_request(bytes));
  const bool reads = request.action == TrashRequest::Action::kRead;
  Runtime& runtime = broker.runtime();
  std::vector<Question<Result<TrashReply>>> questions;
  for (uint32_t i = 0; i < runtime.shard_count(); ++i) {
    if (reads && ShardId(i) != shard_of(request.key, runtime.shape())) continue;
    const auto answer = questions.emplace_back(runtime).answer();
    broker.post(ShardId(i), [request, answer](BrokerContext& shard) {
      shard.run("broker/trash", [request, answer, &shard](Task& t) {
        answer.give(shard.runtime(), shard.trash().serve(t, request));
      });
    });
  }
  const Instant deadline = runtime.now() + 60_s;
  TrashReply all;
  for (auto& question : questions) {
    Result<TrashReply> one = TRY(question.wait(task, deadline));
    if (!one || reads) return one;
    all.logs.insert(all.logs.end(), one->logs.begin(), one->logs.end());
    if (all.topics.empty()) all.topics = std::move(one->topics);
  }
  return all;
}

}  // namespace

Slice serve_trash(Task& task, BrokerContext& broker, ByteView request) {
  const Result<TrashReply> reply = ask_trash_of_shards(task, broker, request);
  return reply ? encode_trash_reply(*reply) : encode_trash_reply({.error = reply.error().text()});
}

}  // namespace taffrail
