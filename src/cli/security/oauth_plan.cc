#include "cli/security/oauth_plan.h"

#include <fmt/core.h>

#include <algorithm>

#include "gateway/console/provider.h"
#include "net/http/client.h"
#include "security/exposure.h"

namespace taffrail::cli {
namespace {

/// One family of settings, whose names begin with `prefix` and join their words with `separator`.
struct ProviderSettings {
  const std::string& directory;
  std::string prefix;
  char separator;

  std::string name(std::string key) const {
    std::ranges::replace(key, '_', separator);
    return prefix + key;
  }

  void take_file(Source& into, std::string setting, const std::string& path) const {
    if (!path.empty()) into = {std::move(setting), path.starts_with('/') ? path : directory + path};
  }

  /// A token's claim is compared with `setting`, unless the operator has set the flag `waiver`.
  Result<> check_claim(std::string_view setting, bool is_set, const char* waiver, bool is_waived,
                       std::string_view risk) const {
    if (is_set != is_waived) return {};
    if (is_set)
      return fail(Errc::kInvalid, fmt::format("set either {} or {}", setting, name(waiver)));
    return fail(Errc::kInvalid, fmt::format("OAUTHBEARER needs {}. To accept {}, set {} to true",
                                            setting, risk, name(waiver)));
  }

  /// Applies the settings "trusted", "proxy" and "plaintext" of `config` to an address.
  Result<> plan_address(Task& task, Host& host, const std::string& setting,
                        const std::string& address, const auto& config, Source& trusted) const {
    const Result<http::Url> url = http::Url::parse(address);
    if (!url) return fail(url.error(), setting);
    if (const auto proxy = http::parse_proxy(config.proxy); !config.proxy.empty() && !proxy)
      return fail(proxy.error(), name("proxy"));
    const bool is_local = security::is_loopback(url->at.host) && config.proxy.empty();
    if (!url->https && !is_local && !config.plaintext)
      return fail(Errc::kInvalid,
                  fmt::format("{}: whoever can read or alter plain HTTP to {} can log in as any "
                              "user. Use https, or turn on {} if the network is trusted",
                              setting, url->at.host, name("plaintext")));
    take_file(trusted, name("trusted"), config.trusted);
    if (url->https && !trusted.is_set())
      trusted = TRY(find_system_authorities(task, host, name("trusted")));
    return {};
  }
};

}  // namespace

Result<> plan_oauth(Task& task, Host& host, const security::OauthConfig& oauth,
                    const std::string& directory, bool is_kafkas, CredentialSources& sources) {
  const ProviderSettings settings{directory, "oauth.", is_kafkas ? '.' : '_'};
  const std::string keys = is_kafkas ? "sasl.oauthbearer.jwks.endpoint.url" : "oauth.keys";
  if (oauth.keys_url.empty() && oauth.keys_file.empty())
    return fail(Errc::kInvalid, "OAUTHBEARER needs " + keys + ", because every token is verified");
  TRY(settings.check_claim(is_kafkas ? "sasl.oauthbearer.expected.issuer" : "oauth.issuer",
                           !oauth.issuer.empty(), "any_issuer", oauth.any_issuer,
                           "the tokens of every tenant that shares these keys"));
  TRY(settings.check_claim(is_kafkas ? "sasl.oauthbearer.expected.audience" : "oauth.audiences",
                           !oauth.audiences.empty(), "any_audience", oauth.any_audience,
                           "tokens that were issued for other services"));
  settings.take_file(sources.oauth_keys, keys, oauth.keys_file);
  settings.take_file(sources.oauth_keys_token, settings.name("keys_token_file"),
                     oauth.keys_token_file);
  if (oauth.keys_url.starts_with("http://") && !oauth.trusted.empty())
    return fail(Errc::kInvalid, "oauth.trusted would have no effect, because " + keys + " is http");
  if (!oauth.keys_url.empty())
    return settings.plan_address(task, host, keys, oauth.keys_url, oauth,
                                 sources.oauth_trusted.store);
  const char* idle = !oauth.trusted.empty()           ? "trusted"
                     : !oauth.proxy.empty()           ? "proxy"
                     : !oauth.keys_token_file.empty() ? "keys_token_file"
                                                      : nullptr;
  if (idle == nullptr) return {};
  return fail(Errc::kInvalid, fmt::format("{} would have no effect, because {} is a file",
                                          settings.name(idle), keys));
}

Result<> plan_sso(Task& task, Host& host, const security::SsoConfig& sso,
                  const std::string& directory, bool is_of_flags, CredentialSources& sources) {
  if (sso == security::SsoConfig()) return {};
  const ProviderSettings settings{directory, is_of_flags ? "--sso-" : "gateway.sso.",
                                  is_of_flags ? '-' : '_'};
  if (sso.issuer.empty() || sso.client_id.empty())
    return fail(Errc::kInvalid, fmt::format("single sign-on needs both {} and {}",
                                            settings.name("issuer"), settings.name("client_id")));
  for (const std::string& parameter : sso.parameters)
    if (const Result<> valid = gateway::console::check_sso_parameter(parameter); !valid)
      return fail(valid.error(), settings.name(is_of_flags ? "parameter" : "parameters"));
  settings.take_file(sources.sso_secret, settings.name("client_secret_file"),
                     sso.client_secret_file);
  return settings.plan_address(task, host, settings.name("issuer"), sso.issuer, sso,
                               sources.sso_trusted);
}

}  // namespace taffrail::cli
