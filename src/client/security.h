// How a client protects its connections and logs in.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/result.h"
#include "crypto/tls_context.h"
#include "runtime/scheduler.h"
#include "security/config.h"

namespace taffrail::client {

struct ClientSecurity {
  crypto::TlsContextPtr tls = nullptr;                ///< From make_client_context(); null: no TLS.
  std::optional<security::Mechanism> mechanism = {};  ///< Nothing: no SASL.
  std::string user = {};                              ///< Or the id of a delegation token.
  std::string password = {};
  bool is_delegation_token = false;
  /// For OAUTHBEARER. It is called for each login.
  std::function<Result<std::string>(Task&)> bearer_token = nullptr;
  /// If set, it gives the key for each login of security/gateway_login.h, and `mechanism` is unset.
  std::function<std::string()> gateway_key = nullptr;
  /// If set, it gives the context of each connection in place of `tls`, since authorities change.
  std::function<crypto::TlsContextPtr()> latest_tls = nullptr;
};

}  // namespace taffrail::client
