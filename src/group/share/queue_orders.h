// Keeps the orders of a coordinator's share groups on their way to the partitions, and holds back
// the answers that wait for them.
//
// The orders are always those of the *applied* table, and every copy that is sent carries the index
// that is applied at that moment. A partition refuses an index below the highest that it has seen
// from this partition of __consumer_offsets. So a late order never undoes a later one (I-Q7), and a
// new coordinator resumes by sending what its table holds.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/entry.h"
#include "coordinator/callback.h"
#include "group/effects.h"
#include "group/share/queues.h"
#include "group/share/state.h"

namespace taffrail::group {

/// How a coordinator reaches the leaders of partitions. No method waits or calls back at once.
class QueueLinks {
 public:
  /// The coordinator's partition, and the last entry that it has applied.
  using Source = std::function<std::pair<PartitionKey, EntryId>()>;

  virtual ~QueueLinks() = default;
  /// Repeats the order until the partition has committed it, and then calls `done`. It calls
  /// `source` for each copy. Returns a ticket for cancel().
  virtual uint64_t send_order(const std::string& group, const PartitionKey& key,
                              const QueueOrder& order, Source source,
                              std::function<void()> done) = 0;
  /// Nothing is sent or called for the ticket afterwards. The ticket may be finished already.
  virtual void cancel_order(uint64_t ticket) = 0;
  /// Asks the leader about the group's queue. The report has an error if no leader has answered
  /// within a few seconds. It has the counts by state only `in_detail`.
  virtual void describe_queue(const std::string& group, const PartitionKey& key, bool in_detail,
                              std::function<void(QueueReport)> done) = 0;
};

/// It lives as long as one leadership.
class QueueOrders {
 public:
  using Callback = coordinator::Callback<Answer>;
  using Confirm =
      std::function<void(const std::string& group, const PartitionKey&, int64_t serial)>;
  using Filter = std::function<bool(const PartitionKey&, const QueueOrder&)>;

  /// Sends all orders of `table`. The references outlive it.
  QueueOrders(const ShareStates& table, QueueLinks& links, QueueLinks::Source source,
              Confirm confirm);
  /// Cancels the orders, and refuses the waiting answers with NOT_COORDINATOR.
  ~QueueOrders();

  /// The records of `effects` stand in the log, the last of them at `index`.
  void appended(const Effects& effects, LogIndex index);
  /// The table holds all up to `index`.
  void applied(LogIndex index);

  /// Gives `answer` to `reply` once the group has no order that is `awaited`. At `deadline` it is
  /// refused with COORDINATOR_NOT_AVAILABLE instead, and the orders go on.
  void hold(const std::string& group, Filter awaited, Instant deadline, Answer answer,
            Callback reply);
  Instant next_deadline() const;
  void on_time(Instant now);

 private:
  struct Sent {
    QueueOrder order;
    uint64_t ticket = 0;
  };
  struct Held {
    std::string group;
    Filter awaited;
    Answer answer;
    Callback reply;
  };

  /// Makes the group's orders on their way equal to those of the table.
  void follow_table(const std::string& group);
  bool must_wait(const Held& held) const;
  void refuse_until(Instant deadline, protocol::ErrorCode error);

  const ShareStates& table_;
  QueueLinks& links_;
  const QueueLinks::Source source_;
  const Confirm confirm_;
  std::map<std::string, std::map<PartitionKey, Sent>> sent_;
  std::map<std::string, LogIndex> changing_;  ///< Groups with unapplied changes of their queues.
  std::multimap<Instant, Held> held_;         ///< By deadline.
};

}  // namespace taffrail::group
