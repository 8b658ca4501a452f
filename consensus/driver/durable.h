// Holds back votes, acknowledgements and persist marks until the write-ahead log has synced the
// frames that they depend on.
#pragma once

#include <deque>
#include <optional>

#include "consensus/driver/group.h"

namespace taffrail {

class DurableQueue {
 public:
  explicit DurableQueue(DriverState& driver) : driver_(driver) {}

  /// Sends the message once all that the group has written so far is durable.
  void send_once_durable(RaftGroupState& g, const effect::SendOnceDurable& message);
  /// Has Raft::on_persisted() called once all that the group has written so far is durable.
  void mark(RaftGroupState& g);
  /// Carries out everything that waited for `sequence` or an earlier one.
  void on_durable(WalSequence sequence);

 private:
  struct Pending {
    WalSequence sequence;
    PartitionKey key;
    uint64_t incarnation = 0;
    std::optional<Raft::PersistMark> mark;  ///< If empty, this stands for the next of `messages_`.
  };
  struct PendingMessage {
    Term term;  ///< The message is dropped if this term has ended.
    effect::SendOnceDurable what;
    /// What the next acknowledgement waits for, if it says all that this one does.
    std::optional<WalSequence> outdated_at = {};
  };
  void release_if_durable();
  void release_mark(const Pending& item, WalSequence durable);
  void release_message(const Pending& item, WalSequence durable);

  DriverState& driver_;
  std::deque<Pending> pending_;  ///< In the order of the write-ahead log.
  std::deque<PendingMessage> messages_;
  uint64_t released_ = 0;   ///< So many messages have left `messages_`.
  bool releasing_ = false;  ///< on_durable() is running.
};

}  // namespace taffrail
