#include "cli/security/loader.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/printable.h"
#include "base/text/strings.h"
#include "cli/kafka/java_properties.h"
#include "cli/security/own_certificate.h"
#include "security/gateway_login.h"
#include "security/jwt.h"
#include "security/scram.h"

namespace taffrail::cli {
namespace {

/// Changed files must be the same after this time, so that a half-written file is not used.
constexpr Duration kSettleTime = 200_ms;
constexpr size_t kSecretSizeMin = 32;

/// The lines that are neither empty nor comments, trimmed, with their numbers.
std::vector<std::pair<size_t, std::string_view>> lines_with_content(std::string_view text) {
  std::vector<std::pair<size_t, std::string_view>> lines;
  for (size_t number = 1; !text.empty(); ++number) {
    const size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = trimmed(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
    if (!line.empty() && !line.starts_with('#')) lines.emplace_back(number, line);
  }
  return lines;
}

template <class T>
Result<T> naming(std::string_view what, Result<T> result) {
  if (result) return result;
  return fail(Errc::kInvalid, fmt::format("{}: {}", what, result.error().message));
}

std::string name_of_source(const Source& source) {
  return source.path.empty() ? source.setting : fmt::format("{}: {}", source.setting, source.path);
}

Result<std::vector<std::string>> parse_secrets(std::string_view text) {
  std::vector<std::string> secrets;
  for (const auto& [number, line] : lines_with_content(text)) {
    if (line.size() < kSecretSizeMin)
      return fail(Errc::kInvalid,
                  fmt::format("the secret on line {} has fewer than {} characters; `openssl rand "
                              "-base64 32` makes a secret",
                              number, kSecretSizeMin));
    secrets.emplace_back(line);
  }
  if (secrets.empty() || secrets.size() > 2)
    return fail(Errc::kInvalid, "it must hold one or two secrets, each on a line of its own");
  return secrets;
}

/// Makes everything in a set of credentials but its users. It touches no state of the shard.
struct KeyLoader {
  Entropy& entropy;
  const ReadSource& read;
  WallTime now;
  const security::Credentials* previous;  ///< Null at the start.
  security::Credentials& out;
  std::map<std::string, std::string> chains;  ///< By listener. run() replaces the previous chains.
  std::vector<std::string> warnings = {};
  std::vector<std::string> unused_keys = {};
  std::map<std::string, std::string> wrong_hosts = {};  ///< A message for each such listener.

  Result<> add_expiries(const crypto::TlsOptions& options, const std::string& user) {
    const auto describe = [&](const std::string& pem) {
      return crypto::describe_certificates(entropy, pem);
    };
    for (const crypto::CertificateInfo& each : TRY(describe(options.own->chain_pem))) {
      const std::string what = fmt::format("the certificate {} of {}", each.subject, user);
      const bool is_in_use =
          previous == nullptr || std::ranges::any_of(previous->expiries, [&](const auto& old) {
            return old.what == what && old.at == each.not_after;
          });
      if (!is_in_use && (now < each.not_before || now > each.not_after))
        return fail(Errc::kInvalid,
                    fmt::format("the new certificate {} {}", each.subject,
                                now < each.not_before ? "is not valid yet" : "has expired"));
      out.expiries.push_back({what, each.not_after});
    }
    if (options.trusted_pem.empty()) return {};
    // Stores often keep an expired authority beside its successor.
    const std::vector<crypto::CertificateInfo> trusted = TRY(describe(options.trusted_pem));
    const bool some_are_valid =
        std::ranges::any_of(trusted, [&](const auto& each) { return each.not_after >= now; });
    for (const crypto::CertificateInfo& each : trusted)
      if (each.not_after >= now || !some_are_valid)
        out.expiries.push_back(
            {fmt::format("the authority {} that {} trusts", each.subject, user), each.not_after});
    return {};
  }

  Result<crypto::TlsContextPtr> server_context(const TlsSources& tls, const std::string& user,
                                               crypto::TlsOptions& options) {
    options = TRY(read_tls_options(entropy, tls, read, &warnings));
    TRY(naming(name_of_source(tls.certificate), add_expiries(options, user)));
    const crypto::CertificateInfo own =
        TRY(crypto::describe_certificates(entropy, options.own->chain_pem)).at(0);
    if (!is_valid_for(own, tls.host))
      wrong_hosts[user] =
          fmt::format("{}: the certificate is valid for {}, but clients reach the {} as {}",
                      name_of_source(tls.certificate), fmt::join(own.hosts, ", "), user, tls.host);
    return naming("TLS of " + user, crypto::make_server_context(entropy, options));
  }

  // The clients of `taffrail secure init` trust one authority, so another would lock them out.
  // Other issuers change in the course of automatic renewals, which must not be held up.
  Result<> check_authority(const Source& source, const std::string& old_chain,
                           const std::string& chain, const std::string& announced) {
    if (old_chain.empty() || TRY(crypto::is_trusted_by(entropy, chain, old_chain))) return {};
    const auto before = TRY(crypto::describe_certificates(entropy, old_chain));
    const crypto::CertificateInfo own = TRY(crypto::describe_certificates(entropy, chain)).at(0);
    // A file without a chain has only the name of its issuer.
    if (before.size() == 1 && own.issuer == before[0].issuer && own.issuer != own.subject)
      return {};
    const std::string change = fmt::format(
        "{}: the new certificate is from another authority ({}) than the previous one ({})",
        name_of_source(source), own.issuer, before[0].issuer);
    if (is_made_by_secure(before[0]) &&
        (announced.empty() || !TRY(crypto::is_trusted_by(entropy, chain, announced))))
      return fail(Errc::kInvalid, change +
                                      ", so clients would refuse it. Once they trust the new "
                                      "authority, add it to the file of gateway.trusted");
    warnings.push_back(change + "; clients that do not trust it will refuse this node");
    return {};
  }

  Result<> add_store_properties(const std::string& listener, const TlsSources& tls) {
    const std::string prefix = fmt::format("listener.name.{}.ssl.", lower_case(listener));
    auto& properties = out.store_properties;
    properties[prefix + "keystore.location"] = tls.certificate.path;
    properties[prefix + "keystore.password"] = TRY(read_one_line(read, tls.store_password));
    properties[prefix + "key.password"] =
        TRY(read_one_line(read, tls.key_password.is_set() ? tls.key_password : tls.store_password));
    properties[prefix + "truststore.location"] = tls.trusted.store.path;
    properties[prefix + "truststore.password"] = TRY(read_one_line(read, tls.trusted.password));
    return {};
  }

  Result<std::string> read_if_set(const Source& source) const {
    std::string line = TRY(read_one_line(read, source));
    if (!source.is_set() || !line.empty()) return line;
    return fail(Errc::kInvalid, name_of_source(source) + " is empty");
  }

  Result<> load_for_issuers(const CredentialSources& sources) {
    if (sources.oauth_trusted.store.is_set())
      out.oauth = TRY(naming(
          name_of_source(sources.oauth_trusted.store),
          crypto::make_client_context(
              entropy, TRY(read_tls_options(entropy, {.trusted = sources.oauth_trusted}, read)))));
    out.oauth_keys = TRY(read(sources.oauth_keys));
    if (sources.oauth_keys.is_set())
      unused_keys = TRY(naming(name_of_source(sources.oauth_keys),
                               security::TokenKeys::parse(out.oauth_keys)))
                        .left_out();
    out.oauth_keys_token = TRY(read_if_set(sources.oauth_keys_token));
    out.sso.client_secret = TRY(read_if_set(sources.sso_secret));
    out.sso.trusted_pem =
        TRY(read_tls_options(entropy, {.trusted = {sources.sso_trusted}}, read)).trusted_pem;
    return {};
  }

  Result<> run(const CredentialSources& sources) {
    std::map<std::string, std::string> old_chains = std::exchange(chains, {});
    crypto::TlsOptions options;
    for (const auto& [name, tls] : sources.listeners) {
      out.listeners[name] = TRY(server_context(tls, "listener " + name, options));
      out.broker_authorities[name] = chains[name] = options.own->chain_pem;
      TRY(add_store_properties(name, tls));
    }
    std::string announced;
    for (const auto& [name, trusted] : sources.broker_authorities) {
      const std::string pem =
          TRY(read_tls_options(entropy, {.trusted = trusted}, read)).trusted_pem;
      out.broker_authorities[name] += pem;
      announced += pem;
    }
    for (const auto& [name, tls] : sources.listeners)
      TRY(check_authority(tls.certificate, old_chains[name], chains[name], announced));
    if (sources.http) out.http = TRY(server_context(*sources.http, "the HTTP endpoint", options));
    // The gateway makes its own context. This context only proves that it can.
    if (sources.gateway)
      TRY(server_context(*sources.gateway, "the gateway", out.gateway_tls.emplace()));
    if (!sources.own_secret.empty())
      out.gateway_keys = {security::gateway_key_of(sources.own_secret)};
    if (!sources.link_secret.empty())
      out.internal = TRY(crypto::make_secret_context(entropy, {sources.link_secret}));
    if (sources.secret.is_set()) {
      const std::string name = name_of_source(sources.secret);
      const std::vector<std::string> secrets =
          TRY(naming(name, parse_secrets(TRY(read(sources.secret)))));
      out.internal = TRY(naming(name, crypto::make_secret_context(entropy, secrets)));
      for (const std::string& secret : secrets)
        out.gateway_keys.push_back(security::gateway_key_of(secret));
    }
    TRY(load_for_issuers(sources));
    out.token_key = TRY(read_one_line(read, sources.token_key));
    // Kafka accepts a key of any length in its configuration.
    if (!sources.token_key.path.empty() && out.token_key.size() < kSecretSizeMin)
      return fail(Errc::kInvalid, fmt::format("{}: the key has fewer than {} characters",
                                              name_of_source(sources.token_key), kSecretSizeMin));
    return {};
  }
};

}  // namespace

Result<Passwords> parse_users_file(std::string_view text) {
  Passwords passwords;
  for (const auto& [number, line] : lines_with_content(text)) {
    const size_t equals = std::min(line.find('='), line.size());
    const std::string_view name = trimmed(line.substr(0, equals));
    const std::string_view password = trimmed(line.substr(std::min(equals + 1, line.size())));
    if (name.empty() || password.empty())
      return fail(Errc::kInvalid, fmt::format("line {} is not NAME=PASSWORD", number));
    if (!passwords.emplace(name, password).second)
      return fail(Errc::kInvalid, fmt::format("line {} repeats a user", number));
  }
  return passwords;
}

Result<CredentialLoader::Contents> CredentialLoader::read_files(Task& task) const {
  Contents contents;
  for (const auto& sources : {sources_.secret_sources(), sources_.public_sources()})
    for (const Source& source : sources)
      if (!source.path.empty() && !contents.contains(source.path))
        contents[source.path] = TRY(read_source(task, host_, source));
  return contents;
}

Result<security::Users> CredentialLoader::hash_users(Task& task, const Passwords& passwords,
                                                     Hashed& hashed) const {
  Entropy& entropy = runtime_.entropy();
  security::Users users;
  for (const auto& user : passwords) {
    if (task.cancelled()) return fail(Errc::kCancelled);
    security::UserKeys& keys = hashed[user];
    if (const auto known = hashed_.find(user); known != hashed_.end()) keys = known->second;
    // One user at a time, so that handshakes and logins get their turns.
    if (keys.empty())
      runtime_.compute(task, [&] {
        for (const auto hash : {security::ScramHash::kSha256, security::ScramHash::kSha512})
          keys[hash] = security::make_scram_keys(hash, user.second, security::new_salt(entropy),
                                                 security::kIterationsMin);
      });
    users[user.first] = keys;
  }
  return users;
}

Result<> CredentialLoader::load_from(Task& task, Contents contents) {
  const ReadSource read = [&](const Source& source) -> Result<std::string> {
    return source.path.empty() ? source.text : contents.at(source.path);
  };
  security::Credentials next;
  KeyLoader keys{runtime_.entropy(), read, runtime_.wall_now(), good_.get(), next, chains_};
  Result<> loaded;
  runtime_.compute(task, [&] { loaded = keys.run(sources_); });
  TRY(std::move(loaded));
  // Some sites run clients that check no names. But a certificate that fitted must not be replaced
  // by another node's, which would shut out every new connection.
  std::set<std::string> with_wrong_host;
  for (const auto& [listener, message] : keys.wrong_hosts) {
    if (good_ != nullptr && !with_wrong_host_.contains(listener))
      return fail(Errc::kInvalid, message);
    runtime_.log().warn("config", "{}; clients that check the name will refuse it",
                        printable(message));
    with_wrong_host.insert(listener);
    next.wrong_hosts.push_back(message);
  }
  for (const std::string& why : keys.unused_keys)
    runtime_.log().warn("config", "{}: {}", sources_.oauth_keys.setting, printable(why));

  Passwords passwords = TRY(naming(name_of_source(sources_.users_file),
                                   parse_users_file(TRY(read(sources_.users_file)))));
  if (sources_.users_file.is_set()) next.users_setting = sources_.users_file.setting;
  for (const auto& user : sources_.user_variables)
    if (!passwords.contains(user.first)) next.changeable_users.insert(user);
  passwords.insert(sources_.users.begin(), sources_.users.end());
  Hashed hashed;
  next.users = TRY(hash_users(task, passwords, hashed));
  next.first_users = sources_.first_users;
  next.first_users.merge(TRY(hash_users(task, sources_.first_passwords, hashed)));
  // SCRAM derives keys from these, with a salt that every node computes alike.
  next.passwords.insert(passwords.begin(), passwords.end());
  for (const auto& [listener, users] : sources_.plain_users)
    next.plain_users[listener] = TRY(hash_users(task, users, hashed));
  for (const std::string& warning : keys.warnings)
    runtime_.log().warn("config", "{}", printable(warning));
  chains_ = std::move(keys.chains);
  hashed_ = std::move(hashed);
  with_wrong_host_ = std::move(with_wrong_host);
  contents_ = std::move(contents);
  good_ = std::make_shared<const security::Credentials>(std::move(next));
  return {};
}

Result<security::CredentialsPtr> CredentialLoader::load(Task& task) {
  TRY(load_from(task, TRY(read_files(task))));
  return good_;
}

void CredentialLoader::watch(Task& task, const std::function<void(security::CredentialsPtr)>& use) {
  std::string trouble;
  while (runtime_.sleep_for(task, security::kReloadInterval)) {
    const Result<Contents> contents = read_files(task);
    const bool is_unchanged = contents && *contents == contents_;
    if (is_unchanged && trouble.empty()) continue;
    if (!runtime_.sleep_for(task, kSettleTime)) return;
    if (read_files(task).value_or(Contents()) != contents.value_or(Contents())) continue;
    const Result<> loaded = !contents      ? std::unexpected(contents.error())
                            : is_unchanged ? Result<>()
                                           : load_from(task, *contents);
    if (task.cancelled()) return;
    if (loaded) {
      trouble.clear();
      runtime_.log().info("config", "certificates, secrets and users were loaded again");
      use(good_);
    } else if (loaded.error().message != trouble) {
      trouble = loaded.error().message;
      runtime_.log().error("config", "{}; the previous certificates, secrets and users stay in use",
                           printable(trouble));
      security::Credentials kept = *good_;
      kept.trouble = trouble;
      use(std::make_shared<const security::Credentials>(std::move(kept)));
    }
  }
}

std::vector<std::string> CredentialLoader::find_exposed_files(Task& task) const {
  std::set<std::string> paths = sources_.files_with_secrets;
  for (const Source& source : sources_.secret_sources())
    if (!source.path.empty()) paths.insert(source.path);
  std::vector<std::string> warnings;
  for (const std::string& path : paths)
    if (host_.is_world_readable(task, path))
      warnings.push_back(fmt::format(
          "{0} holds a secret, and every user of this machine can read it: run `chmod o-r {0}`",
          path));
  return warnings;
}

}  // namespace taffrail::cli
