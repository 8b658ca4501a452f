// One connection to one broker: requests are queued at once and in order, many may be on their way,
// and answers come in the order of the requests.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "client/memory_charge.h"
#include "protocol/api.h"
#include "protocol/codec.h"
#include "protocol/errors.h"
#include "protocol/frame.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail::client {

struct ClientSecurity;
struct SaltedPassword;

/// Converts a broker's error code to an Error whose message starts with Kafka's name for the code.
/// Throughout the client, kRefused means that a certificate, a login or a right was refused, and it
/// is never retried.
/// `said` is the broker's message, which becomes the error's detail.
Error kafka_error(protocol::ErrorCode code, std::string_view about, std::string_view said = {});
/// Succeeds for kNone, and fails with kafka_error() otherwise.
Result<> check_code(protocol::ErrorCode code, std::string_view about, std::string_view said = {});
/// As kafka_error(), but kUnavailable for every code that Kafka calls retriable.
std::unexpected<Error> retriable_error(protocol::ErrorCode code, std::string_view about);
/// The code with which a broker has reported the error, or kNone if no broker has.
inline protocol::ErrorCode kafka_code(const Error& error) {
  return static_cast<protocol::ErrorCode>(error.remote_code);
}
/// Whether the code reports a missing right or a failed login.
bool is_denial(protocol::ErrorCode code);
inline bool lacks_right(const Error& error) {
  return is_denial(kafka_code(error)) &&
         kafka_code(error) != protocol::ErrorCode::kSaslAuthenticationFailed;
}
/// The kCorrupt error for a response that has other topics, partitions or groups than its request.
std::unexpected<Error> mismatched_response(std::string_view api);

/// Sees the frames of one connection, except those of SASL, for the simulator's checkers. No call
/// may wait.
class WireObserver {
 public:
  virtual ~WireObserver() = default;
  /// `frame` is a request that has been queued, with its length, in pieces.
  virtual void on_request(const std::vector<Slice>& frame) = 0;
  /// `frame` is the response to the oldest unanswered request, without its length.
  virtual void on_response(const Slice& frame) = 0;
  /// The version to use, at most `highest`, for a request whose sender takes any version.
  virtual int16_t choose_version(protocol::ApiKey key, int16_t highest) const = 0;
};

struct ConnectionOptions {
  std::string client_id = "taffrail";
  Duration connect_timeout = 10_s;
  /// How long an answer may take; past it the connection is given up.
  Duration request_timeout = 30_s;
  uint32_t frame_size_max = 256u << 20;  ///< Longest answer; a longer one ends the connection.
  /// TLS and the login (client/security.h); null: neither.
  std::shared_ptr<const ClientSecurity> security = nullptr;
  /// Cluster sets it, so that its connections hash the password once. It is for one thread.
  std::shared_ptr<SaltedPassword> salted_password = nullptr;
  /// If set, it makes the observer of each connection, or returns null.
  std::function<std::unique_ptr<WireObserver>(const Endpoint& peer, const std::string& client_id)>
      observe = nullptr;
  /// The requests are those of a client at another address, and the broker is told so
  /// (security::kRelayingSoftware). No rule for a host then gives that client a right.
  bool relayed = false;
  /// If set, large responses with records are charged to it. A response that does not fit is
  /// dropped, and its request fails as MemoryCharge::resize() does.
  std::shared_ptr<MemoryAccount> memory = nullptr;
  /// If set, each login uses its present value in place of `security`. After a change of the value,
  /// a connection re-authenticates before its next request.
  std::shared_ptr<const std::shared_ptr<const ClientSecurity>> latest_security = nullptr;
};

/// A pending response, shared by the connection and the waiter. Either may be destroyed first.
struct PendingAnswer {
  protocol::ApiKey key = protocol::ApiKey::kNone;
  int16_t version = 0;
  int32_t correlation = 0;
  bool answered = true;  ///< False: no answer is due (acks=0), `done` says that it was sent.
  Event done;
  Result<Slice> frame = Slice();  ///< Without its length; response header first.
  MemoryCharge memory = {};       ///< For `frame`, into which a decoded response points.
};

class KafkaConnection {
 public:
  /// Connects, asks what the broker speaks (ApiVersions, falling back to version 0 as KIP-511 has
  /// it), and logs in. The connection later re-authenticates by itself. Errors: kRefused if a
  /// certificate or the login is rejected, or if only one side uses TLS; kClosed, also if nothing
  /// listens; kTimedOut, kNotFound, kCorrupt, kCancelled; kUnsupported if the peer is no Kafka
  /// broker. `silent`, if given, is set if the peer accepted the connection but did not respond in
  /// time.
  static Result<std::shared_ptr<KafkaConnection>> dial(Task& task, Runtime& runtime,
                                                       const Endpoint& to,
                                                       const ConnectionOptions& options,
                                                       Instant deadline, bool* silent = nullptr);
  ~KafkaConnection();

  /// Whether requests can still be sent. False for good once it broke.
  bool is_open() const { return open_; }
  /// Whether the broker closed the connection at the first request after ApiVersions, as it does if
  /// it expects a login and the client has none.
  bool may_have_needed_login() const { return may_have_needed_login_; }
  const Endpoint& peer() const { return peer_; }
  /// The highest version of `key` that both sides speak, at most `max`. Errors: kUnsupported.
  Result<int16_t> version_of(protocol::ApiKey key, int16_t max = INT16_MAX) const;
  /// Asks for the cluster's level of a feature, which is 0 if it has none. Errors: as call().
  Result<int16_t> feature_level(Task& task, std::string_view name, Instant deadline);

