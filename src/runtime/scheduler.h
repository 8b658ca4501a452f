// The fibers of one shard: which are ready, which wait for what, and which are asked to stop. The
// same code under both worlds; a world only says what time it is and when to run what is ready.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "base/units.h"
#include "runtime/fiber.h"

namespace taffrail {

class Scope;
class Scheduler;

/// Told when turns of a fiber end and begin: see Task::watch_turns().
class TurnWatch {
 public:
  virtual void on_turn_end() = 0;
  virtual void on_turn_begin() = 0;

 protected:
  ~TurnWatch() = default;
};

/// The running fiber's handle. A function that may wait takes `Task& task` first; no task, no wait.
class Task {
 public:
  /// By Scheduler::spawn alone.
  class Birth {
    friend class Scheduler;
    Birth() = default;
  };
  Task(Birth, Scheduler& scheduler, Scope& scope, std::string&& name, uint64_t id,
       std::function<void(Task&)>&& body);
  Task(const Task&) = delete;
  Task& operator=(const Task&) = delete;

  const std::string& name() const { return name_; }
  /// True once the fiber was asked to stop. Every wait says so too, as kCancelled.
  bool cancelled() const { return cancelled_; }
  /// See Sweep.
  bool is_sweeping() const { return sweeping_; }
  Scheduler& scheduler() { return scheduler_; }
  /// Sets the observer of this fiber's turns (null: none) and returns the previous one.
  TurnWatch* watch_turns(TurnWatch* watch) { return std::exchange(turn_watch_, watch); }

 private:
  friend class Scheduler;
  friend class Scope;
  friend class WaitQueue;
  friend class LowPriority;
  friend class Background;
  friend class Sweep;
  enum class Wake : uint8_t { kNone, kNotified, kTimer, kCancel };

  void run();
  /// Stops here until somebody calls Scheduler::make_ready. Throws FiberUnwind on a crash.
  Wake park(Instant deadline, bool interruptible);
  /// Yields to the loop until it makes this fiber ready. Throws as park().
  void give_way();

  Scheduler& scheduler_;
  std::string name_;
  uint64_t id_;
  std::function<void(Task&)> body_;
  Fiber fiber_;
  Scope& scope_;
  std::list<Task>::iterator in_all_;
  Task* older_in_scope_ = nullptr;
  Task* younger_in_scope_ = nullptr;
  TurnWatch* turn_watch_ = nullptr;
  Instant deadline_ = Instant::never();  ///< It is never() unless the fiber waits or is held.
  Instant held_until_{};                 ///< See Scheduler::hold().
  size_t in_timers_ = 0;                 ///< Its place among the timers, from 1; 0: none.
  size_t in_untrimmed_ = 0;  ///< Its place in that list, from 1; 0: its stack is trimmed.
  Wake wake_ = Wake::kNone;
  bool parked_ = false;
  bool interruptible_ = false;
  bool sweeping_ = false;
  bool low_priority_ = false;
  bool background_ = false;
  bool cancelled_ = false;
  bool unwinding_ = false;
  bool has_run_ = true;  ///< Since trim_stacks() last looked at it.
};

/// Gives a fiber low priority while this object lives: other ready fibers run first. For long work
/// done in steps.
class LowPriority {
 public:
  explicit LowPriority(Task& task)
      : task_(task), before_(std::exchange(task.low_priority_, true)) {}
  ~LowPriority() { task_.low_priority_ = before_; }
  LowPriority(const LowPriority&) = delete;
  LowPriority& operator=(const LowPriority&) = delete;

 private:
  Task& task_;
  bool before_;
};

/// Makes a fiber background work while this object lives. While clients write, all such fibers of a
/// loop together get a quarter of its time, so a turn should take about 0.1 ms.
class Background {
 public:
  explicit Background(Task& task) : task_(task), before_(std::exchange(task.background_, true)) {}
  ~Background() { task_.background_ = before_; }
  Background(const Background&) = delete;
  Background& operator=(const Background&) = delete;
  /// Work whose backlog grows has no limit, and only low priority.
  void set_behind(bool is_behind) { task_.background_ = !is_behind; }

 private:
  Task& task_;
  bool before_;
  LowPriority low_priority_{task_};
};

/// Marks a fiber that reads through whole logs in the background while this object lives. It has
/// low priority, and its large reads go past the page cache: they evict nothing that consumers
/// read, and start no read-ahead that a sync would queue behind.
class Sweep {
 public:
  explicit Sweep(Task& task) : task_(task), before_(std::exchange(task.sweeping_, true)) {}
  ~Sweep() { task_.sweeping_ = before_; }

 private:
  Task& task_;
  bool before_;
  LowPriority low_priority_{task_};
};

/// The owner of fibers: the last member of the object whose state they touch. Nothing is detached.
class Scope {
 public:
  Scope() = default;
  /// Fails a CHECK if fibers are alive: cancel() and join() first.
  ~Scope();
  Scope(const Scope&) = delete;
  Scope& operator=(const Scope&) = delete;

  /// Asks every fiber to stop: their waits return kCancelled. New fibers start cancelled.
  void cancel();
  /// Waits until every fiber has ended. Not interrupted by the caller's own cancellation.
  void join(Task& task);
  bool empty() const { return oldest_ == nullptr; }
  bool cancelled() const { return cancelled_; }

 private:
  friend class Scheduler;
  void add(Task& task);
  void remove(Task& task);

