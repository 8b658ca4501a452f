// Requests and responses of HTTP/1.1, as server and client share them.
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

/// The value of the first header called `name`, which is in lower case.
std::optional<std::string_view> header_in(const std::vector<Header>& headers,
                                          std::string_view name);

/// The body of a request, as it arrives.
class BodyReader {
 public:
  virtual ~BodyReader() = default;
  /// The next bytes, at least one and at most 64 KiB; empty at the end. The server's limits on
  /// bodies do not apply. Errors: kTimedOut, after which it may be called again; kClosed,
  /// kCancelled, kCorrupt.
  virtual Result<std::string> read(Task& task, Instant deadline) = 0;
  /// The whole body, within the server's limits of size and time. Errors: as read(); kTooLarge;
  /// kBusy if other bodies use all the memory.
  virtual Result<std::string> read_all(Task& task) = 0;
};

/// The body of a response that is sent while it is made.
class BodyWriter {
 public:
  virtual ~BodyWriter() = default;
  /// Sends `bytes` at once. Errors: kClosed; kTimedOut if the peer does not read; kCancelled.
  virtual Result<> write(Task& task, std::string_view bytes) = 0;
};

/// Lets a handler that waits for long notice that its client has gone.
class PeerWatch {
 public:
  virtual ~PeerWatch() = default;
  /// Runs `work` to its end, in a task that is cancelled when the client closes the connection
  /// after the request's body, or when `task` is cancelled.
  virtual void while_connected(Task& task, const std::function<void(Task&)>& work) = 0;
};

struct Request {
  std::string method;
  std::string path;                ///< "/metrics", without the query.
  std::string authorization = {};  ///< The value of that header. It is a secret: never log it.
  Endpoint peer = {};
  std::string query = {};  ///< What follows the "?". Like `path`, it is not percent-decoded.
  std::vector<Header> headers = {};
  std::string body = {};
  /// The server sets it in place of `body`, so that a handler can refuse a request before its body
  /// is sent. It can be read until the response has ended.
  BodyReader* more = nullptr;
  bool is_tls = false;
  PeerWatch* watch = nullptr;  ///< The server sets it. It can be used until the handler returns.

  /// The first header called `name`, which is in lower case.
  std::optional<std::string_view> header(std::string_view name) const {
    return header_in(headers, name);
  }
  bool operator==(const Request&) const = default;
};

struct Response {
  int status = 200;
  std::string body = {};
  std::string type = "text/plain; charset=utf-8";
  std::vector<Header> headers = {};
  /// If set, it writes the body in place of `body`. If it fails, the connection is closed without
  /// the last chunk, so that the client sees that the body is incomplete. Its task is cancelled
  /// when the client closes the connection. It is not called for HEAD, or if the server refuses.
  std::function<Result<>(Task&, BodyWriter&)> stream = nullptr;

  std::optional<std::string_view> header(std::string_view name) const {
    return header_in(headers, name);
  }
};

}  // namespace taffrail::http
