// Everything a broker may ask of the outside world, and the only way to ask it.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/ids.h"
#include "base/random.h"
#include "base/result.h"
#include "base/units.h"
#include "runtime/disk.h"
#include "runtime/log.h"
#include "runtime/net.h"
#include "runtime/note.h"
#include "runtime/scheduler.h"

namespace taffrail {

class Entropy;

/// One shard of a node: one loop, its fibers, and its way to the world.
///
/// Two implementations: posix/ (epoll, files) and sim/ (one seed, no kernel). Code above this line
/// cannot tell which one it runs on, and there is deliberately no call that would let it.
/// Single-threaded: only the loop's own thread may call, but for post().
class Runtime {
 public:
  explicit Runtime(Scheduler& scheduler) : scheduler_(scheduler) {}
  virtual ~Runtime() = default;
  Runtime(const Runtime&) = delete;
  Runtime& operator=(const Runtime&) = delete;

  /// Monotonic within one run of a node; means nothing to another node.
  virtual Instant now() const = 0;
  /// Like now(), but advances within a fiber's turn. For measuring work (runtime/work_meter.h), not
  /// for deadlines.
  virtual Instant fine_now() = 0;
  /// What a wall clock would say. May jump either way: for timestamps, never for timeouts.
  virtual WallTime wall_now() const = 0;
  /// Random numbers that need not be secret. Same seed, same schedule: same numbers.
  virtual Random& random() = 0;
  /// Random bytes for keys, salts and nonces (runtime/entropy.h).
  virtual Entropy& entropy() = 0;
  /// Runs `work` while other fibers go on, possibly on another thread, so it must touch no state of
  /// the shard. Returns when it has run, even if the task is cancelled. For work of milliseconds,
  /// such as a TLS handshake or a password hash.
  virtual void compute(Task& task, const std::function<void()>& work) = 0;
  /// The same for work that may take seconds, and for which no other computation must wait. The
  /// caller bounds the calls that run at a time, because each may take a thread.
  virtual void compute_apart(Task& task, const std::function<void()>& work) { compute(task, work); }
  /// The data directory of this shard (NodeShape).
  virtual Disk& disk() = 0;
  virtual Net& net() = 0;
  virtual Logger& log() = 0;

  /// This shard, and how many the node has. Shards share nothing.
  virtual ShardId shard() const = 0;
  virtual uint32_t shard_count() const = 0;
  /// How many data directories the shards share out among themselves.
  virtual uint32_t directory_count() const { return 1; }
  NodeShape shape() const { return {shard_count(), directory_count()}; }
  uint32_t directory() const { return shape().directory_of(shard()); }
  bool is_first_of_directory() const { return shape().is_first_of_directory(shard()); }
  /// Runs `message` on another shard's loop (or this one's, later), outside any fiber: it must not
  /// wait. Messages between the same two shards keep their order. The only call for any thread.
  virtual void post(ShardId to, std::move_only_function<void()> message) = 0;

  /// Ends this node, as a failed sync demands: nothing is acknowledged or sent after this call. The
  /// caller returns its error; the process, or the simulated node, is gone soon after.
  virtual void stop_node(std::string_view why) = 0;
  /// The same, with a cause that the simulator records.
  virtual void stop_node_for(Cause, std::string_view why) { stop_node(why); }
  /// A named place where a rare but legal thing may be made to happen ("partition.flush_early").
  /// False in production, drawn by the simulator.
  virtual bool fault_point(std::string_view name) = 0;
  /// Names the step that the node takes now (runtime/note.h). `describe(Note&)` is called only
  /// while a simulated run is recorded.
  template <class Describe>
  void note(const NoteKind& kind, Describe&& describe) {
    if (listener_ == nullptr) [[likely]]
      return;
    if (Note* recorded = listener_->on_note(kind)) describe(*recorded);
  }

  /// Starts a fiber owned by `scope`; its body first runs after this call has returned.
  /// `name` appears in logs, stall reports and traces: "partition/orders-3/fetcher".
  void spawn(Scope& scope, std::string name, std::function<void(Task&)> body) {
    scheduler_.spawn(scope, std::move(name), std::move(body));
  }
  /// Waits until `deadline`, or not at all if it has passed. Errors: kCancelled.
  Result<> sleep_until(Task& task, Instant deadline) {
    return scheduler_.sleep_until(task, deadline);
  }
  Result<> sleep_for(Task& task, Duration duration) { return sleep_until(task, now() + duration); }
  Scheduler& scheduler() { return scheduler_; }

 protected:
  void send_notes_to(NoteListener* listener) { listener_ = listener; }

 private:
  Scheduler& scheduler_;
  NoteListener* listener_ = nullptr;
};

}  // namespace taffrail
