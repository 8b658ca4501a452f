// The principal of a connection, and how it was established.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/units.h"

namespace taffrail::security {

inline constexpr std::string_view kUserPrefix = "User:";
/// Only rules name such principals. They apply to the users whose tokens name the group.
inline constexpr std::string_view kGroupPrefix = "Group:";
inline constexpr std::string_view kAnonymous = "User:ANONYMOUS";
/// The principal of security/gateway_login.h. Those of all other logins begin with kUserPrefix.
inline constexpr std::string_view kGatewayPrincipal = "Gateway:_schemas";
/// The only resource on which that principal has rights.
inline constexpr std::string_view kSchemasTopic = "_schemas";
/// A connection that reports this client software carries the requests of a client at an unknown
/// address. The claim needs no proof, because it can only take rights away (kRelayedHost).
inline constexpr std::string_view kRelayingSoftware = "taffrail-gateway";

/// Immutable once a connection has it. A re-authentication makes a new one.
struct Identity {
  std::string principal = std::string(kAnonymous);  ///< With its type: "User:billing".
  std::string method = "none";  ///< For the audit log: a SASL mechanism, "certificate" or "none".
  std::string token_id = {};    ///< Set if a delegation token was used.
  /// When its token or certificate expires.
  std::optional<WallTime> expires = {};
  /// The groups that an issuer's token names, sorted and with their type: "Group:sales".
  std::vector<std::string> groups = {};
  std::optional<WallTime> issued = {};  ///< When an issuer's token was made, if the token says so.

  bool is_anonymous() const { return method == "none"; }
  bool is_gateway() const { return principal == kGatewayPrincipal; }
  /// The principal without its type, as quotas name it.
  std::string_view name() const {
    return std::string_view(principal).substr(principal.find(':') + 1);
  }
};

}  // namespace taffrail::security
