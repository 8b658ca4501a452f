// One replica of one partition of __consumer_offsets, and, where it leads, the coordinator of its
// groups (coordinator/replica.h).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordinator/callback.h"
#include "coordinator/replica.h"
#include "group/coordinator.h"
#include "group/notes.h"
#include "group/share/queue_orders.h"
#include "group/table.h"

namespace taffrail::group {

using Callback = coordinator::Callback<Answer>;

class Service final : public coordinator::Replica {
 public:
  using Answer = group::Answer;

  /// All references outlive it.
  Service(Runtime& runtime, Partition& partition, const Options& options, const Topics& topics,
          QueueLinks& links);

  // Requests are decided in the order of these calls. None waits.
  void join(int16_t version, const protocol::JoinGroupRequest& request,
            const std::string& client_id, const std::string& client_host, Callback reply);
  void sync(int16_t version, const protocol::SyncGroupRequest& request, Callback reply);
  void heartbeat(int16_t version, const protocol::HeartbeatRequest& request, Callback reply);
  void leave(int16_t version, const protocol::LeaveGroupRequest& request, Callback reply);
  void commit(int16_t version, const CommitRequest& request, Callback reply);
  void fetch(int16_t version, const FetchRequest& request, Callback reply);
  void describe(int16_t version, const std::string& group, Callback reply);
  void consumer_heartbeat(int16_t version, const protocol::ConsumerGroupHeartbeatRequest& request,
                          const std::string& client_id, const std::string& client_host,
                          const TopicFilter& may_describe, Callback reply);
  void consumer_describe(int16_t version, const std::string& group, Callback reply);
  void streams_heartbeat(int16_t version, const protocol::StreamsGroupHeartbeatRequest& request,
                         const std::string& client_id, const std::string& client_host,
                         Callback reply);
  void streams_describe(int16_t version, const std::string& group, Callback reply);
  void remove(int16_t version, const std::string& group, Callback reply);
  void forget(int16_t version, const ForgetRequest& request, Callback reply);
  // Share groups, in service_shares.cc. ShareGroups describes the answers.
  void share_heartbeat(int16_t version, const protocol::ShareGroupHeartbeatRequest& request,
                       const std::string& client_id, const std::string& client_host,
                       Callback reply);
  void share_describe(int16_t version, const std::string& group, Callback reply);
  /// The answer has the leaders' reports on the open queues, or `in_detail` on all.
  void describe_queues(int16_t version, const std::string& group,
                       const std::optional<std::set<PartitionKey>>& wanted, bool in_detail,
                       Callback reply);
  /// These two, and remove(), answer once the partitions have committed the change.
  void reset_queues(int16_t version, const std::string& group,
                    const std::vector<QueueReset>& resets, Callback reply);
  void drop_queues(int16_t version, const std::string& group, const std::vector<TopicId>& topics,
                   Callback reply);
  /// The groups that this replica coordinates; nothing if it is not their coordinator.
  std::optional<std::vector<protocol::ListGroupsResponse::Group>> list() const;

  /// If this replica leads, it soon deletes the offsets of deleted topics, and opens queues in
  /// added partitions.
  void on_topics_changed(bool any_is_deleted) override;

  /// For checkers.
  const Table& table() const { return table_; }
  const Coordinator* coordinator() const { return coordinator_.get(); }

  Slice save() const override { return table_.save(); }

 private:
  /// A request that has no answer yet.
  struct Waiting {
    Answer blank;  ///< An answer of the type that is due, from which a refusal is made.
    Callback reply;
  };

  Result<> apply_records(const BatchView& batch, EntryId entry) override;
  Result<> load_table(ByteView bytes) override;
  void begin() override;
  void advance() override;
  void end() override;
  Instant next_deadline() const override;
  void on_time(Instant now) override;
  void check_expiry() override;
  void describe_table(Note& note) const override;

  WallTime stamp() const { return partition().clearances().stamp(); }
  bool may_replace_newer(const CommitRequest& request) const;
  /// Evicts all members, unless that was done since the last restore. False if the log refuses it,
  /// and then the leadership may be over.
  bool evict_after_restore();
  bool lacks_queues() const;
  void want_sweep();
  /// Opens queues in added partitions, and deletes what has expired and the offsets of deleted
  /// topics. False without a clearance.
  bool sweep(Task& task);
  /// Deletes the offsets of deleted topics, in turns. False if the leadership ended first.
  bool forget_topics(Task& task, const std::set<TopicId>& unknown);

  void begin_orders();
  /// Returns a callback that holds a successful answer back, as QueueOrders::hold() does.
  Callback after_orders(const std::string& group, QueueOrders::Filter awaited, Callback reply);

  void ask(int16_t version, Cause cause, Waiting request,
           const std::function<Effects(Call)>& decide);
  void stage(int16_t version, const CommitRequest& request, Callback reply);
  Token add_waiting(Waiting request);
  /// Has no effect if the request has had its answer.
  void answer(Token token, Answer answer);
  /// These two return whether all records were appended. They stop if the leadership ends.
  bool carry_out_all(std::vector<Effects> all, const Cause& cause);
  bool carry_out(Effects effects, const Cause& cause);

  const Options& options_;
  const Topics& topics_;
  QueueLinks& links_;
  Table table_;
  const Notes notes_{runtime(), partition(), options_, topics_, table_};
  std::unique_ptr<Coordinator> coordinator_;  ///< Null unless this replica leads.
  std::unique_ptr<QueueOrders> orders_;       ///< Likewise.
  std::map<Token, Waiting> waiting_;
  Token next_token_ = 1;
  std::set<TopicId> deleted_;  ///< The topics that the last sweep found to be deleted.
  ClusterId evicted_for_;      ///< What the table will hold once this leader's records are applied.
  bool sweep_wanted_ = false;
  bool expiry_wanted_ = false;
  bool sweeps_ = false;
};

}  // namespace taffrail::group
