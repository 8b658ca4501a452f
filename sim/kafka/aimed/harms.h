// Carries out the faults of kind kHarm, one at a time and each as soon as the promise covers it.
//
//   the other replicas are made to lag, or the leader is cut off --> the victim's message leaves
//   --> it goes down, and its disk is damaged --> it starts again while links are still held
//   --> the leader dies or is cut off --> the links are mended, each at its own time
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "sim/kafka/aimed/damage.h"
#include "sim/kafka/aimed/harm_budget.h"
#include "sim/kafka/aimed/stage.h"

namespace taffrail::sim {

class Harms {
 public:
  /// `on_damage` is told each broker whose disk was harmed.
  Harms(Stage& stage, std::function<void(uint32_t)> on_damage)
      : stage_(stage), budget_(stage.cluster), on_damage_(std::move(on_damage)) {}

  void add(const Fault& fault) { waiting_.push_back(fault); }
  /// Begins the next one if it can. Call often, outside fibers.
  void look();
  /// Call for each message of Raft that leaves a replica.
  void on_sent(const PartitionKey& key, const RaftSent& sent);

  /// For damage that an ambush does: whether the promise covers it now.
  bool allows_damage(uint32_t broker) { return budget_.allows(broker, Harm::kDamage); }
  /// Call just before the broker goes down for that damage.
  void note_damage(uint32_t broker);
  SimDisk& disk_of(uint32_t broker, const PartitionKey& key) const;

 private:
  struct Plot {
    Fault fault;
    PartitionKey key;
    uint32_t leader = 0;            ///< When it began.
    std::vector<uint32_t> victims;  ///< The first of them to send the message is the one.
    Term term;
    LogIndex end;         ///< Where the leader's log ended.
    LogIndex membership;  ///< The entry of the membership then.
    bool awaits_message = false;
    std::map<uint32_t, DiskPast> past = {};
    std::map<uint32_t, Stage::Mend> mends = {};  ///< By broker: its link to the leader.
  };
  bool begin(const Fault& fault);
  bool may_harm(const Fault& fault, const PartitionKey& key, uint32_t broker);
  void prepare(Plot& plot);
  bool is_awaited(const Plot& plot, uint32_t from, const Message& message) const;
  void aim_at(uint32_t victim);
  void strike(uint32_t victim, const std::vector<DamageSite>& sites);
  void follow_up(uint32_t victim, std::optional<uint32_t> leader);
  void end();
  std::vector<DamageSite> sites_on(uint32_t victim);

  Stage& stage_;
  HarmBudget budget_;
  std::function<void(uint32_t)> on_damage_;
  std::vector<Fault> waiting_;
  std::optional<Plot> plot_;
  uint64_t plots_begun_ = 0;
};

}  // namespace taffrail::sim
