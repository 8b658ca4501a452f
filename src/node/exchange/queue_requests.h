// How a shard carries out the requests of node/exchange/queue_messages.h on its partitions. Each
// function returns within a few seconds.
#pragma once

#include <functional>
#include <span>

#include "api/context.h"
#include "node/exchange/queue_messages.h"
#include "partition/queues/queue_host.h"

namespace taffrail {

/// Appends all orders, and then waits for each commit. `reply` gets an order's place in `orders`,
/// and is called once for each.
void obey_queue_orders(Task& task, BrokerContext& broker, QueueHost& host,
                       std::span<const QueueOrderMessage> orders,
                       const std::function<void(size_t, QueueVerdict)>& reply);

/// Nothing if this shard has no replica that leads and is ready.
std::optional<group::QueueReport> report_on_queue(Task& task, BrokerContext& broker,
                                                  const QueueQuestion& question);

/// The verdict is kCommitted only once the batch is committed, also under write.caching (I-Q5).
QueueVerdict append_dead_letters(Task& task, BrokerContext& broker,
                                 const DeadLettersMessage& letters);

/// Returns a verdict for each of `censuses`, which all ask `coordinator`.
std::vector<QueueVerdict> answer_censuses(Task& task, BrokerContext& broker,
                                          const PartitionKey& coordinator,
                                          std::span<const QueueCensus> censuses);

QueueVerdict mark_queue_used(Task& task, BrokerContext& broker, const QueueUse& use);

}  // namespace taffrail
