#include "schema/labels.h"

#include <fmt/core.h>

#include "base/text/numbers.h"
#include "base/text/utf8.h"
#include "schema/avro/reals.h"

namespace taffrail::schema {
namespace {

using Fitted = Result<std::optional<json::Value>>;

std::string label_of(Notation notation) {
  std::string label(kLabelMark);
  label += static_cast<char>('A' + notation.kind);
  if (notation.scale != 0) label += std::to_string(notation.scale);
  return label;
}

std::string_view meaning_name(Notation notation) {
  constexpr std::string_view kNames[] = {"", "a point in time", "a duration or a time of day",
                                         "a decimal", "bytes"};
  return kNames[static_cast<size_t>(notation.meaning())];
}

Fitted converted(Notation source, const json::Value& value, Notation target) {
  if (source.meaning() != target.meaning())
    return fail(Errc::kInvalid, fmt::format("{} cannot be written as {}", meaning_name(source),
                                            meaning_name(target)));
  if (source == target) return value;
  const std::optional<std::string> common = to_common_form(source, value);
  if (!common)
    return fail(Errc::kInvalid, fmt::format("{} cannot be read as {}", avro::excerpt(value.text()),
                                            meaning_name(source)));
  return TRY(from_common_form(target, *common));
}

Fitted fitted_bytes(const json::Value& value, Notation target, const Provenance& from) {
  if (const json::Value* held = value.find("base64"); held && value.object()->size() == 1)
    return converted({Notation::kBase64}, *held, target);
  if (value.string() == nullptr || from.kind < Provenance::kComputed) return std::nullopt;
  json::Value as_text = TRY(from_common_form(target, *value.string()));
  if (from.kind == Provenance::kCopied || as_text == value) return as_text;
  return fail(Errc::kInvalid,
              "a string could be text or encoded bytes; write cast(... as blob) for bytes");
}

Fitted fitted_time(const json::Value& value, Notation target, const Provenance& from) {
  if (value.string() != nullptr && target.meaning() == Meaning::kInstant) {
    if (target.kind == Notation::kDateText && from.kind != Provenance::kComputed)
      return std::nullopt;
    return converted({Notation::kInstantText}, value, target);
  }
  if (value.number() == nullptr || !from.has_converted_times) return std::nullopt;
  if (target.unit_nanos() == 0 || target.unit_nanos() == Notation{Notation::kMillis}.unit_nanos())
    return TRY(from_common_form(target, value.number()->text));
  return fail(Errc::kInvalid,
              "a number could be milliseconds, as times are in SQL, or the unit of this field; "
              "write iso_time(...), or copy the field with ->");
}

Fitted fitted_plain(const json::Value& value, Notation target, const Provenance& from) {
  if (target.meaning() == Meaning::kBytes) return fitted_bytes(value, target, from);
  if (target.is_time()) return fitted_time(value, target, from);
  if (value.number() == nullptr || target.kind == Notation::kNumber) return std::nullopt;
  const std::string& digits = value.number()->text;
  if (target.has_meaning()) return TRY(from_common_form(target, digits));
  const auto kind = target.kind == Notation::kReal32 ? avro::Kind::kFloat : avro::Kind::kDouble;
  if (target.kind < Notation::kReal32 || from.kind != Provenance::kCopied ||
      avro::keeps_digits(digits, kind))
    return std::nullopt;
  return fail(Errc::kInvalid,
              fmt::format("{} would be rounded as a {}", avro::excerpt(digits), word_of(kind)));
}

}  // namespace

void open_label(std::string& out, Notation notation) {
  out.append("[\"").append(label_of(notation)).append("\",");
}

void open_branch_label(std::string& out, std::string_view branch) {
  json::write_string(out += '[', std::string(kLabelMark).append("=").append(branch));
  out += ',';
}

json::Value with_label(Notation notation, json::Value value) {
  json::Array both(2);
  both[0] = label_of(notation);
  both[1] = std::move(value);
  return both;
}

Notation notation_of_label(std::string_view label) {
  if (label.empty() || label[0] < 'A' || label[0] > 'A' + Notation::kLatin1) return {};
  return {static_cast<Notation::Kind>(label[0] - 'A'),
          leading_number<int16_t>(label.substr(1)).value_or(0)};
}

bool is_labelled(const json::Value& value, const Provenance& from) {
  const json::Array* both = value.array();
  return from.has_labels && both != nullptr && both->size() == 2 &&
         both->front().string() != nullptr && both->front().string()->starts_with(kLabelMark);
}

Unlabelled unlabelled(const json::Value& value, const Provenance& from) {
  Unlabelled found{&value};
  for (; is_labelled(*found.value, from); found.value = &found.value->array()->back()) {
    const std::string_view label =
        std::string_view(*found.value->array()->front().string()).substr(kLabelMark.size());
    if (label.starts_with('=')) found.branch = label.substr(1);
    found.notation = notation_of_label(label);
  }
  return found;
}

Fitted fitted(const json::Value& value, Notation target, const Provenance& from) {
  const Unlabelled given = unlabelled(value, from);
  if (given.value == &value) return fitted_plain(value, target, from);
  const Notation source = given.notation;
  if (source.has_meaning() && target.has_meaning()) return converted(source, *given.value, target);
  if (source.meaning() == Meaning::kBytes && target.kind != Notation::kNone) {
    const std::optional<std::string> bytes = to_common_form(source, *given.value);
    if (target.kind == Notation::kText && bytes && is_utf8(*bytes)) return json::Value(*bytes);
    return fail(Errc::kInvalid, "bytes can be written only as bytes, or as text if they are UTF-8");
  }
  // The bytes of a decimal mean nothing without their schema.
  const json::Value plain = source.meaning() == Meaning::kDecimal
                                ? *TRY(converted(source, *given.value, {Notation::kNumber}))
                                : *given.value;
  return TRY(fitted_plain(plain, target, from)).value_or(plain);
}

}  // namespace taffrail::schema
