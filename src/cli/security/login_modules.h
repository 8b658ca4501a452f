// Kafka's login modules and the other Java classes that its security settings name.
#pragma once

#include <string>
#include <string_view>

#include "cli/security/sources.h"
#include "runtime/host.h"
#include "security/jaas.h"

namespace taffrail::cli {

inline constexpr std::string_view kPlainModule =
    "org.apache.kafka.common.security.plain.PlainLoginModule";
inline constexpr std::string_view kScramModule =
    "org.apache.kafka.common.security.scram.ScramLoginModule";
inline constexpr std::string_view kOauthModule =
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";

/// Errors: kInvalid if a module is none of the three above.
Result<> check_login_modules(const std::vector<security::JaasModule>& modules);
/// Whether `name` is one of Kafka's own classes for security, whose work is built in here. Those
/// that accept unsigned tokens are not.
bool is_built_in_class(std::string_view name);

struct NamedJaasFile {
  std::string path;  ///< Empty: none is named.
  security::JaasFile sections;
};
/// The file that -Djava.security.auth.login.config names in KAFKA_OPTS or a similar variable.
Source jaas_file_of_java(const Host& host);
/// A source that is not set has no sections. Errors: kInvalid.
Result<NamedJaasFile> read_jaas_file(Task& task, Host& host, const Source& source);

/// The path of "file:/a" or "file:///a"; empty for any other text.
std::string path_of_file_url(std::string_view url);

}  // namespace taffrail::cli
