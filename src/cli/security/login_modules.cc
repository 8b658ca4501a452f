#include "cli/security/login_modules.h"

#include <fmt/core.h>

namespace taffrail::cli {

Result<> check_login_modules(const std::vector<security::JaasModule>& modules) {
  for (const security::JaasModule& module : modules) {
    const std::string& name = module.class_name;
    if (name == kPlainModule || name == kScramModule || name == kOauthModule) continue;
    return fail(Errc::kInvalid,
                fmt::format("the login module {} is not supported; only Kafka's PlainLoginModule, "
                            "ScramLoginModule and OAuthBearerLoginModule are",
                            name));
  }
  return {};
}

bool is_built_in_class(std::string_view name) {
  return name.starts_with("org.apache.kafka.common.security.") && !name.contains("Unsecured");
}

Result<NamedJaasFile> read_jaas_file_of_java(Task& task, Host& host) {
  constexpr std::string_view kOption = "-Djava.security.auth.login.config=";
  const std::string options = host.environment("KAFKA_OPTS").value_or("");
  const size_t at = options.rfind(kOption);
  if (at == std::string::npos) return NamedJaasFile();
  std::string path = options.substr(at + kOption.size());
  path.erase(0, path.find_first_not_of("=\"'"));
  path = path.substr(0, path.find_first_of(" \t\r\n\"'"));
  if (path.starts_with("file:")) path = path_of_file_url(path);
  return read_jaas_file(task, host, {"KAFKA_OPTS", path});
}

Result<NamedJaasFile> read_jaas_file(Task& task, Host& host, const Source& source) {
  const std::string& path = source.path;
  auto sections = security::parse_jaas_file(TRY(read_source(task, host, source)));
  if (!sections) return fail(Errc::kInvalid, fmt::format("{}: {}", path, sections.error().message));
  return NamedJaasFile{path, *std::move(sections)};
}

std::string path_of_file_url(std::string_view url) {
  if (!url.starts_with("file:")) return "";
  return std::string(url.substr(url.starts_with("file:///") ? 7 : 5));
}

}  // namespace taffrail::cli
