// A schema as the registry stores it: text that has not been parsed, and what accompanies it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "schema/schema.h"

namespace taffrail::registry {

/// In place of a version's number: the highest version that is not deleted.
inline constexpr int32_t kLatest = -1;

struct Reference {
  std::string name;  ///< As in schema::Dependency.
  std::string subject;
  int32_t version = 0;
  auto operator<=>(const Reference&) const = default;
};

/// An id names one definition.
struct Definition {
  schema::Type type = schema::Type::kAvro;
  std::string text;
  std::vector<Reference> references = {};
  std::string metadata = {};  ///< A JSON object; empty if there is none.
  std::string rule_set = {};  ///< The same. Rules are stored for clients, and never run here.
  auto operator<=>(const Definition&) const = default;
};
using DefinitionPtr = std::shared_ptr<const Definition>;

struct SubjectVersion {
  std::string subject;
  int32_t version = 0;
  auto operator<=>(const SubjectVersion&) const = default;
};

struct Version {
  std::string subject;
  int32_t version = 0;
  int32_t id = 0;
  bool deleted = false;  ///< Softly: its id still resolves.
  DefinitionPtr definition = nullptr;
};

}  // namespace taffrail::registry
