// Sends Raft's messages to other nodes, and delays commit notices so that entries can replace them.
#pragma once

#include <map>

#include "consensus/driver/group.h"

namespace taffrail {

class RaftOutbox {
 public:
  explicit RaftOutbox(DriverState& driver) : driver_(driver) {}

  /// `entries` are those of an AppendRequest. The message is lost if the link is down.
  void send(const PartitionKey& group, const ReplicaId& to, const Message& message,
            std::span<const Entry> entries = {});
  /// The body of that message, for a caller that sends it.
  Chain make(const PartitionKey& group, const ReplicaId& to, const Message& message,
             std::span<const Entry> entries);
  /// Sends the notice after DriverOptions::commit_notice_delay, unless it is replaced or cancelled.
  void defer_commit_notice(const PartitionKey& group, const ReplicaId& to,
                           const CommitNotice& notice);
  void cancel_commit_notice(const PartitionKey& group, const ReplicaId& to) {
    notices_.erase({to, group});
  }
  /// The fiber that sends deferred notices.
  void run_notices(Task& task);

 private:
  DriverState& driver_;
  std::map<std::pair<ReplicaId, PartitionKey>, CommitNotice> notices_;
  WaitQueue wake_;
  // send() reuses the memory of these two.
  ByteWriter head_;
  std::vector<uint32_t> payload_sizes_;
};

}  // namespace taffrail
