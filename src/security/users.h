// What a cluster stores about users: salted keys for SCRAM and PLAIN, and delegation tokens. It
// never stores a password.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/units.h"

namespace taffrail::security {

/// With Kafka's numbers.
enum class ScramHash : int8_t { kSha256 = 1, kSha512 = 2 };

inline constexpr int32_t kIterationsMin = 4096;
inline constexpr int32_t kIterationsMax = 16384;

/// The keys of RFC 5802.
struct ScramKeys {
  std::string salt;
  std::string stored_key;
  std::string server_key;
  int32_t iterations = kIterationsMin;
  /// The same for all keys of a stored user, and new when a deleted name is used again, so that
  /// sessions of the deleted user end. The controller sets it.
  int64_t incarnation = 0;
  bool operator==(const ScramKeys&) const = default;
};

using UserKeys = std::map<ScramHash, ScramKeys>;
/// By name, without "User:". No user is without keys.
using Users = std::map<std::string, UserKeys, std::less<>>;

/// Its password is not stored: it is the HMAC of the id with delegation.token.secret.key.
struct DelegationToken {
  std::string id;
  std::string owner;  ///< A principal with its type, as are the next two.
  std::string requester;
  std::vector<std::string> renewers;
  WallTime issued;
  WallTime expires;
  WallTime expires_at_latest;
  /// The names of its owner and its requester, as far as the brokers' files defined them. No record
  /// tells of their removal, so the token works only while a broker's files still have them.
  std::vector<std::string> file_users = {};
  bool operator==(const DelegationToken&) const = default;
};

/// The part of the cluster's metadata that logins read.
struct Accounts {
  Users users;
  std::map<std::string, DelegationToken, std::less<>> tokens;  ///< By id.
  /// From this key and a name comes the salt that is shown for a user that does not exist, so that
  /// all brokers show the same. Empty until the first user is stored.
  std::string salt_key;
  /// By principal: when an administrator last ended its logins.
  std::map<std::string, WallTime, std::less<>> logouts = {};
  bool operator==(const Accounts&) const = default;

  std::optional<WallTime> logout_of(std::string_view principal) const {
    const auto found = logouts.find(principal);
    return found == logouts.end() ? std::nullopt : std::optional(found->second);
  }
  /// Nothing unless the user is stored.
  std::optional<int64_t> incarnation_of(std::string_view name) const {
    const auto found = users.find(name);
    if (found == users.end() || found->second.empty()) return std::nullopt;
    return found->second.begin()->second.incarnation;
  }
};

}  // namespace taffrail::security