  Task* oldest_ = nullptr;
  Task* youngest_ = nullptr;
  std::list<Task*> joiners_;
  bool cancelled_ = false;
};

class Scheduler {
 public:
  /// `stacks` may be shared by schedulers of one thread; each has its own if there is none.
  explicit Scheduler(std::shared_ptr<StackPool> stacks = nullptr);
  virtual ~Scheduler();
  Scheduler(const Scheduler&) = delete;
  Scheduler& operator=(const Scheduler&) = delete;

  /// A fiber owned by `scope`; it first runs after this call has returned.
  void spawn(Scope& scope, std::string name, std::function<void(Task&)> body);

  /// Runs one ready fiber until it waits or ends; false if none is ready.
  bool run_one();
  /// Neither this nor run_one() sees background fibers, once the scheduler uses priorities.
  bool has_ready() const { return ready_.size() + low_priority_.size() > 0; }
  /// Tells the loop that clients write, whose latency background work must spare for a while.
  void note_write(Instant now) { spares_until_ = now + 10_ms; }
  bool clients_write(Instant now) const { return now < spares_until_; }
  /// The earliest deadline of any waiting fiber; never() if there is none.
  Instant next_deadline() const;
  /// Makes ready every fiber whose deadline is at or before `now`.
  void fire_timers(Instant now);
  /// Waits for nothing but its turn: others run first.
  void yield(Task& task);
  /// Until `deadline`. Errors: kCancelled.
  Result<> sleep_until(Task& task, Instant deadline);
  /// The fiber's next turn begins no earlier than `until`, whenever its wait ends. Other fibers run
  /// meanwhile.
  void hold(Task& task, Instant until) { task.held_until_ = until; }

  /// The crash of a node: unwinds every fiber, the youngest first, so that children go before the
  /// owners of their scopes. A scope that is destroyed on the way first unwinds its older fibers.
  /// Nothing that runs on the way may wait or have effects on the world.
  void unwind_all();
  size_t fiber_count() const { return tasks_.size(); }
  /// Counts every fiber that was spawned so far.
  uint64_t fibers_started() const { return next_id_ - 1; }
  /// Looks at up to `count` untrimmed fibers; those that have not run since the last look give
  /// back what their stacks do not use. False once it has seen them all; the next call begins anew.
  /// From outside any fiber, and for the real world: ten thousand quiet connections weigh half as
  /// much.
  bool trim_stacks(size_t count);
  /// The fiber that runs now; null outside.
  Task* running() { return running_; }

 protected:
  /// Which of `count` ready fibers runs next, 0 being the one that waits longest. The simulator
  /// draws; the real world does not.
  virtual size_t pick(size_t count) {
    (void)count;
    return 0;
  }
  /// A fiber became ready although none was before: a sleeping loop has to look.
  virtual void on_ready() {}
  /// From now on low-priority fibers run after the others. The simulator runs them in any order.
  void use_priorities() { uses_priorities_ = true; }
  /// Whether run_one() last ran a low-priority fiber.
  bool ran_low_priority() const { return ran_low_priority_; }
  bool has_background() const { return background_.size() > 0; }
  /// Runs the background fiber that has waited longest. There must be one. Returns it if it is
  /// still background work after the turn.
  Task* run_background() {
    Task& task = background_.take(0);
    return run(task) && task.background_ ? &task : nullptr;
  }

 private:
  /// Fibers that are ready, the longest waiting first.
  class Queue {
   public:
    size_t size() const { return tasks_.size() - begin_; }
    void push(Task& task) { tasks_.push_back(&task); }
    Task& take(size_t at);
    void remove(Task& task);

   private:
    std::vector<Task*> tasks_;
    size_t begin_ = 0;
  };
  friend class Task;
  friend class WaitQueue;
  friend class Scope;
  void make_ready(Task& task, Task::Wake why);
  /// Returns false if the fiber has ended.
  bool run(Task& task);
  void finish(Task& task);
  void remove_untrimmed(Task& task);
  void unwind(Task& task);
  void add_ready(Task& task);

  /// Most waits end early, and the fiber then waits again with a later deadline. So its timer stays
  /// in the heap, and is corrected only when it comes to the top. No timer is later than its
  /// fiber's deadline, and the top one is exact, so fibers wake as if all timers were exact.
  struct Timer {
    Instant at;
    Task* task;
  };
  void set_deadline(Task& task, Instant deadline);
  void advance_timer(Task& task);
  void correct_first_timer();
  void remove_timer(Task& task);
  static bool earlier(const Timer& a, const Timer& b);
  void sift_up(size_t place);
  void sift_down(size_t place);

  std::shared_ptr<StackPool> stacks_;
  uint64_t next_id_ = 1;
  std::list<Task> tasks_;  // In order of birth.
  std::vector<Task*> untrimmed_;
  size_t to_trim_ = 0;  ///< So many of them are left for this round of trim_stacks().
  Queue ready_;
  Queue low_priority_;
  Queue background_;
  Instant spares_until_{};
  uint32_t favoured_ = 0;  ///< Fibers that ran while low-priority ones were ready.
  bool uses_priorities_ = false;
  bool ran_low_priority_ = false;
  std::vector<Timer> timers_;  // A binary heap by time, then by the id of the fiber.
  Task* running_ = nullptr;
  bool unwinding_ = false;
};

/// Lets every other fiber that is ready run first.
inline void give_way(Task& task) {
  const LowPriority low_priority(task);
  task.scheduler().yield(task);
}

}  // namespace taffrail
