#include "net/http/client.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "net/http/parser.h"
#include "net/tls.h"

namespace taffrail::http {
namespace {

constexpr size_t kResponseHeadMax = 64_KiB;
constexpr size_t kChunkLineMax = 1_KiB;

std::optional<size_t> number_in(std::string_view text, int base) {
  size_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

class ResponseReader {
 public:
  ResponseReader(Connection& socket, size_t body_size_max, Instant deadline)
      : socket_(socket), body_size_max_(body_size_max), deadline_(deadline) {}

  Result<Response> read(Task& task) {
    Response response;
    std::string head;
    // Responses of the class 1xx only precede the real one.
    for (size_t heads = 0; heads == 0 || response.status < 200; ++heads) {
      head = TRY(read_head(task));
      // "HTTP/1.1 200 OK".
      const auto status = head.size() < 12 ? std::nullopt : number_in(head.substr(9, 3), 10);
      if (!head.starts_with("HTTP/1.") || !status || heads > 8) return not_http();
      response.status = static_cast<int>(*status);
    }
    response.type = find_header(head, "content-type").value_or("");
    if (const auto coding = find_header(head, "transfer-encoding")) {
      if (!same_word(*coding, "chunked")) return not_http();
      response.body = TRY(read_chunks(task));
    } else if (const auto length = find_header(head, "content-length")) {
      TRY(append(task, number_in(*length, 10), response.body));
    } else {
      while (unread_.size() <= body_size_max_ && TRY(receive(task))) {
      }
      TRY(append(task, unread_.size(), response.body));
    }
    return response;
  }

 private:
  std::unexpected<Error> not_http() const {
    return fail(Errc::kCorrupt,
                fmt::format("{} did not send a whole HTTP response", socket_.peer().text()));
  }

  // False at the end of the stream.
  Result<bool> receive(Task& task) {
    std::array<uint8_t, 4096> piece;
    const size_t count = TRY(socket_.read(task, piece, deadline_));
    unread_.append(as_text(ByteView(piece).first(count)));
    return count > 0;
  }

  std::string take(size_t size) {
    std::string taken = unread_.substr(0, size);
    unread_.erase(0, size);
    return taken;
  }

  Result<std::string> read_head(Task& task) {
    for (;;) {
      if (const std::optional<size_t> end = end_of_head(unread_)) return take(*end);
      if (unread_.size() > kResponseHeadMax || !TRY(receive(task))) return not_http();
    }
  }

  Result<std::string> read_line(Task& task) {
    for (;;) {
      if (const size_t end = unread_.find("\r\n"); end != unread_.npos)
        return take(end + 2).substr(0, end);
      if (unread_.size() > kChunkLineMax || !TRY(receive(task))) return not_http();
    }
  }

  Result<> append(Task& task, std::optional<size_t> size, std::string& body) {
    if (!size) return not_http();
    if (*size > body_size_max_ - body.size())
      return fail(Errc::kTooLarge,
                  fmt::format("the response is longer than {} bytes", body_size_max_));
    while (unread_.size() < *size)
      if (!TRY(receive(task))) return not_http();
    body += take(*size);
    return {};
  }

  // Trailers are left unread, since the connection is not used again.
  Result<std::string> read_chunks(Task& task) {
    for (std::string body;;) {
      const std::string line = TRY(read_line(task));
      const std::optional<size_t> size = number_in(line.substr(0, line.find_first_of("; \t")), 16);
      if (size == 0u) return body;
      TRY(append(task, size, body));
      if (!TRY(read_line(task)).empty()) return not_http();
    }
  }

  Connection& socket_;
  const size_t body_size_max_;
  const Instant deadline_;
  std::string unread_;
};

Result<Response> get_from(Task& task, Runtime& runtime, const Url& url,
                          const ClientOptions& options, Instant deadline) {
  if (url.https && options.tls == nullptr)
    return fail(Errc::kInvalid, "an https address needs trusted certificates");
  if (options.authorization.find_first_of("\r\n") != std::string::npos)
    return fail(Errc::kInvalid, "the Authorization header contains a line break");
  std::unique_ptr<Connection> socket = TRY(runtime.net().connect(task, url.at, deadline));
  if (url.https)
    socket = TRY(connect_tls(task, runtime, std::move(socket), options.tls, url.at.host, deadline));
  std::string host = url.at.text();
  if (url.at.port == (url.https ? 443 : 80)) host.resize(host.rfind(':'));
  const std::string request = fmt::format(
      "GET {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: taffrail\r\n{}Connection: close\r\n\r\n",
      url.target, host,
      options.authorization.empty() ? "" : "Authorization: " + options.authorization + "\r\n");
  TRY(socket->write(task, Slice(request), deadline));
  return ResponseReader(*socket, options.body_size_max, deadline).read(task);
}

}  // namespace

Result<Url> Url::parse(std::string_view text) {
  const size_t scheme = text.find("://");
  Url url;
  url.https = same_word(text.substr(0, scheme), "https");
  if (scheme == text.npos || (!url.https && !same_word(text.substr(0, scheme), "http")))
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

Result<Response> get(Task& task, Runtime& runtime, std::string_view url,
                     const ClientOptions& options, Instant deadline) {
  const Url parsed = TRY(Url::parse(url));
  return get_from(task, runtime, parsed, options, deadline);
}

Result<Response> get(Task& task, Runtime& runtime, const Endpoint& from, std::string_view path,
                     Instant deadline) {
  return get_from(task, runtime, {false, from, std::string(path)}, {.body_size_max = 64_MiB},
                  deadline);
}

}  // namespace taffrail::http
