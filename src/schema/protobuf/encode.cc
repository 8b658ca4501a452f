#include <fmt/core.h>

#include <map>
#include <set>

#include "base/base64.h"
#include "base/nearest_name.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "base/varint.h"
#include "schema/labels.h"
#include "schema/protobuf/records.h"
#include "schema/protobuf/scalars.h"
#include "schema/protobuf/wire.h"

namespace taffrail::schema::protobuf {
namespace {

std::unexpected<Error> wrong_kind(std::string_view expected, const json::Value& value) {
  return fail(Errc::kInvalid,
              fmt::format("expected {}, found {}", expected,
                          unlabelled(value, {.has_labels = true}).value->kind_name()));
}

// The mapping allows both alphabets, with or without padding.
Result<std::string> parse_bytes(const json::Value& value) {
  if (value.string() == nullptr) return wrong_kind("a string in base64", value);
  std::string text = *value.string();
  for (char& c : text) c = c == '-' ? '+' : c == '_' ? '/' : c;
  while (text.size() % 4 != 0) text += '=';
  if (auto bytes = from_base64(text)) return *std::move(bytes);
  return fail(Errc::kInvalid, "the string is not base64");
}

std::unexpected<Error> unknown_field(const Message& type, std::string_view name) {
  constexpr size_t kComparedMax = 200;
  std::vector<std::string> names;
  for (const Field& field : type.fields)
    if (names.size() < kComparedMax) names.push_back(field.name);
  const std::string near = nearest_name(excerpt(name), names);
  return fail(Errc::kInvalid, fmt::format("{} has no field \"{}\"{}", type.full_name, excerpt(name),
                                          near.empty() ? "" : "; did you mean " + near + "?"));
}

// Elsewhere, a null stands for an absent field.
bool holds_null(const Field& field) {
  if (field.is_repeated()) return false;
  return field.message != nullptr ? field.message->form == Form::kValue
                                  : field.enumeration != nullptr && field.enumeration->is_null;
}

Notation notation_of_field(const Field& field, const json::Value& value) {
  // The mapping writes a number of 64 bits as a string, and an unset string is empty.
  const std::string* text = value.string();
  if (field.declared.has_meaning() && (text == nullptr || !(text->empty() || parse_number(*text))))
    return field.declared;
  if (field.message != nullptr) return notation_of(*field.message);
  if (field.is_text()) return {field.kind == Kind::kBytes ? Notation::kBase64 : Notation::kText};
  if (field.kind == Kind::kFloat) return {Notation::kReal32};
  return {field.kind == Kind::kDouble ? Notation::kReal64 : Notation::kNone};
}

// A record from a union of Avro fits a message of its name, in any package.
bool is_named_by(const Message& type, const json::Value& name) {
  const auto simple = [](std::string_view full) { return full.substr(full.rfind('.') + 1); };
  return name.string() != nullptr && simple(*name.string()) == simple(type.full_name);
}

class Encoder {
 public:
  Encoder(const Types& types, const Provenance& from, std::string& out)
      : types_(types), from_(from), out_(out) {}

  Result<> record(const Message& type, const json::Value& value) {
    if (const auto done = message(type, value); !done) return fail_at(done.error(), type, path_);
    return {};
  }

 private:
  // If `in_any` is set, `value` is the object of an Any, which also has a member "@type".
  Result<> message(const Message& type, const json::Value& value, bool in_any = false) {
    if (++depth_ > kRecordDepthMax)
      return fail(Errc::kTooLarge,
                  fmt::format("messages are nested more than {} deep", kRecordDepthMax));
    if (type.form == Form::kObject)
      TRY(members(type, value, in_any));
    else
      TRY(well_known(type, in_any ? *TRY(other_member(value, "value")) : value));
    --depth_;
    return {};
  }

  Result<> members(const Message& type, const json::Value& value, bool in_any) {
    if (value.object() == nullptr) return wrong_kind("an object", value);
    std::map<uint32_t, const json::Value*> given;
    for (const auto& [name, member] : *value.object()) {
      if (is_map_label(name, from_) ||
          (name == kTypeMember && (in_any || is_named_by(type, member))))
        continue;
      const Field* field = type.named(name);
      if (field == nullptr) return unknown_field(type, name);
      if (member.is_null() && !holds_null(*field)) {
        if (from_.kind < Provenance::kComputed || field->has_presence || field->is_repeated())
          continue;
        return fail(
            Errc::kInvalid,
            fmt::format("a null would become the default of the field {}; declare it optional",
                        field->name));
      }
      if (!given.emplace(field->number, &member).second)
        return fail(Errc::kInvalid, fmt::format("the field {} is given twice", field->name));
    }
    std::map<int, const Field*> chosen;
    size_t required = 0;
    for (const auto& [number, member] : given) {
      const Field& field = *type.numbered(number);
      if (field.oneof >= 0 && !chosen.emplace(field.oneof, &field).second)
        return fail(Errc::kInvalid, fmt::format("{} and {} are in the oneof {}; give only one",
                                                chosen[field.oneof]->name, field.name,
                                                type.oneofs[static_cast<size_t>(field.oneof)]));
      if (field.label == Label::kRequired) ++required;
      path_.push_back(&field);
      TRY(any_field(field, *member));
      path_.pop_back();
    }
    if (required == type.required_count) return {};
    for (const Field& field : type.fields)
      if (field.label == Label::kRequired && !given.contains(field.number))
        return fail(Errc::kInvalid, fmt::format("the required field {} is missing", field.name));
    return {};
  }

