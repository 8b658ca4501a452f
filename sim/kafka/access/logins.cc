// The logins of a Prober. Its side of SCRAM is written out here, so that it can lie, and so that a
// mistake of the product's client cannot hide the same mistake of the broker.
#include <fmt/core.h>

#include <algorithm>

#include "base/base64.h"
#include "crypto/digest.h"
#include "protocol/messages/api_versions.h"
#include "protocol/messages/metadata.h"
#include "protocol/messages/sasl_authenticate.h"
#include "protocol/messages/sasl_handshake.h"
#include "sim/kafka/access/prober.h"
#include "sim/kafka/access/secret_watch.h"

namespace taffrail::sim {
namespace {

crypto::Hash hash_of_proof(const Proof& proof) {
  return proof.mechanism == security::Mechanism::kScramSha512 ? crypto::Hash::kSha512
                                                              : crypto::Hash::kSha256;
}

bool is_scram(const Proof& proof) {
  return proof.mechanism == security::Mechanism::kScramSha256 ||
         proof.mechanism == security::Mechanism::kScramSha512;
}

// The value of an attribute in the broker's first message, such as "r=".
std::string scram_attribute(std::string_view message, std::string_view name) {
  const std::string all = fmt::format(",{},", message);
  const size_t at = all.find(fmt::format(",{}", name));
  if (at == all.npos) return {};
  const size_t begin = at + 1 + name.size();
  return all.substr(begin, all.find(',', begin) - begin);
}

std::string scram_proof(crypto::Hash hash, std::string_view salted, std::string_view transcript) {
  std::string key = crypto::hmac(hash, salted, "Client Key");
  const std::string signature = crypto::hmac(hash, crypto::digest(hash, key), transcript);
  for (size_t i = 0; i < key.size(); ++i) key[i] = static_cast<char>(key[i] ^ signature[i]);
  return to_base64(key);
}

}  // namespace

Prober::ConnectionPtr Prober::dial(crypto::TlsContextPtr certified) {
  const Endpoint to{zone.cluster.world().name(zone.cluster.broker(broker)),
                    certified ? zone.keyring.certificate_port() : zone.keyring.sasl_port()};
  client::ConnectionOptions options;
  options.client_id = "access";
  options.security = std::make_shared<client::ClientSecurity>(
      client::ClientSecurity{.tls = certified ? certified : zone.keyring.client_tls()});
  return client::KafkaConnection::dial(task_, runtime_, to, options, runtime_.now() + 500_ms)
      .value_or(nullptr);
}

Prober::Session* Prober::session() {
  Session& known = sessions_[broker];
  if (known.connection && known.connection->is_open()) return &known;
  if (known.connection) known.connection->close(task_);
  known = {dial(proof_.tls), zone.log.newest_index(), zone.cluster.world().now()};
  if (!known.connection) {
    // TLS does not say why it refuses, so an expired certificate is only suspected.
    was_refused_ = was_refused_ || proof_.kind == Proof::Kind::kCertificate;
    return nullptr;
  }
  if (proof_.kind == Proof::Kind::kCertificate) ++zone.reached["logins with a certificate"];
  return proof_.kind == Proof::Kind::kCertificate || log_in(known) ? &known : nullptr;
}

// PLAIN is checked against one of a user's keys, so it may go either way if they differ.
bool Prober::is_valid(const Proof& proof, const AccessState& state, WallTime now) const {
  if (proof.kind == Proof::Kind::kStored) {
    const auto user = state.users.find(proof.user);
    return user != state.users.end() && std::ranges::any_of(user->second, [&](const auto& keys) {
             return keys.second == proof.salt;
           });
  }
  if (const WallTime logout = state.logout_of("User:" + proof.user);
      proof.kind == Proof::Kind::kBearer && logout.ms > 0 &&
      proof.issued_s * 1000 <= logout.ms + kBearerSkew.ms())
    return false;
  if (proof.kind != Proof::Kind::kToken) return now <= proof.expires;
  const auto token = state.tokens.find(proof.token_id);
  return token != state.tokens.end() && now <= token->second.expires;
}

bool Prober::has_reserved_name() const {
  return proof_.kind == Proof::Kind::kBearer && proof_.user == kFileUser;
}

bool Prober::log_in(Session& session) {
  call = new_call(fmt::format("a login with {}", name_of(proof_.mechanism)));
  Proof shown = proof_;
  if (shown.kind == Proof::Kind::kBearer && !one_in(4)) shown.teams = some_of(kZoneTeams);
  const Verdict verdict = exchange(*session.connection, shown);
  zone.log.close(call.window);
  const auto states = zone.log.states(call.window);
  if (verdict) {
    const auto holds = [&](const AccessState& state) {
      return is_valid(proof_, state, call.window.earliest) &&
             !(has_reserved_name() && state.is_strict());
    };
    if (std::ranges::none_of(states, holds))
      zone.judge.wrongly_served(call, "is accepted", "its password or token is not valid");
    session = {session.connection, call.window.last, zone.cluster.world().now(),
               *verdict > Duration{}, call.window.first};
    session.teams = shown.teams;
    if (!shown.teams.empty()) ++zone.reached["logins with groups"];
    ++zone.reached["logins accepted"];
    if (proof_.kind == Proof::Kind::kToken) ++zone.reached["logins with a delegation token"];
    return true;
  }
  session.connection->close(task_);
  if (verdict.error().code != Errc::kRefused) return false;
  was_refused_ = true;
  ++zone.reached["logins refused"];
  // The broker may refuse in the very millisecond of the expiry.
  const WallTime late{std::min(call.window.latest.ms, INT64_MAX - 1) + 1};
  const auto fails = [&](const AccessState& state) {
    const bool has_other_keys = proof_.kind == Proof::Kind::kStored && !is_scram(proof_) &&
                                state.users.contains(proof_.user) &&
                                state.users.at(proof_.user).size() > 1;
    return !is_valid(proof_, state, late) || has_other_keys ||
           (has_reserved_name() && !state.is_lenient);
  };
  if (std::ranges::none_of(states, fails))
    zone.judge.wrongly_refused(call, "is refused", "its password or token is valid");
  return false;
}

Result<std::string> Prober::say(client::KafkaConnection& connection, std::string_view message,
                                Duration& lifetime) {
  const protocol::SaslAuthenticateRequest request{Slice(as_bytes(message))};
  const auto answer = connection.call(task_, request, deadline());
  if (!answer) return fail(Errc::kClosed);
  if (answer->error_code == protocol::ErrorCode::kSaslAuthenticationFailed)
    return fail(Errc::kRefused);
  if (answer->error_code != protocol::ErrorCode::kNone) return fail(Errc::kInvalid);
  lifetime = Duration::from_ms(answer->session_lifetime_ms);
  return std::string(as_text(answer->auth_bytes));
}

Prober::Verdict Prober::exchange(client::KafkaConnection& connection, const Proof& proof,
                                 Trick trick, Forgery forgery) {
  const protocol::SaslHandshakeRequest choice{std::string(name_of(proof.mechanism))};
  const auto chosen = connection.call(task_, choice, deadline());
  if (!chosen || chosen->error_code != protocol::ErrorCode::kNone) return fail(Errc::kClosed);
  if (trick == Trick::kRequest) {
    expect_no_answer(connection, "during its login");
    return fail(Errc::kClosed);
  }
  if (is_scram(proof)) return scram(connection, proof, trick);
  const std::string_view acts_for = trick == Trick::kOtherName ? kRootUser : "";
  Duration lifetime;
  if (proof.mechanism == security::Mechanism::kPlain) {
    TRY(say(connection,
            fmt::format("{1}{0}{2}{0}{3}{4}", '\0', acts_for, proof.user, proof.password,
                        trick == Trick::kPassword ? "x" : ""),
            lifetime));
    return lifetime;
  }
  const std::string token =
      Keyring::bearer(proof.user, (proof.expires.ms - kBearerSkew.ms()) / 1000, forgery,
                      proof.issued_s, proof.teams);
  const std::string message = fmt::format("n,{1}{2},{0}auth=Bearer {3}{0}{0}", '\1',
                                          acts_for.empty() ? "" : "a=", acts_for, token);
  if (!TRY(say(connection, message, lifetime)).empty()) return fail(Errc::kRefused);
  return lifetime;
}

std::string Prober::salted_of(const Proof& proof, std::string_view challenge) {
  if (proof.kind != Proof::Kind::kToken) return proof.salted;
  const std::string salt = from_base64(scram_attribute(challenge, "s=")).value_or("");
  std::string& salted = zone.salted_tokens[proof.token_id + salt];
  if (salted.empty())
    salted = crypto::pbkdf2(hash_of_proof(proof), to_base64(proof.password), salt,
                            security::kIterationsMin);
  return salted;
}

Prober::Verdict Prober::scram(client::KafkaConnection& connection, const Proof& proof,
                              Trick trick) {
  Duration lifetime;
  if (trick == Trick::kReplay) {
    const Zone::ScramExchange overheard = *zone.overheard;
    TRY(say(connection, overheard.first, lifetime));
    TRY(say(connection, overheard.last, lifetime));
    return lifetime;
  }
  const bool is_token = proof.kind == Proof::Kind::kToken;
  const std::string header = trick == Trick::kOtherName ? fmt::format("n,a={},", kRootUser) : "n,,";
  const uint64_t own_nonce = draws.next();
  const std::string bare = fmt::format("n={},r={:x}{}", is_token ? proof.token_id : proof.user,
                                       own_nonce, is_token ? ",tokenauth=true" : "");
  const std::string challenge = TRY(say(connection, header + bare, lifetime));
  const std::string nonce = scram_attribute(challenge, "r=");
  const std::string unproven =
      fmt::format("c={},r={}{}", to_base64(header), trick == Trick::kNonce ? "x" : "", nonce);
  const std::string salted = trick == Trick::kPassword ? "a guess" : salted_of(proof, challenge);
  const std::string last =
      fmt::format("{},p={}", unproven,
                  scram_proof(hash_of_proof(proof), salted,
                              fmt::format("{},{},{}", bare, challenge, unproven)));
  TRY(say(connection, last, lifetime));
  if (trick == Trick::kNone) zone.overheard = {proof, header + bare, last};
  return lifetime;
}

void Prober::renew_session() {
  Session* open = session();
  if (open == nullptr || !open->renewable) return;
  Proof other = proof_;
  if (proof_.kind == Proof::Kind::kFile || proof_.kind == Proof::Kind::kBearer) {
    other.user = proof_.kind == Proof::Kind::kBearer ? kIssuedRootUser : kRootUser;
    other.password = Keyring::password_of(kRootUser);
  }
  for (const Proof& stored : zone.passwords)
    if (stored.mechanism == proof_.mechanism && stored.user != proof_.user) other = stored;
  if (other.user == proof_.user || one_in(2)) {
    if (log_in(*open)) ++zone.reached["sessions renewed"];
    return;
  }
  call = new_call("a re-authentication as " + other.user);
  if (exchange(*open->connection, other))
    zone.judge.wrongly_served(call, "is accepted", "a session keeps its principal");
  open->connection->close(task_);
}

void Prober::expect_no_answer(client::KafkaConnection& connection, std::string_view when) {
  protocol::MetadataRequest request;
  request.topics.reset();
  if (connection.call(task_, request, deadline()))
    zone.judge.wrongly_served(call, fmt::format("gets a response to Metadata {}", when),
                              "it has not logged in");
}

void Prober::cheat_with_certificate() {
  const bool has_one = one_in(4);
  call = new_call(has_one ? "a self-signed certificate" : "no certificate");
  const ConnectionPtr connection =
      dial(has_one ? zone.keyring.certified(proof_.user, zone.keyring.never(), /*self_signed=*/true)
                   : zone.keyring.client_tls());
  if (!connection) return;
  zone.judge.wrongly_served(call, "is accepted", "the listener demands a trusted certificate");
  connection->close(task_);
}

void Prober::cheat_with_frame(client::KafkaConnection& connection) {
  protocol::ApiVersionsRequest request;
  request.client_software_name = request.client_software_version = std::string(32'767, 'a');
  if (connection.call(task_, request, deadline(), 3))
    zone.judge.wrongly_served(call, "gets a response to a request of over 64 KiB",
                              "it has not logged in");
}

// The keys of this user have one iteration, so a proof would make its password easy to guess.
void Prober::log_in_with_weak_keys() {
  client::ConnectionOptions options;
  options.security = std::make_shared<client::ClientSecurity>(
      client::ClientSecurity{zone.keyring.client_tls(), security::Mechanism::kScramSha256,
                             std::string(kFileUser), Keyring::password_of(kFileUser)});
  const Endpoint to{zone.cluster.world().name(zone.cluster.broker(broker)),
                    zone.keyring.sasl_port()};
  const auto connection = client::KafkaConnection::dial(task_, runtime_, to, options, deadline());
  if (!connection) return;
  zone.secrets.blame(zone.cluster.client(0), "a proof of a weakly hashed password",
                     "a login to " + to.host, {"node", to.host});
  (*connection)->close(task_);
}

void Prober::cheat() {
  if (one_in(16)) return log_in_with_weak_keys();
  if (zone.keyring.options().tls && one_in(8)) return cheat_with_certificate();
  const ConnectionPtr connection = dial(nullptr);
  if (!connection) return;
  constexpr Trick kTricks[] = {Trick::kPassword, Trick::kOtherName, Trick::kNonce, Trick::kReplay,
                               Trick::kRequest};
  constexpr const char* kNames[] = {"a forged token", "a wrong password",    "a second name",
                                    "another nonce",  "a replayed exchange", "an unfinished login"};
  constexpr Forgery kForgeries[] = {Forgery::kUnsigned, Forgery::kForeignKey, Forgery::kAltered,
                                    Forgery::kIssuer, Forgery::kAudience};
  Trick trick = one_of(kTricks);
  if (trick == Trick::kReplay && !zone.overheard) trick = Trick::kNonce;
  if (trick == Trick::kNonce && !is_scram(proof_)) trick = Trick::kPassword;
  if (trick == Trick::kPassword && proof_.kind == Proof::Kind::kBearer) trick = Trick::kNone;
  const Forgery forgery = trick == Trick::kNone ? one_of(kForgeries) : Forgery::kNone;
  const Proof proof = trick == Trick::kReplay ? zone.overheard->proof : proof_;
  const uint64_t way = draws.draw(12, "with or without a login");
  call = new_call(way < 2 ? "no login" : kNames[std::to_underlying(trick)]);
  if (way == 0) {
    expect_no_answer(*connection, "before its login");
  } else if (way == 1) {
    cheat_with_frame(*connection);
  } else if (const Verdict verdict = exchange(*connection, proof, trick, forgery); verdict) {
    zone.judge.wrongly_served(call, "is accepted", "that must fail");
  } else if (verdict.error().code == Errc::kRefused) {
    ++zone.reached["logins refused"];
    expect_no_answer(*connection, "after a failed login");
  }
  connection->close(task_);
}

}  // namespace taffrail::sim
