#include "schema/protobuf/types.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <algorithm>

#include "base/printable.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "json/json.h"
#include "schema/protobuf/disguise.h"
#include "schema/protobuf/library.h"

namespace taffrail::schema::protobuf {
namespace {

// The file decides, not the type's name: a schema may declare any fields under that name, but it
// cannot replace these files.
Form form_of(const pb::Descriptor& type) {
  const std::string_view file = type.file()->name();
  if (file == "google/protobuf/any.proto") return Form::kAny;
  if (file == "google/protobuf/timestamp.proto") return Form::kTimestamp;
  if (file == "google/protobuf/duration.proto") return Form::kDuration;
  if (file == "google/protobuf/field_mask.proto") return Form::kFieldMask;
  if (file == "google/protobuf/wrappers.proto") return Form::kOnlyField;
  if (file == "google/protobuf/struct.proto" && !type.options().map_entry())
    return type.name() == "Value" ? Form::kValue : Form::kOnlyField;
  return Form::kObject;
}

class TypeCopier {
 public:
  TypeCopier(Types& types, const pb::FileDescriptor& root) : types_(types), root_(root) {}

  void add_file(const pb::FileDescriptor& file) {
    for (int i = 0; i < file.message_type_count(); ++i) add_message(*file.message_type(i));
    for (int i = 0; i < file.extension_count(); ++i) add_field(*file.extension(i));
  }

  /// The fields are filled in when add_file() reaches the message, so chains need no recursion.
  Message& message_for(const pb::Descriptor& type) {
    Message*& message = messages_[type.full_name()];
    if (message != nullptr) return *message;
    message = &types_.messages.emplace_back();
    message->full_name = type.full_name();
    const size_t package_bytes = type.file()->package().size();
    message->package_bytes = package_bytes == 0 ? 0 : package_bytes + 1;
    message->id = types_.messages.size();
    message->form = form_of(type);
    message->is_map_entry = type.options().map_entry();
    message->is_imported = type.file() != &root_;
    types_.by_name[message->full_name] = message;
    return *message;
  }

 private:
  // Later versions of the library copy the file's options to answer, so each file is asked once.
  bool in_proto3(const pb::FileDescriptor& file) {
    const auto [known, is_new] = proto3_.try_emplace(file.name());
    if (is_new) known->second = is_proto3(file);
    return known->second;
  }

  // `field` is neither repeated nor required.
  bool is_declared_optional(const pb::FieldDescriptor& field) {
    if (!in_proto3(*field.file())) return field.containing_oneof() == nullptr;
    pb::FieldDescriptorProto declared;
    field.CopyTo(&declared);
    return declared.proto3_optional();
  }

  const Enum& enum_for(const pb::EnumDescriptor& type) {
    Enum*& copy = enums_[type.full_name()];
    if (copy != nullptr) return *copy;
    copy = &types_.enums.emplace_back();
    copy->full_name = type.full_name();
    copy->is_closed = !in_proto3(*type.file());
    copy->is_null = type.file()->name() == "google/protobuf/struct.proto";
    for (int i = 0; i < type.value_count(); ++i) {
      const std::string name = declared_name(type.value(i)->name());
      // If an enum has no zero, Confluent's clients leave out a field that has the first value.
      copy->names.emplace(type.value(i)->number(),
                          name.empty() ? declared_name(type.value(1)->name()) : name);
      if (!name.empty()) copy->numbers.emplace(name, type.value(i)->number());
    }
    return *copy;
  }

  void add_message(const pb::Descriptor& type) {
    Message& message = message_for(type);
    for (int i = 0; i < type.real_oneof_decl_count(); ++i)
      message.oneofs.push_back(declared_name(type.oneof_decl(i)->name()));
    for (int i = 0; i < type.field_count(); ++i) add_field(*type.field(i));
    for (int i = 0; i < type.extension_count(); ++i) add_field(*type.extension(i));
    for (int i = 0; i < type.nested_type_count(); ++i) {
      message.nested.push_back(&message_for(*type.nested_type(i)));
      add_message(*type.nested_type(i));
    }
  }

