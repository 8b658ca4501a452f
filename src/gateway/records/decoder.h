// Turns the bytes of keys, values and headers into JSON, for one caller.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "gateway/caller.h"
#include "gateway/records/format.h"
#include "registry/registry.h"

namespace taffrail::gateway {

/// The parameter `format` of our own API.
enum class View : uint8_t { kAuto, kJson, kText, kBase64 };

class Decoder {
 public:
  /// `runtime` and `registry` outlive it.
  Decoder(Runtime& runtime, registry::Registry& registry, CallerPtr caller)
      : runtime_(runtime), registry_(registry), caller_(std::move(caller)) {}

  /// Call it before each record. A yield after a record would let every reader decode a large
  /// record before the server has counted the memory of any.
  void yield_if_due(Task& task);
  /// Appends null, or an object with the members "format" and "data". Bytes that do not fit `view`
  /// are shown in base64, with a "reason". The text has no line break.
  void describe(Task& task, const std::optional<std::string>& bytes, View view, std::string& out);
  /// Appends the data as v2 spells it. Errors: 50002 if it is not in that format; as
  /// Registry::parsed(). After an error, `out` may hold a part.
  Outcome<> append(Task& task, const std::optional<std::string>& bytes, Format format,
                   std::string& out);

 private:
  Outcome<schema::SchemaPtr> schema_with(Task& task, int32_t id);
  Outcome<> decode(const schema::Schema& schema, std::string_view bytes, schema::Spelling spelling,
                   std::string& out);
  Outcome<> describe_with_schema(Task& task, std::string_view bytes, int32_t id, std::string& out);

  Runtime& runtime_;
  registry::Registry& registry_;
  CallerPtr caller_;
  /// Forgotten at `forget_at_`, because rights change and missing ids appear.
  std::map<int32_t, Outcome<schema::SchemaPtr>> schemas_;
  size_t failed_lookups_ = 0;
  Instant forget_at_;
  size_t decoded_since_yield_ = 0;
};

}  // namespace taffrail::gateway
