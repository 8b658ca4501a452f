// Reads JAAS configurations, in which Kafka's brokers and clients name a login module with its
// users and passwords. No error quotes the text, because any part of it may be a password.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace taffrail::security {

/// `org.example.Module required name="value";`
struct JaasModule {
  std::string class_name;
  std::map<std::string, std::string> options;  ///< The last value of a repeated name counts.
  bool operator==(const JaasModule&) const = default;
};

/// Reads a value of sasl.jaas.config: one module or more. Errors: kInvalid, with line and column.
Result<std::vector<JaasModule>> parse_jaas_config(std::string_view text);

using SystemProperties = std::map<std::string, std::string>;
using JaasFile = std::map<std::string, std::vector<JaasModule>, std::less<>>;
/// Reads sections such as `KafkaServer { MODULE... };`, by name. As in Java, "${NAME}" in a value
/// stands for a system property, which must exist. Errors: as parse_jaas_config().
Result<JaasFile> parse_jaas_file(std::string_view text, const SystemProperties& system = {});

}  // namespace taffrail::security
