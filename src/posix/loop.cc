#include "posix/loop.h"

#include <fmt/core.h>
#include <malloc.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <utility>

#include "base/check.h"
#include "posix/errors.h"
#include "posix/small_blocks.h"

namespace taffrail::posix {

namespace {

constexpr size_t kEventsPerRound = 256;
// Fibers to run between polls of the kernel: enough to amortise the call, few enough that a crowd
// of ready fibers does not keep a finished sync waiting.
constexpr int kResumesPerRound = 128;

// Short turns of background work share one sleep.
constexpr Duration kBackgroundSleepMin = 300_us;

thread_local Loop* running_loop = nullptr;

}  // namespace

Instant monotonic_now() {
  timespec t{};
  clock_gettime(CLOCK_MONOTONIC, &t);
  return {static_cast<int64_t>(t.tv_sec) * 1'000'000'000 + t.tv_nsec};
}

Loop::Loop(Duration poll_before_sleep, std::shared_ptr<StackPool> stacks)
    : Scheduler(std::move(stacks)),
      poll_before_sleep_(poll_before_sleep),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      now_(monotonic_now()),
      last_useful_(now_) {
  use_priorities();
  CHECK(epoll_.valid() && wake_.valid(), "a loop needs two descriptors: " + errno_text(errno));
  // Edge-triggered: each write is an event of its own, so the counter is never read.
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.ptr = nullptr}};
  CHECK(epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, wake_.get(), &event) == 0, errno_text(errno));
}

Loop::~Loop() = default;

bool Loop::watch(int fd, uint32_t events, Watch& watch) {
  epoll_event event{.events = events, .data = {.ptr = &watch}};
  return epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event) == 0;
}

bool Loop::watch_again(int fd, uint32_t events, Watch& watch) {
  epoll_event event{.events = events, .data = {.ptr = &watch}};
  return epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, fd, &event) == 0;
}

void Loop::unwatch(int fd) { epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, fd, nullptr); }

void Loop::post(std::move_only_function<void()> message) {
  if (running_loop == nullptr || running_loop == this) return receive({&message, 1});
  auto& outbox = running_loop->outbox_;
  auto box = std::ranges::find_if(outbox, [this](const auto& one) { return one.first == this; });
  if (box == outbox.end()) box = outbox.emplace(box, this, std::vector<Message>());
  box->second.push_back(std::move(message));
}

void Loop::send_outbox() {
  for (auto& [to, messages] : outbox_) {
    if (!messages.empty()) to->receive(messages);
    messages.clear();
  }
}

void Loop::receive(std::span<Message> messages) {
  bool was_asleep = false;
  {
    const std::lock_guard lock(mutex_);
    for (Message& message : messages) messages_.push_back(std::move(message));
    waiting_.store(true, std::memory_order_relaxed);
    was_asleep = std::exchange(asleep_, false);
  }
  if (was_asleep) wake();
}

void Loop::complete(Completion& completion) {
  bool was_asleep = false;
  {
    const std::lock_guard lock(mutex_);
    completion.next = nullptr;
    *completed_end_ = &completion;
    completed_end_ = &completion.next;
    waiting_.store(true, std::memory_order_relaxed);
    was_asleep = std::exchange(asleep_, false);
  }
  if (was_asleep) wake();
}

void Loop::wake() {
  wakes_.fetch_add(1, std::memory_order_relaxed);
  const uint64_t one = 1;
  // EAGAIN would mean 2^64 - 1 wakes; anything else that this descriptor is not ours.
  CHECK(::write(wake_.get(), &one, sizeof one) == sizeof one, errno_text(errno));
}

void Loop::run_until(const std::function<bool()>& done) {
  LargeBlocks::take_over(&large_blocks_);
  running_loop = this;
  while (!done()) round();
  send_outbox();
  running_loop = nullptr;
  LargeBlocks::take_over(nullptr);
  counters_.wakes = wakes_.load(std::memory_order_relaxed);
}

void Loop::round() {
  ++counters_.rounds;
  send_outbox();
  const bool busy = has_ready() || (has_background() && now_ >= background_at_) ||
                    waiting_.load(std::memory_order_relaxed);
  const bool polling = poll_before_sleep_.ns > 0 && now_ - last_useful_ < poll_before_sleep_;
  const bool idle = !busy && !polling;
  if (idle) give_back_memory();
  large_blocks_.give_back_some();
  wait_for_events(idle && !trimming_ && large_blocks_.empty() && fall_asleep());
  const bool got_messages = drain_inbox();
  fire_timers(now_);
  if (got_messages || has_ready()) last_useful_ = now_;
  // Low-priority fibers have long turns, so poll the kernel after each.
  int others = 0;
  while (others < kResumesPerRound && run_one() && !ran_low_priority()) ++others;
  if (has_background()) take_background_turn();
  if ((!has_ready() && !has_background()) || handed_over_ == 0)
    low_priority_work_ = {};
  else if (others == 0)
    share_core();
}

// Beside writes, each turn earns a pause three times as long. The loop then sleeps, which also
// leaves the core to the disk's threads. Later turns make up for a sleep that ends late. A fiber
// whose turn was long pauses alone, or it would starve those that need many short turns. Ready
// fibers go first, but not without end.
void Loop::take_background_turn() {
  constexpr Duration kSharedTurnMax = 200_us;
  constexpr Duration kPauseMax = 10_ms;
  constexpr Duration kCreditMax = 2_ms;
  constexpr Duration kOverdue = 300_us;
  const Instant began = monotonic_now();
  if (began < background_at_ || (has_ready() && began < background_ran_at_ + kOverdue)) return;
  send_outbox();
  Task* const task = run_background();
  const Instant ended = background_ran_at_ = monotonic_now();
  const Duration turn = ended - began;
  if (!clients_write(ended))
    background_at_ = now_;
  else if (turn <= kSharedTurnMax || task == nullptr)
    background_at_ =
        std::max(background_at_, began - kCreditMax) + std::min(turn, kSharedTurnMax) * 4;
  else
    hold(*task, ended + std::min(turn * 3, kPauseMax));
}