  Result<> any_field(const Field& field, const json::Value& value) {
    if (field.is_map) return map(field, value);
    if (!field.is_repeated()) return single(field, value, field.has_presence);
    if (value.array() == nullptr || is_labelled(value, from_)) return wrong_kind("an array", value);
    if (!field.is_packed || value.array()->empty()) {
      for (const json::Value& item : *value.array()) TRY(single(field, item, true));
      return {};
    }
    const size_t begin = begin_nested(out_, field);
    for (const json::Value& item : *value.array()) {
      const std::optional<json::Value> made =
          TRY(fitted(item, notation_of_field(field, item), from_));
      append_number(out_, wire_of(field.kind), TRY(scalar_bits(field, made ? *made : item)));
    }
    end_nested(out_, field, begin);
    return {};
  }

  Result<> single(const Field& field, const json::Value& value, bool write_zero) {
    const Notation notation = notation_of_field(field, value);
    const bool is_wrapper = field.message != nullptr && field.message->form == Form::kOnlyField;
    if ((is_wrapper && !notation.has_meaning()) || !needs_fitting(value, notation, from_))
      return single_fitted(field, value, write_zero);
    const std::optional<json::Value> made = TRY(fitted(value, notation, from_));
    if (!made) return single_fitted(field, value, write_zero);
    // The parts of the result must not be converted again.
    const Provenance from = std::exchange(from_, {});
    TRY(single_fitted(field, *made, write_zero));
    from_ = from;
    return {};
  }

  Result<> single_fitted(const Field& field, const json::Value& value, bool write_zero) {
    if (field.message != nullptr) {
      const size_t begin = begin_nested(out_, field);
      TRY(message(*field.message, value));
      end_nested(out_, field, begin);
    } else if (field.kind == Kind::kBytes) {
      const std::string bytes = TRY(parse_bytes(value));
      if (write_zero || !bytes.empty()) append_sized(out_, field.number, bytes);
    } else if (field.kind == Kind::kString) {
      const std::string* text = value.string();
      if (text == nullptr) return wrong_kind("a string", value);
      if (!is_utf8(*text)) return fail(Errc::kInvalid, "the string is not UTF-8");
      if (write_zero || !text->empty()) append_sized(out_, field.number, *text);
    } else if (const uint64_t bits = TRY(scalar_bits(field, value)); write_zero || bits != 0) {
      append_tag(out_, field.number, wire_of(field.kind));
      append_number(out_, wire_of(field.kind), bits);
    }
    return {};
  }

  Result<> map(const Field& field, const json::Value& value) {
    if (value.object() == nullptr) return wrong_kind("an object", value);
    const Field& key = field.message->fields[0];
    std::set<std::string> keys;
    for (const auto& [name, member] : *value.object()) {
      if (is_map_label(name, from_)) continue;
      const size_t begin = begin_nested(out_, field);
      const bool is_bool = key.kind == Kind::kBool && (name == "true" || name == "false");
      TRY(single(key, is_bool ? json::Value(name == "true") : json::Value(name), true));
      if (!keys.insert(out_.substr(begin)).second)
        return fail(Errc::kInvalid, fmt::format("the key \"{}\" is given twice", excerpt(name)));
      TRY(single(field.message->fields[1], member, true));
      end_nested(out_, field, begin);
    }
    return {};
  }

  Result<> well_known(const Message& type, const json::Value& value) {
    if (type.form == Form::kAny) return any(type, value);
    if (type.form == Form::kOnlyField) return any_field(type.fields[0], value);
    if (type.form == Form::kValue) {
      const uint32_t number = value.is_null()              ? 1
                              : value.number() != nullptr  ? 2
                              : value.string() != nullptr  ? 3
                              : value.boolean() != nullptr ? 4
                              : value.object() != nullptr  ? 5
                                                           : 6;
      return single(*type.numbered(number), value, true);
    }
    const std::string* text = value.string();
    if (text == nullptr) return wrong_kind("a string", value);
    if (type.form == Form::kFieldMask) return field_mask(*text);
    const bool is_duration = type.form == Form::kDuration;
    const auto time = is_duration ? parse_duration(*text) : parse_timestamp(*text);
    if (!time)
      return fail(Errc::kInvalid,
                  fmt::format("\"{}\" is not a {} such as \"{}\"", excerpt(*text),
                              type.local_name(), is_duration ? "1.5s" : "2024-05-01T12:00:00Z"));
    TRY(single(type.fields[0], time->seconds, false));
    return single(type.fields[1], time->nanos, false);
  }

