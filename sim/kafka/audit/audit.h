// The audit records the requests of all clients, the responses and the committed logs, and compares
// them at the end, and whenever a history branches (evidence.h). It sends nothing itself, so it
// judges every workload of a run.
#pragma once

#include <functional>
#include <memory>

#include "sim/kafka/audit/evidence.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

struct AuditOptions {
  NodeConfig config;
  /// The faults whose times are known. The list may grow, and outlives the audit. Null: none.
  const std::vector<Fault>* faults = nullptr;
  Duration length{};                ///< Until everything heals.
  bool may_throttle = false;        ///< Quotas or a lack of memory may delay any response.
  bool may_refuse_appends = false;  ///< A coordinator's log may refuse a record without a fault.
  /// Clients that take any version of a request use one that is drawn for the run.
  bool draws_versions = false;
  /// Whether no disk has held the entry intact at some time. It may be empty.
  std::function<bool(const PartitionKey&, LogIndex)> is_unreadable = {};
};

class Audit final : public Activity, public LossListener {
 public:
  /// Observes the clients that start from now on. `cluster` and `applied` outlive it.
  Audit(SimCluster& cluster, const AppliedLogs& applied, AuditOptions options);
  ~Audit() override;

  void start() override;
  /// The faults are over, so the time from here on is calm.
  std::optional<Violation> finish() override;
  /// Ends the recording. Later calls find nothing.
  std::vector<Violation> judge() override;
  void count(std::map<std::string, uint64_t>& reached) const override;

  /// The batch, as it was stored, was acknowledged from memory and lost as write.caching allows.
  void excuse_loss(const PartitionKey& key, Slice batch, bool was_delivered) {
    if (was_delivered) evidence_.delivered.emplace(key, batch);
    evidence_.excused.emplace(key, std::move(batch));
  }

  void see_hole(const PartitionKey& key, const Hole& hole) override;
  void see_cut(const PartitionKey& key, LogIndex from, LogIndex prefix) override;
  void see_dropped(const TopicId& topic) override;
  void see_revived(const TopicId& topic) override { see_dropped(topic); }

  bool has_damage() const;
  /// Up to this moment. References to calls stay valid while more are added.
  const Evidence& evidence();

 private:
  class Tap;
  void follow_logs();
  void watch_replicas();
  void watch_periodically();
  void find_periods();
  void judge_branch();
  void end_branch();
  std::vector<Standing> standings(uint32_t broker) const;

  SimCluster& cluster_;
  const AppliedLogs& applied_;
  const AuditOptions options_;
  Evidence evidence_;
  std::vector<Violation> found_;  ///< In the first branch that had any.
  std::map<std::string, uint64_t> counts_;
  Instant settled_ = Instant::never();
  std::map<protocol::ApiKey, int16_t> versions_;
  Instant followed_;                     ///< When follow_logs() last ran.
  std::map<uint32_t, Instant> watched_;  ///< When each broker last showed all its replicas.
  std::map<uint32_t, int64_t>
      most_ahead_ms_;  ///< By broker: how far its wall clock has been ahead.
  Instant branched_ = Instant::never();
  std::map<PartitionKey, std::optional<TopicConfig>> first_configs_;  ///< Empty after a change.
  /// Null once the recording has ended. Connections and timers may outlive the audit.
  std::shared_ptr<Audit*> recording_ = std::make_shared<Audit*>(this);
};

}  // namespace taffrail::sim
