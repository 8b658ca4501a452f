#include "net/http/client.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/text/strings.h"
#include "net/http/parser.h"
#include "net/tls.h"

namespace taffrail::http {
namespace {

constexpr size_t kResponseHeadMax = 64_KiB;
constexpr size_t kBodyTurnBytes = 512_KiB;
constexpr size_t kInterimResponsesMax = 8;
// Less than servers usually wait, so that a request seldom meets a connection that is closing.
constexpr Duration kKeptConnectionTime = 30_s;

bool is_visible_ascii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; });
}

Result<std::string> text_of(const Url& base, const ClientOptions& options, const Request& request,
                            bool has_more, size_t later_bytes) {
  std::string target = base.target;
  if (target.ends_with('/') && !request.path.empty()) target.pop_back();
  target += request.path;
  if (!request.query.empty()) target += "?" + request.query;
  if (request.method.empty() || !is_visible_ascii(request.method + target))
    return fail(Errc::kInvalid, "the method, the path and the query must be printable ASCII");
  std::string text = request.method + " " + target + " HTTP/1.1\r\n";
  std::string host = base.at.text();
  if (base.at.port == (base.https ? 443 : 80)) host.resize(host.rfind(':'));
  if (!request.header("host") && !append_header(text, "Host", host))
    return fail(Errc::kInvalid, "the host contains a control character");
  if (!request.header("user-agent")) text += "User-Agent: taffrail\r\n";
  const std::string& login =
      request.authorization.empty() ? options.authorization : request.authorization;
  if (!login.empty() && !append_header(text, "Authorization", login))
    return fail(Errc::kInvalid, "the Authorization header contains a line break");
  for (const Header& header : request.headers)
    if (equal_ignoring_case(header.name, "content-length") ||
        equal_ignoring_case(header.name, "transfer-encoding") ||
        !append_header(text, header.name, header.value))
      return fail(Errc::kInvalid, "the header " + escaped(header.name) + " cannot be sent");
  if (has_more) {
    text += "Transfer-Encoding: chunked\r\n\r\n";
    if (!request.body.empty()) append_chunk(text, request.body);
    return text;
  }
  const size_t length = request.body.size() + later_bytes;
  if (length > 0 || request.method == "POST" || request.method == "PUT")
    text += fmt::format("Content-Length: {}\r\n", length);
  return std::move(text.append("\r\n").append(request.body));
}

Result<std::unique_ptr<Connection>> open_tunnel(Task& task, Runtime& runtime,
                                                std::string_view proxy, const Endpoint& to,
                                                Instant deadline) {
  const Endpoint at = TRY(parse_proxy(proxy));
  std::unique_ptr<Connection> socket = TRY(runtime.net().connect(task, at, deadline));
  const std::string request = fmt::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\n\r\n", to.text());
  TRY(socket->write(task, Slice(request), deadline));
  // The server speaks only after the client, so none of its bytes is read here.
  Parser parser(Parser::Kind::kResponses, kResponseHeadMax);
  std::array<uint8_t, 1_KiB> piece;
  for (;;) {
    const size_t count = TRY(socket->read(task, piece, deadline));
    if (count == 0) return fail(Errc::kClosed, "the proxy has closed the connection");
    parser.feed(as_text(ByteView(piece).first(count)));
    const std::optional<Head> head = TRY(parser.head(/*answers_head=*/true));
    if (head && head->status / 100 == 2) return socket;
    if (head)
      return fail(Errc::kUnavailable,
                  fmt::format("the proxy {} responds with the status {}", at.text(), head->status));
  }
}

}  // namespace

Result<Url> Url::parse(std::string_view text) {
  const size_t scheme = text.find("://");
  Url url;
  url.https = equal_ignoring_case(text.substr(0, scheme), "https");
  if (scheme == text.npos || (!url.https && !equal_ignoring_case(text.substr(0, scheme), "http")))
    return fail(Errc::kInvalid, "the address must begin with https:// or http://");
  if (!std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; }))
    return fail(Errc::kInvalid, "the address may contain only printable ASCII, and no spaces");
  text = text.substr(0, text.find('#')).substr(scheme + 3);
  std::string host(text.substr(0, text.find_first_of("/?")));
  url.target = text.substr(host.size());
  if (!url.target.starts_with('/')) url.target.insert(0, "/");
  if (host.contains('@'))
    return fail(Errc::kInvalid, "the address must not contain a user name or a password");
  if (!host.contains(':') || host.ends_with(']')) host += url.https ? ":443" : ":80";
  url.at = TRY(Endpoint::parse(host));
  if (url.at.host.empty()) return fail(Errc::kInvalid, "the address names no host");
  return url;
}

