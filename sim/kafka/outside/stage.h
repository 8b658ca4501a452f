// The world of a run with real clients, and what all parts of the run share.
#pragma once

#include "sim/explore/model.h"
#include "sim/kafka/outside/live_run.h"
#include "sim/kafka/outside/oracles.h"
#include "sim/kafka/registry/gateways.h"

namespace taffrail {
struct TopicRecord;
}

namespace taffrail::sim::outside {

inline constexpr Duration kForever{INT64_MAX};
/// The world has this much time to start. Its wall clocks show the real time afterwards.
inline constexpr Duration kBootTime = 2_s;

/// Why a run is over. With kOk its promises are still to be judged.
struct Ending {
  Status status = Status::kOk;
  std::string summary = {};
  std::string advice = {};
  uint64_t process = 0;  ///< The process whose output is shown; 0: the application.
};

class Stage {
 public:
  /// The oracles and the journal keep all traffic in memory, so each of these has a limit.
  enum class Cost : uint8_t { kSent, kRequests, kRecords, kDecompressed, kResponses, kJournal };

  Stage(RunSpec given, const RunOptions& options);

  Instant now() const { return world.now(); }
  /// The runtime of the machine "app", on which all fibers of the run's parts live.
  Runtime& runtime() { return world.runtime(machine); }
  void spawn(std::string name, std::function<void(Task&)> body);
  void sleep(Task& task, Duration time);
  /// Polls `done`, and returns false if `limit` passes first.
  bool await(Task& task, Duration limit, const std::function<bool()>& done);

  Endpoint endpoint_of(Entrance entrance, uint32_t broker) const;
  /// The result is valid until the next wait. Null if no serving broker knows the topic.
  const TopicRecord* find_topic(const std::string& name, const TopicId& id = {}) const;
  bool do_all_brokers_serve() const;

  /// Whether note() has any effect, which it has only in replays.
  bool is_observed() { return recording_ != nullptr || world.trace().is_logging(); }
  void note(const Step& step);
  /// Adds an incident to the story.
  void tell(char mark, std::string who, std::string text);
  void say(std::string line) { orders.push_back({Order::Kind::kSay, 0, std::move(line)}); }

  /// Beyond a limit a test ends without a verdict, and `serve` goes on without its oracles.
  void spend(Cost cost, uint64_t amount);
  uint64_t spent(Cost cost) const { return spent_[static_cast<size_t>(cost)]; }
  /// The first ending stays.
  void end(Ending why);
  bool is_over() const { return ending || world.failure(); }

  const RunSpec spec;
  World world;
  SimCluster cluster;
  const NodeId machine;
  schemas::Gateways gateways;
  Oracles oracles;
  Story story;
  std::vector<Order> orders;
  std::vector<std::string> remarks;
  std::map<std::string, std::vector<std::string>> sink_rows;  ///< By sink, once it is read.
  std::map<std::string, int32_t> schema_ids;                  ///< By topic of an input.
  std::optional<Ending> ending;

 private:
  void limit_disks();

  Recording* const recording_;
  std::array<uint64_t, 6> spent_{};
  bool has_exceeded_ = false;
};

}  // namespace taffrail::sim::outside
