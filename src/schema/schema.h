// A schema in one of the three formats: its texts, its compatibility with another, and its records.
// Nothing here does I/O. Every input is untrusted. The functions recurse to a checked depth, and
// need a stack of kStackBytes, so they never run in a broker.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/units.h"
#include "json/json.h"

namespace taffrail::schema {

inline constexpr ByteCount kStackBytes = 4_MiB;
inline constexpr ByteCount kTextSizeMax = 1_MiB;
/// The limit of the JSON text that one record is decoded to.
inline constexpr ByteCount kDecodedSizeMax = 64_MiB;

enum class Type : uint8_t { kAvro, kProtobuf, kJson };

/// The registry's names: "AVRO", "PROTOBUF" and "JSON".
std::string_view name_of(Type type);
std::optional<Type> parse_type(std::string_view name);

/// A schema that another schema refers to.
struct Dependency {
  std::string name;  ///< An Avro type's full name, a Protobuf import's path, or a JSON `$ref`.
  std::string text;
};

/// Why a reader cannot read what a writer wrote.
struct Incompatibility {
  std::string rule;  ///< Confluent's name, such as "READER_FIELD_MISSING_DEFAULT_VALUE".
  std::string path;  ///< The field as its author would name it, such as "Order.customer.email".
  /// A sentence that names the field, says what is wrong, and if possible what would mend it.
  std::string message;
};

/// Which of the two schemas in a comparison is the newer, so that messages can say "new" and "old".
enum class Newer : uint8_t { kReader, kWriter };

/// How values are spelled in JSON. In the first two, Protobuf follows its JSON mapping.
enum class Spelling : uint8_t {
  /// As Confluent's REST Proxy: a union's value is {"branch": value}, and a Protobuf field without
  /// presence is written even if it has its default.
  kStandard,
  /// A union's value stands alone, and a decimal is a number. A record that could be taken for
  /// another branch has its name in the member "@type".
  kPlain,
  /// As kPlain, but Protobuf's fields have their declared names, 64-bit integers are numbers, and a
  /// field without presence is written even if it has its default.
  kForQueries,
  kLabelled,  ///< As kForQueries, with the labels of labels.h.
};

/// Where the JSON for an encoder comes from, which decides how it is read.
struct Provenance {
  enum Kind : uint8_t {
    kStandard,  ///< It may be in any spelling, so a string for an Avro decimal is its bytes.
    kWritten,   ///< A person or a program has written it, so such a string is refused.
    kComputed,  ///< An expression has built it from a record of Avro or Protobuf.
    kCopied,    ///< It is such a record, or a part of it. Strings are text, and nothing is rounded.
  };
  Kind kind = kStandard;
  bool has_labels = false;
  /// Whether an expression has read a time as milliseconds that was written in another way.
  bool has_converted_times = false;
  /// The original's Schema::type_of(). It chooses among the target's messages or branches.
  std::string_view type = {};
};

/// Immutable, and safe to use from several threads.
class Schema {
 public:
  virtual ~Schema() = default;
  virtual Type type() const = 0;
  /// The name of the top-level record or first message, or a JSON Schema's title; may be empty.
  virtual std::string name() const = 0;
  /// The text that a registry stores and returns. Parsing it gives the same canonical text, and
  /// reads the same records in the same way.
  virtual std::string canonical() const = 0;
  /// The same, with everything sorted whose order has no meaning.
  virtual std::string normalized() const = 0;
  /// For `format=serialized`: Protobuf's descriptor in base64. Other formats give canonical().
  virtual std::string serialized() const { return canonical(); }
  /// Fails with kInvalid if an Avro field's default does not fit its type. parse() accepts such a
  /// schema, because Confluent's registry refuses it only when it is registered with `normalize`.
  virtual Result<> check_defaults() const { return {}; }

  /// Empty if this schema can read all that `writer` writes. `writer` has the same type(). At most
  /// 100 reasons are returned. Errors: kTooLarge if the comparison exceeds its budget of steps.
  virtual Result<std::vector<Incompatibility>> can_read(const Schema& writer,
                                                        Newer newer) const = 0;

  /// Appends a record as one line of JSON. `payload` follows the schema id, so for Protobuf it
  /// begins with the message indexes. After an error, `out` may hold a part. Errors: kCorrupt with
  /// the field and the byte; kTooLarge.
  virtual Result<> decode(std::string_view payload, Spelling spelling, std::string& out) const = 0;
  /// The full name of the record or message that `payload` holds; may be empty.
  virtual std::string_view type_of(std::string_view payload) const = 0;
  /// Appends the payload of `value`. `message` names a Protobuf message, and is empty for the
  /// first. Errors: kInvalid with the field; kTooLarge.
  virtual Result<> encode_from(const Provenance& from, const json::Value& value,
                               std::string_view message, std::string& out) const = 0;
  Result<> encode(const json::Value& value, std::string_view message, std::string& out) const {
    return encode_from({}, value, message, out);
  }
};
using SchemaPtr = std::shared_ptr<const Schema>;

/// `text` may have a byte-order mark and CRLF; for Protobuf it may be a descriptor in base64.
/// `dependencies` are all that it refers to, directly or not, each after those that it needs.
/// Errors: kInvalid with the place; kTooLarge, naming the limit; kUnsupported.
Result<SchemaPtr> parse(Type type, std::string_view text,
                        std::span<const Dependency> dependencies = {});

}  // namespace taffrail::schema
