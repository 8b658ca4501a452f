#include "sim/kafka/access/keyring.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/base64.h"
#include "base/check.h"
#include "base/text/strings.h"
#include "client/login.h"
#include "crypto/signature.h"
#include "security/gateway_login.h"
#include "security/scram.h"

namespace taffrail::sim {
namespace {

using security::Mechanism;
using security::ScramHash;

// SimCluster names the listener of the ordinary clients. The second listener has the other of the
// two kinds of login.
constexpr const char* kMainListener = "PLAINTEXT";
constexpr const char* kSecondListener = "SECOND";
constexpr uint16_t kSecondPort = 8092;
constexpr int64_t kTwentyYearsMs = 20 * 365 * 86'400'000LL;
constexpr std::string_view kIssuer = "https://issuer.invalid";
constexpr std::string_view kIssuerKey = "the issuer's key of 32 bytes....";
constexpr std::string_view kForeignKey = "another key, of 32 bytes as well";
constexpr std::string_view kFileSalt = "salt-of-the-file";
// Gateways and the fault `copy` add machines after the clients' machines.
constexpr uint32_t kCopiesMax = 4;

template <class T>
T made(Result<T> result) {
  CHECK(result.has_value(), "the keys of a run are valid");
  return *std::move(result);
}

std::string url_base64(std::string_view bytes) { return to_base64(bytes, Base64::kUrl); }

std::string secret_text(uint32_t number) { return fmt::format("{}{:032}", kSecretMark, number); }

bool has_second_listener(const SecurityOptions& options) {
  return options.tls && options.has_logins();
}

bool asks_for_certificate(const SecurityOptions& options, std::string_view listener) {
  return options.has_logins() &&
         (listener == kMainListener) == (options.login == ClientLogin::kCertificate);
}

std::vector<std::string> listener_names(const SecurityOptions& options) {
  if (has_second_listener(options)) return {kMainListener, kSecondListener};
  return {kMainListener};
}

ScramHash scram_hash_for(ClientLogin login) {
  return login == ClientLogin::kScram512 ? ScramHash::kSha512 : ScramHash::kSha256;
}

bool uses_scram(ClientLogin login) {
  return login == ClientLogin::kScram256 || login == ClientLogin::kScram512;
}

// The new secret is first accepted, then used to dial, and then the only one.
std::vector<std::string> secret_texts_at(uint32_t rotation) {
  std::vector<std::string> secrets{secret_text(rotation / 3)};
  if (rotation % 3 > 0) secrets.push_back(secret_text(rotation / 3 + 1));
  if (rotation % 3 == 2) std::ranges::reverse(secrets);
  return secrets;
}

}  // namespace

void configure_security(const SecurityOptions& options, NodeConfig& config) {
  using enum security::Protocol;
  if (!options.tls && !options.has_logins()) return;
  for (const std::string& name : listener_names(options)) {
    security::ListenerSecurity& listener = config.listeners[name].security;
    listener.protocol = kSsl;
    if (asks_for_certificate(options, name)) {
      listener.principal_rules = "RULE:^CN=(.*)$/$1/";
    } else if (options.has_logins()) {
      listener.protocol = options.tls ? kSaslSsl : kSaslPlaintext;
      listener.mechanisms = {Mechanism::kPlain, Mechanism::kScramSha256, Mechanism::kScramSha512,
                             Mechanism::kOauthBearer};
      listener.reauth_max = options.session_max;
    }
  }
  if (!options.has_logins()) return;
  if (options.login == ClientLogin::kCertificate) config.gateway.listener = kSecondListener;
  config.security.acls = security::AclMode::kEnforce;
  config.security.super_users = {fmt::format("User:{}", kRootUser),
                                 fmt::format("User:{}", kIssuedRootUser)};
  config.security.allow_without_rules = options.allow_without_rules;
  config.security.internal_plaintext = !options.secret;
  config.security.oauth.issuer = kIssuer;
  config.security.oauth.audiences = {"kafka"};
  config.security.oauth.clock_skew = kBearerSkew;
  config.security.oauth.groups_claim = "teams";
}

Keyring::Keyring(World& world, SecurityOptions options, uint32_t brokers, uint32_t clients)
    : world_(world), options_(options), issues_(brokers, {Issue{0, never()}}), taken_(brokers) {
  for (uint32_t i = 1; i <= brokers + clients + kCopiesMax; ++i)
    if (i <= brokers || i > brokers + clients) hosts_.push_back(fmt::format("n{}", i));
  if (options_.has_logins()) add_users();
  if (!options_.tls) return;
  authority_ = sign("authority", false, never(), true);
  client_tls_ = made(crypto::make_client_context(world_.entropy(), tls_options(std::nullopt)));
}

// PLAIN hashes the password at every login, so the keys for it have a single iteration.
void Keyring::add_users() {
  for (const std::string_view user : {kRootUser, kAppUser, kFileUser})
    common_.users[std::string(user)][ScramHash::kSha256] =
        security::make_scram_keys(ScramHash::kSha256, password_of(user), kFileSalt, 1);
  if (uses_scram(options_.login)) {
    const ScramHash hash = scram_hash_for(options_.login);
    const int32_t iterations = security::kIterationsMin;
    app_salted_ = security::salted_password(hash, password_of(kAppUser), kFileSalt, iterations);
    common_.users[std::string(kAppUser)] = {
        {hash, security::keys_of_salted_password(hash, app_salted_, kFileSalt, iterations)}};
  }
  if (options_.login == ClientLogin::kOauth) common_.users.erase(std::string(kAppUser));
  if (!options_.tls)
    common_.first_users[kFirstUser][ScramHash::kSha256] = security::keys_of_salted_password(
        ScramHash::kSha256, kFirstUserSalted, kFirstUserSalt, security::kIterationsMin);
  common_.token_key = password_of("tokens");
  common_.oauth_keys =
      fmt::format(R"({{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"k","x":"{}"}}]}})",
                  url_base64(crypto::ed25519_public_key(kIssuerKey)));
}

void Keyring::equip(ClusterOptions& cluster) {
  cluster.credentials = [this](uint32_t broker, const std::string& host) {
    if (host == hosts_[broker]) taken_[broker] = issues_[broker].size() - 1;
    return credentials_of(broker);
  };
  if (has_second_listener(options_))
    cluster.adjust = [first = cluster.adjust](uint32_t i, NodeConfig& config) {
      if (first) first(i, config);
      ListenerConfig& second = config.listeners[kSecondListener];
      second.bind = second.advertised = {config.listeners[kMainListener].bind.host, kSecondPort};
    };
  client::ClientSecurity root{.tls = client_tls_};
  if (options_.login == ClientLogin::kCertificate)
    root.tls = certified(kRootUser, never());
  else if (options_.has_logins())
    root = {client_tls_, Mechanism::kPlain, std::string(kRootUser), password_of(kRootUser)};
  super_user_ = std::make_shared<client::ClientSecurity>(std::move(root));
  cluster.client_security = super_user_;
}

uint16_t Keyring::sasl_port() const {
  return options_.login == ClientLogin::kCertificate ? kSecondPort : SimCluster::kKafkaPort;
}

uint16_t Keyring::certificate_port() const {
  return options_.login == ClientLogin::kCertificate ? SimCluster::kKafkaPort : kSecondPort;
}

void Keyring::use_app_user(SimCluster& cluster) {
  const auto app = std::make_shared<client::ClientSecurity>(client::ClientSecurity{
      client_tls_, Mechanism::kPlain, std::string(kAppUser), password_of(kAppUser)});
  if (options_.login == ClientLogin::kCertificate) *app = {.tls = certified(kAppUser, never())};
  if (uses_scram(options_.login))
    app->mechanism = security::mechanism_of(scram_hash_for(options_.login));
  if (options_.login == ClientLogin::kOauth) {
    *app = {.tls = client_tls_, .mechanism = Mechanism::kOauthBearer};
    app->bearer_token = [token = bearer(kAppUser, never().ms / 1000)](Task&) { return token; };
  }
  // The clients share the hash of their password, which takes milliseconds to compute.
  cluster.set_client_security(
      app, std::make_shared<client::SaltedPassword>(client::SaltedPassword{
               app, {std::string(kFileSalt), security::kIterationsMin}, app_salted_}));
}

WallTime Keyring::never() const { return {world_.knobs().clock.wall_start.ms + kTwentyYearsMs}; }

std::string Keyring::password_of(std::string_view file_user) {
  return fmt::format("{}{}", kSecretMark, file_user);
}

std::string Keyring::bearer_mark() { return url_base64(R"({"alg":"EdDSA","kid":"k"})"); }

std::string Keyring::bearer(std::string_view subject, int64_t expires_s, Forgery forgery,
                            int64_t issued_s, std::span<const std::string> groups) {
  const std::string teams = joined(groups, ",", [](const auto& name) { return '"' + name + '"'; });
  const auto claims = [&](std::string_view name) {
    return url_base64(
        fmt::format(R"({{"teams":[{}],"iss":"{}{}","aud":"{}","sub":"{}","exp":{},"iat":{}}})",
                    teams, kIssuer, forgery == Forgery::kIssuer ? "/other" : "",
                    forgery == Forgery::kAudience ? "other" : "kafka", name, expires_s, issued_s));
  };
  if (forgery == Forgery::kUnsigned)
    return fmt::format("{}.{}.", url_base64(R"({"alg":"none"})"), claims(subject));
  const std::string signature = crypto::ed25519_sign(
      forgery == Forgery::kForeignKey ? kForeignKey : kIssuerKey,
      bearer_mark() + "." + claims(forgery == Forgery::kAltered ? "nobody" : subject));
  return fmt::format("{}.{}.{}", bearer_mark(), claims(subject), url_base64(signature));
}

crypto::TlsOptions Keyring::tls_options(std::optional<crypto::KeyPair> own) const {
  return {.own = std::move(own),
          .trusted_pem = authority_.chain_pem,
          .tls_1_3 = !options_.only_tls_1_2};
}

// All brokers share a certificate, because OpenSSL needs milliseconds to load each.
crypto::KeyPair Keyring::sign(std::string_view name, bool for_brokers, WallTime expires,
                              bool self_signed) {
  const crypto::NewCertificate wanted{std::string(name),
                                      for_brokers ? hosts_ : std::vector<std::string>(),
                                      {world_.knobs().clock.wall_start.ms - kTwentyYearsMs},
                                      expires};
  return made(self_signed ? crypto::make_authority(world_.entropy(), wanted)
                          : crypto::issue_certificate(world_.entropy(), authority_, wanted));
}

crypto::TlsContextPtr Keyring::certified(std::string_view name, WallTime expires,
                                         bool self_signed) {
  const crypto::KeyPair own = sign(name, false, expires, self_signed);
  return made(crypto::make_client_context(world_.entropy(), tls_options(own)));
}

crypto::TlsContextPtr Keyring::impostor() {
  if (impostor_) return impostor_;
  const crypto::KeyPair own = sign("broker", true, never(), true);
  return impostor_ = made(crypto::make_server_context(world_.entropy(), {.own = own}));
}

std::string Keyring::gateway_key() const {
  return security::gateway_key_of(secret_texts_at(rotation()).front());
}

crypto::TlsContextPtr Keyring::gateway_tls() {
  const crypto::KeyPair own = sign("gateway", true, never(), false);
  return made(crypto::make_server_context(world_.entropy(), {.own = own}));
}

crypto::TlsContextPtr Keyring::holder_of(uint32_t secret) { return secrets_at(3 * secret); }

crypto::TlsContextPtr Keyring::secrets_at(uint32_t rotation) {
  crypto::TlsContextPtr& context = secrets_[rotation];
  if (context) return context;
  return context = made(crypto::make_secret_context(world_.entropy(), secret_texts_at(rotation)));
}

security::CredentialsPtr Keyring::credentials_of(uint32_t broker) {
  const Issue& issue = issues_[broker].back();
  auto credentials = std::make_shared<security::Credentials>(common_);
  if (options_.secret) credentials->internal = secrets_at(issue.rotation);
  for (const std::string& secret : secret_texts_at(issue.rotation))
    credentials->gateway_keys.push_back(security::gateway_key_of(secret));
  if (!options_.tls) return credentials;
  for (const std::string& name : listener_names(options_))
    credentials->broker_authorities[name] = authority_.chain_pem;
  auto& contexts = listeners_[issue.certificate_expires];
  if (contexts.empty()) {
    crypto::TlsOptions tls = tls_options(sign("broker", true, issue.certificate_expires, false));
    for (const std::string& name : listener_names(options_)) {
      const bool asks = asks_for_certificate(options_, name);
      tls.client_auth = asks ? crypto::ClientAuth::kRequired : crypto::ClientAuth::kNone;
      tls.trusted_pem = asks ? authority_.chain_pem : "";
      contexts[name] = made(crypto::make_server_context(world_.entropy(), tls));
    }
  }
  credentials->listeners = contexts;
  return credentials;
}

void Keyring::hand_out(SimCluster& cluster, uint32_t broker, Issue issue) {
  issues_[broker].push_back(issue);
  if (cluster.node(broker) == nullptr) return;
  world_.spawn(cluster.broker(broker), "operator/keys", [this, &cluster, broker](Task&, Runtime&) {
    cluster.node(broker)->set_credentials(credentials_of(broker));
    cluster.after_shards(
        broker, [this, broker, number = issues_[broker].size() - 1] { taken_[broker] = number; });
  });
}

bool Keyring::rotate(SimCluster& cluster) {
  const uint32_t step = rotation();
  for (uint32_t i = 0; i < issues_.size(); ++i)
    if (cluster.node(i) != nullptr && issues_[i][taken_[i]].rotation != step) return false;
  for (uint32_t i = 0; i < issues_.size(); ++i)
    hand_out(cluster, i, {step + 1, issues_[i].back().certificate_expires});
  return true;
}

void Keyring::replace_certificate(SimCluster& cluster, uint32_t broker, WallTime expires) {
  if (issues_[broker].back().certificate_expires != expires)
    hand_out(cluster, broker, {rotation(), expires});
}

}  // namespace taffrail::sim
