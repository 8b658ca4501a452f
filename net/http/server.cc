#include "net/http/server.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "base/check.h"
#include "net/http/server_connection.h"

namespace taffrail::http {
namespace {

constexpr Duration kAcceptPause = 100_ms;

}  // namespace

struct HttpServer::State {
  ServerShared shared;
  std::unique_ptr<Listener> listener = nullptr;
  std::map<std::string, size_t> by_address = {};  ///< Counts the open connections.
  Scope scope{};

  void accept_all(Task& task);
  bool make_way();
  void forget(const std::shared_ptr<ServerConnection>& connection);
};

HttpServer::HttpServer(Runtime& runtime, Handler handler, ServerOptions options)
    : state_(new State{{runtime, std::move(handler), std::move(options)}}) {}
HttpServer::~HttpServer() = default;

void HttpServer::use_tls(std::function<std::shared_ptr<const crypto::TlsContext>()> context,
                         std::vector<std::string> plain_paths) {
  state_->shared.tls = std::move(context);
  state_->shared.plain_paths = std::move(plain_paths);
}

Result<> HttpServer::start(Task& task, const Endpoint& at) {
  CHECK(state_->listener == nullptr, "a server starts once");
  Runtime& runtime = state_->shared.runtime;
  state_->listener = TRY(runtime.net().listen(task, at));
  state_->listener->leave_some_for_others();
  runtime.spawn(state_->scope, "http/accept",
                [state = state_.get()](Task& t) { state->accept_all(t); });
  return {};
}

Endpoint HttpServer::local() const {
  return state_->listener == nullptr ? Endpoint{} : state_->listener->local();
}

void HttpServer::stop(Task& task) {
  if (state_->listener != nullptr) state_->listener->close();
  state_->scope.cancel();
  state_->scope.join(task);
}

void HttpServer::State::accept_all(Task& task) {
  while (!task.cancelled()) {
    Result<std::unique_ptr<Connection>> accepted = listener->accept(task);
    if (!accepted && accepted.error().code != Errc::kUnavailable) return;
    if (!accepted) {
      if (!shared.runtime.sleep_for(task, kAcceptPause)) return;
      continue;
    }
    const bool is_full = shared.open.size() >= shared.options.connections_max;
    if (is_full && !make_way()) continue;  // Closes it.
    const auto connection = std::make_shared<ServerConnection>(shared, *std::move(accepted));
    shared.open.push_back(connection);
    ++by_address[connection->peer().host];
    shared.runtime.spawn(scope, "http/connection", [this, connection](Task& t) {
      connection->serve(t);
      forget(connection);
    });
    if (is_full) give_way(task);  // The connection that made way gives its fiber back.
  }
}

// False if every connection waits for the server.
bool HttpServer::State::make_way() {
  std::shared_ptr<ServerConnection> chosen;
  std::tuple<size_t, bool, Instant> lowest;
  for (const auto& connection : shared.open) {
    if (connection->waits_since() == Instant::never()) continue;
    const std::tuple rank{SIZE_MAX - by_address[connection->peer().host],
                          connection->is_answering(), connection->waits_since()};
    if (chosen != nullptr && rank >= lowest) continue;
    chosen = connection;
    lowest = rank;
  }
  if (chosen == nullptr) return false;
  chosen->close();
  forget(chosen);
  return true;
}

void HttpServer::State::forget(const std::shared_ptr<ServerConnection>& connection) {
  if (shared.open.remove(connection) == 0) return;
  const std::string& address = connection->peer().host;
  if (--by_address[address] == 0) by_address.erase(address);
}

}  // namespace taffrail::http