// A disk's thread on this core must not wait for our time slice while we do only low-priority work.
// But a yield may also give the core to another process for milliseconds. So the loop yields only
// if that work goes on, and not after the short turns in which the write-ahead log gathers a group.
void Loop::share_core() {
  constexpr Duration kWorkMax = 50_us;
  low_priority_work_ = low_priority_work_ + (monotonic_now() - now_);
  if (low_priority_work_ < kWorkMax) return;
  low_priority_work_ = {};
  sched_yield();
}

// A thread that leaves something after this finds asleep_ set, and wakes the loop.
bool Loop::fall_asleep() {
  const std::lock_guard lock(mutex_);
  if (!messages_.empty() || completed_ != nullptr) return false;
  asleep_ = true;
  return true;
}

// When idle, periodically returns free heap pages to the system, and trims a few stacks per round
// that were unused since the last time.
void Loop::give_back_memory() {
  constexpr Duration kEvery = 1_s;
  constexpr int64_t kIdleShare = 2'000;
  constexpr size_t kFree = 16u << 20;
  // Smaller amounts would otherwise stay for ever, and add up with each new peak.
  constexpr uint64_t kThoroughEvery = 60;
  constexpr size_t kStacksPerRound = 8;
  if (now_ >= trim_at_) {
    trimming_ = true;
    // The allocator walks all free chunks, even those already returned. That takes milliseconds on
    // a fragmented heap.
    const Instant began = monotonic_now();
    const bool is_thorough = ++trims_ % kThoroughEvery == 0;
    if (is_thorough) free_cached_blocks();
    const size_t free = mallinfo2().fordblks;
    free_after_trim_ = std::min(free_after_trim_, free);
    if (is_thorough || free > free_after_trim_ + kFree) {
      malloc_trim(is_thorough ? 0 : kFree / 4);
      free_after_trim_ = free;
    }
    trim_at_ = now_ + std::max(kEvery, (monotonic_now() - began) * kIdleShare);
  }
  if (trimming_) trimming_ = trim_stacks(kStacksPerRound);
}

void Loop::wait_for_events(bool sleep) {
  timespec timeout{};
  const timespec* limit = &timeout;
  if (sleep) {
    ++counters_.sleeps;
    const Instant deadline =
        std::min(next_deadline(),
                 has_background() ? background_at_ + kBackgroundSleepMin : Instant::never());
    if (deadline == Instant::never()) {
      limit = nullptr;
    } else {
      // A round may have been long: the clock of its beginning would let the loop oversleep.
      const Duration left = deadline - monotonic_now();
      if (left.ns > 0)
        timeout = {.tv_sec = left.ns / 1'000'000'000, .tv_nsec = left.ns % 1'000'000'000};
    }
  }
  std::array<epoll_event, kEventsPerRound> events;
  const int count = ask_kernel(events, limit);
  CHECK(count >= 0 || errno == EINTR, fmt::format("epoll: {}", errno_text(errno)));
  if (sleep) {
    const std::lock_guard lock(mutex_);
    asleep_ = false;
  }
  now_ = monotonic_now();
  for (int i = 0; i < count; ++i)
    if (events[static_cast<size_t>(i)].data.ptr != nullptr)
      static_cast<Watch*>(events[static_cast<size_t>(i)].data.ptr)
          ->on_events(events[static_cast<size_t>(i)].events);
}

// Kernels before 5.11 lack epoll_pwait2, and filters of system calls that are older than it refuse
// it: then sleeps end up to a millisecond late.
int Loop::ask_kernel(std::span<epoll_event> into, const timespec* limit) {
  const int size = static_cast<int>(into.size());
  if (has_pwait2_) {
    // The C library has a function for this call only from version 2.35 on.
    const auto count = static_cast<int>(
        syscall(SYS_epoll_pwait2, epoll_.get(), into.data(), size, limit, nullptr, size_t{0}));
    if (count >= 0 || (errno != ENOSYS && errno != EPERM)) return count;
    has_pwait2_ = false;
  }
  int64_t ms = -1;
  if (limit != nullptr)
    ms = std::min<int64_t>(limit->tv_sec * 1000 + (limit->tv_nsec + 999'999) / 1'000'000, INT_MAX);
  return epoll_wait(epoll_.get(), into.data(), size, static_cast<int>(ms));
}

bool Loop::drain_inbox() {
  if (!waiting_.load(std::memory_order_relaxed)) return false;
  Completion* completed = nullptr;
  {
    const std::lock_guard lock(mutex_);
    waiting_.store(false, std::memory_order_relaxed);
    std::swap(messages_, running_messages_);
    completed = std::exchange(completed_, nullptr);
    completed_end_ = &completed_;
  }
  while (completed != nullptr) {
    // The fiber that wakes may return and take the completion with it, but not before this loop
    // ends.
    Completion* next = completed->next;
    completed->done.set();
    --handed_over_;
    completed = next;
  }
  for (auto& message : running_messages_) {
    ++counters_.messages;
    message();
  }
  running_messages_.clear();
  return true;
}

}  // namespace taffrail::posix
