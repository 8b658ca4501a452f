// Labels carry what a schema has declared through JSON, from a decoder to an encoder.
//
// A labelled value is an array of a label and the value as its format writes it. The label is a
// string that names a notation or a union's branch. It begins with U+FDD0, which Unicode reserves
// for use inside a program. Records and maps are never wrapped, so that paths still lead into them;
// they get a first member instead. Labels are removed before anything is shown or stored.
#pragma once

#include "schema/notation.h"
#include "schema/schema.h"

namespace taffrail::schema {

inline constexpr std::string_view kLabelMark = "\xef\xb7\x90";
/// The text of a labelled value begins with this.
inline constexpr std::string_view kLabelOpening = "[\"\xef\xb7\x90";
/// The first member of a map that could be taken for another branch of its union.
inline constexpr std::string_view kMapMember = "\"\xef\xb7\x90\":0";
/// This member names a record that could be taken for another branch. Users see and write it.
inline constexpr std::string_view kTypeMember = "@type";

/// These append all that precedes the value. A ']' follows it.
void open_label(std::string& out, Notation notation);
void open_branch_label(std::string& out, std::string_view branch);
json::Value with_label(Notation notation, json::Value value);
/// `label` follows the mark. A branch has no notation.
Notation notation_of_label(std::string_view label);

/// Unless `from` has labels, whatever resembles one is data.
bool is_labelled(const json::Value& value, const Provenance& from);
inline bool is_map_label(std::string_view name, const Provenance& from) {
  return from.has_labels && name == kLabelMark;
}
/// It points into the value that it was made from.
struct Unlabelled {
  const json::Value* value = nullptr;
  Notation notation = {};
  std::string_view branch = {};
};
Unlabelled unlabelled(const json::Value& value, const Provenance& from);

/// Whether fitted() may have anything to do.
inline bool needs_fitting(const json::Value& value, Notation target, const Provenance& from) {
  return target.has_meaning() || (from.has_labels && is_labelled(value, from)) ||
         (target.kind >= Notation::kReal32 && from.kind == Provenance::kCopied);
}
/// The value with the same meaning in the notation of its target, without a label. Nothing if it
/// can be encoded as it is. Without a label, ISO 8601 text stands for a time, a number for a
/// decimal, and {"base64": ...} for bytes. Errors: kInvalid if the meaning would change, or is in
/// doubt.
Result<std::optional<json::Value>> fitted(const json::Value& value, Notation target,
                                          const Provenance& from);

}  // namespace taffrail::schema
