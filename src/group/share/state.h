// A share group as its log has it (KIP-932). Each record is self-contained, so any legal compaction
// gives the same state (I-G5).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "group/records.h"

namespace taffrail::group {

bool is_share_record(const Record& record);

struct ShareState {
  struct Member {
    std::optional<protocol::ShareGroupMemberMetadataValue> meta;
    std::optional<protocol::ShareGroupTargetAssignmentMemberValue> target;
    std::optional<protocol::ShareGroupCurrentMemberAssignmentValue> current;
    bool operator==(const Member&) const = default;
  };

  std::optional<protocol::ShareGroupMetadataValue> epoch;
  std::optional<protocol::ShareGroupTargetAssignmentMetadataValue> target_epoch;
  std::map<std::string, Member> members;
  /// It outlasts a deleted group until the partitions have dropped the queues.
  std::optional<protocol::ShareGroupStatePartitionMetadataValue> queues;

  /// Applies a share group's record, and returns the record that undoes it.
  Record apply(Record record);
  bool exists() const { return epoch || !members.empty(); }
  bool empty() const { return !exists() && !target_epoch && !queues; }
  /// The records that make this state out of nothing.
  std::vector<Record> records(const std::string& group) const;
  bool operator==(const ShareState&) const = default;
};

using ShareStates = std::map<std::string, ShareState, std::less<>>;

}  // namespace taffrail::group
