#include "controller/mirror/filters.h"

#include <fmt/core.h>

#include "base/conditional_append.h"
#include "controller/image/cluster_image.h"
#include "security/identity.h"

namespace taffrail {
namespace {

bool is_copied_name(const MirrorSpec& spec, const std::optional<Regex>& topics,
                    const std::optional<Regex>& exclude, std::string_view name) {
  return !name.starts_with("__") && (name != security::kSchemasTopic || spec.prefix.empty()) &&
         topics && topics->matches(name) && !(exclude && exclude->matches(name));
}

}  // namespace

bool passes_filters(const MirrorSpec& spec, std::string_view name) {
  return is_copied_name(spec, Regex::compile(spec.topics), Regex::compile(spec.exclude), name);
}

bool copies_schemas(const MirrorSpec& spec) {
  return passes_filters(spec, security::kSchemasTopic);
}

// Gateways write to the topic only while it checks offsets.
ConfigMap configs_of_schemas(const TopicRecord& topic, bool is_writable) {
  ConfigMap configs = topic.configs;
  configs.erase(std::string(kCheckOffsetsConfig));
  const auto policy = configs.find("cleanup.policy");
  if (is_writable && topic.partitions.size() == 1 && policy != configs.end() &&
      !policy->second.contains("delete"))
    configs.emplace(kCheckOffsetsConfig, "true");
  return configs;
}

ReservedNames::ReservedNames(const ClusterImage& image) {
  for (const auto& [name, mirror] : image.mirrors())
    if (const MirrorSpec& spec = mirror.spec; !mirror.is_finished) {
      // Programs that have moved with their topics may need further ones.
      const std::string topics = !mirror.was_promoted   ? spec.topics
                                 : copies_schemas(spec) ? std::string(security::kSchemasTopic)
                                                        : "";
      owners_.push_back({&spec, Regex::compile(topics), Regex::compile(spec.exclude)});
    }
}

std::optional<std::string> ReservedNames::refusal(std::string_view name) const {
  for (const auto& [spec, topics, exclude] : owners_) {
    if (!name.starts_with(spec->prefix) || name == spec->prefix) continue;
    if (const std::string_view original = name.substr(spec->prefix.size());
        is_copied_name(*spec, topics, exclude, original))
      return fmt::format(
          "Mirror {} reserves the name {} for a copy until its promotion. {} at its source, or add "
          "the mirror again with its present options, and add {} to its --exclude.",
          spec->name, name,
          name == security::kSchemasTopic ? "Register schemas" : "Create the topic", original);
  }
  return std::nullopt;
}

void release_reserved_names(ClusterImage& scratch) {
  while (!scratch.mirrors().empty())
    (void)scratch.apply(RemoveMirror{scratch.mirrors().begin()->first}, LogIndex());
}

}  // namespace taffrail
