// Judges what `cluster health` and `cluster safe-to-restart` say about brokers, links and
// majorities by what the simulator has done to the machines and the links. An answer must neither
// omit a trouble nor invent one.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "admin/health/findings.h"
#include "base/violation.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

class PresenceWatch {
 public:
  /// The operator sits at the first client's machine. `cluster` outlives the watch.
  /// `prompt`: no fault of the run delays brokers or messages.
  PresenceWatch(SimCluster& cluster, bool prompt) : cluster_(cluster), prompt_(prompt) {}

  /// Notes the state of the machines, the links and the metadata. Call it at short intervals.
  void look();
  /// Judges an answer that has just come. Says nothing if that state changed shortly before `asked`
  /// or since, or if the run is not prompt.
  std::optional<Violation> judge(const admin::Findings& findings, Instant asked);
  /// The same for the answer that `broker` is safe to restart.
  std::optional<Violation> judge_restart(uint32_t broker, Instant asked);

 private:
  struct Machine {
    uint64_t incarnation = 0;
    bool up = false;
    bool serving = false;
    bool reachable = false;    ///< The operator's packets pass in both directions.
    std::vector<bool> linked;  ///< Likewise for each broker.
    bool operator==(const Machine&) const = default;
  };
  /// The members of group 0 and of each partition that is not moving, by name.
  using Groups = std::map<std::string, std::vector<ReplicaId>>;

  /// Empty if an answer to a question at `asked` cannot be judged.
  Groups steady_groups(Instant asked);
  bool has_linked_majority(const std::vector<ReplicaId>& members, uint32_t without) const;
  std::optional<Violation> judge_link(const admin::Findings& findings, uint32_t a,
                                      uint32_t b) const;
  bool answers(uint32_t broker) const;
  size_t contacts_among(uint32_t broker, const std::vector<ReplicaId>& members) const;
  std::optional<Violation> judge_broker(const admin::Findings& findings, uint32_t broker) const;
  std::optional<Violation> judge_group(const admin::Findings& findings, const std::string& name,
                                       const std::vector<ReplicaId>& members) const;

  SimCluster& cluster_;
  const bool prompt_;
  std::vector<Machine> machines_;
  LogIndex applied_;  ///< How far the metadata has come.
  Instant applied_at_;
  Instant changed_;
};

}  // namespace taffrail::sim
