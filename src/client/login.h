// The client's side of SASL. Other code logs in through ConnectionOptions::security.
#pragma once

#include <string>

#include "client/connection.h"
#include "security/scram_exchange.h"

namespace taffrail::client {

/// The last result of SCRAM's password hash, which all brokers of a cluster ask for alike.
struct SaltedPassword {
  std::shared_ptr<const ClientSecurity> security;
  security::ScramClient::Challenge challenge;
  std::string bytes;
};

/// Logs in, or re-authenticates, with the mechanism of `options.security`. Returns how long the
/// session lasts; zero if it has no limit. Errors: kRefused if either side rejects the other;
/// otherwise as KafkaConnection::call and ClientSecurity::bearer_token.
Result<Duration> log_in(Task& task, Runtime& runtime, KafkaConnection& connection,
                        const ConnectionOptions& options, Instant deadline);

/// A listener with SASL closes the connection of a client that has not logged in, and gives no
/// reason. This call asks for the listener's mechanisms. Errors: kRefused if it has any; otherwise
/// as KafkaConnection::call.
Result<> check_that_no_login_is_needed(Task& task, KafkaConnection& connection, Instant deadline);

}  // namespace taffrail::client
