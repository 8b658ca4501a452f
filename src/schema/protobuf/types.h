// The messages and enums of a schema and its imports, with what records, options and comparisons
// need to know about them. They are copied out of libprotobuf's descriptors once, and never change.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "schema/notation.h"

namespace google::protobuf {
class FileDescriptor;
class FileDescriptorProto;
}  // namespace google::protobuf

namespace taffrail::schema::protobuf {

namespace pb = ::google::protobuf;

/// The type of a field, numbered as in a descriptor.
enum class Kind : uint8_t {
  kDouble = 1,
  kFloat,
  kInt64,
  kUint64,
  kInt32,
  kFixed64,
  kFixed32,
  kBool,
  kString,
  kGroup,
  kMessage,
  kBytes,
  kUint32,
  kEnum,
  kSfixed32,
  kSfixed64,
  kSint32,
  kSint64,
};
/// The keyword, such as "sint32".
std::string_view keyword_of(Kind kind);

/// kNone is a member of a oneof, or a field of proto3 that has no label.
enum class Label : uint8_t { kNone, kOptional, kRequired, kRepeated };

/// Well-known types have their own forms in JSON.
enum class Form : uint8_t {
  kObject,
  kAny,
  kTimestamp,
  kDuration,
  kFieldMask,
  kValue,
  kOnlyField,  ///< Wrappers, Struct and ListValue are written as the value of their only field.
};

struct Enum {
  std::string full_name;
  bool is_closed = false;                ///< In proto2, a field holds only declared values.
  bool is_null = false;                  ///< Set for google.protobuf.NullValue.
  std::map<int32_t, std::string> names;  ///< The first name of each number.
  std::map<std::string, int32_t, std::less<>> numbers;
};

struct Message;

struct Field {
  std::string name;      ///< An extension has its full name in square brackets.
  std::string json_key;  ///< The name in JSON, with its quotes and the colon.
  /// The same for the declared name. It equals `json_key` if that name is another field's in JSON.
  std::string declared_key;
  uint32_t number = 0;
  Kind kind = Kind::kInt32;
  Label label = Label::kNone;
  bool has_presence = false;  ///< Whether a zero differs from an absent value.
  bool is_packed = false;
  bool is_map = false;  ///< If set, `message` has exactly two fields: the key and the value.
  int oneof = -1;       ///< An index into Message::oneofs.
  const Message* message = nullptr;
  const Enum* enumeration = nullptr;
  Notation declared = {};  ///< A time that the parameter `connect.name` of its options names.

  bool is_repeated() const { return label == Label::kRepeated; }
  bool is_extension() const { return name.starts_with('['); }
  bool is_text() const { return kind == Kind::kString || kind == Kind::kBytes; }
};

struct Message {
  std::string full_name;
  size_t package_bytes = 0;  ///< The length of the package in `full_name`, with its dot.
  size_t id = 0;             ///< Unique within the Types.
  Form form = Form::kObject;
  bool is_map_entry = false;
  bool is_group = false;
  bool is_imported = false;
  size_t required_count = 0;
  std::vector<Field> fields;                           ///< With extensions, sorted by number.
  std::map<std::string, size_t, std::less<>> by_name;  ///< By declared name and by JSON name.
  std::vector<const Field*> without_presence;          ///< Sorted by number.
  std::vector<std::string> oneofs;
  std::vector<const Message*> nested;  ///< In the descriptor's order, with map entries and groups.

  std::string_view local_name() const { return std::string_view(full_name).substr(package_bytes); }
  /// These return null if there is no such field.
  const Field* numbered(uint32_t number) const;
  const Field* named(std::string_view name) const;
};

struct Types {
  std::string package;
  /// The messages that the first of a record's message indexes counts.
  std::vector<const Message*> top;
  std::deque<Message> messages;
  std::deque<Enum> enums;
  std::map<std::string_view, const Message*> by_name;

  /// Null if no message has this full name.
  const Message* find(std::string_view full_name) const;
};

/// `files` are all files of one pool, and `root` is the schema's own.
std::unique_ptr<Types> types_of(std::span<const pb::FileDescriptor* const> files,
                                const pb::FileDescriptor& root);

/// Returns `scope.name`, or `name` if the scope is empty.
std::string qualified(std::string_view scope, std::string_view name);
/// Returns `foo_bar` as `fooBar`.
std::string default_json_name(std::string_view name);
/// Shortens a user's text and makes it printable, for an error message.
std::string excerpt(std::string_view text, size_t size_max = 100);

}  // namespace taffrail::schema::protobuf
