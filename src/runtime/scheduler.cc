#include "runtime/scheduler.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"

namespace taffrail {

Task::Task(Birth, Scheduler& scheduler, Scope& scope, std::string&& name, uint64_t id,
           std::function<void(Task&)>&& body)
    : scheduler_(scheduler),
      name_(std::move(name)),
      id_(id),
      body_(std::move(body)),
      fiber_(*scheduler.stacks_, [this] { run(); }),
      scope_(scope),
      cancelled_(scope.cancelled()) {}

// The one place where exceptions end: a fiber's entry (docs/internals/architecture.md, "What can go
// wrong").
void Task::run() {
  try {
    body_(*this);
  } catch (const FiberUnwind&) {
  } catch (const std::exception& e) {
    check_failed(__FILE__, __LINE__, "no exception leaves a fiber", name_ + ": " + e.what());
  }
  body_ = nullptr;
}

Task::Wake Task::park(Instant deadline, bool interruptible) {
  CHECK(scheduler_.running_ == this, "a fiber waits for itself only");
  if (unwinding_) throw FiberUnwind{};
  if (interruptible && cancelled_) return Wake::kCancel;
  parked_ = true;
  interruptible_ = interruptible;
  wake_ = Wake::kNone;
  if (deadline != Instant::never()) scheduler_.set_deadline(*this, deadline);
  give_way();
  // The loop took the deadline and the parked state away when it made this fiber ready.
  return wake_;
}

void Task::give_way() {
  if (turn_watch_ != nullptr) turn_watch_->on_turn_end();
  fiber_.suspend();
  if (unwinding_) throw FiberUnwind{};
  if (turn_watch_ != nullptr) turn_watch_->on_turn_begin();
}

// A fiber may take over an object whose fibers are older than it, such as a connection to close.
Scope::~Scope() {
  while (!empty() && youngest_->scheduler_.unwinding_ && !youngest_->unwinding_)
    youngest_->scheduler_.unwind(*youngest_);
  CHECK(empty(), "a scope outlives its fibers: cancel() and join() first");
}

void Scope::add(Task& task) {
  task.older_in_scope_ = youngest_;
  (youngest_ == nullptr ? oldest_ : youngest_->younger_in_scope_) = &task;
  youngest_ = &task;
}

void Scope::remove(Task& task) {
  Task* const older = task.older_in_scope_;
  Task* const younger = task.younger_in_scope_;
  (older == nullptr ? oldest_ : older->younger_in_scope_) = younger;
  (younger == nullptr ? youngest_ : younger->older_in_scope_) = older;
}

void Scope::cancel() {
  cancelled_ = true;
  for (Task* task = oldest_; task != nullptr; task = task->younger_in_scope_) {
    task->cancelled_ = true;
    if (task->parked_ && task->interruptible_)
      task->scheduler_.make_ready(*task, Task::Wake::kCancel);
  }
}

void Scope::join(Task& task) {
  while (!empty()) {
    joiners_.push_back(&task);
    // An unwinding fiber leaves its place here by itself: the list goes with the scope.
    task.park(Instant::never(), /*interruptible=*/false);
    joiners_.remove(&task);
  }
}

Scheduler::Scheduler(std::shared_ptr<StackPool> stacks)
    : stacks_(stacks ? std::move(stacks)
                     : std::make_shared<StackPool>(StackPool::default_stack_size())) {}

Scheduler::~Scheduler() { CHECK(tasks_.empty(), "a scheduler outlives its fibers"); }

void Scheduler::spawn(Scope& scope, std::string name, std::function<void(Task&)> body) {
  if (unwinding_) return;  // A dying node starts nothing.
  Task& task = tasks_.emplace_back(Task::Birth(), *this, scope, std::move(name), next_id_++,
                                   std::move(body));
  task.in_all_ = std::prev(tasks_.end());
  scope.add(task);
  add_ready(task);
}

void Scheduler::add_ready(Task& task) {
  if (task.background_ && uses_priorities_) return background_.push(task);
  const bool was_idle = !has_ready();
  (task.low_priority_ && uses_priorities_ ? low_priority_ : ready_).push(task);
  if (was_idle) on_ready();
}

void Scheduler::make_ready(Task& task, Task::Wake why) {
  if (!task.parked_) return;
  task.parked_ = false;
  task.wake_ = why;
  set_deadline(task, Instant::never());
  add_ready(task);
}

Task& Scheduler::Queue::take(size_t at) {
  const auto chosen = tasks_.begin() + static_cast<std::ptrdiff_t>(begin_ + at);
  Task& task = **chosen;
  if (at == 0)
    ++begin_;
  else
    tasks_.erase(chosen);
  // Erase the consumed prefix once it is half of the vector, so each entry moves at most once.
  if (begin_ == tasks_.size()) {
    tasks_.clear();
    begin_ = 0;
  } else if (begin_ >= 64 && begin_ * 2 >= tasks_.size()) {
    tasks_.erase(tasks_.begin(), tasks_.begin() + static_cast<std::ptrdiff_t>(begin_));
    begin_ = 0;
  }
  return task;
}

void Scheduler::Queue::remove(Task& task) {
  tasks_.erase(
      std::remove(tasks_.begin() + static_cast<std::ptrdiff_t>(begin_), tasks_.end(), &task),
      tasks_.end());
}

bool Scheduler::run_one() {
  CHECK(running_ == nullptr, "fibers do not run fibers");
  // Low-priority fibers must not starve.
  constexpr uint32_t kFavouredMax = 8;
  ran_low_priority_ =
      low_priority_.size() > 0 && (ready_.size() == 0 || ++favoured_ > kFavouredMax);
  if (ran_low_priority_) favoured_ = 0;
  Queue& queue = ran_low_priority_ ? low_priority_ : ready_;
  const size_t count = queue.size();
  if (count == 0) return false;
  run(queue.take(count == 1 ? 0 : pick(count)));
  return true;
}

bool Scheduler::run(Task& task) {
  if (task.held_until_ != Instant{}) [[unlikely]] {
    // It stays ready, so nothing but the timer brings it back.
    set_deadline(task, std::exchange(task.held_until_, Instant{}));
    return true;
  }
  task.has_run_ = true;
  running_ = &task;
  task.fiber_.resume();
  running_ = nullptr;
  if (task.fiber_.finished()) {
    finish(task);
    return false;
  }
  if (task.in_untrimmed_ == 0) {
    untrimmed_.push_back(&task);
    task.in_untrimmed_ = untrimmed_.size();
  }
  return true;
}

void Scheduler::remove_untrimmed(Task& task) {
  const size_t place = std::exchange(task.in_untrimmed_, 0);
  if (place == 0) return;
  Task* const last = untrimmed_.back();
  untrimmed_.pop_back();
  to_trim_ = std::min(to_trim_, untrimmed_.size());
  if (last == &task) return;
  untrimmed_[place - 1] = last;
  last->in_untrimmed_ = place;
}

void Scheduler::finish(Task& task) {
  if (task.in_timers_ != 0) {
    remove_timer(task);
    correct_first_timer();
  }
  Scope& scope = task.scope_;
  scope.remove(task);
  if (scope.empty() && !unwinding_)
    for (Task* joiner : scope.joiners_)
      joiner->scheduler_.make_ready(*joiner, Task::Wake::kNotified);
  remove_untrimmed(task);
  tasks_.erase(task.in_all_);
}

Instant Scheduler::next_deadline() const {
  return timers_.empty() ? Instant::never() : timers_.front().at;
}

void Scheduler::fire_timers(Instant now) {
  while (!timers_.empty() && timers_.front().at <= now) {
    Task& task = *timers_.front().task;
    if (task.parked_) {
      make_ready(task, Task::Wake::kTimer);
    } else {  // It was held.
      set_deadline(task, Instant::never());
      add_ready(task);
    }
  }
}

void Scheduler::set_deadline(Task& task, Instant deadline) {
  task.deadline_ = deadline;
  if (deadline < (task.in_timers_ == 0 ? Instant::never() : timers_[task.in_timers_ - 1].at))
    advance_timer(task);
  else if (task.in_timers_ == 1)
    correct_first_timer();
}

void Scheduler::advance_timer(Task& task) {
  if (task.in_timers_ == 0) {
    timers_.emplace_back();
    task.in_timers_ = timers_.size();
  }
  timers_[task.in_timers_ - 1] = {task.deadline_, &task};
  sift_up(task.in_timers_);
}

void Scheduler::correct_first_timer() {
  while (!timers_.empty() && timers_.front().at != timers_.front().task->deadline_) {
    Timer& first = timers_.front();
    first.at = first.task->deadline_;
    if (first.at == Instant::never())
      remove_timer(*first.task);
    else
      sift_down(1);
  }
}

void Scheduler::remove_timer(Task& task) {
  const size_t place = std::exchange(task.in_timers_, 0);
  const Timer last = timers_.back();
  timers_.pop_back();
  if (last.task == &task) return;
  timers_[place - 1] = last;
  sift_up(place);
  sift_down(last.task->in_timers_);
}

bool Scheduler::earlier(const Timer& a, const Timer& b) {
  return a.at != b.at ? a.at < b.at : a.task->id_ < b.task->id_;
}

// Places count from 1: the parent of n is n / 2.
void Scheduler::sift_up(size_t place) {
  const Timer timer = timers_[place - 1];
  for (; place > 1 && earlier(timer, timers_[place / 2 - 1]); place /= 2) {
    timers_[place - 1] = timers_[place / 2 - 1];
    timers_[place - 1].task->in_timers_ = place;
  }
  timers_[place - 1] = timer;
  timer.task->in_timers_ = place;
}

void Scheduler::sift_down(size_t place) {
  const Timer timer = timers_[place - 1];
  for (size_t child = place * 2; child <= timers_.size(); child = place * 2) {
    if (child < timers_.size() && earlier(timers_[child], timers_[child - 1])) ++child;
    if (!earlier(timers_[child - 1], timer)) break;
    timers_[place - 1] = timers_[child - 1];
    timers_[place - 1].task->in_timers_ = place;
    place = child;
  }
  timers_[place - 1] = timer;
  timer.task->in_timers_ = place;
}

void Scheduler::yield(Task& task) {
  CHECK(running_ == &task);
  add_ready(task);
  task.give_way();
}

Result<> Scheduler::sleep_until(Task& task, Instant deadline) {
  if (task.park(deadline, /*interruptible=*/true) == Task::Wake::kCancel)
    return fail(Errc::kCancelled);
  return {};
}

bool Scheduler::trim_stacks(size_t count) {
  CHECK(running_ == nullptr, "a fiber's stack is in use while it runs");
  if (to_trim_ == 0) to_trim_ = untrimmed_.size();
  for (; count > 0 && to_trim_ > 0; --count) {
    Task& task = *untrimmed_[--to_trim_];
    if (std::exchange(task.has_run_, false)) continue;
    task.fiber_.trim_stack();
    remove_untrimmed(task);
  }
  return to_trim_ > 0;
}

void Scheduler::unwind_all() {
  CHECK(running_ == nullptr, "a node is unwound from outside its fibers");
  unwinding_ = true;
  while (!tasks_.empty()) unwind(tasks_.back());
  unwinding_ = false;
}

void Scheduler::unwind(Task& task) {
  task.unwinding_ = true;
  if (task.parked_) make_ready(task, Task::Wake::kCancel);
  if (task.fiber_.started()) {
    Task* const outer = std::exchange(running_, &task);
    task.fiber_.resume();
    running_ = outer;
    CHECK(task.fiber_.finished(), "an unwinding fiber does not wait");
  }
  ready_.remove(task);
  low_priority_.remove(task);
  background_.remove(task);
  finish(task);
}

}  // namespace taffrail