  void add_field(const pb::FieldDescriptor& from) {
    Message& owner = message_for(*from.containing_type());
    Field& field = owner.fields.emplace_back();
    field.name = declared_name(from.name());
    if (from.is_extension()) field.name = "[" + std::string(from.full_name()) + "]";
    // Until index_fields() has run, the key holds the bare name.
    field.json_key = from.is_extension()    ? field.name
                     : from.has_json_name() ? std::string(from.json_name())
                                            : default_json_name(field.name);
    field.number = static_cast<uint32_t>(from.number());
    field.kind = static_cast<Kind>(from.type());
    field.label = from.is_repeated()           ? Label::kRepeated
                  : from.is_required()         ? Label::kRequired
                  : is_declared_optional(from) ? Label::kOptional
                                               : Label::kNone;
    field.has_presence = from.has_presence() || from.is_extension();
    field.is_packed = from.is_packed();
    field.is_map = from.is_map();
    if (const auto* oneof = from.real_containing_oneof()) field.oneof = oneof->index();
    if (const auto* type = from.enum_type()) field.enumeration = &enum_for(*type);
    if (const auto* type = from.message_type()) field.message = &message_for(*type);
    if (field.kind == Kind::kGroup) message_for(*from.message_type()).is_group = true;
    if (from.is_required()) ++owner.required_count;
  }

  Types& types_;
  const pb::FileDescriptor& root_;
  std::map<std::string_view, Message*> messages_;
  std::map<std::string_view, Enum*> enums_;
  std::map<std::string_view, bool> proto3_;
};

void index_fields(Message& message) {
  std::vector<Field>& fields = message.fields;
  std::multimap<uint32_t, Field> sorted;
  for (Field& field : fields) sorted.emplace(field.number, std::move(field));
  fields.clear();
  for (auto& [number, field] : sorted) fields.push_back(std::move(field));
  // JSON names are entered first, because decoding writes them and encoding must read them back.
  for (size_t i = 0; i < fields.size(); ++i) {
    std::string name = std::exchange(fields[i].json_key, {});
    // If two fields have the same JSON name, which proto2 allows, the later uses its declared name.
    if (!message.by_name.emplace(name, i).second) name = fields[i].name;
    json::write_string(fields[i].json_key, name);
    fields[i].json_key += ':';
  }
  for (size_t i = 0; i < fields.size(); ++i) {
    Field& field = fields[i];
    const bool is_own = message.by_name.emplace(field.name, i).first->second == i;
    field.declared_key = is_own ? "\"" + field.name + "\":" : field.json_key;
    if (!field.has_presence) message.without_presence.push_back(&field);
  }
}

}  // namespace

std::string_view keyword_of(Kind kind) {
  constexpr std::string_view kKeywords[] = {
      "double", "float",   "int64", "uint64", "int32", "fixed64",  "fixed32",  "bool",   "string",
      "group",  "message", "bytes", "uint32", "enum",  "sfixed32", "sfixed64", "sint32", "sint64"};
  return kKeywords[static_cast<size_t>(kind) - 1];
}

const Field* Message::numbered(uint32_t number) const {
  if (number - 1 < fields.size() && fields[number - 1].number == number) return &fields[number - 1];
  const auto found = std::partition_point(
      fields.begin(), fields.end(), [&](const Field& field) { return field.number < number; });
  return found != fields.end() && found->number == number ? &*found : nullptr;
}

const Field* Message::named(std::string_view name) const {
  const auto found = by_name.find(name);
  return found == by_name.end() ? nullptr : &fields[found->second];
}

const Message* Types::find(std::string_view full_name) const {
  const auto found = by_name.find(full_name);
  return found == by_name.end() ? nullptr : found->second;
}

std::unique_ptr<Types> types_of(std::span<const pb::FileDescriptor* const> files,
                                const pb::FileDescriptor& root) {
  auto types = std::make_unique<Types>();
  types->package = root.package();
  TypeCopier copier(*types, root);
  for (const pb::FileDescriptor* file : files) copier.add_file(*file);
  for (Message& message : types->messages) index_fields(message);
  // As in Confluent's serializers, a file that only passes on one import stands for that import.
  const pb::FileDescriptor* file = &root;
  while (file->message_type_count() == 0 && file->public_dependency_count() == 1)
    file = file->public_dependency(0);
  for (int i = 0; i < file->message_type_count(); ++i)
    types->top.push_back(&copier.message_for(*file->message_type(i)));
  return types;
}

std::string qualified(std::string_view scope, std::string_view name) {
  return std::string(scope).append(scope.empty() ? "" : ".").append(name);
}

std::string default_json_name(std::string_view name) {
  std::string result;
  bool capital = false;
  for (const char c : name) {
    if (c != '_') result += capital ? upper_case(c) : c;
    capital = c == '_';
  }
  return result;
}

std::string excerpt(std::string_view text, size_t size_max) {
  return printable(shortened(text, size_max));
}

}  // namespace taffrail::schema::protobuf
