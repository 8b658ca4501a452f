#include "access/support/keys.h"

namespace taffrail::test {

Keys::Keys(sim::World& world) : entropy_(world.entropy()) {
  authority = crypto::make_authority(entropy_, {"authority", {}, {0}, kFarFuture}).value();
  secret = entropy_.bytes(32);
}

crypto::KeyPair Keys::certificate(const std::string& name, WallTime expires) const {
  return crypto::issue_certificate(entropy_, authority, {name, {name}, {0}, expires}).value();
}

std::shared_ptr<security::Credentials> Keys::credentials(const std::string& host) const {
  auto made = std::make_shared<security::Credentials>(common);
  const crypto::TlsOptions options{
      .own = certificate(host), .trusted_pem = authority.chain_pem, .client_auth = client_auth};
  made->http = crypto::make_server_context(entropy_, options).value();
  made->listeners["PLAINTEXT"] = made->http;
  if (!secret.empty()) made->internal = crypto::make_secret_context(entropy_, {secret}).value();
  return made;
}

std::shared_ptr<client::ClientSecurity> Keys::client(const std::string& name) const {
  crypto::TlsOptions options{.trusted_pem = authority.chain_pem};
  if (!name.empty()) options.own = certificate(name);
  auto made = std::make_shared<client::ClientSecurity>();
  made->tls = crypto::make_client_context(entropy_, options).value();
  return made;
}

sim::ClusterOptions Keys::cluster(security::Protocol protocol) const {
  using security::Mechanism;
  sim::ClusterOptions options;
  security::ListenerSecurity& listener = options.config.listeners["PLAINTEXT"].security;
  listener.protocol = protocol;
  if (security::has_sasl(protocol))
    listener.mechanisms = {Mechanism::kPlain, Mechanism::kScramSha256, Mechanism::kScramSha512};
  options.credentials = [this](uint32_t, const std::string& host) { return credentials(host); };
  if (security::has_tls(protocol)) options.client_security = client();
  return options;
}

}  // namespace taffrail::test
