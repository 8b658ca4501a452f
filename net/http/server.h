// HTTP/1.1 for operators and their probes: GET and HEAD, one request for each connection.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "runtime/runtime.h"

namespace taffrail::http {

struct Request {
  std::string method;
  std::string path;  ///< "/metrics", without what stands behind a '?'.
  bool operator==(const Request&) const = default;
};

struct Response {
  int status = 200;
  std::string body = {};
  std::string type = "text/plain; charset=utf-8";
};

/// The first line of a request. Errors: kInvalid if it is none; kUnsupported for another version
/// than 1.x.
Result<Request> parse_request(std::string_view line);

/// Input is untrusted. A request may take 8 KiB and 5 s, and its response must be read in 5 s.
/// Beyond 32 connections, the oldest one that waits for its peer is closed.
class HttpServer {
 public:
  /// Called in a fiber of its own for each GET and HEAD.
  using Handler = std::function<Response(Task&, const Request&)>;

  /// `runtime` outlives it.
  HttpServer(Runtime& runtime, Handler handler);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  /// Errors: as Net::listen.
  Result<> start(Task& task, const Endpoint& at);
  /// With the port that was really bound.
  Endpoint local() const;
  /// Accepts no more, and ends every fiber. Before it goes, if start() was called.
  void stop(Task& task);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

/// Sends one GET, for probes. Errors: as Net::connect and Connection::read; kCorrupt if it is no
/// HTTP; kTooLarge past 64 MiB.
Result<Response> get(Task& task, Runtime& runtime, const Endpoint& from, std::string_view path,
                     Instant deadline);

}  // namespace taffrail::http
