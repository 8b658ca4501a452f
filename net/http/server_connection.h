// One connection of HttpServer: its requests, their bodies, and the responses.
#pragma once

#include <list>
#include <memory>
#include <string>
#include <vector>

#include "net/http/parser.h"
#include "net/http/server.h"
#include "net/refusal_log.h"
#include "runtime/fair_turns.h"
#include "runtime/sync.h"

namespace taffrail {
class TlsConnection;
}

namespace taffrail::http {

class ServerConnection;

/// What the connections of a server share.
struct ServerShared {
  Runtime& runtime;
  const HttpServer::Handler handler;
  const ServerOptions options;
  std::function<std::shared_ptr<const crypto::TlsContext>()> tls = nullptr;
  std::vector<std::string> plain_paths = {};
  RefusalLog refusals{runtime, "HTTP"};
  std::list<std::shared_ptr<ServerConnection>> open = {};
  size_t streams = 0;
  size_t held_bytes = 0;  ///< In large bodies of requests and responses.
  WaitQueue memory_freed{};
  /// The computations of handshakes take turns by address. Otherwise a burst of connections would
  /// fill the queue of Runtime::compute(), which the logins of all clients need.
  FairTurns handshakes{4, 2};
};

class ServerConnection final : BodyReader, BodyWriter, PeerWatch {
 public:
  ServerConnection(ServerShared& shared, std::unique_ptr<Connection> socket);

  /// Until the connection ends.
  void serve(Task& task);
  /// serve() returns soon after.
  void close() { socket_->close(); }

  const Endpoint& peer() const { return peer_; }
  /// Since when it has waited for the peer to send or to read; never() if it does not wait.
  Instant waits_since() const { return std::min(reads_since_, writes_since_); }
  /// Whether it has received the head of a request, and has not yet sent the whole response.
  bool is_answering() const { return is_answering_; }

 private:
  Result<bool> serve_one(Task& task);
  Result<Head> read_head(Task& task);
  Result<> shake_hands(Task& task, ByteView first, Instant deadline);
  Result<> receive(Task& task, Instant deadline);
  Result<> send(Task& task, std::string_view bytes, Instant deadline);
  Response answer(Task& task, Request& request);
  Response refusal(int status, std::string_view message) const;
  std::optional<std::string> head_of(const Response& response) const;
  Result<> respond(Task& task, Response response);
  Result<> send_whole(Task& task, std::string head, std::string_view body);
  Result<> send_stream(Task& task, std::string_view head, const Response& response);
  void watch_peer(Task& task, Scope& work);
  Result<> invite_body(Task& task);
  Result<> read_more(Task& task, std::string& body, Instant deadline);
  bool skip_body(Task& task);
  void linger(Task& task);
  Result<> await_memory(Task& task, size_t wanted, size_t limit);
  bool must_drop(size_t bytes) const;
  void hold(size_t bytes);

  Result<std::string> read(Task& task, Instant deadline) override;
  Result<std::string> read_all(Task& task) override;
  Result<> write(Task& task, std::string_view bytes) override;
  void while_connected(Task& task, const std::function<void(Task&)>& work) override;

  ServerShared& shared_;
  Runtime& runtime_;
  const ServerOptions& options_;
  std::unique_ptr<Connection> socket_;
  TlsConnection* tls_ = nullptr;  ///< `socket_`, if it is encrypted.
  const Endpoint peer_;
  Parser parser_;
  uint64_t requests_ = 0;
  bool has_received_ = false;
  bool is_broken_ = false;  ///< The end of the present request cannot be found.
  bool is_answering_ = false;
  Instant reads_since_;
  Instant writes_since_ = Instant::never();
  size_t held_bytes_ = 0;
  size_t bytes_in_turn_ = 0;
  WaitQueue body_ended_;

  /// The present request.
  struct Exchange {
    std::optional<uint64_t> length = {};
    bool is_1_0 = false;
    bool is_get = false;
    bool is_head = false;
    bool keeps_alive = false;
    bool awaits_continue = false;
  } exchange_;
};

}  // namespace taffrail::http
