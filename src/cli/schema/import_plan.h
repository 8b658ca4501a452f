// What an import has to write so that one registry holds all of another. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "registry/definition.h"

namespace taffrail::cli {

/// What a subject or the whole registry has set itself. An empty text is not set.
struct RegistrySettings {
  std::string compatibility = {};
  bool normalize = false;
  std::string mode = {};
};
/// A subject; nothing stands for the whole registry.
using SettingsOwner = std::optional<std::string>;

struct RegistryContents {
  std::map<registry::SubjectVersion, registry::Version> versions;  ///< Softly deleted ones too.
  /// For each subject, and for the whole registry, whose compatibility and mode are always set.
  std::map<SettingsOwner, RegistrySettings> settings;
  int32_t highest_id = 0;  ///< It may belong to a schema that is gone.
  /// Sentences about the parts of configs, and the ids, that cannot be copied.
  std::vector<std::string> omissions;
};

/// The pointers lead into the source's contents. The steps are in the order of the members.
struct ImportPlan {
  std::vector<const registry::Version*> additions;  ///< Each after those that it refers to.
  std::vector<const registry::Version*> deletions;  ///< Soft ones, in the opposite order.
  std::vector<SettingsOwner> configs;
  std::vector<SettingsOwner> modes;
  /// Why the import must not begin, each as a sentence.
  std::vector<std::string> conflicts;

  bool has_steps() const {
    return !additions.empty() || !deletions.empty() || !configs.empty() || !modes.empty();
  }
};

/// The target may hold other subjects, and what an earlier import has copied. It needs a stack of
/// schema::kStackBytes.
ImportPlan plan_import(const RegistryContents& source, const RegistryContents& target);

}  // namespace taffrail::cli
