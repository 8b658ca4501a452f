// An HTTP/1.1 server, for a node's health checks and metrics and for the gateway.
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

/// The defaults suit health checks: small limits, no bodies, one request for each connection.
struct ServerOptions {
  /// Beyond it, a connection that waits for its peer is closed: of the address that has the most
  /// connections, the connection that has waited longest.
  size_t connections_max = 32;
  size_t streams_max = 0;  ///< Streamed responses at a time. Further ones get status 503.
  size_t head_size_max = 8_KiB;
  size_t body_size_max = 0;    ///< For BodyReader::read_all().
  size_t bodies_size_max = 0;  ///< For all bodies together, until their responses are sent.
  Duration head_time = 5_s;    ///< For the TLS handshake and the head of a request.
  Duration body_time = 5_s;    ///< For BodyReader::read_all().
  Duration write_time = 5_s;   ///< For a response, or for each write of a streamed response.
  /// How long a connection stays open between requests. If zero, it serves one request.
  Duration idle_time = {};
  std::vector<Header> headers = {};  ///< Added to every response.
  /// Makes the responses that the server sends by itself. By default they are plain text.
  std::function<Response(int status, std::string_view message)> refusal = nullptr;
};

/// Input is untrusted. Requests of a connection are answered one after the other.
class HttpServer {
 public:
  /// Called in the connection's fiber as soon as the head of a request has arrived; the body comes
  /// from Request::more. The request lives until the response has been sent. A response to HEAD is
  /// sent without its body.
  using Handler = std::function<Response(Task&, Request&)>;

  /// `runtime` outlives it.
  HttpServer(Runtime& runtime, Handler handler, ServerOptions options = {});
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
  /// Closes every connection and ends every fiber. Before it is destroyed, if start() was called.
  void stop(Task& task);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail::http
