// HTTP/1.1 for operators and their probes: GET and HEAD, one request for each connection.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "net/http/message.h"
#include "runtime/runtime.h"

namespace taffrail::crypto {
class TlsContext;
}

namespace taffrail::http {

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

  /// Before start(): the server speaks TLS. `context` is called for each new connection; if it
  /// gives none, the connection is closed. A request in plain text is answered with status 400,
  /// unless its path is one of `plain_paths`.
  void use_tls(std::function<std::shared_ptr<const crypto::TlsContext>()> context,
               std::vector<std::string> plain_paths = {});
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

}  // namespace taffrail::http
