// What a ShareFetch or a ShareAcknowledge does in the queues of one shard
// (partition/queues/queues.h). Everything here runs on the shard of the partitions that it is
// given.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "api/context.h"
#include "net/memory_budget.h"
#include "partition/queues/queues.h"
#include "protocol/messages/share_fetch.h"

namespace taffrail::handlers {

/// The member that has sent the request.
struct ShareMember {
  std::string group;
  std::string owner;  ///< Queues know the member by its ShareSessions::Turn::owner, in digits.
  std::weak_ptr<const void> life = {};  ///< ShareSessions::Turn::life.
  bool may_renew = false;
  Instant arrived = {};  ///< A queue wakes the fetch that has waited longest.
};

struct ShareLimits {
  queue::FetchLimits left = {};
  /// Nothing is acquired while the queues have only new records, and fewer bytes of them.
  ByteCount min_bytes = 0;
  MemoryBudget::Reader reader = {};

  bool is_used_up() const { return left.records <= 0 || (left.bytes == 0 && !left.is_first); }
};

/// One partition of a request or its session: what is still to be done there, and the answer.
struct ShareItem {
  PartitionKey key;
  std::vector<queue::Acknowledgement> acknowledgements = {};
  bool ends_session = false;
  bool fetches = false;    ///< An error clears it, unless the error may pass in a moment.
  bool is_listed = false;  ///< The response has it even without records or an error.
  /// The fetch waits for something that the queue does not announce, so it must ask again by time.
  bool asks_again = false;
  bool was_watched = false;  ///< The queue may have given this member its turn.
  QueueTicket acknowledged = {};
  QueueTicket acquired = {};
  protocol::ShareFetchResponse::Partition out = {};
};
using ShareItems = std::vector<ShareItem>;

/// One round in the items of a shard. Call its functions in order; acquire() may be left out. It
/// holds the memory of the acquired records while it lives. The arguments outlive it.
class SharePiece {
 public:
  SharePiece(BrokerContext& broker, const ShareMember& member, ShareItems& items)
      : broker_(broker), member_(member), items_(items) {}

  /// Decides on the acknowledgements, and then on the session's end.
  void acknowledge();
  /// Acquires in the order of the items, and takes that off `limits`. It waits for memory and for
  /// the disk, but not for records or commits.
  void acquire(Task& task, ShareLimits& limits);
  /// Waits without a deadline, because clients do not survive a timeout here; a leader without a
  /// majority steps down. If the task is cancelled, the items keep their records and tickets, which
  /// the caller must give back and not deliver.
  void await_commits(Task& task);
  /// In place of a round: releases the items' records, whose response will not be sent.
  void give_back(Task& task);

 private:
  bool has_too_few_bytes(ByteCount min_bytes) const;
  bool reserve_memory(Task& task, const ShareLimits& limits);
  void acquire_in(Task& task, ShareItem& item, queue::FetchLimits& left, ByteCount& space);
  Queued<> await(Task& task, const ShareItem& item, const QueueTicket& ticket) const;

  BrokerContext& broker_;
  const ShareMember& member_;
  ShareItems& items_;
  MemoryBudget::Reservation memory_;
};

/// Waits until it is the member's turn in one of the queues, until one of them ends, or until
/// somebody else wakes `watch`. It acquires nothing. Errors: kTimedOut, kCancelled.
Result<> await_share_work(Task& task, BrokerContext& broker, const ShareMember& member,
                          std::span<const PartitionKey> keys, FetchWatch& watch, Instant deadline);

}  // namespace taffrail::handlers
