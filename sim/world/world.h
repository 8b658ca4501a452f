// A seed instead of a world: machines, disks, links and clocks in one thread, and every open
// decision drawn from the tape. Same seed and same code: same history, same trace hash, everywhere.
//
//   World world(seed);
//   const NodeId a = world.add_node();                 // "n1"
//   world.start(a, [](Runtime& rt) { return std::make_shared<Server>(rt); });
//   if (world.run_until([&] { return ...; }, 20_s)) world.power_cut(a);
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <source_location>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/violation.h"
#include "runtime/runtime.h"
#include "sim/world/engine.h"
#include "sim/world/knobs.h"
#include "sim/world/machine.h"
#include "sim/world/recording.h"
#include "sim/world/sim_disk.h"
#include "sim/world/sim_net.h"

namespace taffrail::sim {

/// A machine of the world; the first is 0 and is called "n1".
using NodeId = Id<struct NodeIdTag, uint32_t>;

struct NodeOptions {
  std::string name = {};  ///< Resolves on the network; "" is "n<number + 1>".
  uint32_t shards = 1;
  uint32_t disks = 1;                  ///< Data directories; not more than it ever has shards.
  std::optional<DiskKnobs> disk = {};  ///< Unlike the others'.
  /// What it logs as an error ends the run: a client that was answered nonsense.
  bool errors_fail = false;
};

/// A process that called Runtime::stop_node.
struct Stop {
  NodeId node;
  Instant at;  ///< World time.
  std::string why;
  Cause cause = Cause::kNone;
  uint32_t shard = 0;  ///< The shard that made the call.
};

class World {
 public:
  /// `stacks`: for the fibers of all its nodes, so that worlds that follow one another reuse them.
  explicit World(uint64_t seed, const Knobs& knobs = {},
                 std::shared_ptr<StackPool> stacks = nullptr);
  /// Knobs drawn from the seed.
  static std::unique_ptr<World> drawn(uint64_t seed, std::shared_ptr<StackPool> stacks = nullptr);
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  // Time. Nothing happens but in these calls. Each stops early on failure().

  Instant now() const { return engine_.now(); }
  void run_for(Duration duration) { run_to(now() + duration); }
  void run_to(Instant at);
  /// Runs the events that are due by `at`, and leaves the clock at the last of them. Unlike
  /// run_to(), it gives the same hash however a stretch of time is divided into calls.
  void run_due(Instant at);
  /// Runs until `done` holds, checked after every event, or `limit` has passed. Returns its last
  /// value.
  [[nodiscard]] bool run_until(const std::function<bool()>& done, Duration limit);
  /// Runs `body` in a fiber on a node that is up. Returns false if the body does not finish within
  /// `limit`, or if the node stops or the run fails first.
  [[nodiscard]] bool try_fiber(NodeId node, std::function<void(Task&, Runtime&)> body,
                               Duration limit = 60_s);
  /// As try_fiber(), for a body that must finish. If it does not, on_unfinished_body (unfinished.h)
  /// is also told, which fails the running test in Taffrail's suites.
  bool run_fiber(NodeId node, std::function<void(Task&, Runtime&)> body, Duration limit = 60_s,
                 std::source_location call = std::source_location::current());
  /// Starts `body` in a fiber on the node, without waiting for it.
  void spawn(NodeId node, std::string name, std::function<void(Task&, Runtime&)> body);
  /// Outside any fiber, at that moment of the world; the only way for a fiber to reach the calls
  /// below.
  void at(Instant when, std::function<void()> what);
  void after(Duration delay, std::function<void()> what) { at(now() + delay, std::move(what)); }
  /// Gives every stream a new key at that moment (Tape::reseed). Until then the run and its hash
  /// are the same as without this call.
  void reseed_at(Instant when, uint64_t salt);

  // Machines. Called from inside a fiber, these take effect once it waits.