Result<Endpoint> parse_proxy(std::string_view text) {
  const Url url = TRY(Url::parse(text));
  if (url.https || url.target != "/")
    return fail(Errc::kInvalid, "the address of a proxy must have the form http://HOST:PORT");
  return url.at;
}

std::string percent_encoded(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    if (is_letter || std::string_view("0123456789-._~").contains(c))
      out += c;
    else
      out += fmt::format("%{:02X}", static_cast<uint8_t>(c));
  }
  return out;
}

struct Client::State {
  Runtime& runtime;
  const Url base;
  const ClientOptions options;
  /// Shared, because write() may still wait on a connection that read() has given up.
  std::shared_ptr<Connection> socket = nullptr;
  std::optional<Parser> parser = std::nullopt;
  Instant last_heard{};
  bool is_reused = false;
  bool is_head = false;
  bool is_writing = false;   ///< The request has not been sent to its end.
  bool has_heard = false;    ///< A byte of the response has arrived.
  bool keeps_alive = false;  ///< By the head of the response to the last request.

  // False at the end of the stream.
  Result<bool> receive_more(Task& task, Instant deadline) {
    if (socket == nullptr) return fail(Errc::kClosed, "the connection is closed");
    std::array<uint8_t, 32_KiB> piece;
    const size_t count = TRY(socket->read(task, piece, deadline));
    if (count == 0) return keeps_alive = false;
    parser->feed(as_text(ByteView(piece).first(count)));
    last_heard = runtime.now();
    return has_heard = true;
  }

  // A request that cannot be repeated first checks whether the server has closed the connection.
  bool can_reuse(Task& task, bool is_repeatable) {
    if (socket == nullptr || !keeps_alive || is_writing || !parser->body_has_ended() ||
        parser->buffered() > 0 || runtime.now() - last_heard > kKeptConnectionTime)
      return false;
    if (is_repeatable) return true;
    const Result<bool> unasked = receive_more(task, runtime.now());
    return !unasked && unasked.error().code == Errc::kTimedOut;
  }

  Result<> begin(Task& task, const Request& request, Instant deadline, bool has_more,
                 bool is_repeatable, const Slice& body = {}) {
    const std::string text = TRY(text_of(base, options, request, has_more, body.size()));
    if (base.https && options.tls == nullptr)
      return fail(Errc::kInvalid, "an https address needs trusted certificates");
    is_reused = can_reuse(task, is_repeatable);
    has_heard = keeps_alive = false;
    if (!is_reused) {
      close();
      std::unique_ptr<Connection> made =
          TRY(options.proxy.empty() ? runtime.net().connect(task, base.at, deadline)
                                    : open_tunnel(task, runtime, options.proxy, base.at, deadline));
      if (base.https)
        made =
            TRY(connect_tls(task, runtime, std::move(made), options.tls, base.at.host, deadline));
      socket = std::move(made);
      parser.emplace(Parser::Kind::kResponses, kResponseHeadMax);
    }
    is_head = request.method == "HEAD";
    is_writing = true;
    TRY(socket->write(task, Slice(text), deadline));
    for (size_t at = 0; at < body.size(); at += kBodyTurnBytes) {
      if (at > 0) give_way(task);
      TRY(socket->write(task, body.sub(at, std::min(kBodyTurnBytes, body.size() - at)), deadline));
    }
    is_writing = has_more;
    return {};
  }

  Result<Head> read_head(Task& task, Instant deadline) {
    if (socket == nullptr) return fail(Errc::kClosed, "the connection is closed");
    // Responses of the class 1xx only precede the real one.
    for (size_t interim = 0; interim <= kInterimResponsesMax;) {
      Result<std::optional<Head>> head = parser->head(is_head);
      if (!head) return not_http(head.error().message);
      if (*head && (*head)->status / 100 != 1) return **std::move(head);
      if (*head)
        ++interim;
      else if (!TRY(receive_more(task, deadline)))
        return not_http("the connection was closed", Cause::kNoResponse);
    }
    return not_http("there are too many interim responses");
  }

