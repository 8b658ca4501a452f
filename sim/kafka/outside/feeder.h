// Gives the application its input: the lines of --input, and the command of --feed.
#pragma once

#include "sim/kafka/outside/faults.h"

namespace taffrail::sim::outside {

/// The lines go in ten portions, at the application's pace, so that it makes about as many requests
/// on a busy machine as on an idle one. A line has the same partition and offset in every run.
class Feeder {
 public:
  Feeder(Stage& stage, Processes& processes, Traffic& traffic, Faults& faults)
      : stage_(stage), processes_(processes), traffic_(traffic), faults_(faults) {}

  /// Starts its fibers. A failure ends the run.
  void start();
  bool is_done() const { return feeding_ == 0; }
  bool is_command_running() const { return command_ != nullptr && !command_->status; }
  uint64_t fed_records() const { return fed_records_; }

 private:
  Conduct& conduct() { return traffic_.conduct[processes_.application().id]; }
  size_t partitions_of(const std::string& topic) const;
  void await_all_partitions(Task& task, const std::string& topic);
  Result<> feed_topic(Task& task, const InputTopic& input);
  struct Portion {
    size_t end = 0;
    int32_t partition = 0;
  };
  /// The lines of one topic that are still to come.
  struct Rest {
    const InputTopic& input;
    size_t partitions = 0;
    size_t next = 0;
    size_t size() const { return input.lines.size() - next; }
    Portion portion_at(size_t line) const;
  };
  Result<OffsetMap> write_next(Task& task, Rest& rest, size_t count);
  Result<> feed_portion(Task& task, Rest& rest, size_t count);
  Result<std::optional<Instant>> provoke_commit(Task& task, Rest& rest);
  Result<> lay_ambushes(Task& task, Rest& rest);
  void run_command(Task& task);

  Stage& stage_;
  Processes& processes_;
  Traffic& traffic_;
  Faults& faults_;
  const Child* command_ = nullptr;
  size_t feeding_ = 0;
  uint64_t fed_records_ = 0;
};

}  // namespace taffrail::sim::outside
