// Turns the security properties of a client.properties into TLS and a login. Both Java's and
// librdkafka's names are understood.
#pragma once

#include <memory>

#include "cli/base/session.h"
#include "cli/kafka/arguments.h"

namespace taffrail::client {
struct ClientSecurity;
}

namespace taffrail::cli {

/// Whether client_security() reads the property `name`, given the security.protocol of
/// `properties`.
bool acts_on_security(const Properties& properties, std::string_view name);

/// Whether the property is meant for a schema registry's client, which shares the file.
inline bool is_for_registry(std::string_view name) {
  return name.starts_with("schema.registry.") || name.starts_with("basic.auth.") ||
         name.starts_with("bearer.auth.");
}

/// Null for PLAINTEXT. The result uses the session's host for as long as it lives. Errors:
/// kInvalid, with the name of the property and never a secret.
Result<std::shared_ptr<const client::ClientSecurity>> client_security(Task& task, Session& session,
                                                                      const Properties& properties);

}  // namespace taffrail::cli
