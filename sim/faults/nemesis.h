// Executes a list of faults in a world, and counts which of them somebody really felt.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/faults/faults.h"
#include "sim/world/world.h"

namespace taffrail::sim {

class Nemesis {
 public:
  struct Options {
    uint32_t servers = 0;  ///< The first so many machines; 0: all. Only these are started again.
    /// A process that stopped itself is started again after so long, as an init system would.
    Delay restart_stopped{500_ms, 2_s};
    bool restarts_stopped = true;
    /// A server of which a data directory failed is started again after so long, by its operator.
    Delay repair_directory{500_ms, 2_s};
  };
  /// `machines` are what the faults' numbers mean. The nemesis takes World::on_stop and on_turn,
  /// and passes notes on to an earlier World::on_note. It outlives the run, and `world` outlives
  /// it.
  Nemesis(World& world, std::vector<NodeId> machines, std::vector<Fault> faults, Options options);
  ~Nemesis();
  Nemesis(const Nemesis&) = delete;
  Nemesis& operator=(const Nemesis&) = delete;

  /// Told of each server that is about to be started again.
  std::function<void(uint32_t)> on_start;
  /// Carries out a fault of the model's own kinds, and calls took() if it had an effect. If unset,
  /// they are skipped.
  std::function<void(const Fault&)> on_model_fault;
  /// Called just before a heal acts.
  std::function<void()> on_heal;
  /// Called when a fault that waits (Fault::waits()) strikes, with its actual time and nodes.
  std::function<void(const Fault&)> on_trigger;
  /// Carries out a fault now, whatever its time says, or lets it wait for its note. Call outside
  /// fibers.
  void begin(const Fault& fault);
  void took(FaultKind kind) { count(kind, true); }
  /// The operator looks for servers of which a data directory has failed, by number: `failed`
  /// outlives the run.
  void repair_directories(const std::function<bool(uint32_t)>& failed);

  /// Puts the faults into the world's future. Once.
  void release();
  const std::vector<Fault>& faults() const { return faults_; }
  /// How often faults of that kind took effect: a node that was down cannot be killed, and a
  /// failing sync that nobody asked for has not failed.
  uint64_t took_effect(FaultKind kind) const;
  /// "kill 3, isolate 1, ..."; kinds that never took effect are left out.
  std::string summary() const;
  bool healed() const { return healed_; }
  /// Whether a server that stopped for that reason is not started again. Without it all are.
  std::function<bool(const Stop&)> leaves;
  /// The nodes that must make progress: the core after kHealCore, all after kHeal. Excludes nodes
  /// that left for good.
  const std::vector<NodeId>& core() const { return core_; }

 private:
  static constexpr Duration kRecentTurns = 1_s;

  struct NoteWait {
    Fault fault;
    std::vector<bool> awaited;  ///< By NoteKind::slot().
    uint32_t notes_left;
  };
  struct FiberSearch {
    Fault fault;
    std::string name;     ///< The fibers' name, without its number.
    uint64_t turns_left;  ///< The number of turns that they still take freely.
  };

  // triggers.cc
  void await_note(const Fault& fault);
  void see_note(const NoteKind& kind, NodeId node, Task* fiber);
  bool counts_for(const Fault& fault, uint32_t machine, const Task* fiber) const;
  void trigger(Fault fault, uint32_t machine, Task* fiber);
  void watch_turns();
  void await_fiber(const Fault& fault);
  void see_turn(NodeId node, Task& fiber);
  void hold(Fault fault, Task& fiber);

  // nemesis.cc
  void pause(const Fault& fault, size_t machine);
  void end_later(const Fault& fault, std::function<void()> undo);
  void take_down(const Fault& fault, size_t machine);
  std::optional<uint32_t> which_wiped(const Fault& fault, NodeId node);
  void start_on_full_disks(const Fault& fault, size_t machine);
  void storm(size_t machine, int64_t left, Duration apart);
  void bring_up(size_t machine);
  void block_between(const Fault& fault, const std::vector<std::pair<uint32_t, uint32_t>>& links);
  void begin_partition(const Fault& fault);
  void begin_disk(const Fault& fault, Stream& draws);
  void heal(const Fault& fault);
  void count(FaultKind kind, bool felt) { felt_[kind] += felt ? 1 : 0; }
  bool is_up(size_t machine) const { return world_.up(machines_[machine]); }

  World& world_;
  std::vector<NodeId> machines_;
  std::vector<Fault> faults_;
  Options options_;
  std::vector<uint32_t> down_;     // By machine: how many faults keep it down.
  std::vector<uint32_t> stopped_;  // Faults that keep it paused.
  std::map<FaultKind, uint64_t> felt_;
  std::vector<NoteWait> note_waits_;
  std::vector<FiberSearch> fiber_searches_;
  /// By machine: the time at which each name of a fiber last took a turn.
  std::map<NodeId, std::map<std::string, Instant, std::less<>>> fiber_names_;
  decltype(World::on_note) earlier_on_note_;
  bool hears_notes_ = false;
  bool sees_turns_ = false;
  std::set<uint32_t> repairing_;
  uint64_t age_ = 0;  // Grows with each heal: what was to end then has ended.
  bool healed_ = false;
  std::vector<NodeId> core_;
  std::vector<bool> gone_;  // Down for good.
  std::vector<bool> left_;  // Gone, and the cluster no longer needs it.
};

}  // namespace taffrail::sim
