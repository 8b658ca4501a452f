#include "posix/posix_runtime.h"

#include <fmt/core.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>

#include "base/check.h"
#include "posix/entropy.h"

namespace taffrail::posix {

namespace {

constexpr int kStoppedExitCode = 70;

uint64_t random_key() {
  uint64_t key = 0;
  kernel_entropy().fill({reinterpret_cast<uint8_t*>(&key), sizeof key});
  return key;
}

}  // namespace

PosixRuntime::PosixRuntime(Loop& loop, NodeShared& node, const Options& options)
    : Runtime(loop),
      loop_(loop),
      node_(node),
      options_(options),
      log_(node.log,
           options.shard_count > 1 ? fmt::format("{}", options.shard.value) : std::string()),
      random_(random_key()),
      queue_(loop, options.disk_threads),
      disk_(queue_, loop.counters(), log_, options.data_dir),
      net_(loop, node.listeners) {}

WallTime PosixRuntime::wall_now() const {
  timespec t{};
  clock_gettime(CLOCK_REALTIME, &t);
  return {static_cast<int64_t>(t.tv_sec) * 1000 + t.tv_nsec / 1'000'000};
}

Entropy& PosixRuntime::entropy() { return kernel_entropy(); }

void PosixRuntime::compute(Task& task, const std::function<void()>& work) {
  compute_on(task, computations_, work);
}

// The first idle thread is chosen, since each thread keeps some of the memory that it has freed.
void PosixRuntime::compute_apart(Task& task, const std::function<void()>& work) {
  const auto idle = std::ranges::find(apart_, false, &Apart::is_busy);
  Apart& chosen = idle != apart_.end() ? *idle : apart_.emplace_back();
  chosen.is_busy = true;
  compute_on(task, chosen.queue, work);
  chosen.is_busy = false;
}

void PosixRuntime::compute_on(Task& task, std::unique_ptr<ThreadDiskQueue>& queue,
                              const std::function<void()>& work) {
  if (queue == nullptr)
    queue = std::make_unique<ThreadDiskQueue>(loop_, 1, ThreadDiskQueue::Use::kComputing);
  queue->call(task, [&] {
    work();
    return 0;
  });
}

void PosixRuntime::post(ShardId to, std::move_only_function<void()> message) {
  CHECK(to.value < node_.loops.size(), "a message to a shard that exists");
  node_.loops[to.value]->post(std::move(message));
}

void PosixRuntime::stop_node(std::string_view why) {
  log_.write(LogLevel::kError, "node", fmt::format("stopping at once: {}", why));
  _exit(kStoppedExitCode);
}

}  // namespace taffrail::posix
