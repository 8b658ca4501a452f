// The groups of one partition of __consumer_offsets, as its leader decides about them.
//
//     request --> decide --> append --> [Raft] --> Table::apply --> reply
//
// Decisions use the applied table, overlaid with the offsets that this leader has appended since.
// Appends are lost only with the leadership, which also destroys this object.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/random.h"
#include "group/classic/group.h"
#include "group/consumer/group.h"
#include "group/effects.h"
#include "group/options.h"
#include "group/share/groups.h"
#include "group/streams/group.h"
#include "group/table.h"
#include "protocol/messages/list_groups.h"
#include "protocol/messages/offset_commit.h"

namespace taffrail::group {

/// An OffsetCommit or TxnOffsetCommit whose topics were looked up.
struct CommitRequest {
  struct Item {
    TopicPartition at;
    /// Offset, epoch, metadata, topic id; the times are filled in.
    protocol::OffsetCommitValue value;
    protocol::ErrorCode error = protocol::ErrorCode::kNone;  ///< Refused before it came here.
    int64_t mirror_since = 0;  ///< With `mirror_round`: the Following::since that it was read for.
  };
  std::string group;
  int32_t generation = -1;
  std::string member;
  std::optional<std::string> instance;
  int64_t retention_ms = -1;
  std::vector<Item> items;
  std::optional<TransactionRef> transaction = {};  ///< The offsets count only if it commits.
  int64_t mirror_round = 0;     ///< Above 0, that round of a mirror has copied the offsets.
  bool is_final_round = false;  ///< Unchanged copies are stored too, which fences older rounds.
};

/// Asks for the offsets of `wanted`, or for all. Members of consumer groups identify themselves.
struct FetchRequest {
  std::string group;
  std::optional<std::vector<TopicPartition>> wanted;
  std::optional<std::string> member = {};
  int32_t epoch = -1;
  bool require_stable = false;  ///< Offsets that a transaction has staged are withheld (KIP-447).
};

/// A deletion request. Items rejected earlier carry their error.
struct ForgetRequest {
  std::string group;
  std::vector<std::pair<TopicPartition, protocol::ErrorCode>> items;
};

class Coordinator {
 public:
  /// All that the log held of its groups when the leadership began is in `table`, which outlives
  /// this and goes on to change by what is applied.
  Coordinator(const Table& table, const Options& options, const Topics& topics, Random& random,
              Instant now);

  Effects join(const Call& call, const protocol::JoinGroupRequest& request,
               const std::string& client_id, const std::string& client_host);
  Effects sync(const Call& call, const protocol::SyncGroupRequest& request);
  Effects heartbeat(const Call& call, const protocol::HeartbeatRequest& request);
  Effects leave(const Call& call, const protocol::LeaveGroupRequest& request);
  Effects commit(const Call& call, const CommitRequest& request);
  Effects fetch(const Call& call, const FetchRequest& request);
  Effects describe(const Call& call, const std::string& group);
  Effects consumer_heartbeat(const Call& call, protocol::ConsumerGroupHeartbeatRequest request,
                             const std::string& client_id, const std::string& client_host,
                             TopicFilter may_describe = {});
  Effects consumer_describe(const Call& call, const std::string& group);
  Effects streams_heartbeat(const Call& call, const protocol::StreamsGroupHeartbeatRequest& request,
                            const std::string& client_id, const std::string& client_host);
  Effects streams_describe(const Call& call, const std::string& group);
  Effects remove(const Call& call, const std::string& group);
  Effects forget(const Call& call, const ForgetRequest& request);
  std::vector<protocol::ListGroupsResponse::Group> list() const;
  /// It decides the requests that only share groups have.
  ShareGroups& shares() { return shares_; }

  /// Expires sessions and ends rebalances that are due.
  std::vector<Effects> on_time(Instant now, WallTime wall);
  /// Removes the members of all groups other than share groups.
  std::vector<Effects> evict_all(Instant now, WallTime wall);
  /// When on_time() is wanted next; never() if nothing is under way.
  Instant next_deadline() const;
  /// Deletes expired offsets, and groups without members or offsets (I-G6). `wall` has surely
  /// passed, and may lie far back. New records carry `stamp`.
  std::vector<Effects> expire(WallTime wall, WallTime stamp);

  /// Whether expire() may have anything to do.
  bool has_expired(WallTime wall) const;

  /// The ids in stored offsets that name no topic known here; zero for offsets without an id.
  std::set<TopicId> unknown_topics() const;
  /// The groups that have offsets with any of these ids.
  std::set<std::string> groups_with(const std::set<TopicId>& topics) const;
  /// Deletes the group's offsets of those among `unknown` that are still unknown, and gives an id
  /// to offsets without one. The topics must have been confirmed as current since unknown_topics().
  /// It begins after the name `after`, and advances that. More may be left if it returns
  /// kRecordsPerTurn records or more.
  Effects forget_topics(const std::string& group, const std::set<TopicId>& unknown,
                        std::string& after);
  static constexpr size_t kRecordsPerTurn = 1000;

