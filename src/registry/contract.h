// The metadata and rules of a schema, which Confluent calls its data contract. Pure.
#pragma once

#include <optional>
#include <string>

#include "registry/definition.h"

namespace taffrail::registry {

/// The metadata property that holds the number of its own version.
inline constexpr std::string_view kVersionProperty = "confluent:version";

/// The form in which contracts are compared. Clients differ in the order of members, and in whether
/// they write those that have their default.
struct Contract {
  std::string metadata;                ///< Without kVersionProperty; empty if nothing else is set.
  std::string rule_set;                ///< Empty if nothing is set.
  std::optional<std::string> version;  ///< The value of kVersionProperty.

  bool operator==(const Contract&) const = default;
  bool has_terms_of(const Contract& other) const {
    return metadata == other.metadata && rule_set == other.rule_set;
  }
};
Contract contract_of(const Definition& definition);

/// `metadata`, which may be empty, with kVersionProperty set to `number`.
std::string with_version_property(std::string_view metadata, int64_t number);

}  // namespace taffrail::registry
