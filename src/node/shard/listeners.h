// The servers that accept a shard's clients, one for each listener of the configuration. All shards
// bind the same ports, and a connection that moves to another shard stays with its listener.
#pragma once

#include "api/context.h"
#include "net/server.h"

namespace taffrail {

class Listeners {
 public:
  using Endpoints = std::map<std::string, Endpoint>;
  using Move = decltype(ServerOptions::move);
  /// The references outlive it. `move` takes a connection to adopt() on another shard.
  Listeners(BrokerContext& broker, Admission& admission, Move move)
      : broker_(broker), admission_(admission), move_(std::move(move)) {}

  /// Binds every listener, at shard 0's endpoint if `bound` names it. Returns what was bound.
  /// Errors: as Net::listen.
  Result<Endpoints> bind(Task& task, const Endpoints& bound);
  void accept_clients();
  /// Drops the connection if this shard has stopped.
  void adopt(MovingConnection connection);
  /// Closes the listeners and their connections.
  void stop(Task& task);

  /// The result is empty unless that listener is bound.
  Endpoint endpoint(const std::string& name) const;
  size_t connection_count() const;

 private:
  BrokerContext& broker_;
  Admission& admission_;
  const Move move_;
  std::unique_ptr<RequestHandler> handler_;
  std::map<std::string, std::unique_ptr<Server>> servers_;
};

}  // namespace taffrail
