#include "schema/protobuf/disguise.h"

#include <fmt/core.h>
#include <google/protobuf/descriptor.pb.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/crc32c.h"

namespace taffrail::schema::protobuf {
namespace {

constexpr std::string_view kSuffixMark = "DiSgUiSe";
constexpr size_t kSuffixBytes = kSuffixMark.size() + 8;

std::string suffix_for(std::string_view key) {
  return fmt::format("{}{:08x}", kSuffixMark, crc32c(as_bytes(key)));
}

// It uses only the last part of the enum's name, so a default's type need not be resolved.
std::string disguised_value(std::string_view type, const std::string& name) {
  return name + suffix_for(qualified(type.substr(type.rfind('.') + 1), name));
}

void disguise_default(pb::FieldDescriptorProto& field) {
  if (field.has_type_name() && field.has_default_value())
    field.set_default_value(disguised_value(field.type_name(), field.default_value()));
}

void disguise_enum(pb::EnumDescriptorProto& type, bool in_proto3) {
  auto& values = *type.mutable_value();
  const auto is_zero = [](const auto& value) { return value.number() == 0; };
  if (in_proto3 && !values.empty() && std::none_of(values.begin(), values.end(), is_zero)) {
    values.Add()->set_number(0);
    for (int i = values.size() - 1; i > 0; --i) values.SwapElements(i, i - 1);
  }
  for (auto& value : values) value.set_name(disguised_value(type.name(), value.name()));
  type.clear_reserved_range();
  type.clear_reserved_name();
}

void disguise_message(pb::DescriptorProto& type, bool in_proto3) {
  for (auto& field : *type.mutable_field()) {
    disguise_default(field);
    // The library recognizes a map by its names.
    const bool may_be_map = type.options().map_entry() || field.type_name().ends_with("Entry");
    if ((in_proto3 && !may_be_map) || field.name().contains(kSuffixMark))
      field.set_name(field.name() + suffix_for(default_json_name(field.name())));
  }
  for (auto& oneof : *type.mutable_oneof_decl()) oneof.set_name(oneof.name() + suffix_for("."));
  for (auto& extension : *type.mutable_extension()) disguise_default(extension);
  for (auto& nested : *type.mutable_enum_type()) disguise_enum(nested, in_proto3);
  for (auto& nested : *type.mutable_nested_type()) disguise_message(nested, in_proto3);
  type.clear_reserved_range();
  type.clear_reserved_name();
}

template <class Proto>
using Protos = pb::RepeatedPtrField<Proto>;

void restore_fields(const Protos<pb::FieldDescriptorProto>& declared,
                    Protos<pb::FieldDescriptorProto>& built) {
  for (int i = 0; i < built.size(); ++i) {
    built[i].set_name(declared[i].name());
    if (built[i].has_type_name() && built[i].has_default_value())
      built[i].set_default_value(declared[i].default_value());
  }
}

void restore_enums(const Protos<pb::EnumDescriptorProto>& declared,
                   Protos<pb::EnumDescriptorProto>& built) {
  for (int i = 0; i < built.size(); ++i) {
    auto& values = *built[i].mutable_value();
    values.DeleteSubrange(0, values.size() - declared[i].value_size());
    for (auto& value : values) value.set_name(declared_name(value.name()));
    *built[i].mutable_reserved_range() = declared[i].reserved_range();
    *built[i].mutable_reserved_name() = declared[i].reserved_name();
  }
}

void restore_messages(const Protos<pb::DescriptorProto>& declared,
                      Protos<pb::DescriptorProto>& built) {
  for (int i = 0; i < built.size(); ++i) {
    restore_fields(declared[i].field(), *built[i].mutable_field());
    for (auto& oneof : *built[i].mutable_oneof_decl()) oneof.set_name(declared_name(oneof.name()));
    restore_fields(declared[i].extension(), *built[i].mutable_extension());
    restore_enums(declared[i].enum_type(), *built[i].mutable_enum_type());
    restore_messages(declared[i].nested_type(), *built[i].mutable_nested_type());
    *built[i].mutable_reserved_range() = declared[i].reserved_range();
    *built[i].mutable_reserved_name() = declared[i].reserved_name();
  }
}

}  // namespace

void disguise(pb::FileDescriptorProto& file) {
  const bool in_proto3 = file.syntax() == "proto3";
  for (auto& extension : *file.mutable_extension()) disguise_default(extension);
  for (auto& type : *file.mutable_enum_type()) disguise_enum(type, in_proto3);
  for (auto& type : *file.mutable_message_type()) disguise_message(type, in_proto3);
}

void undisguise(const pb::FileDescriptorProto& declared, pb::FileDescriptorProto& built) {
  restore_fields(declared.extension(), *built.mutable_extension());
  restore_enums(declared.enum_type(), *built.mutable_enum_type());
  restore_messages(declared.message_type(), *built.mutable_message_type());
}

std::string declared_name(std::string_view name) {
  return std::string(name.substr(0, name.rfind(kSuffixMark)));
}

std::string with_declared_names(std::string_view text) {
  std::string out;
  for (size_t at = 0; (at = text.find(kSuffixMark)) != text.npos;) {
    out += text.substr(0, at);
    text.remove_prefix(std::min(at + kSuffixBytes, text.size()));
  }
  return out.append(text);
}

}  // namespace taffrail::schema::protobuf
