#include "cli/schema/import_plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "cli/schema/registry_client.h"
#include "registry/contract.h"
#include "registry/decisions.h"

namespace taffrail::cli {
namespace {

std::string version_in_words(const registry::Version& version) {
  return fmt::format("version {} of subject {}", version.version, version.subject);
}

class ImportPlanner {
 public:
  ImportPlanner(const RegistryContents& source, const RegistryContents& target)
      : source_(source), target_(target) {
    for (const auto& [at, version] : target.versions) target_ids_.emplace(version.id, &version);
  }

  ImportPlan plan() {
    // Once the target has the highest id, it gives new schemas none that is still to be copied.
    for (const auto& [at, version] : source_.versions)
      if (version.id == source_.highest_id) visit(version, 0);
    for (const auto& [at, version] : source_.versions) visit(version, 0);
    std::ranges::reverse(plan_.deletions);
    for (const auto& [owner, wanted] : source_.settings) plan_settings(owner, wanted);
    const std::string& mode = target_.settings.at(std::nullopt).mode;
    // A registry that was made read-only stays so, unless it has that mode from this source.
    if (plan_.has_steps() && mode.starts_with("READONLY") &&
        mode != source_.settings.at(std::nullopt).mode)
      conflict(fmt::format("the target is in the mode {}", mode));
    return std::move(plan_);
  }

 private:
  void conflict(std::string why) { plan_.conflicts.push_back(std::move(why)); }

  Result<schema::SchemaPtr> parse(const registry::Definition& definition) const {
    return parse_definition(
        definition, [&](const registry::Reference& reference) -> Result<registry::DefinitionPtr> {
          const auto found = source_.versions.find({reference.subject, reference.version});
          if (found != source_.versions.end()) return found->second.definition;
          return fail(Errc::kNotFound,
                      fmt::format("version {} of subject {} is missing, excluded or hidden",
                                  reference.version, reference.subject));
        });
  }

  // Each registry stores its own spelling of a text.
  bool same(const registry::Definition& a, const registry::Definition& b) const {
    if (a.type != b.type ||
        std::set(a.references.begin(), a.references.end()) !=
            std::set(b.references.begin(), b.references.end()) ||
        registry::contract_of(a) != registry::contract_of(b))
      return false;
    if (a.text == b.text) return true;
    const Result<schema::SchemaPtr> first = parse(a);
    const Result<schema::SchemaPtr> second = parse(b);
    return first && second && (*first)->normalized() == (*second)->normalized();
  }

  // A deeper chain of references is a conflict of the version at its top.
  void visit(const registry::Version& version, size_t depth) {
    constexpr size_t kDepthMax = 100;
    if (depth > kDepthMax || !visited_.insert({version.subject, version.version}).second) return;
    for (const registry::Reference& reference : version.definition->references) {
      const auto found = source_.versions.find({reference.subject, reference.version});
      if (found == source_.versions.end()) continue;
      visit(found->second, depth + 1);
      if (found->second.deleted && !version.deleted)
        conflict(fmt::format("{} refers to {}, which the source has deleted",
                             version_in_words(version), version_in_words(found->second)));
    }
    plan_version(version);
  }

  void plan_version(const registry::Version& version) {
    const std::string name = version_in_words(version);
    const registry::Version& first = *source_ids_.emplace(version.id, &version).first->second;
    if (&first != &version && !same(*first.definition, *version.definition))
      return conflict(fmt::format("the source has id {} for two schemas: {} and {}", version.id,
                                  version_in_words(first), name));
    const auto found = target_.versions.find({version.subject, version.version});
    const registry::Version* present = found == target_.versions.end() ? nullptr : &found->second;
    if (present != nullptr && present->id != version.id)
      return conflict(fmt::format("{} has id {} in the source, and id {} in the target", name,
                                  version.id, present->id));
    const auto holder = target_ids_.find(version.id);
    if (holder != target_ids_.end() &&
        !same(*version.definition, *(present ? present : holder->second)->definition))
      return conflict(fmt::format("{} has id {}, which the target has given to another schema, {}",
                                  name, version.id, version_in_words(*holder->second)));
    if (present != nullptr && present->deleted && !version.deleted)
      return conflict(name + " is deleted in the target, but not in the source");
    if (present == nullptr) {
      if (const auto valid = registry::check_subject(version.subject); !valid)
        return conflict(fmt::format("{}: {}", name, valid.error().message));
      if (const Result<schema::SchemaPtr> parsed = parse(*version.definition); !parsed)
        return conflict(fmt::format("{} cannot be parsed: {}", name, parsed.error().message));
      plan_.additions.push_back(&version);
    }
    if (version.deleted && (present == nullptr || !present->deleted))
      plan_.deletions.push_back(&version);
  }

  // A setting that the target's operator has chosen is never replaced. The mode IMPORT is what an
  // interrupted import leaves.
  void plan_settings(const SettingsOwner& owner, const RegistrySettings& wanted) {
    const auto found = target_.settings.find(owner);
    const RegistrySettings present =
        found == target_.settings.end() ? RegistrySettings() : found->second;
    const auto differs = [&](std::string_view what, std::string_view a, std::string_view b) {
      conflict(fmt::format("the {} of {} is {} in the source, and {} in the target", what,
                           owner ? "subject " + *owner : "the registry", a.empty() ? "not set" : a,
                           b));
    };
    if (present.compatibility != wanted.compatibility &&
        present.compatibility != (owner ? "" : "BACKWARD"))
      differs("compatibility", wanted.compatibility, present.compatibility);
    if (present.normalize && !wanted.normalize) differs("config normalize", "", "true");
    if (present.compatibility != wanted.compatibility || present.normalize != wanted.normalize)
      plan_.configs.push_back(owner);
    if (present.mode == wanted.mode) return;
    if (owner && !present.mode.empty() && present.mode != "IMPORT")
      differs("mode", wanted.mode, present.mode);
    plan_.modes.push_back(owner);
  }

  const RegistryContents& source_;
  const RegistryContents& target_;
  std::map<int32_t, const registry::Version*> source_ids_;
  std::map<int32_t, const registry::Version*> target_ids_;
  std::set<registry::SubjectVersion> visited_;
  ImportPlan plan_;
};

}  // namespace

ImportPlan plan_import(const RegistryContents& source, const RegistryContents& target) {
  return ImportPlanner(source, target).plan();
}

}  // namespace taffrail::cli
