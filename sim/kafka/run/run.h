// One run of a scenario, in phases: draw (draw.cc), build and trouble (run.cc), heal (heal.cc),
// settle (settle.cc) and judge (judge.cc). Others use run_scenario() of sim/kafka/scenario.h.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/faults/nemesis.h"
#include "sim/kafka/aimed/strikes.h"
#include "sim/kafka/checkers/white_box.h"
#include "sim/kafka/run/draw.h"
#include "sim/kafka/run/repairer.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/watches/cluster_watch.h"
#include "sim/kafka/watches/retirement_watch.h"
#include "sim/kafka/workloads/activity.h"

namespace taffrail::sim {

class Audit;
class Keyring;

/// The report is complete only if a drill has failed. Otherwise it has their events and counters.
RunReport run_drills(const Scenario& scenario, const RunSettings& settings,
                     const RunOptions& options);

class Run {
 public:
  /// Draws and builds. All four outlive the run.
  Run(World& world, const Scenario& scenario, const RunSettings& settings, RunReport& report);

  /// Clients work while the faults strike.
  void trouble();
  /// The faults are over: writers finish, and an operator repairs what needs one.
  void heal();
  /// Groups, expiry and scrubs finish, clients leave, and everything is read once more.
  void settle();
  /// Compares what clients were told with what the brokers hold.
  void judge();
  /// Some runs end with two histories of one log, which the brokers have to report.
  void split_history();
  /// Completes the report.
  void sum_up(const RunOptions& options);

 private:
  // run.cc
  void add_activities();
  /// Adds an activity whose verdicts hold after a loss too.
  void add_in_full(std::unique_ptr<Activity> activity);
  std::optional<uint32_t> leader_of(int64_t partition) const;
  void redraw_shards(uint32_t broker);
  void change_cluster(const Fault& fault);
  void strike(const Fault& fault);
  void finish_upgrade();
  void strike_leader(const Fault& fault);
  void add_known_fault(const Fault& fault);
  void watch_directories(bool replaces_early);
  bool is_calm(const PartitionKey& key, Instant now) const;
  void run_checked(Duration time);

  // audited.cc
  bool needs_audit() const;
  Audit& add_audit();

  // cached.cc
  void add_caching(Audit* audit);

  // queued.cc
  void add_queues();

  // secured.cc
  std::shared_ptr<Keyring> make_keyring() const;
  ClusterOptions cluster_options() const;
  client::ClusterOptions as_operator() const;
  void add_security();
  void grant_rights();

  // gateways.cc
  std::vector<NodeId> add_gateway_machines() const;
  /// In the order in which faults number them: brokers, clients, gateways.
  std::vector<NodeId> all_machines() const;
  void add_gateways();
  void restart_gateways();

  // operated.cc
  void add_operator();
  /// Runs the world until the operator has done `work`.
  void operate(const std::function<void(Task&, client::Cluster&)>& work);
  void rotate_leaders();

  // advised.cc
  void follow_health();

  // heal.cc
  LossJudge& losses() { return inside_.losses(); }
  void foresee_damage(const Fault& fault);
  void strike_ruin(const Fault& fault);
  void keep_restoring_metadata();
  bool require_settled(std::string_view name, const std::vector<NodeId>& who);
  /// The numbers of the brokers among `nodes`, ascending.
  std::vector<uint32_t> brokers_among(const std::vector<NodeId>& nodes) const;

  // settle.cc
  void finish_group();
  void await_scrub();
  void lose_majority();
  void await_leader_return();
  void stop_clients();

  // judge.cc
  /// Runs the cheap checks. False once there is a violation.
  bool check();
  bool failed() const { return report_.violation.has_value(); }
  /// Keeps the first violation, with its time.
  void blame(std::optional<Violation> violation);
  /// Runs the cheap checks during the wait, and blames its failure. False if the run has failed.
  bool await(Wait wait, const std::function<std::optional<Missing>()>& goal);
  void conclude(std::vector<Violation> found);
  /// Whether to drop the verdict of an oracle that presumes that nothing is lost, or nothing of
  /// `topic`. Counts the excuse.
  bool is_excused(const Violation& violation, std::string_view topic = {});
  bool is_excused(const Violation& violation, const Activity& by);
  void excuse_verdict();
  std::optional<Violation> look();
  std::optional<Violation> check_trims();
  void sample_clocks();
  Duration clock_spread() const;

  World& world_;
  const Scenario& scenario_;
  const RunSettings& settings_;
  RunReport& report_;
  const DrawnCluster drawn_;
  const std::shared_ptr<Keyring> keyring_;  ///< Null in a run without security.
  SimCluster cluster_;
  const std::vector<NodeId> gateways_;
  Nemesis nemesis_;
  WhiteBox inside_;
  Repairer repairer_;
  ClusterWatch watch_;
  std::optional<RetirementWatch> retirements_;  ///< Only where links and disks work.
  Workload workload_;
  Strikes strikes_;
  std::vector<std::unique_ptr<Activity>> activities_;
  std::vector<const Activity*> judged_in_full_;
  GroupWorkload group_;

  /// The faults whose time and nodes are known. One that waits is added when it strikes.
  std::vector<Fault> known_faults_;
  /// The least and the most that a broker's wall clock was ahead of the world, in ms.
  std::optional<std::pair<int64_t, int64_t>> clock_offsets_;
  bool no_topic_ = false;     ///< Too few brokers were left to create it.
  bool unavailable_ = false;  ///< Too few brokers were left to found the cluster.
  uint64_t excused_ = 0;
  bool group_finished_ = false;
  bool rights_granted_ = false;  ///< The clients run as a user with rules, not as the super user.
};

}  // namespace taffrail::sim
