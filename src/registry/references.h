// Follows references through a table: down to the schemas that a schema needs, and up to the
// subjects whose readers may read it. Pure.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "registry/refusal.h"
#include "registry/table.h"

namespace taffrail::registry {

inline constexpr size_t kReferenceDepthMax = 32;
inline constexpr size_t kReferencesMax = 1000;  ///< Direct and indirect ones together.
inline constexpr ByteCount kReferencedBytesMax = 4_MiB;

/// All that is needed to parse a schema. It stays valid when the table changes.
struct Source {
  DefinitionPtr definition;
  /// By the name of the reference, each after those that it needs.
  std::vector<std::pair<std::string, DefinitionPtr>> dependencies = {};
  /// Compares pointers, so it is false for sources from different loads of the topic.
  bool operator==(const Source&) const = default;
  size_t size_bytes() const;
};

/// If several references have one name, the first counts, as in Confluent's registry. Errors: 42201
/// for a missing version, a cycle or another type of schema; 42209 beyond a limit.
Outcome<Source> resolve(const Table& table, DefinitionPtr definition);

/// The subjects of which a caller must be allowed to read one in order to read one of `versions`:
/// their own, and those of all versions that refer to them, directly or not. Sorted.
std::vector<std::string> subjects_that_reveal(const Table& table,
                                              std::vector<SubjectVersion> versions);

}  // namespace taffrail::registry
