#include "net/server.h"

#include <fmt/core.h>

#include <deque>
#include <map>

#include "base/check.h"
#include "net/server_connection.h"
#include "net/tls.h"

namespace taffrail {
namespace {

constexpr Duration kAcceptPause = 100_ms;

}  // namespace

size_t chain_size(const Chain& chain) {
  size_t size = 0;
  for (const Slice& part : chain) size += part.size();
  return size;
}

Begun Begun::now(AnswerBytes answer) {
  Begun begun;
  begun.answer = std::move(answer);
  return begun;
}

Begun Begun::later(std::move_only_function<AnswerBytes(Task&)> finish) {
  Begun begun;
  begun.finish = std::move(finish);
  return begun;
}

Begun Begun::nothing() { return {}; }

Begun Begun::last(AnswerBytes answer) {
  Begun begun = now(std::move(answer));
  begun.is_last = true;
  return begun;
}

Begun Begun::close(std::string why) {
  Begun begun;
  begun.close_because = std::move(why);
  return begun;
}

struct Server::State {
  Runtime& runtime;
  std::string name;
  RequestHandler& handler;
  ServerOptions options;
  RefusalLog refusals{runtime, name};
  std::unique_ptr<Listener> listener = nullptr;
  uint64_t next_id = 1;
  std::map<uint64_t, std::unique_ptr<ServerConnection>> connections = {};
  // When connections must have been admitted, with their ids, earliest first.
  std::deque<std::pair<Instant, uint64_t>> deadlines = {};
  WaitQueue has_deadlines{};
  Scope scope{};

  bool is_protected() const { return options.tls || options.needs_login; }
  void enforce_deadlines(Task& task);
  void accept_all(Task& task);
  void take_in(std::unique_ptr<Connection> socket);
  void serve(MovingConnection arrived);
};

void Server::State::accept_all(Task& task) {
  // Accept at low priority, so that a burst of connections does not starve existing ones.
  const LowPriority low_priority(task);
  bool told = false;
  for (;;) {
    Result<std::unique_ptr<Connection>> socket = listener->accept(task);
    if (socket) {
      told = false;
      take_in(std::move(*socket));
      runtime.scheduler().yield(task);
      continue;
    }
    if (socket.error().code != Errc::kUnavailable) {
      if (!task.cancelled())
        runtime.log().error("net", "{}: stopped accepting connections: {}", name,
                            socket.error().text());
      return;
    }
    // Out of descriptors: others may close some.
    if (!told)
      runtime.log().warn("net", "{}: cannot accept a connection: {}", name, socket.error().text());
    told = true;
    if (!runtime.sleep_for(task, kAcceptPause)) return;
  }
}

void Server::State::enforce_deadlines(Task& task) {
  for (;;) {
    if (deadlines.empty() && !has_deadlines.wait(task)) return;
    const auto [deadline, id] = deadlines.front();
    deadlines.pop_front();
    if (!runtime.sleep_until(task, deadline)) return;
    if (const auto found = connections.find(id); found != connections.end())
      found->second->time_out();
  }
}

void Server::State::take_in(std::unique_ptr<Connection> socket) {
  if (connections.size() >= options.connections_max) {
    runtime.log().debug("net", "{}: refused the connection of {}: the limit is {} connections",
                        name, socket->peer().text(), options.connections_max);
    return;  // Closes it.
  }
  ConnectionInfo info;
  info.listener = name;
  info.peer = socket->peer();
  info.accepted_at = runtime.now();
  info.can_send_file = !options.tls;
  info.admitted = !is_protected();
  serve({std::move(socket), std::move(info), FrameBuffer(options.frame_size_max), runtime.shard()});
}

void Server::State::serve(MovingConnection arrived) {
  const uint64_t id = next_id++;
  arrived.info.id = id;
  if (!arrived.info.admitted) {
    deadlines.emplace_back(runtime.now() + options.admit_within, id);
    has_deadlines.notify_one();
  }
  std::string fiber_name = fmt::format("net/{}/{}", name, id);
  auto owned =
      std::make_unique<ServerConnection>(runtime, handler, options, refusals, std::move(arrived));
  ServerConnection* connection = owned.get();
  connections.emplace(id, std::move(owned));
  runtime.spawn(scope, std::move(fiber_name), [this, id, connection](Task& task) {
    connection->run(task);
    connections.erase(id);
  });
}

Server::Server(Runtime& runtime, std::string listener_name, RequestHandler& handler,
               ServerOptions options)
    : state_(new State{runtime, std::move(listener_name), handler, std::move(options)}) {
  CHECK(!state_->is_protected() || state_->options.admission != nullptr,
        "a protected listener has places for new connections");
}

Server::~Server() = default;

Result<> Server::start(Task& task, const Endpoint& at) {
  TRY(bind(task, at));
  accept_clients();
  return {};
}

Result<> Server::bind(Task& task, const Endpoint& at) {
  CHECK(state_->listener == nullptr, "a server starts once");
  state_->listener = TRY(state_->runtime.net().listen(task, at));
  state_->listener->leave_some_for_others();
  return {};
}

void Server::accept_clients() {
  state_->runtime.spawn(state_->scope, fmt::format("net/{}/accept", state_->name),
                        [state = state_.get()](Task& inner) { state->accept_all(inner); });
  if (state_->is_protected())
    state_->runtime.spawn(state_->scope, fmt::format("net/{}/deadlines", state_->name),
                          [state = state_.get()](Task& inner) { state->enforce_deadlines(inner); });
}

void Server::adopt(MovingConnection connection) {
  if (state_->scope.cancelled()) return;
  // Half of this shard's limit is kept for new connections, which come to each shard in turn.
  if (connection_count() >= state_->options.connections_max / 2 &&
      !std::exchange(connection.info.stays, true)) {
    const ShardId back = connection.from;
    return state_->options.move(back, std::move(connection));
  }
  if (auto* tls = dynamic_cast<TlsConnection*>(connection.socket.get()))
    tls->adopt(state_->runtime);
  else
    connection.socket = state_->runtime.net().adopt(std::move(connection.socket));
  state_->serve(std::move(connection));
}

Endpoint Server::local() const {
  return state_->listener == nullptr ? Endpoint{} : state_->listener->local();
}

void Server::stop(Task& task) {
  if (state_->listener != nullptr) state_->listener->close();
  state_->scope.cancel();
  state_->scope.join(task);
}

size_t Server::connection_count() const { return state_->connections.size(); }

}  // namespace taffrail