  NodeId add_node(NodeOptions options = {});
  uint32_t node_count() const { return static_cast<uint32_t>(nodes_.size()); }
  const std::string& name(NodeId node) const { return nodes_[node.value]->name; }
  /// A new process. With a null main, a machine for spawn() and run_fiber().
  void start(NodeId node, NodeMain main = nullptr);
  MailStats mail(NodeId node) const { return nodes_[node.value]->mail; }
  /// For each shard, how often it has run a fiber or handled a message of another shard.
  const std::vector<uint64_t>& turns(NodeId node) const { return nodes_[node.value]->turns; }
  /// Sets the shard count for the node's next start.
  void set_shards(NodeId node, uint32_t count) {
    nodes_[node.value]->next_shard_count = count == 0 ? 1 : count;
  }
  /// Again, with the main it had; kills it first if it runs.
  void restart(NodeId node);
  /// kill -9: fibers unwind, the page cache stays, the kernel closes the sockets.
  void kill(NodeId node);
  /// The machine loses power: only the durable image stays, and nobody is told.
  void power_cut(NodeId node);
  void power_cut_all();
  /// Power goes and the disks come back empty; with `disk` only that one.
  void wipe(NodeId node, std::optional<uint32_t> disk = {});
  void pause(NodeId node);
  void resume(NodeId node);
  /// Every turn of a fiber takes `factor` times as long; 1 is normal.
  void slow(NodeId node, uint32_t factor);
  /// A fiber of the node does not return from its next wait until `duration` from now is over.
  void hold(NodeId node, Task& fiber, Duration duration);
  /// If set, it is called once in each turn in which a fiber reads the clock, draws, makes a note,
  /// asks for its disk or network, or posts a message.
  std::function<void(NodeId, Task&)> on_turn;
  bool up(NodeId node) const { return nodes_[node.value]->state != NodeState::kDown; }
  bool paused(NodeId node) const { return nodes_[node.value]->state == NodeState::kPaused; }
  /// Counts the starts of the node.
  uint64_t incarnation(NodeId node) const { return nodes_[node.value]->incarnation; }
  void jump_clock(NodeId node, Duration by);
  void set_clock_drift(NodeId node, int32_t ppm);

  // Links, by whole machines. Blocks nest.

  void block(NodeId from, NodeId to);
  void unblock(NodeId from, NodeId to);
  /// Both ways between that node and every other.
  void isolate(NodeId node);
  /// Every link carries again, every disk works again, every clock runs straight, every paused node
  /// goes on. What is damaged, down or lost stays so.
  void heal();
  /// The end of the last operation that a fault has delayed so far. A heal does not release a sync
  /// that already hangs, so this may lie long after it.
  Instant quiet_from() const {
    return std::max({engine_.slowed_until, engine_.disks_slowed_until, disturbed_});
  }
  /// The world is not quiet at this moment, for example because an operator restarts a node.
  void disturb() { disturbed_ = now(); }

  // Looking. None of these changes what happens.

  Runtime& runtime(NodeId node, uint32_t shard = 0) { return nodes_[node.value]->runtime(shard); }
  SimDisk& disk(NodeId node, uint32_t number = 0) { return *nodes_[node.value]->disks[number]; }
  uint32_t disk_count(NodeId node) const {
    return static_cast<uint32_t>(nodes_[node.value]->disks.size());
  }
  SimNet& net() { return net_; }
  /// The source of keys and nonces for all nodes, and for the code that drives the world.
  Entropy& entropy() { return *entropy_; }
  Tape& tape() { return engine_.tape; }
  Trace& trace() { return engine_.trace; }
  Engine& engine() { return engine_; }
  const Knobs& knobs() const { return knobs_; }
  /// The world's own knobs for what is not on a machine: workloads and tests draw here.
  Stream& stream(StreamKind kind, uint32_t a = 0, uint32_t b = 0) {
    return engine_.tape.stream({.kind = kind, .a = a, .b = b});
  }
  Hash128 hash() const { return engine_.trace.hash(); }
  uint64_t events() const { return engine_.events(); }
  uint64_t seed() const { return engine_.tape.seed(); }
  const std::vector<Stop>& stops() const { return stops_; }
  /// Called, outside any fiber, after a process has stopped itself: a supervisor may restart it.
  void on_stop(std::function<void(NodeId)> call) { on_stop_ = std::move(call); }
  /// If set, it is told each warning that a node logs, on that node's fiber.
  std::function<void(NodeId, std::string_view line)> on_warning;
  /// Likewise for the lines of all levels.
  std::function<void(NodeId, std::string_view line)> on_log;
  /// Calls `look` once, between the last event that is due by `when` and the next one.
  void look_at(Instant when, std::function<void(World&)> look) {
    looks_.emplace(when, std::move(look));
  }
  /// Adds to state() for as long as the caller keeps `describe`.
  void describe_by(const std::shared_ptr<std::function<std::string()>>& describe) {
    describers_.push_back(describe);
  }
  /// What the system under test holds at this moment, in lines for people.
  std::string state() const;
  /// Why the world stopped by itself: a livelock, too many events. Or what fail_run() was told.
  const std::optional<Violation>& failure() const { return failure_; }
  /// Ends the run: a checker found something. The first reason stays.
  void fail_run(Violation why);
  /// The first goal that took longer than usual. The run goes on, and may report it at its end.
  std::optional<Violation> lateness;
  /// A wait fails after it has made no progress for so many times its usual time.
  int64_t timeout_factor = 10;
  /// What a failing CHECK prints behind its message, to run this again; "seed <n>" unless set.
  void set_replay_token(std::string token) { replay_token_ = std::move(token); }
  const std::string& replay_token() const { return replay_token_; }

