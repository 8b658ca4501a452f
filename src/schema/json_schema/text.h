// The texts of JSON Schema: stored forms, keys of values, and names in messages.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "json/json.h"

namespace taffrail::schema::json_schema {

/// Parses a schema's text into the form that Confluent's registry stores. A repeated name keeps its
/// first position and its last value, and numbers are spelled as in Java.
Result<json::Value> parse_canonical(std::string_view text);

/// Sorts the members of every object by name.
void sort_members(json::Value& value);

/// Compact JSON that is equal for values that JSON Schema calls equal: the order of members and the
/// spelling of numbers do not count.
std::string key_of(const json::Value& value);

/// A user's text for a message: shortened, and safe for a terminal.
std::string excerpt(std::string_view text, size_t size_max = 80);

/// A step from a value to one of its parts.
struct Step {
  enum Kind : uint8_t { kProperty, kItem, kAnyItem };
  Kind kind = kProperty;
  std::string_view name = {};
  size_t index = 0;
};

/// Such as "Order.lines[0].price". The beginning of a long path is left out.
std::string path_text(std::string_view root, const std::vector<Step>& steps);

}  // namespace taffrail::schema::json_schema
