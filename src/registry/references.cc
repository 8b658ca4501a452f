#include "registry/references.h"

#include <fmt/core.h>

#include <algorithm>

namespace taffrail::registry {
namespace {

struct TableFinder {
  using Status = Outcome<>;

  Outcome<SubjectVersion> locate(const Reference& reference) const {
    const Version* version = table.find(reference.subject, reference.version);
    if (version == nullptr) return invalid(reference, "does not exist");
    return SubjectVersion{reference.subject, version->version};
  }

  Outcome<DefinitionPtr> read(const Reference& reference) const {
    const DefinitionPtr& found = table.find(reference.subject, reference.version)->definition;
    if (found->type == type) return found;
    return invalid(reference, fmt::format("is of type {}", schema::name_of(found->type)));
  }

  static std::unexpected<Refusal> cycle(const Reference& reference) {
    return invalid(reference, "refers back to itself");
  }

  static std::unexpected<Refusal> exceeded(ReferenceLimit limit) {
    if (limit == ReferenceLimit::kDepth)
      return refuse(
          rest::kSchemaTooLarge,
          fmt::format("The schema's references are more than {} levels deep", kReferenceDepthMax));
    if (limit == ReferenceLimit::kCount)
      return refuse(rest::kSchemaTooLarge,
                    fmt::format("The schema needs more than {} others", kReferencesMax));
    return refuse(
        rest::kSchemaTooLarge,
        fmt::format("The schemas that the schema refers to exceed {} bytes", kReferencedBytesMax));
  }

  static std::unexpected<Refusal> invalid(const Reference& reference, std::string_view why) {
    return refuse(rest::kInvalidSchema,
                  fmt::format("Invalid schema: the reference \"{:.200}\" names version "
                              "{} of subject '{:.200}', which {}",
                              reference.name, reference.version, reference.subject, why));
  }

  const Table& table;
  schema::Type type;  ///< The type of the schema at which the walk begins.
};

}  // namespace

size_t Source::size_bytes() const {
  size_t bytes = definition->text.size();
  for (const auto& [name, dependency] : dependencies)
    bytes += name.size() + dependency->text.size();
  return bytes;
}

std::vector<schema::Dependency> Source::dependency_texts() const {
  std::vector<schema::Dependency> texts;
  for (const auto& [name, dependency] : dependencies) texts.push_back({name, dependency->text});
  return texts;
}

Outcome<Source> resolve(const Table& table, DefinitionPtr definition) {
  Source source{std::move(definition)};
  const TableFinder finder{table, source.definition->type};
  TRY(ReferenceWalk(finder, source).follow(*source.definition));
  return source;
}

std::vector<std::string> subjects_that_reveal(const Table& table,
                                              std::vector<SubjectVersion> versions) {
  std::set<SubjectVersion> seen(versions.begin(), versions.end());
  while (!versions.empty()) {
    const SubjectVersion version = std::move(versions.back());
    versions.pop_back();
    for (const SubjectVersion& referrer : table.referrers(version))
      if (seen.insert(referrer).second) versions.push_back(referrer);
  }
  std::vector<std::string> subjects;
  for (const SubjectVersion& version : seen)
    if (subjects.empty() || subjects.back() != version.subject) subjects.push_back(version.subject);
  return subjects;
}

}  // namespace taffrail::registry
