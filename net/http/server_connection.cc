#include "net/http/server_connection.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/text/strings.h"
#include "net/tls.h"

namespace taffrail::http {
namespace {

constexpr size_t kReceiveBytes = 32_KiB;
// So much is sent or received in one turn. A peer that moves as much has not stalled.
constexpr size_t kTurnBytes = 256_KiB;
constexpr uint64_t kRequestsInTurn = 16;
// Bodies up to this size never wait for memory, and an unread one does not end the connection.
constexpr size_t kSmallBodyBytes = 64_KiB;
// A larger response is dropped if unread responses already use all the memory.
constexpr size_t kDroppableBytes = 1_MiB;
// While others wait for memory, a peer that holds some may stall for so long.
constexpr Duration kStallTime = 2_s;
constexpr Duration kLingerTime = 1_s;

constexpr const char* kNoMemory = "other requests use all the memory for bodies; try again later";

bool has_no_body(int status) { return status == 204 || status == 304; }

}  // namespace

ServerConnection::ServerConnection(ServerShared& shared, std::unique_ptr<Connection> socket)
    : shared_(shared),
      runtime_(shared.runtime),
      options_(shared.options),
      socket_(std::move(socket)),
      peer_(socket_->peer()),
      parser_(
          options_.idle_time == Duration{} ? Parser::Kind::kOneRequest : Parser::Kind::kRequests,
          options_.head_size_max),
      reads_since_(runtime_.now()) {}

void ServerConnection::serve(Task& task) {
  Result<bool> goes_on = true;
  while (goes_on && *goes_on) {
    goes_on = serve_one(task);
    hold(0);
    is_answering_ = false;
    if (goes_on && *goes_on) goes_on = skip_body(task);
    // Requests that have already arrived need no wait.
    if (++requests_ % kRequestsInTurn == 0) runtime_.scheduler().yield(task);
  }
  if (goes_on) linger(task);
  close();
}

// False if the response is the last of the connection. An error ends the connection at once.
Result<bool> ServerConnection::serve_one(Task& task) {
  exchange_ = {};
  Result<Head> head = read_head(task);
  reads_since_ = Instant::never();
  is_answering_ = true;
  if (head) {
    exchange_ = {.length = head->length,
                 .is_1_0 = head->is_1_0,
                 .is_get = head->method == "GET",
                 .is_head = head->method == "HEAD",
                 .keeps_alive = head->keeps_alive && options_.idle_time != Duration{}};
  }
  Result<Request> request = head ? request_of(*std::move(head)) : std::unexpected(head.error());
  if (request) {
    TRY(respond(task, answer(task, *request)));
    return exchange_.keeps_alive;
  }
  const Errc why = request.error().code;
  if (why != Errc::kCorrupt && why != Errc::kTooLarge && why != Errc::kUnsupported)
    return std::unexpected(request.error());
  is_broken_ = true;
  const int status = why == Errc::kCorrupt ? 400 : why == Errc::kTooLarge ? 431 : 505;
  TRY(respond(task, refusal(status, request.error().message)));
  return false;
}

Result<Head> ServerConnection::read_head(Task& task) {
  reads_since_ = std::min(reads_since_, runtime_.now());
  bool has_begun = requests_ == 0 || parser_.buffered() > 0;
  Instant deadline = runtime_.now() + (has_begun ? options_.head_time : options_.idle_time);
  for (;;) {
    if (std::optional<Head> head = TRY(parser_.head())) return *std::move(head);
    if (runtime_.now() >= deadline) return fail(Errc::kTimedOut);
    TRY(receive(task, deadline));
    if (!has_begun && parser_.buffered() > 2) {  // A line break after a body begins nothing.
      has_begun = true;
      deadline = runtime_.now() + options_.head_time;
    }
  }
}

Result<> ServerConnection::shake_hands(Task& task, ByteView first, Instant deadline) {
  auto context = shared_.tls ? shared_.tls() : nullptr;
  Result<> done =
      fail(Errc::kRefused, "the client seems to use TLS, which this port does not support");
  if (context != nullptr) {
    socket_ = std::make_unique<TlsConnection>(runtime_, std::move(socket_), std::move(context));
    tls_ = static_cast<TlsConnection*>(socket_.get());
    Result<FairTurns::Held> turn;
    // A connection that made way would still wait for its computation, beyond the limit.
    tls_->on_computing = [this, &task, &turn, since = reads_since_](bool computing) {
      reads_since_ = computing ? Instant::never() : since;
      turn = computing ? shared_.handshakes.take(task, peer_.host, Instant::never())
                       : FairTurns::Held();
    };
    done = tls_->accept(task, first, deadline);
    tls_->on_computing = nullptr;
  }
  if (done) return {};
  if (done.error().code == Errc::kRefused) shared_.refusals.closed(peer_, done.error().message);
  return fail(Errc::kClosed, done.error().message);
}

// Gives the peer's next bytes to the parser, unless the connection is broken.
Result<> ServerConnection::receive(Task& task, Instant deadline) {
  if (bytes_in_turn_ >= kTurnBytes) {
    bytes_in_turn_ = 0;
    give_way(task);
    if (reads_since_ != Instant::never()) reads_since_ = runtime_.now();
  }
  std::array<uint8_t, kReceiveBytes> piece;
  const ByteView bytes = ByteView(piece).first(TRY(socket_->read(task, piece, deadline)));
  if (bytes.empty()) return fail(Errc::kClosed, "the client closed the connection");
  bytes_in_turn_ += bytes.size();
  if (!std::exchange(has_received_, true) && begins_handshake(bytes))
    TRY(shake_hands(task, bytes, deadline));
  else if (!is_broken_)
    parser_.feed(as_text(bytes));
  return {};
}

Result<> ServerConnection::send(Task& task, std::string_view bytes, Instant deadline) {
  writes_since_ = runtime_.now();
  Result<> sent = socket_->write(task, Slice(bytes), deadline);
  writes_since_ = Instant::never();
  if (!sent) close();  // Nobody knows how much of it was sent.
  return sent;
}

Response ServerConnection::answer(Task& task, Request& request) {
  request.peer = peer_;
  request.is_tls = tls_ != nullptr;
  request.more = this;
  request.watch = this;
  if (const auto expected = request.header("expect"); expected && !exchange_.is_1_0) {
    if (!equal_ignoring_case(*expected, "100-continue"))
      return refusal(417, "the only expectation that is supported is 100-continue");
    exchange_.awaits_continue = !parser_.body_has_ended();
  }
  if (shared_.tls && !request.is_tls && std::ranges::count(shared_.plain_paths, request.path) == 0)
    return refusal(400, "this port requires TLS: use an https address");
  // The size of a response is not known beforehand, so unread responses delay further requests.
  if (const Result<> space = await_memory(task, 0, 2 * options_.bodies_size_max); !space)
    return refusal(503, space.error().message);
  return shared_.handler(task, request);
}

Response ServerConnection::refusal(int status, std::string_view message) const {
  if (options_.refusal) return options_.refusal(status, message);
  return {status, std::string(message) + "\n"};
}

// Nothing if a header of the response would be read as something else.
std::optional<std::string> ServerConnection::head_of(const Response& response) const {
  std::string text;
  text.reserve(256 + std::min(response.body.size(), kTurnBytes));
  text.append("HTTP/1.1 ").append(std::to_string(response.status)).append(" ");
  text.append(reason_of(response.status)).append("\r\n");
  bool is_valid = response.status >= 200 && response.status <= 599;
  if (!has_no_body(response.status)) {
    is_valid &= append_header(text, "Content-Type", response.type);
    if (!response.stream)
      text.append("Content-Length: ").append(std::to_string(response.body.size())).append("\r\n");
    else if (!exchange_.is_1_0)
      text.append("Transfer-Encoding: chunked\r\n");
  }
  for (const std::vector<Header>* headers : {&options_.headers, &response.headers})
    for (const Header& header : *headers)
      is_valid &= !equal_ignoring_case(header.name, "content-length") &&
                  !equal_ignoring_case(header.name, "transfer-encoding") &&
                  append_header(text, header.name, header.value);
  if (!exchange_.keeps_alive)
    text.append("Connection: close\r\n");
  else if (exchange_.is_1_0)
    text.append("Connection: keep-alive\r\n");
  if (!is_valid) return std::nullopt;
  return std::move(text.append("\r\n"));
}

Result<> ServerConnection::respond(Task& task, Response response) {
  const bool sends_body = !exchange_.is_head && !has_no_body(response.status);
  if (response.stream && sends_body && shared_.streams >= options_.streams_max)
    return respond(task, refusal(503, fmt::format("the server already streams {} responses, which "
                                                  "is its limit",
                                                  options_.streams_max)));
  // The client of another method must learn what its request has changed.
  if (exchange_.is_get && must_drop(response.body.size())) response = refusal(503, kNoMemory);
  const bool streams = response.stream && sends_body;
  const bool can_skip_body =
      parser_.body_has_ended() ||
      (!exchange_.awaits_continue && exchange_.length.value_or(UINT64_MAX) <= kSmallBodyBytes);
  if (is_broken_ || (streams ? exchange_.is_1_0 : !can_skip_body)) exchange_.keeps_alive = false;
  std::optional<std::string> head = head_of(response);
  if (!head) {
    response = refusal(500, "the response has a header that cannot be sent");
    return send_whole(task, head_of(response).value_or(""),
                      exchange_.is_head ? std::string_view() : response.body);
  }
  if (streams) return send_stream(task, *head, response);
  return send_whole(task, *std::move(head), sends_body ? response.body : std::string_view());
}

Result<> ServerConnection::send_whole(Task& task, std::string head, std::string_view body) {
  if (body.size() > kSmallBodyBytes && options_.bodies_size_max > 0)
    hold(held_bytes_ + body.size());
  const Instant deadline = runtime_.now() + options_.write_time;
  TRY(send(task, head.append(body.substr(0, kTurnBytes)), deadline));
  while (body.size() > kTurnBytes) {
    body.remove_prefix(kTurnBytes);
    give_way(task);
    TRY(send(task, body.substr(0, kTurnBytes), deadline));
  }
  return {};
}

Result<> ServerConnection::send_stream(Task& task, std::string_view head,
                                       const Response& response) {
  ++shared_.streams;
  Result<> result = invite_body(task);  // It cannot follow the head of the response.
  if (result) result = send(task, head, runtime_.now() + options_.write_time);
  if (result) while_connected(task, [&](Task& inner) { result = response.stream(inner, *this); });
  --shared_.streams;
  // The client still gets to read what was written, although the last chunk is missing.
  if (!result) exchange_.keeps_alive = false;
  if (!result && !parser_.body_has_ended()) is_broken_ = true;
  if (!result || exchange_.is_1_0) return {};
  return send(task, "0\r\n\r\n", runtime_.now() + options_.write_time);
}

void ServerConnection::while_connected(Task& task, const std::function<void(Task&)>& work) {
  Event ended;
  Scope working;
  Scope watcher;
  runtime_.spawn(working, "http/work", [&](Task& inner) {
    runtime_.spawn(watcher, "http/watch", [&](Task& t) { watch_peer(t, working); });
    work(inner);
    ended.set();
  });
  (void)ended.wait(task);
  working.cancel();
  working.join(task);
  watcher.cancel();
  watcher.join(task);
}

// Until the body of the request has ended, its reader notices the end of the connection.
void ServerConnection::watch_peer(Task& task, Scope& work) {
  while (!parser_.body_has_ended())
    if (!body_ended_.wait(task)) return;
  while (parser_.buffered() < options_.head_size_max)
    if (!receive(task, Instant::never())) return work.cancel();
}

Result<> ServerConnection::write(Task& task, std::string_view bytes) {
  if (must_drop(bytes.size())) return fail(Errc::kBusy, kNoMemory);
  const Instant deadline = runtime_.now() + options_.write_time;
  const bool is_held = bytes.size() > kSmallBodyBytes && options_.bodies_size_max > 0;
  const size_t held_before = held_bytes_;
  if (is_held) hold(held_before + bytes.size());
  Result<> sent;
  while (sent && !bytes.empty()) {
    const std::string_view piece = bytes.substr(0, kTurnBytes);
    bytes.remove_prefix(piece.size());
    std::string chunk;
    if (!exchange_.is_1_0) append_chunk(chunk, piece);
    sent = send(task, exchange_.is_1_0 ? piece : chunk, deadline);
    runtime_.scheduler().yield(task);
  }
  if (is_held) hold(held_before);
  return sent;
}

Result<> ServerConnection::invite_body(Task& task) {
  if (!std::exchange(exchange_.awaits_continue, false)) return {};
  return send(task, "HTTP/1.1 100 Continue\r\n\r\n", runtime_.now() + options_.write_time);
}

// Appends at least one byte, unless the body ends. The caller resets `reads_since_`.
Result<> ServerConnection::read_more(Task& task, std::string& body, Instant deadline) {
  if (is_broken_) return fail(Errc::kCorrupt, "the rest of the body cannot be read");
  for (const size_t before = body.size();;) {
    if (Result<> parsed = parser_.body(body); !parsed) {
      is_broken_ = true;
      return parsed;
    }
    if (parser_.body_has_ended()) body_ended_.notify_all();
    if (parser_.body_has_ended() || body.size() > before) return {};
    reads_since_ = std::min(reads_since_, runtime_.now());
    TRY(receive(task, deadline));
  }
}

Result<std::string> ServerConnection::read(Task& task, Instant deadline) {
  TRY(invite_body(task));
  std::string bytes;
  const Result<> got = read_more(task, bytes, deadline);
  reads_since_ = Instant::never();
  if (!got) return std::unexpected(got.error());
  return bytes;
}

Result<std::string> ServerConnection::read_all(Task& task) {
  std::string body;
  if (parser_.body_has_ended()) return body;
  const auto too_large = [this] {
    return fail(Errc::kTooLarge, fmt::format("the body is longer than the limit of {} bytes",
                                             options_.body_size_max));
  };
  const uint64_t most = exchange_.length.value_or(options_.body_size_max);
  if (most > options_.body_size_max) return too_large();
  const Instant deadline = runtime_.now() + options_.body_time;
  // All that the body may need is reserved at once, so that no two bodies wait for each other.
  const auto read_rest = [&]() -> Result<> {
    while (!parser_.body_has_ended()) {
      if (held_bytes_ == 0 && exchange_.length.value_or(body.size()) > kSmallBodyBytes) {
        reads_since_ = Instant::never();
        TRY(await_memory(task, most, std::max<size_t>(options_.bodies_size_max, most)));
        hold(most);
        body.reserve(exchange_.length.value_or(0));
      }
      TRY(invite_body(task));
      if (runtime_.now() > deadline) return fail(Errc::kTimedOut);
      TRY(read_more(task, body, deadline));
      if (body.size() > most) return too_large();
    }
    return {};
  };
  const Result<> got = read_rest();
  reads_since_ = Instant::never();
  hold(got ? std::min(held_bytes_, body.size()) : 0);
  if (got) return body;
  if (got.error().code != Errc::kTimedOut) return std::unexpected(got.error());
  is_broken_ = true;
  return fail(Errc::kTimedOut,
              fmt::format("the body did not arrive within {} ms", options_.body_time.ms()));
}

// Reads what the handler has left of the body. False if its end is not reached.
bool ServerConnection::skip_body(Task& task) {
  const Instant deadline = runtime_.now() + options_.body_time;
  // A client that was not invited to send its body probably never does.
  const Duration silence = exchange_.awaits_continue ? kLingerTime : options_.body_time;
  for (std::string ignored; !is_broken_ && !parser_.body_has_ended(); ignored.clear())
    if (runtime_.now() >= deadline ||
        !read_more(task, ignored, std::min(deadline, runtime_.now() + silence)))
      is_broken_ = true;
  return !is_broken_;
}

// Closing a socket with unread bytes resets the connection, and the peer may lose the response.
// Many clients read nothing until they have sent their whole request.
void ServerConnection::linger(Task& task) {
  const bool may_send_more = !skip_body(task) || parser_.buffered() > 0;
  if (tls_ != nullptr) tls_->announce_end(task);
  is_broken_ = true;
  reads_since_ = std::min(reads_since_, runtime_.now());
  const Instant deadline = runtime_.now() + kLingerTime;
  while (may_send_more && runtime_.now() < deadline && receive(task, deadline)) {
  }
}

// Waits until `wanted` more bytes fit into `limit`, and closes stalled connections to that end.
Result<> ServerConnection::await_memory(Task& task, size_t wanted, size_t limit) {
  const Instant deadline = runtime_.now() + options_.body_time / 2;
  while (shared_.held_bytes + wanted > limit) {
    if (runtime_.now() >= deadline || task.cancelled()) return fail(Errc::kBusy, kNoMemory);
    ServerConnection* slowest = nullptr;
    for (const auto& other : shared_.open)
      if (other->held_bytes_ > 0 &&
          (slowest == nullptr || other->waits_since() < slowest->waits_since()))
        slowest = other.get();
    if (slowest != nullptr && slowest->waits_since() <= runtime_.now() - kStallTime)
      slowest->close();
    (void)shared_.memory_freed.wait(task, std::min(deadline, runtime_.now() + kStallTime / 4));
  }
  return {};
}

// Streams, and requests that arrive together, have passed await_memory() before they need memory.
bool ServerConnection::must_drop(size_t bytes) const {
  return bytes > kDroppableBytes && shared_.held_bytes > 2 * options_.bodies_size_max;
}

void ServerConnection::hold(size_t bytes) {
  if (bytes < held_bytes_) shared_.memory_freed.notify_all();
  shared_.held_bytes += bytes - std::exchange(held_bytes_, bytes);
}

}  // namespace taffrail::http
