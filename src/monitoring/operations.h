// A node's operator endpoints: liveness, readiness and metrics.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>

#include "api/context.h"
#include "monitoring/catch_up.h"
#include "monitoring/exposition.h"
#include "net/http/server.h"

namespace taffrail::http {

/// What the program knows and a node does not.
struct Program {
  std::string version;
  std::string commit;
  std::function<ByteCount()> memory_bytes = [] { return ByteCount{0}; };  ///< Resident.
  std::function<Duration()> processor_time = [] { return Duration{}; };
  struct Syncs {
    uint64_t count = 0;
    Duration took{};
  };
  /// Syncs of the disk of a shard, asked on that shard.
  std::function<Syncs(Runtime&)> syncs = [](Runtime&) { return Syncs{}; };
};

/// Every metric that there is, in the order in which they are printed.
std::span<const Metric> metrics();

class Operations {
 public:
  enum class State : uint8_t { kStarting, kServing, kStopping };

  explicit Operations(Program program) : program_(std::move(program)) {}

  /// Applies the node's security settings, before `site` starts. With http.tls, only the health
  /// checks are also answered in plain text. If access rules are enforced and http.bind is not a
  /// loopback address, /metrics needs a login and Describe on the cluster. `broker` is shard 0, and
  /// outlives `site`'s connections.
  void protect(HttpServer& site, BrokerContext& broker);
  /// `broker` is shard 0, given from kServing on. It must live until kStopping is set and the HTTP
  /// server has stopped.
  void set(State state, BrokerContext* broker = nullptr) {
    state_ = state;
    broker_ = broker;
  }
  /// "/health/live", "/health/ready", "/health/caught-up", "/metrics".
  Response answer(Task& task, const Request& request);

 private:
  std::optional<Response> refusal(Task& task, const Request& request);
  Response readiness() const;
  Response caught_up(Task& task);
  Response print_metrics(Task& task) const;

  Program program_;
  bool needs_login_ = false;
  size_t logins_under_way_ = 0;
  State state_ = State::kStarting;
  BrokerContext* broker_ = nullptr;
  CatchUp catch_up_;
};

}  // namespace taffrail::http
