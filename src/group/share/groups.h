// The share groups of one partition of __consumer_offsets, as its leader decides about them. It is
// the part of Coordinator that checks their requests and keeps their timers.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "group/share/group.h"
#include "group/table.h"
#include "protocol/limits.h"
#include "protocol/messages/list_groups.h"

namespace taffrail::group {

/// Every order and every queue holds a copy of its group's id, so the id's length is limited.
inline constexpr size_t kShareGroupIdMax = protocol::kOrdinaryName;

class ShareGroups {
 public:
  /// Whether a group of another type has that id (I-G8).
  using IsTaken = std::function<bool(const std::string&)>;

  /// `options` and `topics` outlive it.
  ShareGroups(const Table& stored, const Options& options, const Topics& topics, IsTaken is_taken,
              Instant now);
  ShareGroups(const ShareGroups&) = delete;
  ShareGroups& operator=(const ShareGroups&) = delete;

  Effects heartbeat(const ShareGroup::Beat& beat);
  Effects describe(const Call& call, const std::string& group) const;
  /// Answers with a QueuesReply that lists the group's queues in `wanted`, or all of them.
  Effects list_queues(const Call& call, const std::string& group,
                      const std::optional<std::set<PartitionKey>>& wanted) const;
  /// AlterShareGroupOffsets. Answers with an OffsetsReply without items.
  Effects reset(const Call& call, const std::string& group, const std::vector<QueueReset>& resets);
  /// DeleteShareGroupOffsets. Answers with an OffsetsReply that has an item for each topic.
  Effects drop(const Call& call, const std::string& group, const std::vector<TopicId>& topics);
  /// DeleteGroups, of a group that find() returns.
  Effects remove(const Call& call, const std::string& group);
  void list(std::vector<protocol::ListGroupsResponse::Group>& out) const;

  /// The partition has committed the group's order with that serial.
  void confirm(const std::string& group, const PartitionKey& key, int64_t serial, Instant now);
  /// Whether open_added_partitions() has anything to do.
  bool has_added_partitions() const;
  /// Opens queues in the partitions that topics have gained, also for groups without members.
  std::vector<Effects> open_added_partitions();
  /// The topics that have queues and are not known here.
  std::set<TopicId> unknown_topics() const;
  /// Forgets the queues in those of `unknown` that are still unknown. The topics must have been
  /// confirmed as current since unknown_topics().
  std::vector<Effects> forget_topics(const std::set<TopicId>& unknown);

  /// Null unless the group exists. A deleted group exists until its partitions have dropped its
  /// queues, which may wait for dead letters. So it can be seen and configured, and keeps its id.
  const ShareGroup* find(const std::string& group) const;

  // These do what Coordinator's methods of the same names do.
  void on_time(Instant now, std::vector<Effects>& out);
  Instant next_deadline() const;
  static bool has_decided(const Effects& effects);
  void appended(const Effects& effects, LogIndex index);
  void refused(const Effects& effects, Instant now);
  void applied(LogIndex index);
  void set_serial_skip(int64_t skip) { context_.serial_skip = skip; }
  LogIndex depends_on(const std::string& group) const;

 private:
  struct Entry {
    ShareGroup group;
    LogIndex until = {};                  ///< Its last record.
    Instant deadline = Instant::never();  ///< Its place in `deadlines_`.
    /// It is deleted, and version 0.4.0 has given its id to a group of another type.
    bool has_lost_id = false;
  };

  Entry& find_or_make(const std::string& group, const ShareState& stored = {}, Instant now = {});
  /// Why the group's queues cannot be changed; kNone if they can.
  protocol::ErrorCode check_change(const std::string& group, bool creates) const;
  /// Ends a decision: schedules the group's next deadline, or forgets a group that has left
  /// nothing.
  void settle(const Effects& decided);

  ShareGroup::Context context_;
  const IsTaken is_taken_;
  std::map<std::string, Entry, std::less<>> groups_;  ///< All, also those without members.
  std::set<std::pair<Instant, std::string>> deadlines_;
  std::deque<std::pair<LogIndex, std::string>> written_;
};

}  // namespace taffrail::group
