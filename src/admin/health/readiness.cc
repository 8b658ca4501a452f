#include "admin/health/readiness.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "protocol/messages/describe_log_dirs.h"

namespace taffrail::admin {
namespace {

using client::TopicPartition;
using Unready = Readiness::Unready;
using ReplicaReport = protocol::DescribeLogDirsResponse::Replica;
using ReplicaReports = std::map<TopicPartition, ReplicaReport>;

constexpr Duration kCatchUpTime = 1_s;
constexpr Duration kCatchUpPause = 100_ms;

/// What a leader had committed: an index, or only an offset if it is of a version before 0.3.
struct CommitPoint {
  int64_t index = 0;
  int64_t offset = 0;
};

/// Empty if the broker is of a version that reports nothing. Any other reports at least group 0.
Result<ReplicaReports> ask_for_reports(Task& task, client::Cluster& cluster, BrokerId broker,
                                       Instant deadline) {
  protocol::DescribeLogDirsRequest request;
  request.topics.emplace();
  request.include_replicas = true;
  const auto answer = TRY(cluster.call(task, broker, request, deadline));
  if (answer.error_code != protocol::ErrorCode::kNone) return fail(Errc::kUnavailable);
  ReplicaReports reports;
  for (const ReplicaReport& replica : answer.replicas)
    reports[{replica.topic, replica.partition_index}] = replica;
  return reports;
}

/// `target` is what the replica must have committed, if that is known.
std::optional<Unready> judge_replica(const ReplicaReports& reports, const TopicPartition& of,
                                     std::optional<CommitPoint> target) {
  const auto found = reports.find(of);
  if (found == reports.end()) return Unready{Unready::kBehind, "the replica is not open", false};
  const ReplicaReport& replica = found->second;
  if (!replica.coordinator_error.empty())
    return Unready{Unready::kCoordinator,
                   "the coordinator cannot read its log: " + replica.coordinator_error};
  if (replica.leader_id == kNoBroker) return Unready{Unready::kBehind, "the replica has no leader"};
  if (!target) return Unready{Unready::kBehind, "no leader has committed an entry in its term yet"};
  // Only committed entries are known to be the leader's, and only durable ones survive a restart.
  const int64_t held = std::min(replica.commit_index, replica.durable_index);
  if (held < target->index)
    return Unready{Unready::kBehind,
                   fmt::format("it has reached entry {} of {}", held, target->index)};
  if (replica.high_watermark < target->offset)
    return Unready{Unready::kBehind, fmt::format("it has reached offset {} of {}",
                                                 replica.high_watermark, target->offset)};
  if (replica.is_loading && replica.coordinator_error.empty())
    return Unready{Unready::kCoordinator, "it is the leader, but has not loaded its log"};
  return std::nullopt;
}

class ReadinessCheck {
 public:
  ReadinessCheck(client::Cluster& cluster, Instant give_up)
      : cluster_(cluster), give_up_(give_up) {}

  Result<Readiness> run(Task& task, const std::vector<client::BrokerHealth>& brokers,
                        const std::vector<client::TopicView>& topics) {
    for (const client::BrokerHealth& health : brokers) {
      brokers_.insert(health.broker.id);
      if (!health.alive) continue;
      reports_[health.broker.id];
      out_.unready[{{kMetadataTopic, 0}, health.broker.id}] = {};
    }
    for (const client::TopicView& topic : topics)
      for (const client::PartitionView& p : topic.partitions)
        for (const BrokerId id : p.replicas)
          if (reports_.contains(id)) out_.unready[{{topic.name, p.index}, id}] = {};
    const Instant end = std::min(give_up_, cluster_.runtime().now() + kCatchUpTime);
    for (;;) {
      ask_brokers(task);
      judge(task);
      if (task.cancelled()) return fail(Errc::kCancelled);
      if (out_.unready.empty() || cluster_.runtime().now() + kCatchUpPause * 2 >= end) break;
      TRY(cluster_.runtime().sleep_for(task, kCatchUpPause));
    }
    for (const client::BrokerHealth& health : brokers)
      for (const client::ReplicaTrouble& trouble : health.troubles)
        out_.unready[{trouble.of, health.broker.id}] = {Unready::kDamaged, trouble.what};
    return std::move(out_);
  }

 private:
  void ask_brokers(Task& task) {
    for (auto& [id, reports] : reports_) {
      if (out_.silent.contains(id)) continue;
      const Instant now = cluster_.runtime().now();
      auto answer = ask_for_reports(task, cluster_, id, now + (give_up_ - now) / 2);
      // An earlier report stands if a later question fails.
      if (answer)
        reports = *std::move(answer);
      else if (reports.empty())
        out_.silent.insert(id);
      if (out_.silent.contains(id) && answer.error().code == Errc::kRefused)
        out_.refusals[id] = answer.error().message;
      // The first position that a leader reports stays the target, so that load cannot outrun it.
      for (const auto& [of, replica] : reports)
        if (replica.is_current_leader)
          targets_.emplace(of, CommitPoint{.index = replica.commit_index});
    }
  }

  /// What a follower of a leader that reports nothing must reach. That leader's high watermark is
  /// asked for as a client would. For group 0, DescribeQuorum shows the lag instead.
  void ask_old_leader(Task& task, const TopicPartition& of, BrokerId leader) {
    // A node that is a controller only cannot be asked.
    if (of.topic == kMetadataTopic && leader != kNoBroker && !brokers_.contains(leader))
      targets_.try_emplace(of);
    const auto reports = reports_.find(leader);
    if (targets_.contains(of) || reports == reports_.end() || !reports->second.empty()) return;
    if (of.topic == kMetadataTopic || out_.silent.contains(leader))
      targets_[of] = {};
    else if (const auto range = client::Admin(cluster_).offsets(task, of, give_up_))
      targets_[of] = {.offset = range->end.value};
  }

  /// Forgets the replicas that are ready, and gives the others their reason.
  void judge(Task& task) {
    for (auto it = out_.unready.begin(); it != out_.unready.end();) {
      const auto& [of, on] = it->first;
      const ReplicaReports& reports = reports_.at(on);
      if (const auto own = reports.find(of); own != reports.end())
        ask_old_leader(task, of, own->second.leader_id);
      std::optional<CommitPoint> target;
      if (targets_.contains(of)) target = targets_.at(of);
      const auto verdict = reports.empty() ? std::nullopt : judge_replica(reports, of, target);
      if (verdict) it->second = *verdict;
      it = verdict ? std::next(it) : out_.unready.erase(it);
    }
  }

  client::Cluster& cluster_;
  const Instant give_up_;
  std::set<BrokerId> brokers_;
  std::map<BrokerId, ReplicaReports> reports_;  ///< One for each broker that is alive.
  std::map<TopicPartition, CommitPoint> targets_;
  Readiness out_;
};

}  // namespace

const Unready* Readiness::find(const TopicPartition& of, BrokerId on) const {
  const auto found = unready.find({of, on});
  return found == unready.end() ? nullptr : &found->second;
}

// A broker that has gone silent had everything when it was last heard of, perhaps.
bool is_well(const client::MetadataQuorum::Member& member, const std::set<BrokerId>& alive) {
  return member.caught_up && alive.contains(member.broker);
}

Result<Readiness> check_readiness(Task& task, client::Cluster& cluster,
                                  const std::vector<client::BrokerHealth>& brokers,
                                  const std::vector<client::TopicView>& topics, Instant deadline) {
  const Instant now = cluster.runtime().now();
  return ReadinessCheck(cluster, now + (deadline - now) / 2).run(task, brokers, topics);
}

}  // namespace taffrail::admin
