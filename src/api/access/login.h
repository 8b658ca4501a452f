// Establishes who a client is: by SASL, by its certificate, or by a password or token that it sent
// over HTTP. Every verdict goes to the audit log.
#pragma once

#include <optional>
#include <string_view>

#include "api/context.h"
#include "net/server.h"
#include "security/identity.h"

namespace taffrail {

/// A failed login is answered this long after its request arrived, whatever made it fail.
inline constexpr Duration kLoginFailureDelay = 100_ms;

/// Sees every frame of a connection before it is dispatched, and returns the response if the frame
/// belongs to a login or may not be served. If it returns nothing, either the frame is ApiVersions,
/// or the connection has a valid session and ConnectionInfo::identity is set.
std::optional<Begun> screen_request(Task& task, BrokerContext& broker, ConnectionInfo& connection,
                                    const Slice& frame);

/// For a request that has waited. If the connection's user, token or certificate has ended
/// meanwhile, the reason to close the connection; otherwise empty.
std::string why_login_lapsed(BrokerContext& broker, const ConnectionInfo& connection);

/// For HTTP. `host` is the client's address. Errors: kRefused after kLoginFailureDelay, always with
/// the same message; kUnavailable if a token cannot be verified now.
Result<security::Identity> check_password(Task& task, BrokerContext& broker, std::string_view host,
                                          std::string_view user, std::string_view password);
Result<security::Identity> check_bearer(Task& task, BrokerContext& broker, std::string_view host,
                                        std::string_view token);

}  // namespace taffrail
