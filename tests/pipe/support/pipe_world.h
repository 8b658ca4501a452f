// A simulated cluster with the topics "in", "out" and "errors", and machines that run pipes.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/admin/admin.h"
#include "pipe/options.h"
#include "pipe/transform.h"
#include "sim/world/world.h"

namespace taffrail::sim {
class SimCluster;
}

namespace taffrail::test {

/// Drops the values that begin with "drop", and fails those that begin with "fail". The other
/// records pass unchanged.
Result<pipe::Outcome> by_prefix(Task&, int32_t partition, client::ConsumedRecord& record);

/// One process of a pipe.
struct PipeRun {
  Event stop;
  std::optional<Result<>> outcome;  ///< Set when it has ended by itself, and has left its group.
  int64_t read = 0;                 ///< Set with `outcome`.
  std::string reports;
};

class PipeWorld {
 public:
  static constexpr uint32_t kPipeMachines = 4;
  /// Offsets and transactional ids expire after this time.
  static constexpr Duration kExpiry = 300_s;

  explicit PipeWorld(uint32_t brokers = 1, uint64_t seed = 1);
  ~PipeWorld();

  /// From "in" to "out" in the group "g", with short timeouts.
  static pipe::Options options();
  /// Kills what runs on the machine first.
  std::shared_ptr<PipeRun> start(uint32_t machine, pipe::Options options,
                                 pipe::Transform transform = by_prefix);
  /// Runs the world until the pipe has ended.
  Result<> await(const std::shared_ptr<PipeRun>& run, Duration limit = 120_s);
  /// Runs a pipe with `until_end` on the last machine.
  Result<> drain(pipe::Options options, pipe::Transform transform = by_prefix);
  /// As SIGTERM does. It does not run the world.
  void stop(uint32_t machine, const std::shared_ptr<PipeRun>& run);

  // These run the world, so they are called outside fibers.

  void with_kafka(const std::function<void(Task&, client::Cluster&)>& body);
  void create(const std::string& topic, int32_t partitions,
              std::map<std::string, std::string> configs = {});
  void remove(const std::string& topic);
  void grow(const std::string& topic, int32_t partitions);
  void write(int32_t partition, const std::vector<client::Record>& records);
  void write_values(int32_t partition, const std::vector<std::string>& values);
  /// The committed records of each partition, once no transaction is open in it.
  std::vector<std::vector<client::ConsumedRecord>> read(const std::string& topic);
  /// The same, partition after partition.
  std::vector<std::string> values(const std::string& topic);
  /// -1 if the group has none.
  int64_t committed(int32_t partition);

  uint64_t noted(std::string_view name) const;
  client::ClusterOptions bootstrap() const;
  sim::NodeId machine(uint32_t i) const { return machines_[i]; }
  sim::NodeId broker(uint32_t i) const;
  sim::NodeId client_machine() const;

  sim::World world;

 private:
  std::unique_ptr<sim::SimCluster> cluster_;
  std::vector<sim::NodeId> machines_;
};

}  // namespace taffrail::test
