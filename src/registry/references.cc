#include "registry/references.h"

#include <fmt/core.h>

#include <algorithm>

namespace taffrail::registry {
namespace {

class Resolver {
 public:
  Resolver(const Table& table, Source& source) : table_(table), source_(source) {}

  Outcome<> follow(const Definition& definition) {
    for (const Reference& reference : definition.references) {
      const Version* version = table_.find(reference.subject, reference.version);
      const auto invalid = [&](std::string_view why) {
        return refuse(rest::kInvalidSchema,
                      fmt::format("Invalid schema: the reference \"{:.200}\" names version "
                                  "{} of subject '{:.200}', which {}",
                                  reference.name, reference.version, reference.subject, why));
      };
      if (version == nullptr) return invalid("does not exist");
      if (std::ranges::find(path_, version) != path_.end()) return invalid("refers back to itself");
      if (!names_.insert(reference.name).second) continue;
      if (version->definition->type != source_.definition->type)
        return invalid(fmt::format("is of type {}", schema::name_of(version->definition->type)));
      bytes_ += reference.name.size() + version->definition->text.size();
      path_.push_back(version);
      TRY(check_limits());
      TRY(follow(*version->definition));
      path_.pop_back();
      source_.dependencies.emplace_back(reference.name, version->definition);
    }
    return {};
  }

 private:
  Outcome<> check_limits() const {
    if (path_.size() > kReferenceDepthMax)
      return refuse(
          rest::kSchemaTooLarge,
          fmt::format("The schema's references are more than {} levels deep", kReferenceDepthMax));
    if (names_.size() > kReferencesMax)
      return refuse(rest::kSchemaTooLarge,
                    fmt::format("The schema needs more than {} others", kReferencesMax));
    if (bytes_ > kReferencedBytesMax)
      return refuse(rest::kSchemaTooLarge,
                    fmt::format("The schemas that the schema refers to exceed {} bytes",
                                kReferencedBytesMax));
    return {};
  }

  const Table& table_;
  Source& source_;
  std::vector<const Version*> path_;
  std::set<std::string_view> names_;
  size_t bytes_ = 0;
};

}  // namespace

size_t Source::size_bytes() const {
  size_t bytes = definition->text.size();
  for (const auto& [name, dependency] : dependencies)
    bytes += name.size() + dependency->text.size();
  return bytes;
}

Outcome<Source> resolve(const Table& table, DefinitionPtr definition) {
  Source source{std::move(definition)};
  TRY(Resolver(table, source).follow(*source.definition));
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
