#include "net/http/server.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <list>
#include <optional>

#include "base/check.h"

namespace taffrail::http {
namespace {

constexpr size_t kHeadMax = 8 * 1024;
constexpr size_t kConnectionsMax = 32;
constexpr Duration kPeerTime = 5_s;
constexpr Duration kUnreadTime = 1_s;
constexpr Duration kAcceptPause = 100_ms;
constexpr size_t kWriteBytes = 256 * 1024;
constexpr size_t kAnswerMax = 64 * 1024 * 1024;

std::string_view reason_of(int status) {
  switch (status) {
    case 200:
      return "OK";
    case 400:
      return "Bad Request";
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

/// Where the head of a message ends, its empty line included; nothing if it goes on.
std::optional<size_t> end_of_head(std::string_view text) {
  const size_t with_return = text.find("\r\n\r\n");
  const size_t without = text.find("\n\n");
  if (with_return == text.npos && without == text.npos) return std::nullopt;
  return std::min(with_return == text.npos ? text.npos : with_return + 4,
                  without == text.npos ? text.npos : without + 2);
}

}  // namespace

Result<Request> parse_request(std::string_view line) {
  const size_t first = line.find(' ');
  const size_t last = line.rfind(' ');
  const auto plain = [](char c) { return c > ' ' && c < '\x7f'; };
  if (first == line.npos || first == last || first == 0)
    return fail(Errc::kInvalid, "the request is not valid HTTP");
  const std::string_view version = line.substr(last + 1);
  std::string_view target = line.substr(first + 1, last - first - 1);
  if (!version.starts_with("HTTP/") || target.empty() || !std::ranges::all_of(target, plain))
    return fail(Errc::kInvalid, "the request is not valid HTTP");
  if (!version.starts_with("HTTP/1."))
    return fail(Errc::kUnsupported, "only HTTP/1.1 is supported");
  // A proxy is given the whole address.
  if (const size_t host = target.find("://"); target.front() != '/' && host != target.npos)
    target.remove_prefix(std::min(target.find('/', host + 3), target.size()));
  target = target.substr(0, target.find('?'));
  return Request{std::string(line.substr(0, first)), target.empty() ? "/" : std::string(target)};
}

struct HttpServer::State {
  /// In the order in which connections make way for a new one.
  enum class Phase : uint8_t { kReading, kWriting, kAnswering };
  struct Peer {
    std::unique_ptr<Connection> socket;
    Phase phase = Phase::kReading;
  };

  Runtime& runtime;
  Handler handler;
  std::unique_ptr<Listener> listener = nullptr;
  std::list<std::shared_ptr<Peer>> open = {};  ///< Oldest first.
  Scope scope{};

  void accept_all(Task& task);
  bool make_way();
  void serve(Task& task, Peer& peer);
  Response answer(Task& task, std::string_view head, bool& head_only);
};

HttpServer::HttpServer(Runtime& runtime, Handler handler)
    : state_(new State{.runtime = runtime, .handler = std::move(handler)}) {}
HttpServer::~HttpServer() = default;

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

void HttpServer::State::serve(Task& task, Peer& peer) {
  Connection& socket = *peer.socket;
  const Instant deadline = runtime.now() + kPeerTime;
  std::string head;
  std::array<uint8_t, 1024> chunk;
  std::optional<size_t> end;
  while (!end && head.size() < kHeadMax) {
    const Result<size_t> got = socket.read(task, chunk, deadline);
    if (!got || *got == 0) return;
    head.append(as_text(ByteView(chunk).first(*got)));
    end = end_of_head(head);
  }
  bool head_only = false;
  peer.phase = Phase::kAnswering;
  const Response response = end ? answer(task, std::string_view(head).substr(0, *end), head_only)
                                : Response{431, "the request line and headers exceed 8 KiB\n"};
  peer.phase = Phase::kWriting;
  std::string_view body = head_only ? std::string_view() : response.body;
  const std::string text = fmt::format(
      "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\n{}Connection: close\r\n\r\n{}",
      response.status, reason_of(response.status), response.type, response.body.size(),
      response.status == 405 ? "Allow: GET, HEAD\r\n" : "", body.substr(0, kWriteBytes));
  const Instant written_by = runtime.now() + kPeerTime;
  if (!socket.write(task, Slice(text), written_by)) return;
  // A long body is copied and sent in turns.
  while (body.size() > kWriteBytes) {
    body.remove_prefix(kWriteBytes);
    give_way(task);
    if (!socket.write(task, Slice(as_bytes(body.substr(0, kWriteBytes))), written_by)) return;
  }
  peer.phase = Phase::kReading;
  // A connection that is closed over unread bytes may take its answer along: they are read first.
  const bool more_may_come = !end || head.size() > *end || response.status == 405;
  const Instant by = runtime.now() + kUnreadTime;
  for (Result<size_t> more = size_t{1}; more_may_come && more && *more > 0;)
    more = socket.read(task, chunk, by);
}

Response HttpServer::State::answer(Task& task, std::string_view head, bool& head_only) {
  std::string_view line = head.substr(0, head.find('\n'));
  if (line.ends_with('\r')) line.remove_suffix(1);
  const Result<Request> request = parse_request(line);
  if (!request)
    return {request.error().code == Errc::kUnsupported ? 505 : 400, request.error().message + "\n"};
  head_only = request->method == "HEAD";
  if (!head_only && request->method != "GET") return {405, "only GET and HEAD are supported\n"};
  return handler(task, *request);
}

Result<Response> get(Task& task, Runtime& runtime, const Endpoint& from, std::string_view path,
                     Instant deadline) {
  const std::unique_ptr<Connection> socket = TRY(runtime.net().connect(task, from, deadline));
  TRY(socket->write(task,
                    Slice(fmt::format("GET {} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n",
                                      path, from.text())),
                    deadline));
  std::string text;
  std::array<uint8_t, 4096> chunk;
  for (size_t got = 1; got > 0; text.append(as_text(ByteView(chunk).first(got)))) {
    got = TRY(socket->read(task, chunk, deadline));
    if (text.size() > kAnswerMax) return fail(Errc::kTooLarge, "the response is too long");
  }
  // "HTTP/1.1 200 OK".
  constexpr size_t kStatusAt = 9;
  Response response;
  const std::optional<size_t> end = end_of_head(text);
  if (!end || !text.starts_with("HTTP/1.") || text.size() < kStatusAt + 3 ||
      std::from_chars(text.data() + kStatusAt, text.data() + kStatusAt + 3, response.status).ec !=
          std::errc())
    return fail(Errc::kCorrupt, fmt::format("{} did not send an HTTP response", from.text()));
  response.body = text.substr(*end);
  return response;
}

}  // namespace taffrail::http
