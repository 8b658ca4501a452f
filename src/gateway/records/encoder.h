// Turns the JSON of a request into the bytes of keys or values.
#pragma once

#include <optional>
#include <string>

#include "gateway/caller.h"
#include "gateway/records/format.h"
#include "registry/registry.h"

namespace taffrail::gateway {

/// An inline schema is registered only after the data was encoded, so that a request that cannot be
/// converted changes nothing. The order is encode(), register_schema(), stamp().
struct Encoder {
  Format format = Format::kBinary;
  schema::SchemaPtr schema = nullptr;
  /// The schema's place in the registry, as far as it is known.
  registry::Version version = {};
  std::optional<std::string> unregistered_text = {};
  size_t encoded_count = 0;
  bool skips_rules = false;

  /// Errors: 42205 if `text` is not a schema of this format; as Workers::run().
  static Outcome<Encoder> with_inline_schema(Task& task, registry::Registry& registry,
                                             const registry::Access& access, Format format,
                                             const std::string& text);
  /// Errors: as Registry::parsed().
  static Outcome<Encoder> with_schema_id(Task& task, registry::Registry& registry,
                                         const registry::Access& access, int64_t id);

  /// A missing or null `data` gives no bytes. A format with schemas needs `schema` for other data.
  /// Other fibers may run first. Errors: kInvalid, kTooLarge.
  Result<std::optional<std::string>> encode(Task& task, const json::Value* data);
  /// Registers an inline schema under `version.subject`. A caller who may not write to the subject
  /// can still use a schema that the subject has. Errors: 40301, and as Registry::add().
  Outcome<> register_schema(Task& task, registry::Registry& registry, const CallerPtr& caller,
                            Instant deadline);
  /// Writes the schema's id into bytes that encode() has returned.
  void stamp(std::optional<std::string>& bytes) const;
  /// The JSON member "warning" with a comma before it; empty unless rules are skipped.
  std::string warning_member() const;
};

}  // namespace taffrail::gateway
