#include "cli/security/login_modules.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "cli/kafka/image_table.h"

namespace taffrail::cli {
namespace {

/// The options -DNAME=VALUE by name, each with its variable.
std::map<std::string, Source> find_system_properties(const Host& host) {
  std::map<std::string, Source> found;
  for (const ImageVariable& row : image_variables()) {
    if (row.kind != ImageVariable::kJava) continue;
    const std::string variable(row.name);
    std::string options = host.environment(variable).value_or("");
    std::erase_if(options, [](char c) { return c == '"' || c == '\''; });
    std::ranges::replace_if(
        options, [](char c) { return c == '\t' || c == '\r' || c == '\n'; }, ' ');
    for (const std::string_view word : split_at(options, " "))
      if (const size_t equals = word.find('='); word.starts_with("-D") && equals != word.npos)
        found[std::string(word.substr(2, equals - 2))] = {
            .setting = variable, .text = std::string(word.substr(equals + 1))};
  }
  return found;
}

}  // namespace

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

Source jaas_file_of_java(const Host& host) {
  const Source option = find_system_properties(host)["java.security.auth.login.config"];
  const std::string path = option.text.substr(option.text.starts_with('=') ? 1 : 0);
  return {option.setting, path.starts_with("file:") ? path_of_file_url(path) : path};
}

Result<NamedJaasFile> read_jaas_file(Task& task, Host& host, const Source& source) {
  const std::string& path = source.path;
  security::SystemProperties system;
  for (const auto& [name, option] : find_system_properties(host)) system[name] = option.text;
  auto sections = security::parse_jaas_file(TRY(read_source(task, host, source)), system);
  if (!sections) return fail(Errc::kInvalid, fmt::format("{}: {}", path, sections.error().message));
  return NamedJaasFile{path, *std::move(sections)};
}

std::string path_of_file_url(std::string_view url) {
  if (!url.starts_with("file:")) return "";
  return std::string(url.substr(url.starts_with("file:///") ? 7 : 5));
}

}  // namespace taffrail::cli
