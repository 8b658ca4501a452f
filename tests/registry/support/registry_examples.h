// Schemas, request bodies and stored records for the tests of the registry.
#pragma once

#include <fmt/core.h>

#include <string>

#include "json/json.h"
#include "registry/records.h"

namespace taffrail::test {

/// A record whose one field has a default. Any two of these are compatible in both directions.
inline std::string order_with(std::string_view field) {
  return fmt::format(
      R"({{"type":"record","name":"Order","fields":[{{"name":"{}","type":"int","default":0}}]}})",
      field);
}

/// `more` is further members, each after a comma.
inline std::string schema_body(std::string_view schema, std::string_view more = {}) {
  return fmt::format(R"({{"schema":{}{}}})", json::Value(schema).text(), more);
}

inline std::string reference_to(std::string_view name, std::string_view subject, int version) {
  return fmt::format(R"(,"references":[{{"name":"{}","subject":"{}","version":{}}}])", name,
                     subject, version);
}

/// As Karapace spells it, with the members of the key in another order than ours.
inline registry::RawRecord foreign_schema(std::string_view subject, int version, int id,
                                          std::string_view schema) {
  return {fmt::format(R"({{"subject":"{}","version":{},"magic":1,"keytype":"SCHEMA"}})", subject,
                      version),
          schema_body(schema, fmt::format(R"(,"subject":"{}","version":{},"id":{},"deleted":false)",
                                          subject, version, id))};
}

}  // namespace taffrail::test
