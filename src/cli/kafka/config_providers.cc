#include "cli/kafka/config_providers.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "cli/kafka/volumes.h"
#include "regex/regex.h"

namespace taffrail::cli {
namespace {

constexpr std::string_view kProviders = "config.providers";

/// "${PROVIDER:KEY}" or "${PROVIDER:PATH:KEY}". Only the key may hold a colon.
struct ProviderReference {
  std::string provider;
  std::string path;
  std::string key;
};

ProviderReference parse_provider_reference(const std::string& inside) {
  const size_t first = inside.find(':');
  const size_t second = inside.find(':', first + 1);
  if (second == std::string::npos) return {inside.substr(0, first), "", inside.substr(first + 1)};
  return {inside.substr(0, first), inside.substr(first + 1, second - first - 1),
          inside.substr(second + 1)};
}

class ConfigProviders {
 public:
  ConfigProviders(Task& task, Host& host, KafkaProperties properties)
      : task_(task), host_(host), properties_(std::move(properties)) {}

  /// As in Kafka, what a provider returns is not searched for references.
  Result<std::string> resolve(std::string text) const {
    for (size_t at = text.find("${"); at != std::string::npos; at = text.find("${", at)) {
      const size_t end = text.find('}', at);
      if (end == std::string::npos) break;
      const std::string inside = text.substr(at + 2, end - at - 2);
      const std::string value = inside.contains(':')
                                    ? TRY(look_up(parse_provider_reference(inside)))
                                    : "${" + inside + "}";
      text.replace(at, end + 1 - at, value);
      at += value.size();
    }
    return text;
  }

 private:
  static std::string name_of_option(const ProviderReference& wanted, std::string_view option) {
    return fmt::format("{}.{}.{}", kProviders, wanted.provider, option);
  }

  Result<std::string> look_up(const ProviderReference& wanted) const {
    if (std::ranges::count(kafka_list(text_of_property(properties_, kProviders)),
                           wanted.provider) == 0)
      return fail(Errc::kInvalid, "it names a provider that is not in config.providers");
    const std::string package = "org.apache.kafka.common.config.provider.";
    const std::string property = name_of_option(wanted, "class");
    const std::string name = text_of_property(properties_, property);
    if (name == package + "EnvVarConfigProvider") return from_variable(wanted);
    if (name == package + "FileConfigProvider") return from_file(wanted);
    if (name == package + "DirectoryConfigProvider") return from_directory(wanted);
    return fail(Errc::kInvalid,
                fmt::format("{} must be {}EnvVarConfigProvider, FileConfigProvider or "
                            "DirectoryConfigProvider, because Java classes cannot be loaded",
                            property, package));
  }

  Result<std::string> from_variable(const ProviderReference& wanted) const {
    if (!wanted.path.empty()) return fail(Errc::kInvalid, "a reference to a variable has no path");
    const std::string property = name_of_option(wanted, "param.allowlist.pattern");
    if (const auto pattern = properties_.find(property); pattern != properties_.end()) {
      const std::optional<Regex> allowed = Regex::compile(pattern->second.text);
      if (!allowed) return fail(Errc::kInvalid, property + " is not a regular expression of RE2");
      if (!allowed->matches(wanted.key))
        return fail(Errc::kInvalid, fmt::format("{} does not allow {}", property, wanted.key));
    }
    if (const auto value = host_.environment(wanted.key)) return *value;
    return fail(Errc::kInvalid, fmt::format("the variable {} is not set", wanted.key));
  }

  Result<std::string> from_file(const ProviderReference& wanted) const {
    const auto all = read_java_properties(TRY(read(wanted, wanted.path)), wanted.path);
    if (!all)
      return fail(Errc::kInvalid, wanted.path + " has a \\u without four hexadecimal digits");
    if (all->contains(wanted.key)) return all->at(wanted.key);
    return fail(Errc::kInvalid, fmt::format("{} has no key {}", wanted.path, wanted.key));
  }

  Result<std::string> from_directory(const ProviderReference& wanted) const {
    if (!wanted.key.contains('/')) return read(wanted, wanted.path + "/" + wanted.key);
    return fail(Errc::kInvalid,
                fmt::format("{} is not the name of a file in {}", wanted.key, wanted.path));
  }

  Result<std::string> read(const ProviderReference& wanted, const std::string& path) const {
    if (wanted.path.empty())
      return fail(Errc::kInvalid,
                  fmt::format("write the reference as ${{{}:PATH:KEY}}", wanted.provider));
    const std::string property = name_of_option(wanted, "param.allowed.paths");
    const std::vector<std::string> allowed = kafka_list(text_of_property(properties_, property));
    const auto holds_path = [&](const std::string& root) {
      return path.starts_with('/') &&
             (without_dots(path) + "/").starts_with(without_dots(root) + "/");
    };
    if (!allowed.empty() && std::ranges::none_of(allowed, holds_path))
      return fail(Errc::kInvalid, fmt::format("{} does not allow {}", property, path));
    Result<std::string> text =
        host_.read_whole_file(task_, allowed.empty() ? path : without_dots(path), 1_MiB);
    if (!text) return fail(Errc::kInvalid, text.error().text());
    return text;
  }

  Task& task_;
  Host& host_;
  const KafkaProperties properties_;
};

}  // namespace

void resolve_references(Task& task, Host& host, KafkaProperties& properties) {
  if (text_of_property(properties, kProviders).empty()) return;
  const ConfigProviders providers(task, host, properties);
  std::erase_if(properties, [](const auto& one) { return one.first.starts_with(kProviders); });
  for (auto& [key, value] : properties)
    if (const Result<std::string> resolved = providers.resolve(value.text); !resolved)
      value.flaw = resolved.error().message;
    else if (*resolved != value.text)
      value = {
          .text = std::string(trimmed(*resolved)), .origin = value.origin, .is_reference = true};
}

Result<> resolve_client_references(Task& task, Host& host,
                                   std::map<std::string, std::string>& properties) {
  KafkaProperties all;
  for (const auto& [key, text] : properties)
    all[key].text = key.starts_with(kProviders) ? trimmed(text) : text;
  resolve_references(task, host, all);
  properties.clear();
  for (const auto& [key, value] : all) {
    if (!value.flaw.empty()) return fail(Errc::kInvalid, fmt::format("{}: {}", key, value.flaw));
    properties[key] = value.text;
  }
  return {};
}

}  // namespace taffrail::cli
