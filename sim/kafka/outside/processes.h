// The real processes of a run, as the world knows them from its orders and the pump's reports.
#pragma once

#include <deque>

#include "sim/kafka/outside/stage.h"

namespace taffrail::sim::outside {

/// So much of the end of each process's output is kept, except that of a sink is whole.
inline constexpr size_t kOutputTailBytes = 4_KiB;

struct Child {
  uint64_t id = 0;
  std::optional<int32_t> status = {};  ///< Empty while it runs.
  Instant terminated = Instant::never();
  bool is_killed = false;
  std::string output = {};
  bool is_sink = false;

  bool could_not_start() const { return status == 126 || status == 127; }
  bool is_signalled() const { return is_killed || terminated != Instant::never(); }
};

/// References to children stay valid.
class Processes {
 public:
  explicit Processes(Stage& stage) : stage_(stage) {}

  const Child& start(Program program, std::string command = {});
  void signal(const Child& child, Order::Kind signal);
  /// Sends SIGTERM, and SIGKILL after `grace`. Returns when the process has ended.
  void stop(Task& task, const Child& child, Duration grace);

  // The pump's reports. Unknown ids are ignored.
  void printed(uint64_t id, std::string_view bytes);
  void exited(uint64_t id, int32_t status);

  /// Before the first start, this is a placeholder with the id 0.
  const Child& application() const { return children_[application_]; }
  const Child& child(uint64_t id) const { return children_[id]; }
  std::vector<std::string> last_lines(uint64_t id) const;

 private:
  Stage& stage_;
  std::deque<Child> children_{Child{}};
  uint64_t application_ = 0;
};

}  // namespace taffrail::sim::outside
