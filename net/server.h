// Kafka's framing on a listener: a 4-byte big-endian length, then that many bytes, both ways;
// requests of one connection are begun in order and answered in order, and the next is read while
// the last waits.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/answer_bytes.h"
#include "base/bytes.h"
#include "base/file_range.h"
#include "base/result.h"
#include "net/frame_buffer.h"
#include "net/memory_budget.h"
#include "runtime/net.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail {

class Admission;
namespace crypto {
class TlsContext;
}
namespace security {
struct Identity;
class Login;
}  // namespace security

/// Outgoing bytes in order, length prefix included. Record batches are slices from a socket or the
/// log, never copies.
using Chain = std::vector<Slice>;
size_t chain_size(const Chain& chain);

/// What api/access/access.h remembers about a connection. A copy is empty, because copies of
/// ConnectionInfo go to other threads.
struct KnownRights;
struct RightsCache {
  RightsCache() = default;
  RightsCache(const RightsCache&) {}
  RightsCache(RightsCache&&) = default;
  RightsCache& operator=(RightsCache other) {
    known = std::move(other.known);
    return *this;
  }
  ~RightsCache() = default;

  std::shared_ptr<KnownRights> known;
};

/// Describes a connection. Lives as long as the connection does; a handler may keep state in it.
struct ConnectionInfo {
  uint64_t id = 0;       ///< Counted per server.
  std::string listener;  ///< Name of the listener that accepted it ("PLAINTEXT").
  Endpoint peer;
  Instant accepted_at = {};
  struct Certificate {
    std::string subject;  ///< As Java prints it: "CN=billing,O=Example".
    WallTime expires;     ///< The earliest expiry in its chain.
  };
  /// The client's verified certificate, if it presented one.
  std::optional<Certificate> certificate = {};
  bool can_send_file = true;  ///< False under TLS: a response must have no ranges of files.
  /// False until the connection has logged in (see Server). The handler sets it, in begin() or in a
  /// `finish`, if ServerOptions::needs_login; otherwise it is true before the first request.
  bool admitted = true;
  /// The handler's state of a SASL exchange.
  std::shared_ptr<security::Login> login = {};
  /// Set by the handler once it knows the principal; null before.
  std::shared_ptr<const security::Identity> identity;
  std::string client_id;      ///< From the last request; escape before logging.
  std::string software_name;  ///< From ApiVersions 3+, else empty.
  std::string software_version;
  MemoryBudget::Reader reader = {};
  /// The most requests that were in flight of late. Each request lowers an earlier peak by one.
  size_t depth = 1;
  /// Set by the handler: no new request starts before this time. Running ones continue.
  Instant muted_until = {};
  /// Added to by the handler: work that other shards did for this connection that is not yet
  /// charged to a quota.
  Duration worked_elsewhere = {};
  /// Set by a `finish`: once that has returned, the connection is closed. Earlier responses may be
  /// lost.
  std::string close_because;
  /// Set by the handler for one request: all of its work is done on this other shard.
  std::optional<ShardId> works_on = {};
  /// Set by the handler: this shard has state of the connection, so it does not move.
  bool stays = false;
  /// Set by the handler if any shard has state that ends with the connection. Unlike `id`, it is
  /// unique in the node, and a move does not change it.
  std::optional<std::pair<ShardId, uint64_t>> lasting_id = {};
  RightsCache rights = {};
  /// The handler's counts of connections that include this one, as bits.
  uint8_t counted_in = 0;
  /// Set by the handler: a limit of connections refuses this one, and `close_because` names it.
  bool exceeds_limit = false;
};

/// A connection on its way to another shard. None of its requests is in flight.
struct MovingConnection {
  std::unique_ptr<Connection> socket;
  ConnectionInfo info;
  FrameBuffer received;
  ShardId from;
  uint32_t moves = 0;
};

/// The state of a request after the handler's ordered phase.
struct Begun {
  /// The answer, or empty and `finish` set, or both empty: no answer is due (acks=0).
  std::optional<AnswerBytes> answer;
  /// Runs in a fiber of its own and gives the answer, an empty chain if none is due after all; it
  /// may wait as long as it likes (a long poll, a commit). Later requests are begun meanwhile, but
  /// answered after. Cancelled when the connection ends first; what it then gives is dropped.
  std::move_only_function<AnswerBytes(Task&)> finish;
  /// `finish` only waits for what is under way, so it may begin late. Such requests of a connection
  /// share one fiber, and are finished one after the other.
  bool in_turn = false;
  /// The memory that the request holds until it is answered; if not set, its size.
  std::optional<ByteCount> holds;
  /// Clients choose how long `finish` waits. Other connections do not wait for its memory, nor for
  /// that of the requests behind it (see MemoryBudget).
  bool parks = false;
  /// Set: the connection is closed after earlier responses have been sent; one log line names the
  /// peer and this reason.
  std::string close_because;
  /// No further request is begun, and the connection is closed once this response has been sent.
  /// Nothing is logged.
  bool is_last = false;

