// Follows references through a table: down to the schemas that a schema needs, and up to the
// subjects whose readers may read it. Pure.
#pragma once

#include <algorithm>
#include <set>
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
  /// Copies the dependencies into the form that schema::parse() takes.
  std::vector<schema::Dependency> dependency_texts() const;
};

enum class ReferenceLimit : uint8_t { kDepth, kCount, kBytes };

/// Collects the dependencies of one schema, depth first. If several references have one name, the
/// first counts, as in Confluent's registry. The walk stops at the first error.
///
/// The `Finder` looks references up, and words the errors:
/// - `Status` is a std::expected<void, E>.
/// - `locate(reference)` returns the SubjectVersion that a reference names, or an E.
/// - `read(reference)` returns its DefinitionPtr, or an E. It is called once for each name.
/// - `cycle(reference)` and `exceeded(limit)` return a std::unexpected<E>.
template <class Finder>
class ReferenceWalk {
 public:
  /// `finder` and `source` outlive the walk, which appends to `source.dependencies`.
  ReferenceWalk(const Finder& finder, Source& source) : finder_(finder), source_(source) {}

  /// `definition` outlives the walk too.
  typename Finder::Status follow(const Definition& definition) {
    for (const Reference& reference : definition.references) {
      SubjectVersion at = TRY(finder_.locate(reference));
      if (std::ranges::count(path_, at) > 0) return finder_.cycle(reference);
      if (!names_.insert(reference.name).second) continue;
      DefinitionPtr found = TRY(finder_.read(reference));
      bytes_ += reference.name.size() + found->text.size();
      path_.push_back(std::move(at));
      if (path_.size() > kReferenceDepthMax) return finder_.exceeded(ReferenceLimit::kDepth);
      if (names_.size() > kReferencesMax) return finder_.exceeded(ReferenceLimit::kCount);
      if (bytes_ > kReferencedBytesMax) return finder_.exceeded(ReferenceLimit::kBytes);
      TRY(follow(*found));
      path_.pop_back();
      source_.dependencies.emplace_back(reference.name, std::move(found));
    }
    return {};
  }

 private:
  const Finder& finder_;
  Source& source_;
  std::vector<SubjectVersion> path_;
  std::set<std::string> names_;
  size_t bytes_ = 0;
};

/// Walks the references through `table`. Errors: 42201 for a missing version, a cycle or another
/// type of schema; 42209 beyond a limit.
Outcome<Source> resolve(const Table& table, DefinitionPtr definition);

/// The subjects of which a caller must be allowed to read one in order to read one of `versions`:
/// their own, and those of all versions that refer to them, directly or not. Sorted.
std::vector<std::string> subjects_that_reveal(const Table& table,
                                              std::vector<SubjectVersion> versions);

}  // namespace taffrail::registry
