// One replica of one partition of __consumer_offsets, and, where it leads, the coordinator of its
// groups (coordinator/replica.h).
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordinator/asked.h"
#include "coordinator/replica.h"
#include "group/coordinator.h"
#include "group/table.h"

namespace taffrail::group {

using Asked = coordinator::Asked<Answer>;

class Service final : public coordinator::Replica {
 public:
  /// All outlive it.
  Service(Runtime& runtime, Partition& partition, const Options& options, const Topics& topics);

  // Requests are decided in the order of these calls. None waits.
  std::shared_ptr<Asked> join(int16_t version, const protocol::JoinGroupRequest& request,
                              const std::string& client_id, const std::string& client_host);
  std::shared_ptr<Asked> sync(int16_t version, const protocol::SyncGroupRequest& request);
  std::shared_ptr<Asked> heartbeat(int16_t version, const protocol::HeartbeatRequest& request);
  std::shared_ptr<Asked> leave(int16_t version, const protocol::LeaveGroupRequest& request);
  std::shared_ptr<Asked> commit(int16_t version, const CommitRequest& request);
  std::shared_ptr<Asked> fetch(int16_t version, const FetchRequest& request);
  std::shared_ptr<Asked> describe(int16_t version, const std::string& group);
  std::shared_ptr<Asked> consumer_heartbeat(int16_t version,
                                            const protocol::ConsumerGroupHeartbeatRequest& request,
                                            const std::string& client_id,
                                            const std::string& client_host);
  std::shared_ptr<Asked> consumer_describe(int16_t version, const std::string& group);
  std::shared_ptr<Asked> remove(int16_t version, const std::string& group);
  std::shared_ptr<Asked> forget(int16_t version, const ForgetRequest& request);
  /// The groups that are led here; nothing if they are not known yet.
  std::optional<std::vector<protocol::ListGroupsResponse::Group>> list() const;

  /// A topic was deleted. Where this replica leads, its offsets go soon.
  void on_topic_deleted() { want_sweep(); }

  /// For checkers.
  const Table& table() const { return table_; }
  const Coordinator* coordinator() const { return coordinator_.get(); }

  Slice save() const override { return table_.save(); }

 private:
  Result<> apply_records(const BatchView& batch, EntryId entry) override;
  Result<> load_table(ByteView bytes) override;
  void begin() override;
  void advance() override { coordinator_->applied(applied()); }
  void end() override;
  Instant next_deadline() const override { return coordinator_->next_deadline(); }
  void on_time(Instant now) override;
  void look_around() override;

  WallTime stamp() const { return partition().clearances().stamp(); }
  bool may_replace_newer(const CommitRequest& request) const;
  void want_sweep();
  /// Deletes what has expired, and the offsets of deleted topics. False without a clearance.
  bool sweep(Task& task);
  /// Deletes the offsets of deleted topics, in turns. False if the leadership ended first.
  bool forget_topics(Task& task, const std::set<TopicId>& unknown);

  std::shared_ptr<Asked> ask(int16_t version, Answer kind,
                             const std::function<Effects(Call)>& decide);
  std::shared_ptr<Asked> stage(int16_t version, const CommitRequest& request);
  /// Until the leadership ends.
  void carry_out_all(std::vector<Effects> all);
  void carry_out(Effects effects);

  const Options& options_;
  const Topics& topics_;
  Table table_;
  std::unique_ptr<Coordinator> coordinator_;  ///< Null unless this replica leads.
  coordinator::Askers<Answer> askers_;
  std::set<TopicId> deleted_;  ///< The topics that the last sweep found to be deleted.
  bool sweep_wanted_ = false;
  bool expiry_wanted_ = false;
  bool sweeps_ = false;
};

}  // namespace taffrail::group
