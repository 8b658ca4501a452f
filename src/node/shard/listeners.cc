#include "node/shard/listeners.h"

#include "api/dispatch.h"
#include "base/check.h"
#include "security/credentials.h"

namespace taffrail {

Result<Listeners::Endpoints> Listeners::bind(Task& task, const Endpoints& bound) {
  CHECK(handler_ == nullptr, "the listeners are bound once");
  const NodeConfig& config = broker_.config();
  handler_ = make_request_handler(broker_);
  Endpoints got;
  const uint32_t shards = broker_.runtime().shard_count();
  ServerOptions options;
  options.frame_size_max = static_cast<uint32_t>(config.server.request_bytes_max);
  options.connections_max = (config.server.connections_max + shards - 1) / shards;
  options.idle_max = config.server.idle_max;
  options.memory = &broker_.memory();
  options.admission = &admission_;
  options.move_after = config.server.move_after;
  options.move = move_;
  for (const auto& [name, listener] : config.listeners) {
    options.needs_login = security::has_sasl(listener.security.protocol);
    options.tls = nullptr;
    // The node accepts no credentials that lack the context of a listener.
    if (security::has_tls(listener.security.protocol))
      options.tls = [this, its_name = name] {
        return broker_.credentials()->listeners.at(its_name);
      };
    auto server = std::make_unique<Server>(broker_.runtime(), name, *handler_, options);
    Endpoint at = listener.bind;
    if (const auto known = bound.find(name); known != bound.end()) at.port = known->second.port;
    TRY(server->bind(task, at));
    got[name] = server->local();
    servers_[name] = std::move(server);
  }
  return got;
}

void Listeners::accept_clients() {
  for (auto& [name, server] : servers_) server->accept_clients();
}

void Listeners::adopt(MovingConnection connection) {
  const auto server = servers_.find(connection.info.listener);
  if (server != servers_.end()) server->second->adopt(std::move(connection));
}

void Listeners::stop(Task& task) {
  for (auto& [name, server] : servers_) server->stop(task);
  servers_.clear();
}

Endpoint Listeners::endpoint(const std::string& name) const {
  const auto it = servers_.find(name);
  return it == servers_.end() ? Endpoint{} : it->second->local();
}

size_t Listeners::connection_count() const {
  size_t count = 0;
  for (const auto& [name, server] : servers_) count += server->connection_count();
  return count;
}

}  // namespace taffrail