  /// Queues `request` behind those before it; does not wait. Where it fails nothing was sent.
  /// Errors: kClosed; kInvalid if the request says something that the version cannot.
  template <class Request>
  Result<std::shared_ptr<PendingAnswer>> submit(const Request& request, int16_t version,
                                                bool answered = true) {
    return submit_any(AnyRequest(request), version, answered);
  }
  /// Waits for the answer and reads it. Past `deadline` the connection is broken: a broker answers
  /// in order, so that what comes after would wait for this one too. After an error the broker may
  /// have done what was asked, or may still do it. Errors: kTimedOut, kClosed, kCorrupt,
  /// kCancelled.
  template <class Response>
  Result<Response> receive(Task& task, PendingAnswer& pending, Instant deadline) {
    return read<Response>(receive_body(task, pending, deadline));
  }
  /// Both, with the highest common version.
  template <class Request>
  Result<typename Request::Response> call(Task& task, const Request& request, Instant deadline,
                                          int16_t version_max = INT16_MAX) {
    return read<typename Request::Response>(
        call_any(task, AnyRequest(request), deadline, version_max));
  }

  /// Breaks the connection: waiting fibers get kClosed. Its own fibers end by and by.
  void shut(const Error& why);
  /// Breaks the connection and waits until its fibers have ended. Before the destructor.
  void close(Task& task);

 private:
  struct Key {};  // Only dial() makes connections.

 public:
  KafkaConnection(Key, Runtime& runtime, std::unique_ptr<Connection> stream, Endpoint peer,
                  ConnectionOptions options);

 private:
  /// A request without its type, so that the code which sends it is compiled once.
  struct AnyRequest {
    template <class Request>
    explicit AnyRequest(const Request& request)
        : key(Request::kApi.key),
          self(&request),
          encode([](int32_t correlation, const std::optional<std::string>& client_id,
                    const void* at, int16_t version) {
            return protocol::encode_request(correlation, client_id,
                                            *static_cast<const Request*>(at), version);
          }) {}

    protocol::ApiKey key;
    const void* self;
    Result<protocol::Chain> (*encode)(int32_t, const std::optional<std::string>&, const void*,
                                      int16_t);
  };
  /// A response without its header.
  struct Body {
    Slice bytes;
    int16_t version = 0;
  };
  Result<std::shared_ptr<PendingAnswer>> submit_any(AnyRequest request, int16_t version,
                                                    bool answered);
  Result<Body> receive_body(Task& task, PendingAnswer& pending, Instant deadline);
  Result<Body> body_of(const Slice& frame, const PendingAnswer& pending);
  Result<Body> call_any(Task& task, AnyRequest request, Instant deadline, int16_t version_max);
  template <class Response>
  Result<Response> read(const Result<Body>& body) {
    Result<Response> response = body ? protocol::decode<Response>(body->bytes, body->version)
                                     : Result<Response>(std::unexpect, body.error());
    if (body && !response) reject_response(response.error());
    return response;
  }
  /// Breaks the connection after a response that cannot be decoded, and names the peer in `error`.
  void reject_response(Error& error);
  Result<> negotiate(Task& task, Instant deadline);
  Result<> authenticate(Task& task, Instant deadline);
  void run_reauthentication(Task& task);
  void lose(const Error& why);
  Result<Slice> wait(Task& task, PendingAnswer& pending, Instant deadline);
  void run_reader(Task& task);
  void run_writer(Task& task);
  Result<uint32_t> read_frame_size(Task& task);
  Result<> charge_frame(Task& task, size_t size);
  Result<Slice> read_frame(Task& task, size_t size);
  /// Returns only the correlation id.
  Result<Slice> skip_frame(Task& task, size_t size);
  Result<> read_exactly(Task& task, MutableBytes into);

  Runtime& runtime_;
  std::unique_ptr<Connection> stream_;
  Endpoint peer_;
  ConnectionOptions options_;
  std::unique_ptr<WireObserver> observer_;  ///< May be null.
  std::map<protocol::ApiKey, protocol::VersionRange> spoken_;
  bool open_ = true;
  int32_t next_correlation_ = 1;
  std::optional<Error> rejection_;  ///< Why TLS ended the connection, or that TLS is missing.
  bool served_ = false;             ///< A request other than ApiVersions was answered.
  bool may_have_needed_login_ = false;
  Instant reauthenticate_at_ = Instant::never();
  bool reauthenticating_ = false;

  struct Outgoing {
    std::vector<Slice> frame;
    std::shared_ptr<PendingAnswer> pending;
  };
  void release(Outgoing request);
  std::deque<Outgoing> outgoing_;
  std::vector<Outgoing> held_;  ///< Requests that wait for the end of a re-authentication.
  std::deque<std::shared_ptr<PendingAnswer>> awaited_;
  WaitQueue work_;  ///< For the writer.

  Slice ahead_;  ///< Bytes read and not yet used: from `ahead_used_` to `ahead_size_`.
  size_t ahead_used_ = 0;
  size_t ahead_size_ = 0;
  Scope scope_;
};

}  // namespace taffrail::client
