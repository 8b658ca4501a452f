// Holds a broker's connections to its limits (controller/configs/connection_limits.h).
//
// Connections arrive on any shard and move between shards, so shard 0 counts them all. They are
// counted even without a limit, so that a new limit knows of them. A connection waits for shard 0
// only if a limit applies to it, and only at its start and its first login. No limit closes a
// connection that was admitted.
#pragma once

#include <map>
#include <string>

#include "controller/configs/connection_limits.h"
#include "net/server.h"

namespace taffrail {

class BrokerContext;

/// Each shard has one.
class Connections {
 public:
  explicit Connections(BrokerContext& broker) : broker_(broker) {}

  /// Takes the limits from the broker's configs. If they are invalid, none applies, and `cluster
  /// health` says so.
  void configure(const ConfigMap& configs);
  /// As RequestHandler::turn_away_for().
  Duration admit(Task& task, ConnectionInfo& connection);
  /// For a connection whose identity has just been set. Errors: kRefused, with the reason to close
  /// it.
  Result<> admit_user(Task& task, ConnectionInfo& connection);
  void release(const ConnectionInfo& connection);
  /// The connections that count against max.connections. Only shard 0 knows.
  int64_t total() const;

 private:
  enum Count : uint8_t { kOfAddress = 1, kOfBroker = 2, kOfUser = 4 };

  static std::string holder_of(const ConnectionInfo& connection, Count count);
  bool take(Task& task, ConnectionInfo& connection, Count count, ConnectionLimit limit);
  bool refuses(ConnectionInfo& connection, const ConnectionLimit& limit);
  bool add(const std::string& holder, int64_t amount, int64_t most = INT64_MAX);

  BrokerContext& broker_;
  ConnectionLimits limits_;
  /// By address, by principal, and under "" in all. The release of a connection that has moved may
  /// overtake its arrival, so a count can be negative for a moment.
  std::map<std::string, int64_t> counts_;
};

}  // namespace taffrail