  Result<> read_more(Task& task, std::string& body, uint64_t size_max, Instant deadline) {
    if (!parser) return fail(Errc::kClosed, "the connection is closed");
    for (const size_t before = body.size();;) {
      Result<> parsed = parser->body(body);
      if (parsed && (body.size() > size_max || parser->announced_bytes() > size_max - body.size()))
        return fail(Errc::kTooLarge, fmt::format("the response is longer than {} bytes", size_max));
      if (parsed && (body.size() > before || parser->body_has_ended())) return {};
      if (parsed && !TRY(receive_more(task, deadline))) parsed = parser->end_of_input();
      if (parsed) continue;
      if (parsed.error().code != Errc::kTooLarge) return not_http(parsed.error().message);
      close();
      return parsed;
    }
  }

  std::unexpected<Error> not_http(std::string_view why, Cause cause = Cause::kNone) {
    close();
    return fail(Errc::kCorrupt, cause,
                fmt::format("{} did not send a whole HTTP response: {}", base.at.text(), why));
  }

  void close() {
    if (socket != nullptr) std::exchange(socket, nullptr)->close();
    parser.reset();
  }
};

Client::Client(Runtime& runtime, Url base, ClientOptions options)
    : state_(new State{runtime, std::move(base), std::move(options)}) {}
Client::~Client() = default;

Result<Response> Client::ask(Task& task, const Request& request, const Slice& body,
                             Instant deadline) {
  State& state = *state_;
  const bool is_repeatable = request.method == "GET" || request.method == "HEAD";
  const auto attempt = [&]() -> Result<Response> {
    Result<> sent = state.begin(task, request, deadline, false, is_repeatable, body);
    // A server may refuse a request and close the connection before it has read the body.
    if (!sent && (sent.error().code != Errc::kClosed || state.socket == nullptr))
      return std::unexpected(std::move(sent).error());
    return receive(task, deadline);
  };
  Result<Response> response = attempt();
  if (!response && is_repeatable && state.is_reused && !state.has_heard &&
      (response.error().code == Errc::kClosed || response.error().code == Errc::kCorrupt))
    response = attempt();
  return response;
}

Result<Response> Client::send(Task& task, const Request& request, Instant deadline) {
  State& state = *state_;
  Result<Response> response = ask(task, request, {}, deadline);
  while (response && !state.parser->body_has_ended())
    TRY(state.read_more(task, response->body, state.options.body_size_max, deadline));
  return response;
}

Result<> Client::begin(Task& task, const Request& request, Instant deadline, bool has_more) {
  return state_->begin(task, request, deadline, has_more, false);
}

Result<> Client::write(Task& task, std::string_view bytes, Instant deadline) {
  const std::shared_ptr<Connection> socket = state_->socket;
  if (socket == nullptr || !state_->is_writing) return fail(Errc::kClosed, "the request has ended");
  std::string text;
  append_chunk(text, bytes);
  TRY(socket->write(task, Slice(text), deadline));
  state_->is_writing = !bytes.empty();
  return {};
}

Result<Response> Client::receive(Task& task, Instant deadline) {
  Head head = TRY(state_->read_head(task, deadline));
  state_->keeps_alive = head.keeps_alive;
  std::string type(header_in(head.headers, "content-type").value_or(""));
  return Response{head.status, {}, std::move(type), std::move(head.headers)};
}

Result<std::string> Client::read(Task& task, Instant deadline) {
  std::string bytes;
  TRY(state_->read_more(task, bytes, UINT64_MAX, deadline));
  return bytes;
}

void Client::close() { state_->close(); }

namespace {

Result<Response> get_once(Task& task, Runtime& runtime, Url url, const ClientOptions& options,
                          Instant deadline) {
  const Request request{.method = "GET", .path = "", .headers = {{"Connection", "close"}}};
  return Client(runtime, std::move(url), options).send(task, request, deadline);
}

}  // namespace

Result<Response> get(Task& task, Runtime& runtime, std::string_view url,
                     const ClientOptions& options, Instant deadline) {
  return get_once(task, runtime, TRY(Url::parse(url)), options, deadline);
}

Result<Response> get(Task& task, Runtime& runtime, const Endpoint& from, std::string_view path,
                     Instant deadline) {
  return get_once(task, runtime, {false, from, std::string(path)}, {.body_size_max = 64_MiB},
                  deadline);
}

}  // namespace taffrail::http
