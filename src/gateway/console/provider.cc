#include "gateway/console/provider.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/base64.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "crypto/digest.h"
#include "net/http/client.h"
#include "security/exposure.h"

namespace taffrail::gateway::console {
namespace oidc {
namespace {

constexpr Duration kRequestTime = 10_s;
constexpr Duration kMetadataAgeMax = 10_min;
/// However many clients ask, a discovery that has failed is repeated only this often.
constexpr Duration kRetryPause = 2_s;
/// A longer ID token would not fit into the address of the provider's page.
constexpr size_t kLogoutHintBytesMax = 6_KiB;
constexpr const char* kCallbackPath = "/console/signed-in";

using Parameters = std::initializer_list<std::pair<std::string_view, std::string_view>>;

/// Appends parameters to a query or a form.
std::string with(std::string form, Parameters parameters) {
  for (const auto& [name, value] : parameters)
    append_item(form, http::percent_encoded(name) + "=" + http::percent_encoded(value), "&");
  return form;
}

/// Appends those of SsoConfig::parameters that begin with `start`.
std::string with_configured(std::string form, const security::SsoConfig& config,
                            std::string_view start) {
  for (const std::string_view each : config.parameters)
    if (const size_t equals = each.find('='); each.starts_with(start))
      form = with(std::move(form), {{each.substr(0, equals), each.substr(equals + 1)}});
  return form;
}

std::string address(const std::string& page, const std::string& query) {
  return page + (page.contains('?') ? '&' : '?') + query;
}

std::string derived(std::string_view verifier, std::string_view purpose) {
  return to_base64(crypto::hmac(crypto::Hash::kSha256, verifier, purpose), Base64::kUrl);
}

/// Null if `body` is not JSON.
json::Value parsed(const std::string& body) {
  return json::parse(body, {.depth_max = 16, .values_max = 10'000}).value_or(json::Value());
}

/// Empty if the member is absent. Providers differ in whether they quote numbers.
std::string text(const json::Value& object, std::string_view name) {
  const json::Value* value = object.find(name);
  if (value == nullptr || value->is_null()) return {};
  return value->string() != nullptr ? *value->string() : value->text();
}

/// The unverified claims of a token that came straight from the provider.
json::Value claims_of(std::string_view token) {
  const std::vector<std::string_view> parts = split_at(token, ".");
  return parsed(parts.size() == 3 ? from_base64(parts[1], Base64::kUrl).value_or("") : "");
}

json::Array audiences_of(std::string_view token) {
  const json::Value claims = claims_of(token);
  const json::Value* named = claims.find("aud");
  if (named == nullptr) return {};
  return named->array() != nullptr ? *named->array() : json::Array{*named};
}

/// Brokers tell the two tokens apart only by their audiences.
bool id_may_pass_for_bearer(const Tokens& tokens) {
  const json::Array accepted = audiences_of(tokens.bearer);
  return accepted.empty() ||
         std::ranges::find_first_of(accepted, audiences_of(tokens.id)) != accepted.end();
}

/// An endpoint must be protected as well as the issuer's own address has to be.
Result<std::string> endpoint(const json::Value& document, std::string_view name, bool is_required,
                             const security::SsoConfig& config) {
  std::string given = text(document, name);
  if (given.empty() && !is_required) return given;
  const Result<http::Url> url = http::Url::parse(given);
  if (!url) return fail(url.error(), std::string(name));
  const bool is_local = security::is_loopback(url->at.host) &&
                        security::is_loopback(TRY(http::Url::parse(config.issuer)).at.host);
  if (url->https || is_local || config.plaintext) return given;
  return fail(Errc::kInvalid, fmt::format("its {} {} does not use https", name, given));
}

/// Providers add errors of their own about a user, such as mfa_required, so the others are listed.
bool is_about_user(int status, std::string_view error) {
  constexpr std::string_view kAboutClientOrProvider[] = {
      "invalid_client",          "unauthorized_client",
      "invalid_request",         "invalid_scope",
      "invalid_target",          "invalid_resource",
      "unsupported_grant_type",  "server_error",
      "temporarily_unavailable", "slow_down"};
  if (error == "invalid_grant") return true;
  return (status == 400 || status == 401 || status == 403) && !error.empty() &&
         std::ranges::count(kAboutClientOrProvider, error) == 0;
}

std::unexpected<Refusal> failed(std::string_view why) {
  return refuse(401, fmt::format("The single sign-on has failed: {}.", why));
}

}  // namespace
}  // namespace oidc

struct Provider::Metadata {
  std::string authorization;
  std::string token;
  std::string revocation;   ///< It may be empty.
  std::string end_session;  ///< It may be empty.
  bool wants_secret_in_form = false;
  bool names_issuer = false;  ///< Its callbacks do (RFC 9207).
  security::TokenKeys keys;
};

std::unexpected<Refusal> Provider::unavailable(std::string_view why) {
  if (runtime_.now() >= quiet_until_) {
    quiet_until_ = runtime_.now() + 10_s;
    runtime_.log().warn("gateway", "the identity provider {} cannot be used: {}",
                        options_.config.issuer, why);
  }
  return refuse(503, "The identity provider cannot be used. The gateway's log has the reason.");
}

Result<http::Response> Provider::send(Task& task, const std::string& url,
                                      const http::Request& request) {
  http::Client client(runtime_, TRY(http::Url::parse(url)),
                      {.tls = options_.keys().tls, .proxy = options_.config.proxy});
  auto response = client.send(task, request, runtime_.now() + oidc::kRequestTime);
  if (!response) return fail(response.error(), url);
  return response;
}

Result<std::string> Provider::fetch(Task& task, const std::string& url) {
  http::Response response = TRY(send(task, url, {.method = "GET", .path = ""}));
  if (response.status == 200) return std::move(response.body);
  return fail(Errc::kUnavailable, fmt::format("{} has the status {}", url, response.status));
}

Result<Provider::MetadataPtr> Provider::discover(Task& task) {
  const security::SsoConfig& config = options_.config;
  const std::string base = config.issuer + (config.issuer.ends_with('/') ? "" : "/");
  const json::Value document =
      oidc::parsed(TRY(fetch(task, base + ".well-known/openid-configuration")));
  if (const std::string issuer = oidc::text(document, "issuer"); issuer != config.issuer)
    return fail(Errc::kInvalid,
                fmt::format("its configuration names the issuer \"{}\"", escaped(issuer)));
  Metadata found;
  found.authorization = TRY(oidc::endpoint(document, "authorization_endpoint", true, config));
  found.token = TRY(oidc::endpoint(document, "token_endpoint", true, config));
  found.revocation = TRY(oidc::endpoint(document, "revocation_endpoint", false, config));
  found.end_session = TRY(oidc::endpoint(document, "end_session_endpoint", false, config));
  const std::string methods = oidc::text(document, "token_endpoint_auth_methods_supported");
  found.wants_secret_in_form = !methods.empty() && !methods.contains("client_secret_basic");
  found.names_issuer =
      oidc::text(document, "authorization_response_iss_parameter_supported") == "true";
  const std::string set = TRY(fetch(task, TRY(oidc::endpoint(document, "jwks_uri", true, config))));
  Result<security::TokenKeys> keys;
  runtime_.compute(task, [&] { keys = security::TokenKeys::parse(set); });
  found.keys = TRY(std::move(keys));
  return std::make_shared<const Metadata>(std::move(found));
}

// After a failure the previous metadata stays in use.
Outcome<Provider::MetadataPtr> Provider::metadata(Task& task, Duration age_max) {
  const Result<Mutex::Lock> lock = discovering_.lock(task);
  if (!lock) return refuse(503, "The request was cancelled.");
  const Duration pause = discovery_trouble_.empty() ? age_max : oidc::kRetryPause;
  if (!discovery_ended_ || runtime_.now() - *discovery_ended_ >= pause) {
    const Result<MetadataPtr> found = discover(task);
    discovery_ended_ = runtime_.now();
    discovery_trouble_ = found ? "" : found.error().text();
    metadata_ = found.value_or(metadata_);
  }
  if (metadata_ == nullptr) return unavailable(discovery_trouble_);
  return metadata_;
}

Outcome<json::Value> Provider::post(Task& task, const Metadata& known, const std::string& url,
                                    std::string form) {
  const std::string& id = options_.config.client_id;
  const std::string secret = options_.keys().client_secret;
  http::Request request{.method = "POST", .path = ""};
  request.headers = {{"Content-Type", "application/x-www-form-urlencoded"},
                     {"Accept", "application/json"}};
  if (secret.empty())
    form = oidc::with(std::move(form), {{"client_id", id}});
  else if (known.wants_secret_in_form)
    form = oidc::with(std::move(form), {{"client_id", id}, {"client_secret", secret}});
  else
    request.authorization =
        "Basic " + to_base64(http::percent_encoded(id) + ":" + http::percent_encoded(secret));
  request.body = std::move(form);
  const Result<http::Response> response = send(task, url, request);
  if (!response) return unavailable(response.error().text());
  json::Value answer = oidc::parsed(response->body);
  if (response->status == 200) return answer;
  const std::string error = oidc::text(answer, "error");
  if (oidc::is_about_user(response->status, error))
    return oidc::failed(
        fmt::format("the provider no longer accepts this login ({})", escaped(error)));
  return unavailable(fmt::format("{} has the status {}: {} {}", url, response->status,
                                 escaped(error), escaped(oidc::text(answer, "error_description"))));
}

Outcome<security::IdToken> Provider::verify(Task& task, const std::string& id_token) {
  MetadataPtr known = metadata_;
  // The token comes from the provider, so no client can cause this discovery.
  if (known->keys.lacks_key_for(id_token)) known = TRY(metadata(task, {}));
  Result<security::IdToken> user;
  const WallTime now = runtime_.wall_now();
  runtime_.compute(task, [&] { user = known->keys.verify_id(id_token, options_.config, now); });
  if (!user) return oidc::failed("the ID token is invalid, because " + user.error().message);
  return *std::move(user);
}

Outcome<> Provider::ask_for_tokens(Task& task, std::string form, Tokens& tokens) {
  const security::SsoConfig& config = options_.config;
  const MetadataPtr known = TRY(metadata(task, oidc::kMetadataAgeMax));
  const Instant asked_at = runtime_.now();
  form = oidc::with_configured(std::move(form), config, "resource=");  // RFC 8707 repeats it.
  const json::Value answer = TRY(post(task, *known, known->token, std::move(form)));
  const std::string id = oidc::text(answer, "id_token");
  const std::string bearer = config.use_id_token ? id : oidc::text(answer, "access_token");
  const std::string refresh = oidc::text(answer, "refresh_token");
  if (bearer.empty() || std::max(bearer.size(), refresh.size()) > security::kTokenBytesMax)
    return oidc::failed("the provider's token is missing, or is longer than 32 KiB");
  if (!refresh.empty()) tokens.refresh = refresh;
  // A renewal need not bring an ID token.
  if (!id.empty() || tokens.id.empty()) {
    const security::IdToken user = TRY(verify(task, id));
    if (!tokens.id.empty() && user.subject != tokens.user.subject)
      return oidc::failed("the renewed token names another user");
    tokens.user = user;
    tokens.id = id;
  }
  const auto seconds = parse_number<int32_t>(oidc::text(answer, "expires_in"));
  const auto claimed = parse_number<uint32_t>(oidc::text(oidc::claims_of(bearer), "exp"));
  const int64_t end_ms = claimed ? int64_t{*claimed} * 1000 : tokens.user.expires.ms;
  const int64_t left_ms = std::clamp<int64_t>(end_ms - runtime_.wall_now().ms, 1000, INT32_MAX);
  const Duration lifetime =
      seconds > 0 && !config.use_id_token ? 1_s * *seconds : Duration::from_ms(left_ms);
  tokens.bearer = bearer;
  tokens.renew_at = asked_at + lifetime / 2;
  tokens.expires_at = asked_at + lifetime;
  return {};
}

Outcome<std::string> Provider::login_url(Task& task, const std::string& origin,
                                         std::string_view verifier) {
  const security::SsoConfig& config = options_.config;
  const MetadataPtr known = TRY(metadata(task, oidc::kMetadataAgeMax));
  std::string scope = "openid";
  for (const std::string& each : config.scopes)
    if (each != "openid") append_item(scope, each, " ");
  const std::string challenge =
      to_base64(crypto::digest(crypto::Hash::kSha256, verifier), Base64::kUrl);
  const std::string query = oidc::with("", {{"response_type", "code"},
                                            {"client_id", config.client_id},
                                            {"redirect_uri", origin + oidc::kCallbackPath},
                                            {"scope", scope},
                                            {"state", oidc::derived(verifier, "state")},
                                            {"nonce", oidc::derived(verifier, "nonce")},
                                            {"code_challenge", challenge},
                                            {"code_challenge_method", "S256"}});
  return oidc::address(known->authorization, oidc::with_configured(query, config, ""));
}

Outcome<Tokens> Provider::redeem(Task& task, const std::string& origin, std::string_view verifier,
                                 const Callback& callback) {
  if (callback.state != oidc::derived(verifier, "state"))
    return oidc::failed("the state belongs to another login");
  if (!callback.error.empty())
    return oidc::failed(fmt::format("the provider reports \"{}\"", escaped(callback.error)));
  const MetadataPtr known = TRY(metadata(task, oidc::kMetadataAgeMax));
  if ((callback.issuer || known->names_issuer) && callback.issuer != options_.config.issuer)
    return oidc::failed("the response does not name the expected issuer");
  if (callback.code.empty()) return oidc::failed("the response has no code");
  const std::string form = oidc::with("", {{"grant_type", "authorization_code"},
                                           {"code", callback.code},
                                           {"redirect_uri", origin + oidc::kCallbackPath},
                                           {"code_verifier", verifier}});
  Tokens tokens;
  TRY(ask_for_tokens(task, form, tokens));
  if (tokens.user.nonce != oidc::derived(verifier, "nonce"))
    return oidc::failed("the nonce belongs to another login");
  return tokens;
}

Outcome<> Provider::renew(Task& task, Tokens& tokens) {
  return ask_for_tokens(
      task, oidc::with("", {{"grant_type", "refresh_token"}, {"refresh_token", tokens.refresh}}),
      tokens);
}

std::string Provider::log_out(Task& task, const std::string& origin, const Tokens& tokens) {
  const MetadataPtr known = metadata_;
  if (!known->revocation.empty() && !tokens.refresh.empty())
    (void)post(task, *known, known->revocation,
               oidc::with("", {{"token", tokens.refresh}, {"token_type_hint", "refresh_token"}}));
  if (known->end_session.empty()) return {};
  std::string query = oidc::with("", {{"client_id", options_.config.client_id},
                                      {"post_logout_redirect_uri", origin + "/console/"}});
  // A token that the brokers accept must stay out of the browser's history.
  if (!oidc::id_may_pass_for_bearer(tokens) && tokens.id.size() <= oidc::kLogoutHintBytesMax)
    query = oidc::with(std::move(query), {{"id_token_hint", tokens.id}});
  return oidc::address(known->end_session, query);
}

Result<> check_sso_parameter(std::string_view parameter) {
  const std::string_view name = parameter.substr(0, parameter.find('='));
  if (name.empty() || name == parameter)
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not NAME=VALUE", escaped(parameter)));
  for (const char* own : {"response_type", "response_mode", "client_id", "redirect_uri", "scope",
                          "state", "nonce", "code_challenge", "code_challenge_method"})
    if (name == own) return fail(Errc::kInvalid, fmt::format("the gateway chooses {}", name));
  return {};
}

}  // namespace taffrail::gateway::console
