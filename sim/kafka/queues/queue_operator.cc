#include "sim/kafka/queues/queue_operator.h"

#include "client/admin/queue_admin.h"
#include "node/shard/shard.h"
#include "partition/queues/queues.h"
#include "protocol/messages/alter_share_group_offsets.h"

namespace taffrail::sim {

// The client repeats a request, so even a refusal leaves the outcome unknown.
void cancel_job(Task& task, client::Cluster& view, QueueCrew& crew, QueuePlace at) {
  QueueHistory& history = crew.history;
  World& world = crew.cluster.world();
  const size_t call = history.calls.size();
  history.calls.push_back({.worker = "operator", .sent = world.now()});
  std::vector<QueueHistory::Ack>& acks = history.stories[at].acks;
  const size_t ack = acks.size();
  acks.push_back({.call = call});
  if (!client::QueueAdmin(view).cancel(task, history.group, {history.topic, at.partition},
                                       at.offset, view.runtime().now() + 2_s))
    return;
  history.calls[call].answered = world.now();
  acks[ack].outcome = QueueHistory::Outcome::kConfirmed;
  ++crew.reached["jobs cancelled"];
}

void purge_jobs(Task& task, client::KafkaConnection& coordinator, QueueCrew& crew, QueuePlace end,
                Instant deadline) {
  QueueHistory& history = crew.history;
  World& world = crew.cluster.world();
  protocol::AlterShareGroupOffsetsRequest request{history.group, {{history.topic}}};
  request.mode = protocol::AlterShareGroupOffsetsRequest::Mode::kPurge;
  request.topics[0].partitions.push_back({end.partition, end.offset});
  // This purge was meant for an earlier topic of the same name, so the history omits it.
  auto late = request;
  late.topics[0].topic_id = {~crew.logs.topic().high, crew.logs.topic().low};
  late.topics[0].partitions[0].start_offset = crew.logs.end_of(end.partition);
  if (!coordinator.call(task, late, deadline)) return;
  const size_t call = history.calls.size();
  history.calls.push_back({.worker = "operator", .sent = world.now()});
  for (Offset offset(0); offset < end.offset; ++offset)
    history.stories[{end.partition, offset}].acks.push_back({.call = call});
  request.topics[0].topic_id = crew.logs.topic();
  const auto answer = coordinator.call(task, request, deadline);
  if (!answer || answer->error_code != protocol::ErrorCode::kNone ||
      answer->responses.at(0).partitions.at(0).error_code != protocol::ErrorCode::kNone)
    return;
  history.calls[call].answered = world.now();
  for (auto& [at, story] : history.stories)
    for (QueueHistory::Ack& ack : story.acks)
      if (ack.call == call) ack.outcome = QueueHistory::Outcome::kConfirmed;
  ++crew.reached["queues purged"];
}

void cancel_distant_jobs(Task& task, client::Cluster& view, QueueCrew& crew) {
  QueueHistory known;
  crew.logs.complete(known);
  for (const auto& [at, record] : known.records) {
    if (record.deliver_at_ms < kDistantMs) continue;
    const queue::Queue* queue =
        crew.watch.newest(crew.history.group, {crew.logs.topic(), at.partition});
    if (queue != nullptr && queue->next >= crew.logs.end_of(at.partition) &&
        queue->first_unfinished(at.offset) == at.offset &&
        !queue->parking.cancelled.contains(at.offset))
      cancel_job(task, view, crew, at);
  }
}

void move_leader_gently(QueueCrew& crew, const PartitionKey& key) {
  const std::optional<uint32_t> leader = crew.cluster.leader_of(key);
  if (!leader || !crew.cluster.serving(*leader)) return;
  for (BrokerShard* shard : crew.cluster.node(*leader)->shards())
    shard->run("operator/elect", [&crew, shard, key](Task&) {
      Partition* replica = shard->find_partition(key);
      if (replica == nullptr || replica->log().disk_full()) return;
      const Queued<QueueDescription> queue = replica->queues().describe(crew.history.group);
      if (!queue || queue->stall == queue::Stall::kLost || queue->stall == queue::Stall::kConfigs ||
          !replica->group()->prepare_step_down(Urgency::kOrdered))
        return;
      if (queue->locked > 0 && !crew.wrong)
        crew.wrong =
            violated("I-Q3 one holder", "the leader of {} is ready to step down while {} jobs run",
                     key.text(), queue->locked)
                .about(subject::group(crew.history.group));
      (void)replica->group()->hand_over([](BrokerId) { return true; });
    });
}

}  // namespace taffrail::sim
