// Clients that a run has beside its writers and readers. The run calls them phase by phase.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/violation.h"
#include "sim/kafka/kafka_faults.h"

namespace taffrail::sim {

class Activity {
 public:
  virtual ~Activity() = default;

  /// Starts its clients, before the first fault.
  virtual void start() {}
  /// Sends the administrator's request that `fault` stands for. False if it is not this one's.
  virtual bool request(const Fault&) { return false; }
  /// What its oracles find in the brokers at this moment. Called many times in a run.
  virtual std::optional<Violation> look() { return std::nullopt; }
  /// The metadata goes on without its entries after `last`.
  virtual void see_metadata_cut(LogIndex /*last*/) {}
  /// Completes its work, and may run the world for that. Called only in a cluster that has healed
  /// and settled.
  virtual std::optional<Violation> finish() { return std::nullopt; }
  /// Asks its clients to close their connections and end.
  virtual void stop() {}
  virtual bool stopped() const { return true; }
  /// What its oracles find. finish() may not have been called.
  virtual std::vector<Violation> judge() { return {}; }
  /// Adds what it reached, by name: a campaign demands each in some of its runs.
  virtual void count(std::map<std::string, uint64_t>& /*reached*/) const {}
};

}  // namespace taffrail::sim
