#include "security/directory.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/printable.h"
#include "crypto/digest.h"
#include "security/credentials.h"
#include "security/jwt.h"
#include "security/scram.h"

namespace taffrail::security {
namespace {

const UserKeys* keys_in(const Users& users, std::string_view name) {
  const auto found = users.find(name);
  return found == users.end() ? nullptr : &found->second;
}

const UserKeys* keys_of_listener(const Directory& directory, std::string_view name) {
  const auto users = directory.credentials.plain_users.find(directory.listener);
  return users == directory.credentials.plain_users.end() ? nullptr : keys_in(users->second, name);
}

/// `hash` is that of a SCRAM exchange.
const UserKeys* keys_of_user(const Directory& directory, std::string_view name,
                             std::optional<ScramHash> hash = {}) {
  const UserKeys* from_file = keys_in(directory.credentials.users, name);
  const UserKeys* stored = keys_in(directory.accounts.users, name);
  const bool is_replaced = stored != nullptr && (!hash || stored->contains(*hash)) &&
                           directory.credentials.changeable_users.contains(name);
  return from_file == nullptr || is_replaced ? stored : from_file;
}

const DelegationToken* usable_token(const Directory& directory, std::string_view id) {
  const auto found = directory.accounts.tokens.find(id);
  const auto exists = [&](const std::string& name) {
    return is_user_of_files(directory.credentials, name);
  };
  const bool usable = !directory.credentials.token_key.empty() &&
                      found != directory.accounts.tokens.end() &&
                      directory.now < found->second.expires &&
                      std::ranges::all_of(found->second.file_users, exists);
  return usable ? &found->second : nullptr;
}

Identity identity_of_user(std::string_view name, Mechanism mechanism) {
  return {.principal = std::string(kUserPrefix).append(name),
          .method = std::string(name_of(mechanism))};
}

// The key must be secret only to hide the stored users, whose salts are random. It exists as soon
// as they do.
std::string computed_salt(const Directory& directory, ScramHash hash, std::string_view name,
                          bool is_token) {
  const std::string& key = directory.accounts.salt_key;
  const std::string about =
      fmt::format("{} {} {} {}", directory.cluster.text(), static_cast<int>(hash), is_token, name);
  return salt_of_seed(crypto::hmac(crypto::Hash::kSha256, key, about));
}

Identity identity_of_token(const DelegationToken& token, Mechanism mechanism) {
  return {.principal = token.owner,
          .method = std::string(name_of(mechanism)),
          .token_id = token.id,
          .expires = token.expires};
}

// `all` is null for an unknown user.
Check check_against(const UserKeys* all, std::string_view user, std::string_view password) {
  const bool known = all != nullptr && !all->empty();
  const ScramHash hash = known ? all->begin()->first : ScramHash::kSha256;
  return [known, hash, keys = known ? all->begin()->second : ScramKeys{"unknown", "", ""},
          identity = identity_of_user(user, Mechanism::kPlain),
          given = std::string(password)]() -> Result<Identity> {
    const ScramKeys derived = make_scram_keys(hash, given, keys.salt, keys.iterations);
    if (!known) return fail(Errc::kRefused, "the user does not exist");
    // HMAC pads its key with zeros, so "a" and "a\0" would give the same keys.
    if (given.empty() || given.contains('\0') ||
        !crypto::same_secret(derived.stored_key, keys.stored_key))
      return fail(Errc::kRefused, "the password is wrong");
    return identity;
  };
}

}  // namespace

Check check_password(const Directory& directory, std::string_view user, std::string_view password) {
  const UserKeys* of_listener = keys_of_listener(directory, user);
  return check_against(of_listener != nullptr ? of_listener : keys_of_user(directory, user), user,
                       password);
}

Check check_any_password(const Directory& directory, std::string_view user,
                         std::string_view password) {
  const Credentials& credentials = directory.credentials;
  if (const DelegationToken* token = usable_token(directory, user);
      token != nullptr &&
      crypto::same_secret(password, to_base64(token_hmac(credentials.token_key, token->id))))
    return [identity = identity_of_token(*token, Mechanism::kPlain)] { return identity; };
  std::vector<Check> checks;
  for (const auto& [listener, users] : credentials.plain_users)
    if (const UserKeys* keys = keys_in(users, user))
      checks.push_back(check_against(keys, user, password));
  if (const UserKeys* keys = keys_of_user(directory, user); keys != nullptr || checks.empty())
    checks.push_back(check_against(keys, user, password));
  return [checks] {
    Result<Identity> verdict = fail(Errc::kRefused);
    for (const Check& check : checks)
      if (!verdict) verdict = check();
    return verdict;
  };
}

Check check_bearer(const Directory& directory, std::string_view token) {
  return [keys = directory.token_keys, config = directory.oauth, now = directory.now,
          given = std::string(token)] { return keys.verify(given, config, now); };
}

bool is_user_of_files(const Credentials& credentials, std::string_view name) {
  return credentials.users.contains(name) ||
         std::ranges::any_of(credentials.plain_users,
                             [&](const auto& listener) { return listener.second.contains(name); });
}

bool takes_reserved_name(const Credentials& credentials, const Identity& identity) {
  return identity.method == name_of(Mechanism::kOauthBearer) &&
         credentials.users.contains(identity.name());
}

Result<> admit(const Directory& directory, const Identity& identity) {
  if (identity.method != name_of(Mechanism::kOauthBearer)) return {};
  const auto refuse = [&](std::string_view why) {
    return fail(Errc::kRefused, fmt::format("the token of {} {}", printable(identity.name()), why));
  };
  if (directory.is_strict && takes_reserved_name(directory.credentials, identity))
    return refuse("names a user of " + directory.credentials.users_setting);
  const std::optional<WallTime> logout = directory.accounts.logout_of(identity.principal);
  if (!logout) return {};
  if (!identity.issued) return refuse("has no iat claim, and the user has been logged out");
  // The issuer's clock may be ahead of the clock that timed the logout.
  if (identity.issued->ms - directory.oauth.clock_skew.ms() <= logout->ms)
    return refuse("may have been issued before the user was logged out");
  return {};
}

ScramSecret find_scram_secret(const Directory& directory, ScramHash hash, std::string_view name,
                              bool is_token) {
  const Credentials& credentials = directory.credentials;
  ScramSecret secret{
      .keys = {computed_salt(directory, hash, name, is_token), "", ""},
      .password = {},
      .identity = identity_of_user(name, mechanism_of(hash)),
      .fails_slowly = is_token ? !credentials.token_key.empty() : !credentials.passwords.empty()};
  if (is_token) {
    const DelegationToken* token = usable_token(directory, name);
    if (token == nullptr) {
      secret.identity = fail(Errc::kRefused, "the delegation token does not exist or has expired");
      return secret;
    }
    secret.password = to_base64(token_hmac(credentials.token_key, token->id));
    secret.identity = identity_of_token(*token, mechanism_of(hash));
    return secret;
  }
  const UserKeys* all = keys_of_user(directory, name, hash);
  const auto password = credentials.passwords.find(name);
  if (all == nullptr)
    secret.identity = fail(Errc::kRefused, "the user does not exist");
  else if (!all->contains(hash))
    secret.identity = fail(Errc::kRefused, "the user has no password for this mechanism");
  else if (password != credentials.passwords.end() && all == keys_in(credentials.users, name))
    secret.password = password->second;
  else
    secret.keys = all->at(hash);
  return secret;
}

std::string token_hmac(std::string_view token_key, std::string_view token_id) {
  return crypto::hmac(crypto::Hash::kSha512, token_key, token_id);
}

Origin origin_of(const Directory& directory, const Identity& identity) {
  if (!identity.token_id.empty()) {
    if (usable_token(directory, identity.token_id) == nullptr) return {Origin::kGone};
    // A new key gives every token a new password, and ends the sessions of the old ones.
    return {Origin::kDelegationToken, crc32c(as_bytes(directory.credentials.token_key))};
  }
  const std::optional<Mechanism> mechanism = parse_mechanism(identity.method);
  if (!mechanism || mechanism == Mechanism::kOauthBearer) return {Origin::kElsewhere};
  const std::string_view name = identity.name();
  if (mechanism == Mechanism::kPlain && keys_of_listener(directory, name) != nullptr)
    return {Origin::kListener};
  if (directory.credentials.users.contains(name)) return {Origin::kFile};
  const std::optional<int64_t> stored = directory.accounts.incarnation_of(name);
  return stored ? Origin{Origin::kStored, *stored} : Origin{Origin::kGone};
}

}  // namespace taffrail::security
