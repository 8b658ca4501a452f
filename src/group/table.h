// What the log of one partition of __consumer_offsets says of its groups: the same on every
// replica, after every restart, and of every legal compaction of the log (I-G5).
//
// An offset in a transactional batch is staged until its producer's marker comes. One rule orders
// staged offsets: a record that becomes final drops all that was staged before it for the same
// partition. So the last committed record of a key wins, which is also the one that compaction
// keeps.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "group/consumer/state.h"
#include "group/records.h"
#include "group/share/state.h"
#include "group/streams/state.h"
#include "record/batch.h"

namespace taffrail::group {

struct StagedOffset {
  ProducerId producer;
  protocol::OffsetCommitValue value;
  bool operator==(const StagedOffset&) const = default;
};

struct StoredGroup {
  /// State of a classic group that has, or had, members.
  std::optional<protocol::GroupMetadataValue> state;
  ConsumerState consumers;  ///< State of a consumer group; a group is at most one of the two.
  std::map<TopicPartition, protocol::OffsetCommitValue> offsets;
  /// In the order of the log, and at most one for each producer. No list is empty.
  std::map<TopicPartition, std::vector<StagedOffset>> staged = {};
  StreamsState streams = {};  ///< State of a streams group, which is then of no other type.
  bool empty() const {
    return !state && consumers.empty() && streams.empty() && offsets.empty() && staged.empty();
  }
  bool operator==(const StoredGroup&) const = default;
};

class Table {
 public:
  /// How many final offsets there are, by group and then by the topic's name.
  using Readers = std::map<std::string, std::map<std::string, size_t>>;

  void apply(const Record& record);
  /// Each record of a batch, in order. Errors: as decode(), and then the table is what it was
  /// before that record.
  Result<> apply(const BatchView& batch);

  const StoredGroup* find(std::string_view group) const;
  const std::map<std::string, StoredGroup, std::less<>>& groups() const { return groups_; }
  /// Share groups have no offsets here, and are not among groups().
  const ShareStates& shares() const { return shares_; }
  /// An index of the final offsets by the topic id that they were committed with, which may be
  /// zero.
  const std::map<TopicId, Readers>& readers() const { return readers_; }

  /// The generation of the last restore for which all members were evicted; zero if there is none.
  const ClusterId& evicted_for() const { return evicted_for_; }
  /// The key and value of the record that sets it. That record belongs to no group.
  static std::pair<Slice, Slice> encode_eviction(const ClusterId& generation);

  /// The records that make the groups out of nothing, but for staged offsets.
  std::vector<Record> records() const;
  Slice save() const;
  /// Errors: kCorrupt, kUnsupported; then nothing changes.
  static Result<Table> load(ByteView bytes);
  bool operator==(const Table& other) const {
    return groups_ == other.groups_ && readers_ == other.readers_ && shares_ == other.shares_ &&
           evicted_for_ == other.evicted_for_;
  }

 private:
  /// Sets a final offset, or with nothing removes it.
  void set_offset(const std::string& id, StoredGroup& group, const TopicPartition& at,
                  const std::optional<protocol::OffsetCommitValue>& value);
  /// Applies a stored record, or stages it if it has a producer. Errors: as decode() and stage().
  Result<> apply(ByteView key, const std::optional<ByteView>& value,
                 std::optional<ProducerId> producer);
  /// Errors: kCorrupt if the record is no offset.
  Result<> stage(ProducerId producer, const Record& record);
  void end_transaction(ProducerId producer, bool commit);

  std::map<std::string, StoredGroup, std::less<>> groups_;
  std::map<TopicId, Readers> readers_;
  ShareStates shares_;
  ClusterId evicted_for_;
  /// Where each producer may have offsets staged: a marker looks nowhere else.
  std::map<ProducerId, std::set<std::pair<std::string, TopicPartition>>> staged_by_;
};

}  // namespace taffrail::group
