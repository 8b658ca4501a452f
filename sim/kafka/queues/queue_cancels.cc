#include "sim/kafka/queues/queue_cancels.h"

#include "client/admin/queue_admin.h"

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

}  // namespace taffrail::sim
