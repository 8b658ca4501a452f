#include "cli/security/sources.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "cli/security/own_certificate.h"

namespace taffrail::cli {
namespace {

std::unexpected<Error> refuse_source(const Source& source, const Error& why) {
  return fail(Errc::kInvalid, fmt::format("{}: {}{}{}", source.setting, source.path,
                                          source.path.empty() ? "" : ": ", why.message));
}

std::vector<TlsSources> all_tls_of(const CredentialSources& sources) {
  std::vector<TlsSources> all;
  for (const auto& [name, tls] : sources.listeners) all.push_back(tls);
  if (sources.http) all.push_back(*sources.http);
  if (sources.gateway) all.push_back(*sources.gateway);
  for (const auto& [name, trusted] : sources.broker_authorities)
    all.push_back({.trusted = trusted});
  return all;
}

/// Java takes any key that suits the peer's algorithms. This is the key that peers are most likely
/// to accept, and the first of equals.
Result<crypto::KeyPair> choose_key(Entropy& entropy, const std::vector<crypto::KeyPair>& keys,
                                   const TlsSources& sources, std::vector<std::string>* warnings) {
  if (keys.size() == 1) return keys.front();
  std::vector<crypto::CertificateInfo> owners;
  for (const crypto::KeyPair& key : keys)
    owners.push_back(TRY(crypto::describe_certificates(entropy, key.chain_pem)).front());
  const auto best = std::ranges::max_element(owners, {}, [&](const crypto::CertificateInfo& own) {
    const bool names_host = own.hosts.empty()
                                ? (own.subject + ",").contains("CN=" + sources.host + ",")
                                : is_valid_for(own, sources.host);
    return std::tuple(names_host, !own.is_authority, own.issuer != own.subject, own.not_after.ms);
  });
  if (warnings != nullptr)
    warnings->push_back(fmt::format("{}: {} has {} keys, and only the key of {} is used",
                                    sources.certificate.setting, sources.certificate.path,
                                    keys.size(), best->subject));
  return keys[static_cast<size_t>(best - owners.begin())];
}

}  // namespace

Result<std::string> read_source(Task& task, Host& host, const Source& source) {
  if (source.path.empty()) return source.text;
  Result<std::string> text = host.read_whole_file(task, source.path, 16_MiB);
  if (text || text.error().code == Errc::kCancelled) return text;
  return fail(Errc::kInvalid, fmt::format("{}: {}", source.setting, text.error().text()));
}

Result<std::string> read_one_line(const ReadSource& read, const Source& source) {
  std::string text = TRY(read(source));
  text.erase(text.find_last_not_of("\r\n") + 1);
  return text;
}

Result<Source> find_system_authorities(Task& task, Host& host, std::string_view setting) {
  if (const auto path = host.environment("SSL_CERT_FILE"); path && !path->empty())
    return Source{"SSL_CERT_FILE", *path};
  for (const char* path : {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
                           "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"})
    if (TRY(host.path_exists(task, path))) return Source{"the system's authorities", path};
  return fail(Errc::kInvalid,
              fmt::format("this system has no file of certificate authorities; set {}", setting));
}

Result<crypto::TlsOptions> read_tls_options(Entropy& entropy, const TlsSources& sources,
                                            const ReadSource& read,
                                            std::vector<std::string>* warnings) {
  crypto::TlsOptions options;
  if (sources.certificate.is_set()) {
    std::string store = TRY(read(sources.certificate));
    if (sources.key.is_set()) store += "\n" + TRY(read(sources.key));
    const std::string store_password = TRY(read_one_line(read, sources.store_password));
    const std::string key_password = TRY(read_one_line(read, sources.key_password));
    const auto own = crypto::read_key_store(entropy, store, store_password, key_password);
    if (!own) return refuse_source(sources.certificate, own.error());
    options.own = TRY(choose_key(entropy, *own, sources, warnings));
  }
  if (sources.trusted.store.is_set()) {
    const std::string store = TRY(read(sources.trusted.store));
    const std::string password = TRY(read_one_line(read, sources.trusted.password));
    auto trusted = crypto::read_trust_store(entropy, store, password);
    if (!trusted) return refuse_source(sources.trusted.store, trusted.error());
    options.trusted_pem = *std::move(trusted);
  }
  options.client_auth = sources.client_auth;
  options.tls_1_2 = sources.versions.empty() || std::ranges::count(sources.versions, "TLSv1.2") > 0;
  options.tls_1_3 = sources.versions.empty() || std::ranges::count(sources.versions, "TLSv1.3") > 0;
  options.cipher_suites = sources.suites;
  return options;
}

std::optional<crypto::ClientAuth> parse_client_auth(std::string_view word) {
  if (word == "none") return crypto::ClientAuth::kNone;
  if (word == "requested") return crypto::ClientAuth::kRequested;
  if (word == "required") return crypto::ClientAuth::kRequired;
  return std::nullopt;
}

std::vector<Source> CredentialSources::secret_sources() const {
  std::vector<Source> all{secret, users_file, token_key, oauth_keys_token, sso_secret};
  for (const TlsSources& tls : all_tls_of(*this))
    all.insert(all.end(), {tls.key.is_set() ? tls.key : tls.certificate, tls.store_password,
                           tls.key_password});
  std::erase_if(all, [](const Source& source) { return !source.is_set(); });
  return all;
}

std::vector<Source> CredentialSources::public_sources() const {
  std::vector<Source> all{oauth_keys, oauth_trusted.store, oauth_trusted.password, sso_trusted};
  for (const TlsSources& tls : all_tls_of(*this))
    all.insert(all.end(), {tls.key.is_set() ? tls.certificate : Source(), tls.trusted.store,
                           tls.trusted.password});
  std::erase_if(all, [](const Source& source) { return !source.is_set(); });
  return all;
}

}  // namespace taffrail::cli
