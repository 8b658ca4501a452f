// The records of `_schemas`, with Confluent's JSON keys and values (docs/internals/formats.md). No
// schema is parsed here, and JSON is read to a depth of 32, so a broker's stack is enough.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "registry/definition.h"

namespace taffrail::registry {

enum class Level : uint8_t {
  kNone,
  kBackward,
  kBackwardTransitive,
  kForward,
  kForwardTransitive,
  kFull,
  kFullTransitive,
};
/// Whether a new schema must read the data of earlier versions.
constexpr bool checks_backward(Level level) {
  return level != Level::kNone && level != Level::kForward && level != Level::kForwardTransitive;
}
/// Whether earlier versions must read the data of a new schema.
constexpr bool checks_forward(Level level) {
  return level != Level::kNone && level != Level::kBackward && level != Level::kBackwardTransitive;
}
/// Whether a new schema is compared with all earlier versions, and not only with the latest.
constexpr bool is_transitive(Level level) {
  return level == Level::kBackwardTransitive || level == Level::kForwardTransitive ||
         level == Level::kFullTransitive;
}

enum class Mode : uint8_t { kReadWrite, kReadOnly, kReadOnlyOverride, kImport };

/// Confluent's names, such as "BACKWARD" and "READWRITE". They are parsed in any case.
std::string_view name_of(Level level);
std::string_view name_of(Mode mode);
std::optional<Level> parse_level(std::string_view name);
std::optional<Mode> parse_mode(std::string_view name);

/// The config of a subject, or the global one.
struct Config {
  std::optional<Level> level = {};
  std::optional<bool> normalize = {};
  /// The names of the fields that another registry has set and that we do not act on.
  std::vector<std::string> unsupported = {};
  bool operator==(const Config&) const = default;
};

/// What a record means. One key has many spellings, since registries order its members differently.
struct StoredRecord {
  enum Kind : uint8_t {
    kSchema,         ///< Sets `version` of `subject`. A tombstone removes it.
    kConfig,         ///< Sets `config`. A tombstone removes it.
    kMode,           ///< Sets `mode`. A tombstone removes it.
    kDeleteSubject,  ///< Softly deletes the versions of `subject` up to and including `version`.
    kClearSubject,   ///< Removes the softly deleted versions of `subject`, or of all subjects.
    kNoop,           ///< Has no effect, except that `id`, if it is not 0, has been given out.
    kContext,        ///< Declares a context, or its subject belongs to one. We have no contexts.
    kUnreadable,     ///< See `problem`. `id` is set if it could be read.
  };
  Kind kind = kUnreadable;
  std::optional<std::string> subject = {};  ///< Nothing: global.
  int32_t version = 0;
  bool tombstone = false;  ///< It has no effect on kDeleteSubject, kClearSubject and kNoop.
  int32_t id = 0;
  bool deleted = false;
  Definition definition = {};
  Config config = {};
  Mode mode = Mode::kReadWrite;
  /// For kUnreadable. If the key of a schema was readable, `subject` and `version` are set.
  std::string problem = {};
};

/// A record as the topic holds it.
struct RawRecord {
  std::string key;
  std::optional<std::string> value;  ///< Nothing: a tombstone.
  std::string author = {};           ///< The principal to which it is charged; empty for none.
  bool operator==(const RawRecord&) const = default;
};
using Batch = std::vector<RawRecord>;

/// Any bytes give a result. Cost: linear in the bytes.
StoredRecord read_record(const std::optional<std::string>& key,
                         const std::optional<std::string>& value);

/// The key in Confluent's spelling. `record` is none of kClearSubject, kContext and kUnreadable.
std::string write_key(const StoredRecord& record);
/// Nothing for a tombstone.
std::optional<std::string> write_value(const StoredRecord& record);
inline RawRecord write_record(const StoredRecord& record) {
  return {write_key(record), write_value(record)};
}

/// Whether the subject is qualified by a context, as in ":.staging:orders-value".
bool has_context(std::string_view subject);

/// `references` as both the API and the records spell them. Errors: kInvalid.
Result<std::vector<Reference>> read_references(const json::Value& references);
/// Appends the members schemaType, references, metadata, ruleSet and schema, without braces. Those
/// that have their default are left out. `text` stands for the definition's own text.
void write_definition(std::string& out, const Definition& definition, std::string_view text);

}  // namespace taffrail::registry