  Result<> field_mask(const std::string& text) {
    if (text.empty()) return {};
    std::string path;
    for (const char c : text + ",") {
      if (c == ',')
        append_sized(out_, 1, std::exchange(path, {}));
      else if (c >= 'A' && c <= 'Z')
        path.append("_").push_back(lower_case(c));
      else
        path += c;
    }
    return {};
  }

  static Result<const json::Value*> other_member(const json::Value& any, std::string_view name) {
    const json::Value* member = any.find(name);
    if (member != nullptr && any.object()->size() == 2) return member;
    return fail(Errc::kInvalid,
                fmt::format(R"(this Any needs exactly the members "@type" and "{}")", name));
  }

  Result<> any(const Message& type, const json::Value& value) {
    if (value.object() == nullptr) return wrong_kind("an object", value);
    if (value.object()->empty()) return {};
    const json::Value* url = value.find("@type");
    if (url == nullptr) return fail(Errc::kInvalid, "an Any needs a member \"@type\"");
    TRY(single(type.fields[0], *url, false));
    if (value.find("@value") != nullptr)
      return single(type.fields[1], *TRY(other_member(value, "@value")), false);
    const Message* held = type_of_any(types_, *url->string());
    if (held == nullptr)
      return fail(Errc::kInvalid,
                  fmt::format("the schema does not declare or import {}; give the encoded message "
                              "as \"@value\", in base64",
                              excerpt(*url->string())));
    const size_t before = out_.size();
    const size_t begin = begin_nested(out_, type.fields[1]);
    TRY(message(*held, value, true));
    if (out_.size() == begin)
      out_.resize(before);
    else
      end_nested(out_, type.fields[1], begin);
    return {};
  }

  const Types& types_;
  Provenance from_;
  std::string& out_;
  size_t depth_ = 0;
  std::vector<const Field*> path_;  ///< After an error, this leads to its place.
};

// Returns null unless `full_name` is one of `messages` or is nested in one.
const Message* find_indexes(const std::vector<const Message*>& messages, std::string_view full_name,
                            std::vector<int64_t>& indexes) {
  for (size_t i = 0; i < messages.size(); ++i) {
    const Message& message = *messages[i];
    if (message.is_map_entry || !full_name.starts_with(message.full_name)) continue;
    const std::string_view rest = full_name.substr(message.full_name.size());
    if (!rest.empty() && rest[0] != '.') continue;
    indexes.push_back(static_cast<int64_t>(i));
    return rest.empty() ? &message : find_indexes(message.nested, full_name, indexes);
  }
  indexes.clear();
  return nullptr;
}

}  // namespace

Result<> encode_record(const Types& types, const Provenance& from, const json::Value& value,
                       std::string_view name, std::string& out) {
  if (types.top.empty()) return fail(Errc::kInvalid, "the schema declares no message");
  const Message* type = types.top[0];
  std::vector<int64_t> indexes;
  if (name.empty() && !from.type.empty()) {
    // A record keeps its message, unless an expression has made something else of it.
    const std::string_view simple = from.type.substr(from.type.rfind('.') + 1);
    const Message* same = types.find(from.type);
    if (same == nullptr) same = types.find(qualified(types.package, simple));
    if (same != nullptr && same != type && !same->is_imported) {
      const size_t before = out.size();
      const Result<> done = encode_record(types, from, value, same->full_name, out);
      if (done || from.kind == Provenance::kCopied) return done;
      out.resize(before);
    }
  }
  if (!name.empty()) {
    const std::string package = type->full_name.substr(0, type->package_bytes);
    type = find_indexes(types.top, name.substr(name.starts_with('.') ? 1 : 0), indexes);
    if (type == nullptr) type = find_indexes(types.top, package + std::string(name), indexes);
    if (type == nullptr)
      return fail(Errc::kInvalid,
                  fmt::format("the schema declares no message \"{}\"", excerpt(name)));
  }
  if (type == types.top[0]) indexes.clear();
  append_number(out, Wire::kVarint, zigzag(static_cast<int64_t>(indexes.size())));
  for (const int64_t index : indexes) append_number(out, Wire::kVarint, zigzag(index));
  return Encoder(types, from, out).record(*type, value);
}

}  // namespace taffrail::schema::protobuf
