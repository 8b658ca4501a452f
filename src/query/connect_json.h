// Kafka Connect's JsonConverter writes each record as {"schema": ..., "payload": ...}.
#pragma once

#include <deque>

#include "schema/json_layout.h"

namespace taffrail::query {

/// Every record without a schema passes through this, and one letter rules most of them out.
inline bool may_be_envelope(std::string_view bytes) {
  while (!bytes.empty() && (bytes[0] == '{' || static_cast<uint8_t>(bytes[0]) <= ' '))
    bytes.remove_prefix(1);
  if (bytes.size() < 2) return false;
  if (bytes[1] == 's') return bytes.starts_with("\"schema\"");
  return bytes[1] == 'p' && bytes.starts_with("\"payload\"") && bytes.contains("\"schema\"");
}

/// It remembers the last schemas, because each record repeats its own.
class ConnectJson {
 public:
  /// Returns false unless `bytes` are such a record, whose schema declares times, decimals or
  /// bytes. Otherwise `out` is the record with labels. Errors: kTooLarge.
  Result<bool> label(std::string_view bytes, std::string& out);
  /// The same, but `out` is the record without labels, as its own schema demands it. Errors: as
  /// JsonLayout::fit().
  Result<bool> fit(std::string_view bytes, const schema::Provenance& from, std::string& out);

 private:
  struct Known {
    std::string before;  ///< The text around the payload.
    std::string after;
    schema::JsonLayout layout;
  };
  /// Null if there is nothing to convert.
  Result<const Known*> read(std::string_view bytes, json::Value& payload);

  std::deque<Known> known_;
};

}  // namespace taffrail::query
