// A streams group as its log has it (KIP-1071). Each record is self-contained, so any legal
// compaction gives the same state (I-G5).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "group/records.h"

namespace taffrail::group {

struct StreamsState {
  struct Member {
    std::optional<protocol::StreamsGroupMemberMetadataValue> meta;
    std::optional<protocol::StreamsGroupTargetAssignmentMemberValue> target;
    std::optional<protocol::StreamsGroupCurrentMemberAssignmentValue> current;
    bool operator==(const Member&) const = default;
  };

  std::optional<protocol::StreamsGroupMetadataValue> epoch;
  std::optional<protocol::StreamsGroupTopologyValue> topology;
  std::optional<protocol::StreamsGroupTargetAssignmentMetadataValue> target_epoch;
  std::map<std::string, Member> members;

  /// Does nothing for records of other kinds of groups.
  void apply(const Record& record);
  /// The record that undoes `record`: its key with the current value.
  Record before(const Record& record) const;
  bool empty() const { return !epoch && !topology && !target_epoch && members.empty(); }
  /// The records that make this state out of nothing.
  std::vector<Record> records(const std::string& group) const;
  /// The records that delete this state.
  std::vector<Record> tombstones(const std::string& group) const;
  bool operator==(const StreamsState&) const = default;
};

}  // namespace taffrail::group
