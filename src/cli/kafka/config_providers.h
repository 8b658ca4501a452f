// Resolves references such as ${env:NAME} and ${file:PATH:KEY} in properties (KIP-421), with the
// three providers that come with Kafka.
//
// Kafka leaves a reference that it cannot resolve as it is, so that it may become a password. Here
// that is an error. No error quotes a resolved value.
#pragma once

#include <map>
#include <string>

#include "cli/kafka/properties.h"
#include "runtime/host.h"

namespace taffrail::cli {

/// Does nothing if config.providers is empty, and otherwise removes it and the properties below
/// it. A value that cannot be resolved keeps its text, and gets a flaw.
void resolve_references(Task& task, Host& host, KafkaProperties& properties);
/// The same for a client. Errors: kInvalid, with the property.
Result<> resolve_client_references(Task& task, Host& host,
                                   std::map<std::string, std::string>& properties);

}  // namespace taffrail::cli