  static Begun now(AnswerBytes answer);
  /// now(), with is_last.
  static Begun last(AnswerBytes answer);
  static Begun later(std::move_only_function<AnswerBytes(Task&)> finish);
  static Begun nothing();
  static Begun close(std::string why);
};

class RequestHandler {
 public:
  virtual ~RequestHandler() = default;
  /// Called once per connection, before any read. Zero accepts it, unless
  /// ConnectionInfo::exceeds_limit was set. Otherwise it stays open and unread for that long, and
  /// is then closed.
  virtual Duration turn_away_for(Task& task, ConnectionInfo& connection) {
    (void)task, (void)connection;
    return {};
  }
  /// True: this request waits up to `idle_max` until all earlier ones are answered.
  virtual bool waits_for_earlier(ByteView /*frame*/) const { return false; }
  /// `frame` is one request without its length. The next request of the same connection is not
  /// begun before this returns, so what must keep its order (appending) happens here.
  virtual Begun begin(Task& task, ConnectionInfo& connection, Slice frame) = 0;
  /// Called when a connection has ended and none of its requests runs any more. It is not called
  /// for a move to another shard, nor when the server stops.
  virtual void end(const ConnectionInfo& connection) { (void)connection; }
  /// Called before an idle connection is closed. True gives it another ServerOptions::idle_max.
  virtual bool is_needed(Task&, const ConnectionInfo&) { return false; }
};

struct ServerOptions {
  /// socket.request.max.bytes: larger closes the connection.
  uint32_t frame_size_max = 104'857'600;
  uint32_t in_flight_max = 64;  ///< Requests of one connection begun and not yet answered.
  ByteCount in_flight_bytes_max = 128_MiB;  ///< Requests and unsent answers of one connection.
  uint32_t connections_max = 100'000;       ///< Further ones are closed at once.
  Duration idle_max = 600_s;                ///< connections.max.idle.ms, see Server.
  Duration nap_after = 1_s;  ///< A connection quiet for this long gives its buffer back.
  /// Shared with other servers; none: each connection has its own limit alone.
  MemoryBudget* memory = nullptr;
  /// Takes a connection to Server::adopt() of the same listener on another shard. None: all stay.
  std::function<void(ShardId, MovingConnection)> move = nullptr;
  /// A connection moves after so many requests in a row for one other shard. A move empties its
  /// pipeline, so each further move takes twice as many.
  uint32_t move_after = 64;

  /// Set for a listener with TLS. It is called for each new connection, so the context can be
  /// replaced. If it gives none, the connection is closed.
  std::function<std::shared_ptr<const crypto::TlsContext>()> tls = nullptr;
  bool needs_login = false;  ///< The handler decides on ConnectionInfo::admitted.
  /// Shared with the shard's other servers. It is required with `tls` or `needs_login`.
  Admission* admission = nullptr;
  Duration admit_within = 10_s;
  uint32_t frame_size_before_login = 64 * 1024;
};

/// One listener and its connections.
///
/// A connection ends when the peer ends it, when the handler says so, at a length that is negative
/// or past the limit, and after idle_max in which nothing is in flight and no whole request came: a
/// request that dribbles in does not keep it, nor does a peer that stalls a write for as
/// long. What ends a connection against the peer's will is one log line. Requests in flight are
/// cancelled then.
///
/// On a listener with TLS or logins, a connection must be admitted within admit_within. Until then
/// it needs a place (net/admission.h), its frames are small, and it runs one request at a time.
class Server {
 public:
  Server(Runtime& runtime, std::string listener_name, RequestHandler& handler,
         ServerOptions options);
  ~Server();

  /// bind() and accept_clients().
  Result<> start(Task& task, const Endpoint& at);
  /// Binds: local() is known, and no connection is accepted yet. Errors: as Net::listen.
  Result<> bind(Task& task, const Endpoint& at);
  void accept_clients();
  /// Serves a connection that another shard has given up.
  void adopt(MovingConnection connection);
  /// With the port really bound.
  Endpoint local() const;
  /// Accepts no more, closes every connection, ends every fiber.
  void stop(Task& task);
  size_t connection_count() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail
