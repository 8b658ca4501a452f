#include "api/share/piece.h"

#include <algorithm>

#include "api/routing/pace.h"
#include "api/tier/restoring.h"
#include "controller/configs/group_configs.h"
#include "protocol/messages/unseen_release.h"

namespace taffrail::handlers {
namespace {

using protocol::ErrorCode;

/// A response's first batch comes whatever its size, which is rarely more than max.message.bytes.
constexpr ByteCount kShareBatchUsually = 1_MiB;
/// The most that one fetch reserves on a shard. Clients ask for 50 MiB, and mostly get far less.
constexpr ByteCount kShareBytesMax = 8_MiB;

// Java's consumer throws at any other code, and librdkafka reports it to the application.
ErrorCode fetch_code_of(QueueFault fault) {
  if (fault == QueueFault::kNotLeader) return ErrorCode::kNotLeaderOrFollower;
  if (fault == QueueFault::kDeleted) return ErrorCode::kUnknownTopicOrPartition;
  if (fault == QueueFault::kStorage) return ErrorCode::kKafkaStorageError;
  return ErrorCode::kOffsetNotAvailable;
}

ErrorCode acknowledge_code_of(QueueFault fault) {
  using enum QueueFault;
  if (fault == kInvalid) return ErrorCode::kInvalidRequest;
  if (fault == kNotHeld || fault == kNotOpen || fault == kNotReady)
    return ErrorCode::kInvalidRecordState;
  return fault == kTimedOut ? ErrorCode::kNotLeaderOrFollower : fetch_code_of(fault);
}

std::optional<std::string> unless_empty(std::string message) {
  if (message.empty()) return std::nullopt;
  return message;
}

void refuse_share_fetch(ShareItem& item, QueueError error) {
  item.out.error_code = fetch_code_of(error.what);
  item.out.error_message = unless_empty(std::move(error.message));
  item.fetches = item.asks_again = item.out.error_code == ErrorCode::kOffsetNotAvailable;
}

void refuse_acknowledgements(ShareItem& item, QueueError error) {
  item.out.acknowledge_error_code = acknowledge_code_of(error.what);
  item.out.acknowledge_error_message = unless_empty(std::move(error.message));
}

/// The result of `call(Queues&)`, if the shard has the item's partition.
template <class Call>
std::invoke_result_t<Call, Queues&> in_queues(BrokerContext& broker, const ShareItem& item,
                                              const Call& call) {
  if (is_being_restored(broker.controller().image().find_topic(item.key.topic)))
    return std::unexpected(QueueError{QueueFault::kTimedOut, "the topic is being restored"});
  if (Partition* replica = broker.find_partition(item.key)) return call(replica->queues());
  return std::unexpected(QueueError{QueueFault::kNotLeader, {}});
}

bool is_only_release(const queue::Acknowledgement& one) {
  return one.types.size() == 1 &&
         one.types[0] == std::to_underlying(queue::AcknowledgeType::kRelease);
}

// franz-go releases its unfinished records in the request that closes its session. Where a close
// costs no attempt, such records are therefore left to the end of the session.
void leave_releases_to_close(BrokerContext& broker, const std::string& group, ShareItem& item) {
  if (item.acknowledgements.empty()) return;
  const queue::Config config =
      queue_config(broker.controller().image(), group, broker.config().groups.share.queue);
  if (config.free_closes == 0) return;
  std::erase_if(item.acknowledgements, [](const queue::Acknowledgement& one) {
    return one.release_delay_ms == -1 && is_only_release(one);
  });
}

// Takes these releases out of the item. A malformed one stays, and is refused.
void give_back_unseen(Queues& queues, const ShareMember& member, ShareItem& item) {
  Offset reached(0);
  std::erase_if(item.acknowledgements, [&](const queue::Acknowledgement& one) {
    if (one.release_delay_ms != protocol::kUnseenRelease || !is_only_release(one) ||
        one.first < reached || one.last < one.first || one.last >= queue::kOffsetLimit)
      return false;
    reached = one.last + 1;
    queues.give_back(member.group, member.owner, {one.first, reached});
    return true;
  });
}

}  // namespace

void SharePiece::acknowledge() {
  for (ShareItem& item : items_) {
    if (item.ends_session) leave_releases_to_close(broker_, member_.group, item);
    if (!item.acknowledgements.empty()) {
      Queued<QueueTicket> ticket = in_queues(broker_, item, [&](Queues& queues) {
        give_back_unseen(queues, member_, item);
        return queues.acknowledge(member_.group, member_.owner, item.acknowledgements,
                                  member_.may_renew);
      });
      item.acknowledgements.clear();
      if (ticket)
        item.acknowledged = *ticket;
      else
        refuse_acknowledgements(item, std::move(ticket.error()));
    }
    if (std::exchange(item.ends_session, false))
      if (Partition* replica = broker_.find_partition(item.key))
        replica->queues().end_session(member_.group, member_.owner, queue::SessionEnd::kClosed);
  }
}

// The size of waiting records is not known without a read, so they count as enough.
bool SharePiece::has_too_few_bytes(ByteCount min_bytes) const {
  if (min_bytes <= 1) return false;
  ByteCount bytes = 0;
  for (const ShareItem& item : items_) {
    if (!item.fetches) continue;
    const Partition* replica = broker_.find_partition(item.key);
    if (replica == nullptr) return false;
    const queue::Queue* applied = replica->queues().table().find(member_.group);
    if (applied == nullptr || !applied->waiting.empty()) return false;
    const Queued<QueueDescription> queue = replica->queues().describe(member_.group);
    if (!queue) return false;
    bytes += replica->readable_bytes(queue->next);
  }
  return bytes > 0 && bytes < min_bytes;
}

// A fetch of empty queues does not stand in line for memory.
bool SharePiece::reserve_memory(Task& task, const ShareLimits& limits) {
  MemoryBudget& budget = broker_.memory();
  const MemoryBudget::Space wanted = MemoryBudget::records(
      std::clamp(limits.left.bytes, kShareBatchUsually, kShareBytesMax), limits.reader);
  if (std::optional<MemoryBudget::Reservation> now = budget.try_reserve(wanted)) {
    memory_ = *std::move(now);
    return true;
  }
  for (ShareItem& item : items_) {
    if (!item.fetches) continue;
    Queued<QueueDescription> queue =
        in_queues(broker_, item, [&](Queues& queues) { return queues.describe(member_.group); });
    // A queue that is lost, or awaits its configs, cannot be watched.
    if (queue)
      item.asks_again = queue->lag > 0 || queue->stall == queue::Stall::kLost ||
                        queue->stall == queue::Stall::kConfigs;
    else
      refuse_share_fetch(item, std::move(queue.error()));
  }
  const auto has_backlog = [](const ShareItem& item) {
    return item.asks_again && item.out.error_code == ErrorCode::kNone;
  };
  if (std::ranges::none_of(items_, has_backlog)) return false;
  Result<MemoryBudget::Reservation> later =
      budget.reserve(task, wanted, broker_.runtime().now() + MemoryBudget::kWaitMax);
  if (later) memory_ = *std::move(later);
  return later.has_value();
}

void SharePiece::acquire(Task& task, ShareLimits& limits) {
  const bool lingers = has_too_few_bytes(limits.min_bytes);
  for (ShareItem& item : items_) {
    if (!item.fetches) continue;
    item.asks_again = lingers;
    item.out.error_code = ErrorCode::kNone;
    item.out.error_message.reset();
  }
  if (lingers || !reserve_memory(task, limits)) return;
  Pace pace(task);
  ByteCount space = memory_.bytes();
  for (ShareItem& item : items_) {
    pace.step();
    if (limits.is_used_up() || space == 0 || task.cancelled() || member_.life.expired()) break;
    if (item.fetches) acquire_in(task, item, limits.left, space);
  }
  memory_.shrink_to(memory_.bytes() - space);
}

void SharePiece::acquire_in(Task& task, ShareItem& item, queue::FetchLimits& left,
                            ByteCount& space) {
  queue::FetchLimits here = left;
  here.bytes = std::min(here.bytes, space);
  Queued<QueueDelivery> delivery = in_queues(broker_, item, [&](Queues& queues) {
    return queues.acquire(task, member_.group, member_.owner, here);
  });
  item.was_watched = item.asks_again = false;
  // The partition waits for its bucket or for the coordinator, which is no error for the client.
  if (!delivery && delivery.error().what == QueueFault::kTimedOut && !task.cancelled())
    return void(item.asks_again = true);
  if (!delivery) return refuse_share_fetch(item, std::move(delivery.error()));
  if (delivery->acquired.empty()) return;
  item.acquired = delivery->ticket;
  for (Slice& batch : delivery->batches) item.out.records.add(std::move(batch));
  item.out.acquired_records.reserve(delivery->acquired.size());
  for (const auto& [span, deliveries] : delivery->acquired)
    item.out.acquired_records.push_back({span.first, span.end - 1, deliveries});
  left.records = delivery->is_last_attempt ? 0 : left.records - delivery->records;
  left.bytes -= std::min(left.bytes, delivery->size_bytes);
  left.is_first = false;
  space -= std::min(space, delivery->size_bytes);
}

Queued<> SharePiece::await(Task& task, const ShareItem& item, const QueueTicket& ticket) const {
  if (ticket.term == Term{}) return {};
  return in_queues(broker_, item,
                   [&](Queues& queues) { return queues.wait(task, ticket, Instant::never()); });
}

void SharePiece::await_commits(Task& task) {
  for (ShareItem& item : items_)
    if (std::exchange(item.was_watched, false))
      if (Partition* replica = broker_.find_partition(item.key))
        replica->queues().pass_turn(member_.group, member_.owner);
  for (ShareItem& item : items_) {
    if (Queued<> done = await(task, item, std::exchange(item.acknowledged, {})); !done)
      refuse_acknowledgements(item, std::move(done.error()));
    Queued<> done = await(task, item, item.acquired);
    if (task.cancelled()) continue;
    item.acquired = {};
    if (done) continue;
    item.out.records = Slice();
    item.out.acquired_records.clear();
    refuse_share_fetch(item, std::move(done.error()));
  }
}

// A queue refuses the release of a lock that is not committed.
void SharePiece::give_back(Task& task) {
  for (const ShareItem& item : items_) {
    if (!await(task, item, item.acquired)) continue;
    if (Partition* replica = broker_.find_partition(item.key))
      for (const auto& range : item.out.acquired_records)
        replica->queues().give_back(member_.group, member_.owner,
                                    {range.first_offset, range.last_offset + 1});
  }
}

Result<> await_share_work(Task& task, BrokerContext& broker, const ShareMember& member,
                          std::span<const PartitionKey> keys, FetchWatch& watch, Instant deadline) {
  // A crash unwinds this fiber while the queues still point to the watch.
  struct Watching {
    BrokerContext& broker;
    const std::string& group;
    std::span<const PartitionKey> keys;
    FetchWatch& watch;
    ~Watching() {
      for (const PartitionKey& key : keys)
        if (Partition* replica = broker.find_partition(key))
          replica->queues().unwatch(group, watch);
    }
  };
  Result<> woken;
  {
    const Watching watching{broker, member.group, keys, watch};
    const auto watches = [&](const PartitionKey& key) {
      Partition* replica = broker.find_partition(key);
      return replica != nullptr &&
             replica->queues().watch(member.group, member.owner, watch, member.arrived);
    };
    if (std::ranges::all_of(keys, watches)) woken = watch.wait(task, deadline);
  }
  if (!task.cancelled()) return woken;
  for (const PartitionKey& key : keys)
    if (Partition* replica = broker.find_partition(key))
      replica->queues().pass_turn(member.group, member.owner);
  return fail(Errc::kCancelled);
}

}  // namespace taffrail::handlers
