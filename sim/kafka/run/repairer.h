// The operator who repairs a cluster. It looks at the brokers' state and their last errors, takes
// one remedy of the manual, and gives that time to act. It keeps looking until the run ends.
//
// Each remedy has the manual's precondition, which is checked against the world. An unclean
// election also needs damage that exceeds the guarantee, so it never helps a cluster that has to
// recover by itself.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "sim/kafka/checkers/loss_judge.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

struct RunReport;

class Repairer {
 public:
  /// `login` returns the options of a client that sees every topic, which runs on `machine`.
  /// `cluster` and `losses` outlive the repairer.
  Repairer(SimCluster& cluster, LossJudge& losses, NodeId machine,
           std::function<client::ClusterOptions()> login, Duration election_timeout);
  ~Repairer() { leave(); }
  Repairer(const Repairer&) = delete;
  Repairer& operator=(const Repairer&) = delete;

  /// Repairs from now on. The brokers in `gone` will not return, until the next call.
  void attend(std::set<uint32_t> gone = {});
  void leave() { *is_attending_ = false; }
  /// Whether the broker's last stop asked for a new disk.
  bool refuses_start(uint32_t broker) const;
  /// Adds the remedies that it has taken.
  void sum_up(RunReport& report) const;

 private:
  struct Remedy {
    uint64_t RunReport::* counter;
    /// The need must have lasted for so many election timeouts. That doubles with each attempt.
    int64_t timeouts;
    bool (Repairer::*is_needed)(uint32_t broker);
    void (Repairer::*take)(uint32_t broker);
  };
  static const Remedy kRemedies[];

  void look();
  bool is_present(uint32_t broker) const;
  bool all_present(const std::function<bool(uint32_t)>& are) const;
  bool has_just_stopped(uint32_t broker) const;
  bool may_give_up(const PartitionKey& key, const RaftGroup* replica) const;
  void write_off();

  bool needs_disk(uint32_t broker);
  void replace_disk(uint32_t broker);
  bool needs_directory(uint32_t broker);
  void replace_directory(uint32_t broker);
  bool needs_restart(uint32_t broker);
  void restart_all(uint32_t broker);
  bool needs_election(uint32_t broker);
  void elect_all(uint32_t broker);
  bool needs_lone_start(uint32_t broker);
  bool needs_unclean_start(uint32_t broker);
  void start_uncleanly(uint32_t broker);

  SimCluster& cluster_;
  World& world_;
  LossJudge& losses_;
  const NodeId machine_;
  const std::function<client::ClusterOptions()> login_;
  const Duration election_timeout_;
  std::set<uint32_t> gone_;
  Instant since_{};  ///< When it began to attend. A fault may have caused an earlier stop.
  std::map<const Remedy*, Instant> needed_since_;
  std::map<const Remedy*, int> attempts_;  ///< Since no broker last needed that remedy.
  uint64_t given_up_ = 0;  ///< The parts of logs that elections had given up at the last look.
  /// By broker: the starts in which a directory has failed since it was last replaced.
  std::map<uint32_t, std::set<uint64_t>> failed_starts_;
  std::optional<Instant> unclean_since_;  ///< Set while the brokers have the flag --unclean.
  std::vector<const Remedy*> taken_;
  /// Timers and clients may outlive the repairer.
  std::shared_ptr<bool> is_attending_ = std::make_shared<bool>(false);
};

}  // namespace taffrail::sim
