// Requests and responses of HTTP/1.1, and the parts of their syntax that server and client share.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "runtime/net.h"

namespace taffrail::http {

struct Header {
  std::string name;  ///< In lower case, if it was received.
  std::string value;
  bool operator==(const Header&) const = default;
};

/// The body of a message, as it arrives.
class BodyReader {
 public:
  virtual ~BodyReader() = default;
  /// The next bytes, at least one; empty at the end. Errors: kTimedOut, kClosed, kCancelled,
  /// kCorrupt.
  virtual Result<std::string> read(Task& task, Instant deadline) = 0;
};

/// The body of a response that is sent while it is made.
class BodyWriter {
 public:
  virtual ~BodyWriter() = default;
  /// Sends `bytes` at once. Errors: kClosed; kTimedOut if the peer does not read; kCancelled.
  virtual Result<> write(Task& task, std::string_view bytes) = 0;
};

struct Request {
  std::string method;
  std::string path;                ///< "/metrics", without the query.
  std::string authorization = {};  ///< The value of that header. It is a secret: never log it.
  Endpoint peer = {};
  std::string query = {};  ///< What follows the "?". Like `path`, it is not percent-decoded.
  std::vector<Header> headers = {};
  std::string body = {};
  /// Set in place of `body` for a request that the server was told to stream. It can be read until
  /// the response has ended.
  BodyReader* more = nullptr;
  bool is_tls = false;

  /// The first header called `name`, which is in lower case.
  std::optional<std::string_view> header(std::string_view name) const {
    for (const Header& each : headers)
      if (each.name == name) return each.value;
    return std::nullopt;
  }
  bool operator==(const Request&) const = default;
};

struct Response {
  int status = 200;
  std::string body = {};
  std::string type = "text/plain; charset=utf-8";
  std::vector<Header> headers = {};
  /// If set, it writes the body in place of `body`. If it fails, the connection is closed without
  /// the last chunk, so that the client sees that the body is incomplete.
  std::function<Result<>(Task&, BodyWriter&)> stream = nullptr;
};

/// The first line of a request. Errors: kInvalid if it is malformed; kUnsupported for another
/// version than 1.x.
Result<Request> parse_request(std::string_view line);
/// The size of a message's head, including its empty line; nothing if `text` has only a part of it.
std::optional<size_t> end_of_head(std::string_view text);
/// The value of the first header called `name`, which is in lower case.
std::optional<std::string_view> find_header(std::string_view head, std::string_view name);
/// Compares ASCII text without regard to case. `lower` is in lower case.
bool same_word(std::string_view text, std::string_view lower);

}  // namespace taffrail::http
