#include "security/jwt.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <optional>

#include "base/base64.h"
#include "base/printable.h"
#include "base/text/numbers.h"
#include "crypto/signature.h"
#include "json/json.h"

namespace taffrail::security {
namespace jwt {
namespace {

using crypto::Hash;
using crypto::Scheme;
using Json = json::Value;

constexpr size_t kDepthMax = 16;
constexpr size_t kKeysMax = 1000;
/// The header is read before the signature is verified.
constexpr size_t kHeaderBytesMax = 8 << 10;
/// Each key that fits a header costs a verification.
constexpr size_t kCandidatesMax = 4;
constexpr size_t kSubjectBytesMax = 1024;
constexpr int64_t kSecondsMax = 253'402'300'799;  // The end of the year 9999.

struct Algorithm {
  std::string_view name;
  std::string_view key_type;
  std::string_view curve;  ///< Empty: any.
  Scheme scheme;
  Hash hash;
};

// "none" and the algorithms with a shared secret are absent on purpose.
constexpr auto kAlgorithms = std::to_array<Algorithm>({
    {"RS256", "RSA", "", Scheme::kRsaPkcs1, Hash::kSha256},
    {"RS384", "RSA", "", Scheme::kRsaPkcs1, Hash::kSha384},
    {"RS512", "RSA", "", Scheme::kRsaPkcs1, Hash::kSha512},
    {"PS256", "RSA", "", Scheme::kRsaPss, Hash::kSha256},
    {"PS384", "RSA", "", Scheme::kRsaPss, Hash::kSha384},
    {"PS512", "RSA", "", Scheme::kRsaPss, Hash::kSha512},
    {"ES256", "EC", "P-256", Scheme::kEcdsa, Hash::kSha256},
    {"ES384", "EC", "P-384", Scheme::kEcdsa, Hash::kSha384},
    {"ES512", "EC", "P-521", Scheme::kEcdsa, Hash::kSha512},
    {"EdDSA", "OKP", "", Scheme::kEdDsa, Hash::kSha512},
    {"Ed25519", "OKP", "Ed25519", Scheme::kEdDsa, Hash::kSha512},
    {"Ed448", "OKP", "Ed448", Scheme::kEdDsa, Hash::kSha512},
});

std::unexpected<Error> refuse(std::string why) { return fail(Errc::kRefused, std::move(why)); }

std::string shown(std::string_view text) { return '"' + printable(text.substr(0, 100)) + '"'; }

std::optional<Json> object_of(const std::optional<std::string>& text) {
  Result<Json> parsed = json::parse(text.value_or(""), {.depth_max = kDepthMax});
  if (!parsed || parsed->object() == nullptr) return std::nullopt;
  return *std::move(parsed);
}

/// Empty if the field is absent or is not a string.
std::string text_of(const Json& object, const std::string& field) {
  const Json* found = object.find(field);
  return found != nullptr && found->string() != nullptr ? *found->string() : std::string();
}

/// Whether the field is `wanted`, or a list that has it.
bool names(const Json& object, const std::string& field, const std::string& wanted) {
  const Json* found = object.find(field);
  if (found == nullptr) return false;
  return found->array() != nullptr ? std::ranges::count(*found->array(), Json(wanted)) > 0
                                   : *found == Json(wanted);
}

Result<WallTime> time_of(const Json& claims, const std::string& field) {
  const Json* found = claims.find(field);
  const bool is_number = found != nullptr && found->number() != nullptr;
  const double seconds = is_number ? parse_number<double>(found->number()->text).value_or(-1) : -1;
  if (seconds < 0 || seconds > kSecondsMax)
    return refuse(fmt::format("the token has no valid {} claim", field));
  return WallTime{static_cast<int64_t>(seconds) * 1000};
}

Result<crypto::PublicKey> public_key_of(const Json& jwk) {
  const auto number = [&](const std::string& field) -> Result<std::string> {
    auto bytes = from_loose_base64(text_of(jwk, field), Base64::kUrl);  // Some issuers pad.
    if (!bytes || bytes->empty()) return fail(Errc::kInvalid, "it has no valid field " + field);
    return *std::move(bytes);
  };
  const std::string type = text_of(jwk, "kty");
  if (type == "RSA") {
    const std::string modulus = TRY(number("n"));
    return crypto::PublicKey::rsa(modulus, TRY(number("e")));
  }
  if (type != "EC" && type != "OKP")
    return fail(Errc::kInvalid, fmt::format("its type {} is not RSA, EC or OKP", shown(type)));
  const std::string x = TRY(number("x"));
  if (type == "OKP") return crypto::PublicKey::eddsa(text_of(jwk, "crv"), x);
  return crypto::PublicKey::ecdsa(text_of(jwk, "crv"), x, TRY(number("y")));
}

std::vector<std::string_view> algorithms_of(const Json& jwk) {
  std::vector<std::string_view> allowed;
  for (const Algorithm& algorithm : kAlgorithms)
    if (algorithm.key_type == text_of(jwk, "kty") &&
        (algorithm.curve.empty() || algorithm.curve == text_of(jwk, "crv")) &&
        (jwk.find("alg") == nullptr || algorithm.name == text_of(jwk, "alg")))
      allowed.push_back(algorithm.name);
  return allowed;
}

bool is_for_signatures(const Json& jwk) {
  return (jwk.find("use") == nullptr || text_of(jwk, "use") == "sig") &&
         (jwk.find("key_ops") == nullptr || names(jwk, "key_ops", "verify"));
}

/// A token whose claims have not been read.
struct Sealed {
  const Algorithm* algorithm = nullptr;
  std::string key_id;  ///< Empty: any key.
  std::string_view signed_part;
  std::string_view claims;
  std::string signature;
};

Result<Sealed> split(std::string_view token) {
  if (token.size() > kTokenBytesMax) return refuse("the token is too long");
  if (std::ranges::count(token, '.') != 2) return refuse("the token is not a signed JWT");
  const size_t first = token.find('.');
  const size_t last = token.rfind('.');
  if (first > kHeaderBytesMax) return refuse("the token's header is too long");
  const auto header = object_of(from_base64(token.substr(0, first), Base64::kUrl));
  auto signature = from_base64(token.substr(last + 1), Base64::kUrl);
  if (!header || !signature) return refuse("the token is not a signed JWT");
  if (header->find("crit") != nullptr) return refuse("the token demands an unknown extension");
  const std::string name = text_of(*header, "alg");
  const auto algorithm = std::ranges::find(kAlgorithms, name, &Algorithm::name);
  if (algorithm == kAlgorithms.end())
    return refuse(fmt::format("the token's algorithm {} is not accepted", shown(name)));
  return Sealed{&*algorithm, text_of(*header, "kid"), token.substr(0, last),
                token.substr(first + 1, last - first - 1), *std::move(signature)};
}

/// A name with dots is first tried whole, since some issuers name their claims by addresses.
const Json* nested_claim(const Json& claims, std::string_view name) {
  if (const Json* whole = claims.find(name)) return whole;
  for (size_t dot = name.find('.'); dot != name.npos; dot = name.find('.', dot + 1))
    if (const Json* outer = claims.find(name.substr(0, dot)))
      if (const Json* inner = nested_claim(*outer, name.substr(dot + 1))) return inner;
  return nullptr;
}

// A group that was left out would escape the rules that deny, so a doubtful claim is refused.
Result<std::vector<std::string>> groups_in(const Json& claims, const std::string& name) {
  std::vector<std::string> groups;
  if (name.empty()) return groups;
  if (nested_claim(claims, "_claim_names." + name) != nullptr ||
      (name == "groups" && claims.find("hasgroups") != nullptr))
    return refuse(fmt::format("the issuer has left the {} claim out of the token", name));
  const Json* claim = nested_claim(claims, name);
  if (claim == nullptr || claim->is_null()) return groups;
  for (const Json& group : claim->array() ? *claim->array() : json::Array{*claim}) {
    if (group.string() == nullptr)
      return refuse(fmt::format("the token's {} claim is not a list of strings", name));
    groups.push_back(std::string(kGroupPrefix) + *group.string());
  }
  std::ranges::sort(groups);
  return groups;
}

std::optional<WallTime> time_of_issue(const Json& claims) {
  for (const char* field : {"iat", "nbf"})
    if (const Result<WallTime> time = time_of(claims, field)) return *time;
  return std::nullopt;
}

// OpenID Connect pairs email and phone_number with such a claim. Some issuers quote its value, and
// many omit it.
bool is_unverified(const Json& claims, const std::string& name) {
  const Json* verified = claims.find(name + "_verified");
  return verified != nullptr && *verified != Json(true) && *verified != Json("true");
}

Result<Identity> identity_of(const Json& claims, const OauthConfig& config, WallTime now) {
  const std::string issuer = text_of(claims, "iss");
  if (!config.any_issuer && (issuer.empty() || issuer != config.issuer))
    return refuse(fmt::format("the token's issuer {} is not the expected issuer", shown(issuer)));
  const auto is_named = [&](const std::string& wanted) { return names(claims, "aud", wanted); };
  if (!config.any_audience && std::ranges::none_of(config.audiences, is_named))
    return refuse("the token is for another audience");
  const WallTime expires{TRY(time_of(claims, "exp")).ms + config.clock_skew.ms()};
  if (now >= expires) return refuse("the token has expired");
  if (claims.find("nbf") != nullptr &&
      now.ms + config.clock_skew.ms() < TRY(time_of(claims, "nbf")).ms)
    return refuse("the token is not valid yet");
  const std::string subject = text_of(claims, config.subject_claim);
  if (subject.empty() || subject.size() > kSubjectBytesMax)
    return refuse(fmt::format("the token has no valid {} claim", config.subject_claim));
  if (is_unverified(claims, config.subject_claim))
    return refuse(fmt::format("the issuer has not verified the token's {} claim {}",
                              config.subject_claim, shown(subject)));
  std::vector<std::string> groups = TRY(groups_in(claims, config.groups_claim));
  return Identity{.principal = std::string(kUserPrefix) + subject,
                  .method = std::string(name_of(Mechanism::kOauthBearer)),
                  .expires = expires,
                  .groups = std::move(groups),
                  .issued = time_of_issue(claims)};
}

}  // namespace
}  // namespace jwt

struct TokenKeys::Key {
  std::string id;
  std::vector<std::string_view> algorithms;
  crypto::PublicKey key;