  // Notes (runtime/note.h).

  /// Keeps all notes from now on in `recording`, which outlives the world; null: none.
  void record(Recording* recording);
  bool is_recording() const { return recording_ != nullptr; }
  /// Words the first note of each kind without keeping it, so that a campaign finds a wording that
  /// crashes.
  void rehearse_notes() { rehearsed_.emplace(); }
  /// How often the step was taken so far, on all machines.
  uint64_t noted(const NoteKind& kind) const { return noted_[kind.slot()]; }
  /// If set, it is called for each note of a machine, with the fiber that makes it, if any.
  std::function<void(const NoteKind&, NodeId, Task*)> on_note;
  /// Calls `read` with each later note of that kind, when the event that has made it is over.
  void read_notes(const NoteKind& kind, std::function<void(NodeId, const Note&)> read);
  /// As Runtime::note(), for what the world does to a machine, or to none.
  template <class Describe>
  void note(const NoteKind& kind, std::optional<NodeId> node, Describe&& describe) {
    if (Note* recorded = take_note(kind, node, 0, nullptr)) describe(*recorded);
  }

 private:
  friend class Machine;
  class Calls;
  class Reseeds;
  class Running;

  struct UnreadNote {
    uint32_t slot;
    NodeId node;
    Note note = {};
  };

  bool step();
  void look_before(Instant next);
  void copy_recorded_note();
  void deliver_notes();
  void settle();
  bool defer(std::function<void()> call);
  bool fault_point(std::string_view name);
  Note* take_note(const NoteKind& kind, std::optional<NodeId> node, uint32_t shard, Task* fiber);
  Note& add_note(const NoteKind& kind, std::optional<NodeId> node, uint32_t shard, Task* fiber);

  std::shared_ptr<StackPool> stacks_;
  Engine engine_;
  std::unique_ptr<Entropy> entropy_;
  Knobs knobs_;
  SimNet net_;
  std::vector<std::unique_ptr<Machine>> nodes_;
  std::unique_ptr<Calls> calls_;
  std::unique_ptr<Reseeds> reseeds_;
  bool in_slice_ = false;
  bool stop_pending_ = false;
  std::vector<Stop> stops_;
  std::function<void(NodeId)> on_stop_;
  std::optional<Violation> failure_;
  struct FaultPoint {
    Stream* draws;
    bool enabled;
  };
  std::map<std::string, FaultPoint, std::less<>> points_;
  std::vector<uint64_t> noted_ = std::vector<uint64_t>(NoteKind::all().size());  // By slot.
  Recording* recording_ = nullptr;
  std::optional<Note> rehearsed_;
  std::vector<std::vector<std::function<void(NodeId, const Note&)>>> readers_{noted_.size()};
  std::vector<UnreadNote> unread_;
  const Note* recorded_ = nullptr;  ///< The last of `unread_`, if it is filled in a recording.
  Instant disturbed_{};
  std::string replay_token_;
  std::multimap<Instant, std::function<void(World&)>> looks_;
  std::vector<std::weak_ptr<std::function<std::string()>>> describers_;
};

}  // namespace taffrail::sim
