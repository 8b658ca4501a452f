// A second simulated world stands in for the real one. It has the pump, and a machine for each
// process, so a whole run with Taffrail's own client depends only on a seed.
#pragma once

#include "client/metadata.h"
#include "sim/kafka/outside/live_run.h"
#include "sim/world/world.h"

namespace taffrail::sim::outside {

struct Process {
  Task& task;
  client::Cluster& cluster;
  const bool& is_terminated;

  Instant after(Duration time) const { return cluster.runtime().now() + time; }
  void pause(Duration time) const { (void)cluster.runtime().sleep_for(task, time); }
};
/// An error is printed, and gives the exit status 1.
using Main = std::function<Result<>(const Process&)>;

class FakeHost {
 public:
  static constexpr const char* kBuild = "test build";

  FakeHost(RunSpec spec, Main application, uint64_t seed = 1);
  ~FakeHost();

  LiveRun& run() { return *run_; }
  /// Stops early if the run is over.
  void pump_for(Duration time);
  /// The pump's clock jumps, as after a stall of the whole machine.
  void stall(Duration time) { stalled_ = stalled_ + time; }
  Outcome pump_to_end();

  std::map<Program, Main> programs;
  std::function<std::vector<std::string>()> sink_rows;  ///< What the command of a sink prints.
  bool kills_processes = true;  ///< False: SIGKILL ends only a wrapper, as with `docker run`.
  std::string journal;
  std::vector<std::string> said;

 private:
  struct Started {
    NodeId machine;
    bool is_terminated = false;
    bool has_exited = false;
  };
  struct Socket {
    std::unique_ptr<Connection> connection;
    std::string queued;
    bool closes = false;
    WaitQueue changed;
  };

  void listen(Task& task, Runtime& runtime, Entrance entrance, uint32_t broker);
  void serve(uint64_t id, Socket& stream);
  void start(uint64_t id, Program program);
  void end(uint64_t id, int32_t status);
  void carry_out(const Order& order);

  World world_;
  NodeId pump_;
  std::unique_ptr<LiveRun> run_;
  CounterRandom pace_;
  Duration stalled_;
  std::map<uint64_t, Started> started_;
  std::map<uint64_t, Socket> sockets_;
};

}  // namespace taffrail::sim::outside
