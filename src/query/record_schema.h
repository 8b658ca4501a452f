// How a record names the schema of its key or its value. As in Confluent's deserializers, a header
// counts before an id at the start of the bytes. Pure.
#pragma once

#include <span>

#include "base/schema_guid.h"
#include "client/record.h"

namespace taffrail::query {

enum class Side : uint8_t { kKey, kValue };

/// An id, or else a GUID.
struct SchemaName {
  int32_t id = 0;
  std::optional<SchemaGuid> guid = {};

  std::string text() const { return guid ? guid_text(*guid) : std::to_string(id); }
  auto operator<=>(const SchemaName&) const = default;
};

/// It points into its record.
struct Framed {
  SchemaName schema;
  std::string_view indexes;  ///< Protobuf's message indexes, if they are in the header.
  std::string_view rest;

  /// What Schema::decode() takes. The result may point into `scratch`.
  std::string_view payload(std::string& scratch) const {
    return indexes.empty() ? rest : scratch.assign(indexes).append(rest);
  }
};

/// Nothing if that side is null, or names no schema.
std::optional<Framed> find_schema(const client::ConsumedRecord& record, Side side);
/// Whatever replaces a key or a value calls this, or readers would use the old schema for it.
void remove_schema_header(std::vector<client::Header>& headers, Side side);

}  // namespace taffrail::query
