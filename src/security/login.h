// The login of one connection, from its first request to the end of its session, including
// re-authentication (KIP-368). It does no I/O, and src/api/access/login.cc drives it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "security/directory.h"
#include "security/scram_exchange.h"

namespace taffrail {
class Entropy;
}

namespace taffrail::security {

class Login {
 public:
  enum class Stage : uint8_t {
    kHandshake,  ///< The client has not chosen a mechanism.
    kExchange,   ///< Only the mechanism's next message is accepted.
    kSession,    ///< The client has an identity.
    kFailed,     ///< Nothing is accepted any more.
  };

  /// The result of one message of the client.
  struct Turn {
    enum Kind : uint8_t {
      kChallenge,  ///< The client must answer `reply`.
      kAccepted,
      kRefusing,  ///< OAUTHBEARER announces the failure in `reply`, and the next turn is kFailed.
      kFailed,
    };
    Kind kind = kFailed;
    std::string reply = {};
    /// Why the login fails, for the audit log only. It is set in one turn.
    std::string reason = {};
    Duration lifetime = {};  ///< With kAccepted; zero: the session has no time limit.
  };

  /// `listener` outlives the login. On a listener without SASL the session begins at once, with
  /// `peer`: the identity of the client's certificate, or the anonymous identity. With SASL, only
  /// the expiry of `peer` matters. `logout` is Accounts::logout_of() the peer.
  Login(const ListenerSecurity& listener, const Identity& peer,
        std::optional<WallTime> logout = {});
  /// Begins in Stage::kHandshake on any listener: for a client that asks for kGatewayMechanism.
  explicit Login(const ListenerSecurity& listener) : listener_(listener) {}

  Stage stage() const { return stage_; }
  const ListenerSecurity& listener() const { return listener_; }
  /// Null before the first login. A re-authentication replaces it when it succeeds.
  const std::shared_ptr<const Identity>& identity() const { return identity_; }
  /// The mechanism that was chosen, if any.
  std::optional<Mechanism> mechanism() const { return mechanism_; }
  /// Whether the client chose kGatewayMechanism (security/gateway_login.h) instead.
  bool is_gateway() const { return is_gateway_; }
  /// The name that the client gave in this exchange, which proves nothing; it may be empty.
  const std::string& claimed_name() const { return claimed_; }

  /// The session's origin, and its principal's last logout before it. It ends if either changes.
  const Origin& origin() const { return origin_; }
  std::optional<WallTime> logout() const { return logout_; }

  /// Whether choose() may be called. As in Kafka, only a session with a time limit can be renewed.
  bool accepts_handshake() const;
  /// Begins an exchange. Errors: kRefused if the listener does not offer the mechanism, or if a
  /// re-authentication changes it; the login has then failed.
  Result<> choose(std::string_view mechanism, bool bare);
  /// The messages of this exchange arrive without Kafka's headers, as after handshake version 0.
  bool expects_bare_message() const { return stage_ == Stage::kExchange && bare_; }

  /// Takes a message in Stage::kExchange. If it returns a function, the caller runs that through
  /// Runtime::compute(). The caller then calls end_turn(), with a new Directory.
  std::function<void()> begin_turn(const Directory& directory, Entropy& entropy,
                                   std::string_view message);
  Turn end_turn(const Directory& directory, Instant now);
  void abort() { stage_ = Stage::kFailed; }

  /// In Stage::kSession: why no further request may be served; empty while the session lasts.
  std::string_view why_ended(const Directory& directory, Instant now) const;

 private:
  /// Returns a null check if `reply_` is a challenge.
  Result<Check> take(const Directory& directory, Entropy& entropy, std::string_view message);
  Result<Check> take_from_gateway(const Directory& directory, Entropy& entropy,
                                  std::string_view message);
  Result<Duration> begin_session(const Directory& directory, Instant now, Identity proven);

  const ListenerSecurity& listener_;
  std::optional<WallTime> certificate_expires_;
  Stage stage_ = Stage::kHandshake;
  std::optional<Mechanism> mechanism_;
  bool is_gateway_ = false;

  // The exchange.
  bool bare_ = false;
  bool refusing_ = false;
  std::unique_ptr<ScramServer> scram_;
  std::string gateway_nonces_;
  std::string claimed_;
  std::string reply_;
  std::optional<Result<Identity>> verdict_;

  // The session.
  std::shared_ptr<const Identity> identity_;
  Origin origin_;
  std::optional<WallTime> logout_;
  std::string gateway_key_;  ///< The key that the client proved.
  Instant renew_by_ = Instant::never();
};

}  // namespace taffrail::security
