// The records of __consumer_offsets as this broker writes and reads them, in Kafka's own formats
// (docs/internals/formats.md, "Group records").
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "base/bytes.h"
#include "base/result.h"
#include "protocol/limits.h"
#include "protocol/records/consumer_group_records.h"
#include "protocol/records/coordinator_records.h"
#include "protocol/records/share_group_records.h"
#include "protocol/records/streams_group_records.h"

namespace taffrail::group {

struct TopicPartition {
  std::string topic;
  int32_t partition = 0;
  auto operator<=>(const TopicPartition&) const = default;
};

/// How far a group has read one partition; no value: it has forgotten.
struct OffsetRecord {
  std::string group;
  TopicPartition at;
  std::optional<protocol::OffsetCommitValue> value;
  bool operator==(const OffsetRecord&) const = default;
};

/// The members of a classic group in one generation; no value: the group is gone.
///
/// A value with members and without a leader is that of a generation that was given out and not
/// assigned yet: a coordinator that replays it knows that the number is used, and has the members
/// join again.
struct StateRecord {
  std::string group;
  std::optional<protocol::GroupMetadataValue> value;
  bool operator==(const StateRecord&) const = default;
};

// A consumer group (KIP-848), one of its members or one of its regular expressions; no value: gone.
template <class Value>
struct GroupRecord {
  std::string group;
  std::optional<Value> value;
  bool operator==(const GroupRecord&) const = default;
};
template <class Value>
struct NamedRecord {
  std::string group;
  std::string name;  ///< The member, or the expression.
  std::optional<Value> value;
  bool operator==(const NamedRecord&) const = default;
};
using EpochRecord = GroupRecord<protocol::ConsumerGroupMetadataValue>;
using TargetEpochRecord = GroupRecord<protocol::ConsumerGroupTargetAssignmentMetadataValue>;
using MemberRecord = NamedRecord<protocol::ConsumerGroupMemberMetadataValue>;
using TargetRecord = NamedRecord<protocol::ConsumerGroupTargetAssignmentMemberValue>;
using CurrentRecord = NamedRecord<protocol::ConsumerGroupCurrentMemberAssignmentValue>;
using RegexRecord = NamedRecord<protocol::ConsumerGroupRegularExpressionValue>;

// A share group (KIP-932), or one of its members.
using ShareEpochRecord = GroupRecord<protocol::ShareGroupMetadataValue>;
using ShareTargetEpochRecord = GroupRecord<protocol::ShareGroupTargetAssignmentMetadataValue>;
using ShareQueuesRecord = GroupRecord<protocol::ShareGroupStatePartitionMetadataValue>;
using ShareMemberRecord = NamedRecord<protocol::ShareGroupMemberMetadataValue>;
using ShareTargetRecord = NamedRecord<protocol::ShareGroupTargetAssignmentMemberValue>;
using ShareCurrentRecord = NamedRecord<protocol::ShareGroupCurrentMemberAssignmentValue>;

// A streams group (KIP-1071), or one of its members.
using StreamsEpochRecord = GroupRecord<protocol::StreamsGroupMetadataValue>;
using StreamsTopologyRecord = GroupRecord<protocol::StreamsGroupTopologyValue>;
using StreamsTargetEpochRecord = GroupRecord<protocol::StreamsGroupTargetAssignmentMetadataValue>;
using StreamsMemberRecord = NamedRecord<protocol::StreamsGroupMemberMetadataValue>;
using StreamsTargetRecord = NamedRecord<protocol::StreamsGroupTargetAssignmentMemberValue>;
using StreamsCurrentRecord = NamedRecord<protocol::StreamsGroupCurrentMemberAssignmentValue>;

using Record = std::variant<OffsetRecord, StateRecord, EpochRecord, TargetEpochRecord, MemberRecord,
                            TargetRecord, CurrentRecord, RegexRecord, StreamsEpochRecord,
                            StreamsTopologyRecord, StreamsTargetEpochRecord, StreamsMemberRecord,
                            StreamsTargetRecord, StreamsCurrentRecord, ShareEpochRecord,
                            ShareTargetEpochRecord, ShareQueuesRecord, ShareMemberRecord,
                            ShareTargetRecord, ShareCurrentRecord>;

const std::string& group_of(const Record& record);

/// When the last member left a group, in ms since 1970; -1 if the tagged fields of its epoch record
/// do not say.
int64_t empty_since(const protocol::UnknownTags& tags);
void set_empty_since(protocol::UnknownTags& tags, int64_t time_ms);

/// Key and value as they stand in a batch.
std::pair<Slice, std::optional<Slice>> encode(const Record& record);

/// Nothing for a type of key that this version does not know, which a reader passes over.
/// Errors: kCorrupt; kUnsupported for a known key with a value of a newer version.
Result<std::optional<Record>> decode(ByteView key, const std::optional<ByteView>& value,
                                     protocol::Origin origin = protocol::Origin::kStored);
/// Whether every release would decode the record. Errors: as decode(); kTooLarge.
Result<> check_new_record(ByteView key, ByteView value);

}  // namespace taffrail::group
