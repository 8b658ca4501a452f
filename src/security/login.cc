#include "security/login.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "crypto/digest.h"
#include "runtime/entropy.h"
#include "security/credentials.h"
#include "security/gateway_login.h"
#include "security/sasl_messages.h"
#include "security/scram.h"

namespace taffrail::security {
namespace {

/// A client may name the user for whom it acts, but only itself.
Check acting_for(std::string name, Check check) {
  return [name = std::move(name), check = std::move(check)]() -> Result<Identity> {
    Identity identity = TRY(check());
    if (name.empty() || name == identity.name()) return identity;
    return fail(Errc::kRefused, "the client asks to act for another user");
  };
}

}  // namespace

Login::Login(const ListenerSecurity& listener, const Identity& peer, std::optional<WallTime> logout)
    : listener_(listener), certificate_expires_(peer.expires) {
  if (has_sasl(listener.protocol)) return;
  stage_ = Stage::kSession;
  identity_ = std::make_shared<const Identity>(peer);
  origin_ = {Origin::kElsewhere};
  logout_ = logout;
}

bool Login::accepts_handshake() const {
  if (stage_ == Stage::kHandshake) return true;
  return stage_ == Stage::kSession && mechanism_ &&
         (identity_->expires || renew_by_ != Instant::never());
}

Result<> Login::choose(std::string_view mechanism, bool bare) {
  CHECK(accepts_handshake());
  stage_ = Stage::kFailed;
  const std::optional<Mechanism> chosen = parse_mechanism(mechanism);
  is_gateway_ = mechanism == kGatewayMechanism && !identity_;
  if (!is_gateway_ && (!chosen || std::ranges::count(listener_.mechanisms, *chosen) == 0))
    return fail(Errc::kRefused, "the listener does not offer the mechanism \"" +
                                    printable(mechanism.substr(0, 40)) + '"');
  if (mechanism_ && mechanism_ != chosen)
    return fail(Errc::kRefused, "a re-authentication cannot change the mechanism");
  stage_ = Stage::kExchange;
  mechanism_ = chosen;
  bare_ = bare;
  claimed_.clear();
  return {};
}

Result<Check> Login::take_from_gateway(const Directory& directory, Entropy& entropy,
                                       std::string_view message) {
  if (gateway_nonces_.empty()) {
    if (message.size() != kGatewayNonceBytes)
      return fail(Errc::kRefused, "the gateway's nonce is malformed");
    reply_ = entropy.bytes(kGatewayNonceBytes);
    gateway_nonces_ = std::string(message) + reply_;
    return Check();
  }
  for (const std::string& key : directory.credentials.gateway_keys) {
    if (!crypto::same_secret(message, gateway_proof(key, Prover::kClient, gateway_nonces_)))
      continue;
    gateway_key_ = key;
    reply_ = gateway_proof(key, Prover::kBroker, gateway_nonces_);
    return Check(
        [] { return Identity{std::string(kGatewayPrincipal), std::string(kGatewayMechanism)}; });
  }
  return fail(Errc::kRefused, "the gateway's key is not derived from this node's secret");
}

Result<Check> Login::take(const Directory& directory, Entropy& entropy, std::string_view message) {
  if (is_gateway_) return take_from_gateway(directory, entropy, message);
  if (mechanism_ == Mechanism::kPlain) {
    const PlainMessage plain = TRY(parse_plain_message(message));
    claimed_ = plain.user;
    return acting_for(plain.acts_for, check_password(directory, plain.user, plain.password));
  }
  if (mechanism_ == Mechanism::kOauthBearer) {
    const BearerMessage bearer = TRY(parse_bearer_message(message));
    return acting_for(bearer.acts_for, check_bearer(directory, bearer.token));
  }
  if (scram_) return scram_->check_final(directory, message);
  scram_ = std::make_unique<ScramServer>(*scram_hash_of(*mechanism_), new_salt(entropy));
  reply_ = TRY(scram_->answer_first(directory, message));
  claimed_ = scram_->name();
  return Check();
}

std::function<void()> Login::begin_turn(const Directory& directory, Entropy& entropy,
                                        std::string_view message) {
  CHECK(stage_ == Stage::kExchange);
  if (refusing_) return nullptr;
  Result<Check> check = take(directory, entropy, message);
  if (check && !*check) return nullptr;
  // A turn whose check is never run fails.
  verdict_.emplace(fail(Errc::kRefused, check ? "the check did not run" : check.error().message));
  if (!check) return nullptr;
  return [this, run = *std::move(check)] { verdict_.emplace(run()); };
}

Login::Turn Login::end_turn(const Directory& directory, Instant now) {
  CHECK(stage_ == Stage::kExchange);
  if (refusing_) {
    stage_ = Stage::kFailed;
    return {Turn::kFailed};
  }
  if (!verdict_) return {Turn::kChallenge, std::exchange(reply_, {})};
  const Result<Identity> verdict = *std::exchange(verdict_, std::nullopt);
  const std::unique_ptr<ScramServer> scram = std::move(scram_);
  const Result<Duration> lifetime =
      verdict ? begin_session(directory, now, *verdict) : std::unexpected(verdict.error());
  if (lifetime)
    return {Turn::kAccepted, scram ? scram->final_message() : std::exchange(reply_, {}), "",
            *lifetime};
  refusing_ = mechanism_ == Mechanism::kOauthBearer;
  if (refusing_) return {Turn::kRefusing, std::string(kBearerRefusal), lifetime.error().message};
  stage_ = Stage::kFailed;
  return {Turn::kFailed, "", lifetime.error().message};
}

Result<Duration> Login::begin_session(const Directory& directory, Instant now, Identity proven) {
  if (identity_ && identity_->principal != proven.principal)
    return fail(Errc::kRefused, "a re-authentication cannot change the principal");
  TRY(admit(directory, proven));
  const Origin origin = origin_of(directory, proven);
  if (origin.kind == Origin::kGone)
    return fail(Errc::kRefused, "the user or delegation token no longer exists");
  if (certificate_expires_ && directory.now > *certificate_expires_)
    return fail(Errc::kRefused, "the client's certificate has expired");
  // The gateway's session lasts for as long as its key does.
  const Duration reauth_max = is_gateway_ ? Duration{} : listener_.reauth_max;
  Duration lifetime = reauth_max;
  if (proven.expires) {
    const Duration left = Duration::from_ms(proven.expires->ms - directory.now.ms);
    if (left <= Duration{}) return fail(Errc::kRefused, "the token has expired");
    lifetime = lifetime == Duration{} ? left : std::min(lifetime, left);
  }
  stage_ = Stage::kSession;
  identity_ = std::make_shared<const Identity>(std::move(proven));
  origin_ = origin;
  logout_ = directory.accounts.logout_of(identity_->principal);
  renew_by_ = reauth_max == Duration{} ? Instant::never() : now + reauth_max;
  return lifetime;
}

std::string_view Login::why_ended(const Directory& directory, Instant now) const {
  CHECK(identity_ != nullptr, "only a session can end");
  if (certificate_expires_ && directory.now > *certificate_expires_)
    return "the client's certificate has expired";
  if (is_gateway_ && std::ranges::count(directory.credentials.gateway_keys, gateway_key_) == 0)
    return "its secret was removed";
  if (directory.accounts.logout_of(identity_->principal) != logout_)
    return "its user was logged out";
  if (!mechanism_) return {};
  if (now >= renew_by_)
    return "the client did not re-authenticate within connections.max.reauth.ms";
  if (identity_->expires && directory.now >= *identity_->expires) return "its token has expired";
  if (origin_of(directory, *identity_) == origin_) return {};
  return origin_.kind == Origin::kDelegationToken ? "its delegation token has expired"
                                                  : "its user was deleted or replaced";
}

}  // namespace taffrail::security
