#include "client/login.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/printable.h"
#include "client/security.h"
#include "protocol/messages/sasl_authenticate.h"
#include "protocol/messages/sasl_handshake.h"
#include "security/gateway_login.h"
#include "security/sasl_messages.h"
#include "security/scram.h"

namespace taffrail::client {
namespace {

// Version 0 would be followed by messages without headers.
constexpr int16_t kHandshakeVersion = 1;
constexpr int16_t kAuthenticateVersionMax = 2;

std::string offered_by(const protocol::SaslHandshakeResponse& answer) {
  return printable(fmt::format("{}", fmt::join(answer.mechanisms, ", ")));
}

Result<protocol::SaslHandshakeResponse> shake_hands(Task& task, KafkaConnection& connection,
                                                    std::string_view mechanism, Instant deadline) {
  if (TRY(connection.version_of(protocol::ApiKey::kSaslHandshake, kHandshakeVersion)) == 0)
    return fail(Errc::kUnsupported, "the broker supports only version 0 of SaslHandshake");
  return connection.call(task, protocol::SaslHandshakeRequest{std::string(mechanism)}, deadline,
                         kHandshakeVersion);
}

class SaslExchange {
 public:
  SaslExchange(Runtime& runtime, KafkaConnection& connection, const ConnectionOptions& options,
               Instant deadline)
      : runtime_(runtime),
        connection_(connection),
        options_(options),
        own_(*options.security),
        deadline_(deadline) {}

  Result<Duration> run(Task& task) {
    if (own_.gateway_key) return as_gateway(task);
    const std::optional<security::ScramHash> hash = security::scram_hash_of(*own_.mechanism);
    if (hash)
      TRY(scram(task, *hash));
    else if (own_.mechanism == security::Mechanism::kPlain)
      TRY(plain(task));
    else
      TRY(bearer(task));
    return lifetime_;
  }

 private:
  Result<> choose(Task& task) {
    const auto answer =
        TRY(shake_hands(task, connection_, security::name_of(*own_.mechanism), deadline_));
    if (answer.error_code == protocol::ErrorCode::kNone) return {};
    if (answer.mechanisms.empty())
      return fail(Errc::kRefused, "the listener does not use SASL; check security.protocol");
    return fail(Errc::kRefused, fmt::format("the listener offers only {}; check sasl.mechanism",
                                            offered_by(answer)));
  }

  Result<std::string> send(Task& task, std::string_view message) {
    const protocol::SaslAuthenticateRequest request{Slice(message)};
    const auto answer = TRY(connection_.call(task, request, deadline_, kAuthenticateVersionMax));
    if (answer.error_code != protocol::ErrorCode::kNone)
      return fail(Errc::kRefused,
                  kafka_error(answer.error_code, printable(answer.error_message.value_or(""))));
    lifetime_ = Duration::from_ms(std::max<int64_t>(answer.session_lifetime_ms, 0));
    return std::string(as_text(answer.auth_bytes));
  }

  // A listener without SASL serves the gateway without a login if its node has no key.
  Result<Duration> as_gateway(Task& task) {
    using security::Prover;
    if (!connection_.version_of(protocol::ApiKey::kSaslHandshake)) return lifetime_;
    const auto answer = TRY(shake_hands(task, connection_, security::kGatewayMechanism, deadline_));
    if (answer.error_code == protocol::ErrorCode::kIllegalSaslState) return lifetime_;
    if (answer.error_code != protocol::ErrorCode::kNone)
      return fail(Errc::kRefused, "the broker does not know this login");
    const std::string key = own_.gateway_key();
    std::string nonces = runtime_.entropy().bytes(security::kGatewayNonceBytes);
    const std::string theirs = TRY(send(task, nonces));
    nonces += theirs;
    const std::string proof = TRY(send(task, gateway_proof(key, Prover::kClient, nonces)));
    if (!crypto::same_secret(proof, gateway_proof(key, Prover::kBroker, nonces)))
      return fail(Errc::kRefused, "the broker did not prove that it has the key");
    return lifetime_;
  }

  Result<> plain(Task& task) {
    TRY(choose(task));
    TRY(send(task, security::plain_message(own_.user, own_.password)));
    return {};
  }

  Result<> bearer(Task& task) {
    if (!own_.bearer_token) return fail(Errc::kRefused, "no token is configured");
    const std::string token = TRY(own_.bearer_token(task));
    TRY(choose(task));
    const std::string refusal = TRY(send(task, security::bearer_message(token)));
    if (refusal.empty()) return {};
    // The broker has refused the token, whatever becomes of the acknowledgement.
    (void)send(task, security::kBearerAcknowledgement);
    return fail(Errc::kRefused,
                kafka_error(protocol::ErrorCode::kSaslAuthenticationFailed,
                            "the broker refused the token: " + printable(refusal.substr(0, 200))));
  }

  Result<> scram(Task& task, security::ScramHash hash) {
    TRY(choose(task));
    security::ScramClient client(hash, own_.user, security::new_salt(runtime_.entropy()),
                                 own_.is_delegation_token);
    const auto challenge = TRY(client.read_challenge(TRY(send(task, client.first_message()))));
    const std::string proof = client.final_message(salted(task, hash, challenge));
    return client.verify_server(TRY(send(task, proof)));
  }

  std::string salted(Task& task, security::ScramHash hash,
                     const security::ScramClient::Challenge& challenge) {
    SaltedPassword* last = options_.salted_password.get();
    if (last != nullptr && last->security == options_.security && last->challenge == challenge)
      return last->bytes;
    std::string bytes;
    runtime_.compute(task, [&] {
      bytes = security::salted_password(hash, own_.password, challenge.salt, challenge.iterations);
    });
    if (last != nullptr) *last = {options_.security, challenge, bytes};
    return bytes;
  }

  Runtime& runtime_;
  KafkaConnection& connection_;
  const ConnectionOptions& options_;
  const ClientSecurity& own_;
  Instant deadline_;
  Duration lifetime_;
};

}  // namespace

Result<Duration> log_in(Task& task, Runtime& runtime, KafkaConnection& connection,
                        const ConnectionOptions& options, Instant deadline) {
  const Result<Duration> lifetime = SaslExchange(runtime, connection, options, deadline).run(task);
  if (lifetime) return lifetime;
  const ClientSecurity& own = *options.security;
  if (own.gateway_key)
    return fail(lifetime.error(),
                lifetime.error().code == Errc::kRefused
                    ? "the gateway's own login failed, which needs the same secret on every node"
                    : "the gateway's own login failed");
  const std::string who = own.user.empty() ? "" : fmt::format(" of \"{}\"", printable(own.user));
  return fail(lifetime.error(),
              fmt::format("the login{} with {} failed", who, security::name_of(*own.mechanism)));
}

Result<> check_that_no_login_is_needed(Task& task, KafkaConnection& connection, Instant deadline) {
  if (!connection.version_of(protocol::ApiKey::kSaslHandshake, kHandshakeVersion)) return {};
  const auto answer =
      TRY(connection.call(task, protocol::SaslHandshakeRequest(), deadline, kHandshakeVersion));
  if (answer.error_code != protocol::ErrorCode::kUnsupportedSaslMechanism ||
      answer.mechanisms.empty())
    return {};
  return fail(Errc::kRefused,
              fmt::format("the listener requires a login with {}; set security.protocol, "
                          "sasl.mechanism and sasl.jaas.config",
                          offered_by(answer)));
}

}  // namespace taffrail::client