  /// The records of `effects` stand in the log, the last of them at `index`.
  void appended(const Effects& effects, LogIndex index);
  /// The records of `effects` were not appended, and the waiting requests were refused.
  Effects refused(const Effects& effects, Instant now, WallTime wall);
  /// The table holds all up to `index`.
  void applied(LogIndex index);
  /// The entry of the group's last record. A reply about the group waits for its commit.
  LogIndex depends_on(const std::string& group) const;
  /// The generation of a classic group, or the epoch of a consumer group; -1 if it has neither.
  int32_t generation_of(const std::string& group) const;

 private:
  struct Pending {
    std::optional<protocol::OffsetCommitValue> value;  ///< None: forgotten.
    LogIndex index;
  };
  struct Live {
    std::unique_ptr<ClassicGroup> classic;    ///< Idle while it is a consumer group,
    std::unique_ptr<ConsumerGroup> consumer;  ///< which it may never have been.
    std::unique_ptr<StreamsGroup> streams_group;
    /// The classic group, kept until the upgrade is in the log.
    std::unique_ptr<ClassicGroup> former;
    std::map<TopicPartition, Pending> offsets;  ///< Appended, and not applied yet.
    std::map<TopicPartition, Pending> staged;   ///< The same, by transactions.
    bool stored = false;                        ///< The log has a state of the group, or will have.
    LogIndex until;                             ///< Its last record.
    Instant deadline = Instant::never();        ///< Its place in `deadlines_`.
    bool waits_to_match = false;                ///< It is in `matching_`.
    bool is_matching() const { return consumer != nullptr && consumer->is_matching(); }
    /// Null unless it is a consumer group.
    ConsumerGroup* consumers() const {
      return consumer != nullptr && consumer->exists() ? consumer.get() : nullptr;
    }
    /// Null unless it is a streams group.
    StreamsGroup* streams() const {
      return streams_group != nullptr && streams_group->exists() ? streams_group.get() : nullptr;
    }
    size_t members() const {
      if (streams() != nullptr) return streams_group->size();
      return consumers() != nullptr ? consumer->size() : classic->size();
    }
    bool is_classic() const { return consumers() == nullptr && streams() == nullptr; }
    bool is_idle() const { return classic->is_idle() && (is_classic() || members() == 0); }
  };
  using Groups = std::map<std::string, Live, std::less<>>;

  bool is_unwritten(const std::string& group, const Live& live) const;
  /// Whether the group has neither members nor offsets once `expiring` of its offsets are deleted.
  static bool is_abandoned(const StoredGroup& stored, const Live* live, size_t expiring);
  /// Whether a group that is no share group has the id.
  bool is_taken(const std::string& group);
  /// Null if there is no such group, or if it is a share group.
  Live* find(const std::string& group);
  Live& find_or_make(const std::string& group, Instant now = {});
  /// A consumer group that has only members of the classic protocol left is a classic group, where
  /// that is allowed.
  void downgrade_if_due(const std::string& group, Live& live, Instant now, WallTime wall,
                        Effects& out);
  static protocol::ErrorCode check(const Call& call,
                                   const protocol::ConsumerGroupHeartbeatRequest& request);
  bool exists(const std::string& group, const Live& live) const;
  /// The offsets that the log will have.
  std::map<TopicPartition, protocol::OffsetCommitValue> offsets(const std::string& group,
                                                                const Live& live) const;
  const protocol::OffsetCommitValue* find_offset(const std::string& group, const Live& live,
                                                 const TopicPartition& at) const;
  bool is_staged(const std::string& group, const Live& live, const TopicPartition& at) const;
  /// The same as offsets(), and the staged ones of other partitions: all that a deletion must
  /// cover.
  std::map<TopicPartition, protocol::OffsetCommitValue> offsets_and_staged(const std::string& group,
                                                                           const Live& live) const;
  /// Whether the sender may commit offsets, by the rules of that version of OffsetCommit.
  protocol::ErrorCode check_committer(Instant now, int16_t version, const CommitRequest& request);
  protocol::ErrorCode check_transactional_committer(const Call& call, const CommitRequest& request);
  /// Decides on an offset that a mirror has copied. Nothing if it is to be stored.
  std::optional<protocol::ErrorCode> judge_copy(const CommitRequest& request,
                                                const CommitRequest::Item& item,
                                                const Live* live) const;
  /// Ends a decision: schedules the group's next deadline, and drops the group from memory if the
  /// table holds all its state.
  void settle(const std::string& group, const Effects& decided);
  void schedule(const std::string& group, Live& live);
  Effects match_next(Instant now, WallTime wall);
  std::vector<TopicPartition> expired(const StoredGroup& stored, const Live* live,
                                      WallTime wall) const;

  const Table& table_;
  const Options& options_;
  const Topics& topics_;
  Random& random_;
  Groups groups_;  ///< Groups with members or pending work.
  std::set<std::pair<Instant, std::string>> deadlines_;
  std::deque<std::string> matching_;  ///< Groups with expressions that are yet to be matched.
  Instant next_match_;
  std::deque<std::pair<LogIndex, std::string>> written_;
  LogIndex applied_;
  ShareGroups shares_;
};

}  // namespace taffrail::group