  bool fits(const jwt::Sealed& token) const {
    return (token.key_id.empty() || token.key_id == id) &&
           std::ranges::find(algorithms, token.algorithm->name) != algorithms.end();
  }
};

Result<TokenKeys> TokenKeys::parse(std::string_view json) {
  if (json.size() > kKeySetBytesMax) return fail(Errc::kInvalid, "the key set exceeds 1 MiB");
  const auto set = jwt::object_of(std::string(json));
  const jwt::Json* list = set ? set->find("keys") : nullptr;
  if (list == nullptr || list->array() == nullptr)
    return fail(Errc::kInvalid, "the key set is not a JSON object with a list named \"keys\"");
  if (list->array()->size() > jwt::kKeysMax)
    return fail(Errc::kInvalid, fmt::format("the key set has more than {} keys", jwt::kKeysMax));
  TokenKeys keys;
  for (const jwt::Json& jwk : *list->array()) {
    if (!jwt::is_for_signatures(jwk)) continue;
    const std::string id = jwt::text_of(jwk, "kid");
    const auto algorithms = jwt::algorithms_of(jwk);
    Result<crypto::PublicKey> key = jwt::public_key_of(jwk);
    if (key && algorithms.empty()) key = fail(Errc::kInvalid, "its algorithm is not accepted");
    if (key)
      keys.keys_.push_back(std::make_shared<Key>(Key{id, algorithms, *std::move(key)}));
    else
      keys.left_out_.push_back(
          fmt::format("key {} is not used: {}", jwt::shown(id), key.error().message));
  }
  if (!keys.keys_.empty()) return keys;
  const std::string detail = keys.left_out_.empty() ? "" : "; " + keys.left_out_.front();
  return fail(Errc::kInvalid, "the key set has no key that can verify a signature" + detail);
}

bool TokenKeys::lacks_key_for(std::string_view token) const {
  const Result<jwt::Sealed> sealed = jwt::split(token);
  return sealed && std::ranges::none_of(keys_, [&](const auto& key) { return key->fits(*sealed); });
}

Result<json::Value> TokenKeys::signed_claims(std::string_view token) const {
  const jwt::Sealed sealed = TRY(jwt::split(token));
  size_t tried = 0;
  bool verified = false;
  for (const auto& key : keys_) {
    if (verified || !key->fits(sealed)) continue;
    if (++tried > jwt::kCandidatesMax) return jwt::refuse("the token's header fits too many keys");
    verified = key->key.verifies(sealed.algorithm->scheme, sealed.algorithm->hash,
                                 sealed.signed_part, sealed.signature);
  }
  if (tried == 0)
    return jwt::refuse(fmt::format("no key {} for {} is known", jwt::shown(sealed.key_id),
                                   sealed.algorithm->name));
  if (!verified) return jwt::refuse("the token's signature is wrong");
  auto claims = jwt::object_of(from_base64(sealed.claims, Base64::kUrl));
  if (!claims) return jwt::refuse("the token's claims are not valid JSON, or nest too deeply");
  return *std::move(claims);
}

Result<Identity> TokenKeys::verify(std::string_view token, const OauthConfig& config,
                                   WallTime now) const {
  return jwt::identity_of(TRY(signed_claims(token)), config, now);
}

Result<IdToken> TokenKeys::verify_id(std::string_view token, const SsoConfig& client,
                                     WallTime now) const {
  const json::Value claims = TRY(signed_claims(token));
  OauthConfig expected;
  expected.issuer = client.issuer;
  expected.audiences = {client.client_id};
  const std::string subject(TRY(jwt::identity_of(claims, expected, now)).name());
  if (claims.find("azp") != nullptr && jwt::text_of(claims, "azp") != client.client_id)
    return jwt::refuse("the token was issued to another client");
  IdToken id{subject, subject, jwt::text_of(claims, "nonce"), *jwt::time_of(claims, "exp")};
  for (const char* field : {"email", "preferred_username"})
    if (std::string name = jwt::text_of(claims, field);
        !name.empty() && !jwt::is_unverified(claims, field))
      id.name = std::move(name);
  return id;
}

}  // namespace taffrail::security
