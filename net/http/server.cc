#include "net/http/server.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <list>
#include <optional>

#include "base/check.h"
#include "net/http/parser.h"
#include "net/refusal_log.h"
#include "net/tls.h"

namespace taffrail::http {
namespace {

constexpr size_t kHeadMax = 8 * 1024;
constexpr size_t kConnectionsMax = 32;
constexpr Duration kPeerTime = 5_s;
constexpr Duration kUnreadTime = 1_s;
constexpr Duration kAcceptPause = 100_ms;
constexpr size_t kWriteBytes = 256 * 1024;

std::string_view reason_of(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 431:
      return "Request Header Fields Too Large";
    case 503:
      return "Service Unavailable";
    default:
      return "HTTP Version Not Supported";
  }
}

std::string_view extra_headers(int status) {
  if (status == 401) return "WWW-Authenticate: Basic realm=\"taffrail\", charset=\"UTF-8\"\r\n";
  return status == 405 ? "Allow: GET, HEAD\r\n" : "";
}

}  // namespace

struct HttpServer::State {
  /// In the order in which connections make way for a new one.
  enum class Phase : uint8_t { kReading, kWriting, kAnswering };
  struct Peer {
    std::unique_ptr<Connection> socket;
    Phase phase = Phase::kReading;
    TlsConnection* tls = nullptr;  ///< `socket`, if it is encrypted.
  };

  Runtime& runtime;
  Handler handler;
  std::function<std::shared_ptr<const crypto::TlsContext>()> tls = nullptr;
  std::vector<std::string> plain_paths = {};
  RefusalLog refusals{runtime, "HTTP"};
  std::unique_ptr<Listener> listener = nullptr;
  std::list<std::shared_ptr<Peer>> open = {};  ///< Oldest first.
  Scope scope{};

  void accept_all(Task& task);
  bool make_way();
  bool shake_hands(Task& task, Peer& peer, ByteView first, Instant deadline);
  void serve(Task& task, Peer& peer);
  Response answer(Task& task, std::string_view head, const Peer& peer, bool& head_only);
};

HttpServer::HttpServer(Runtime& runtime, Handler handler, ServerOptions)
    : state_(new State{.runtime = runtime, .handler = std::move(handler)}) {}
HttpServer::~HttpServer() = default;

void HttpServer::use_tls(std::function<std::shared_ptr<const crypto::TlsContext>()> context,
                         std::vector<std::string> plain_paths) {
  state_->tls = std::move(context);
  state_->plain_paths = std::move(plain_paths);
}

Result<> HttpServer::start(Task& task, const Endpoint& at) {
  CHECK(state_->listener == nullptr, "a server starts once");
  state_->listener = TRY(state_->runtime.net().listen(task, at));
  state_->listener->leave_some_for_others();
  state_->runtime.spawn(state_->scope, "http/accept",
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
      if (!runtime.sleep_for(task, kAcceptPause)) return;
      continue;
    }
    if (open.size() >= kConnectionsMax && !make_way()) continue;  // Closes it.
    open.push_back(std::make_shared<Peer>(*std::move(accepted)));
    runtime.spawn(scope, "http/connection", [this, peer = open.back()](Task& t) {
      serve(t, *peer);
      peer->socket->close();
      open.remove(peer);
    });
  }
}

// False if every connection waits for its answer.
bool HttpServer::State::make_way() {
  const auto oldest = std::ranges::min_element(open, {}, &Peer::phase);
  if ((*oldest)->phase == Phase::kAnswering) return false;
  (*oldest)->socket->close();
  open.erase(oldest);
  return true;
}

bool HttpServer::State::shake_hands(Task& task, Peer& peer, ByteView first, Instant deadline) {
  auto context = tls ? tls() : nullptr;
  Result<> done =
      fail(Errc::kRefused, "the client seems to use TLS, which this port does not support");
  if (context != nullptr) {
    peer.socket =
        std::make_unique<TlsConnection>(runtime, std::move(peer.socket), std::move(context));
    peer.tls = static_cast<TlsConnection*>(peer.socket.get());
    // A connection that made way would still wait for its computation, beyond the limit.
    peer.tls->on_computing = [&peer](bool computing) {
      peer.phase = computing ? Phase::kAnswering : Phase::kReading;
    };
    done = peer.tls->accept(task, first, deadline);
  }
  if (!done && done.error().code == Errc::kRefused)
    refusals.closed(peer.socket->peer(), done.error().message);
  return done.has_value();
}

void HttpServer::State::serve(Task& task, Peer& peer) {
  const Instant deadline = runtime.now() + kPeerTime;
  std::string head;
  std::array<uint8_t, 1024> chunk;
  std::optional<size_t> end;
  while (!end && head.size() < kHeadMax) {
    const Result<size_t> got = peer.socket->read(task, chunk, deadline);
    if (!got || *got == 0) return;
    const ByteView bytes = ByteView(chunk).first(*got);
    if (head.empty() && peer.tls == nullptr && begins_handshake(bytes)) {
      if (!shake_hands(task, peer, bytes, deadline)) return;
      continue;
    }
    head.append(as_text(bytes));
    end = end_of_head(head);
  }
  Connection& socket = *peer.socket;
  bool head_only = false;
  peer.phase = Phase::kAnswering;
  const Response response =
      end ? answer(task, std::string_view(head).substr(0, *end), peer, head_only)
          : Response{431, "the request line and headers exceed 8 KiB\n"};
  peer.phase = Phase::kWriting;
  std::string_view body = head_only ? std::string_view() : response.body;
  const std::string text = fmt::format(
      "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\n{}Connection: close\r\n\r\n{}",
      response.status, reason_of(response.status), response.type, response.body.size(),
      extra_headers(response.status), body.substr(0, kWriteBytes));
  const Instant written_by = runtime.now() + kPeerTime;
  if (!socket.write(task, Slice(text), written_by)) return;
  // A long body is copied and sent in turns.
  while (body.size() > kWriteBytes) {
    body.remove_prefix(kWriteBytes);
    give_way(task);
    if (!socket.write(task, Slice(as_bytes(body.substr(0, kWriteBytes))), written_by)) return;
  }
  if (peer.tls != nullptr) peer.tls->announce_end(task);
  peer.phase = Phase::kReading;
  // A connection that is closed over unread bytes may take its answer along: they are read first.
  const bool more_may_come = !end || head.size() > *end || response.status == 405;
  const Instant by = runtime.now() + kUnreadTime;
  for (Result<size_t> more = size_t{1}; more_may_come && more && *more > 0;)
    more = socket.read(task, chunk, by);
}

Response HttpServer::State::answer(Task& task, std::string_view head, const Peer& peer,
                                   bool& head_only) {
  std::string_view line = head.substr(0, head.find('\n'));
  if (line.ends_with('\r')) line.remove_suffix(1);
  Result<Request> request = parse_request(line);
  if (!request)
    return {request.error().code == Errc::kUnsupported ? 505 : 400, request.error().message + "\n"};
  head_only = request->method == "HEAD";
  if (!head_only && request->method != "GET") return {405, "only GET and HEAD are supported\n"};
  if (tls && peer.tls == nullptr && std::ranges::count(plain_paths, request->path) == 0)
    return {400, "this port requires TLS: use an https address\n"};
  request->authorization = find_header(head, "authorization").value_or("");
  request->peer = peer.socket->peer();
  return handler(task, *request);
}

}  // namespace taffrail::http
