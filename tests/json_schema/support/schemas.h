// Short forms for the tests of JSON Schema. In their texts, ' stands for ".
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "base/check.h"
#include "schema/schema.h"

namespace taffrail::schema::test {

inline const std::string kDraft4 = "'$schema':'http://json-schema.org/draft-04/schema#',";
inline const std::string kDraft2020 = "'$schema':'https://json-schema.org/draft/2020-12/schema',";

inline std::string as_json(std::string text) {
  std::ranges::replace(text, '\'', '"');
  return text;
}

inline Result<SchemaPtr> try_schema(const std::string& text, std::vector<Dependency> others = {}) {
  for (Dependency& other : others) other.text = as_json(other.text);
  return parse(Type::kJson, as_json(text), others);
}

inline SchemaPtr schema_of(const std::string& text, std::vector<Dependency> others = {}) {
  const Result<SchemaPtr> schema = try_schema(text, std::move(others));
  if (schema) return *schema;
  ADD_FAILURE() << text.substr(0, 300) << ": " << schema.error().text();
  return *try_schema("false");
}

/// "ok", or the error.
template <class T>
std::string outcome(const Result<T>& result) {
  return result ? "ok" : result.error().text();
}

/// "ok", or why `schema` refuses to encode `value`.
inline std::string encoding(const SchemaPtr& schema, const std::string& value) {
  const Result<json::Value> parsed = json::parse(as_json(value));
  CHECK(parsed.has_value());
  std::string out;
  return outcome(schema->encode(*parsed, "", out));
}

/// The rules that keep `reader` from reading `writer`, separated by spaces; or the error.
inline std::string broken_rules(const std::string& writer, const std::string& reader) {
  const auto reasons = schema_of(reader)->can_read(*schema_of(writer), Newer::kReader);
  if (!reasons) return reasons.error().text();
  std::string rules;
  for (const Incompatibility& reason : *reasons) rules += (rules.empty() ? "" : " ") + reason.rule;
  return rules;
}

/// `count` copies of `part` with commas between them. In each, @ is its number, and + the next.
inline std::string repeated(int count, std::string_view part) {
  std::string text;
  for (int i = 0; i < count; ++i) {
    if (i > 0) text += ',';
    for (const char c : part)
      text += c == '@' ? std::to_string(i) : c == '+' ? std::to_string(i + 1) : std::string(1, c);
  }
  return text;
}

}  // namespace taffrail::schema::test
