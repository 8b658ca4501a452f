// JSON values. Objects keep the order of their members, and numbers keep their digits.
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/result.h"

namespace taffrail::json {

class Value;
using Array = std::vector<Value>;
using Member = std::pair<std::string, Value>;
/// A name may occur more than once, as it may in JSON text.
using Object = std::vector<Member>;

/// A number as JSON writes it, so that no digit is lost.
struct Number {
  std::string text;
  bool operator==(const Number&) const = default;
};

class Value {
 public:
  Value() = default;  ///< Null.
  // NOLINTBEGIN(google-explicit-constructor): values are written as nested lists.
  template <std::integral T>
  Value(T number) {
    if constexpr (std::same_as<T, bool>)
      held_ = number;
    else
      held_ = Number{std::to_string(number)};
  }
  Value(Number number) : held_(std::move(number)) {}
  Value(std::string text) : held_(std::move(text)) {}
  Value(std::string_view text) : held_(std::string(text)) {}
  Value(const char* text) : held_(std::string(text)) {}
  Value(Array items) : held_(std::move(items)) {}
  Value(Object members) : held_(std::move(members)) {}
  // NOLINTEND(google-explicit-constructor)

  bool is_null() const { return held_.index() == 0; }
  // Each of these returns null if the value is of another kind.
  const bool* boolean() const { return std::get_if<bool>(&held_); }
  const Number* number() const { return std::get_if<Number>(&held_); }
  const std::string* string() const { return std::get_if<std::string>(&held_); }
  const Array* array() const { return std::get_if<Array>(&held_); }
  const Object* object() const { return std::get_if<Object>(&held_); }
  std::string* string() { return std::get_if<std::string>(&held_); }
  Array* array() { return std::get_if<Array>(&held_); }
  Object* object() { return std::get_if<Object>(&held_); }

  /// Nothing unless this is a number without fraction and exponent that fits.
  std::optional<int64_t> integer() const;
  /// The last member of that name; null if there is none, or if this is no object. Cost: linear in
  /// the members, so do not call it for each member of an untrusted object.
  const Value* find(std::string_view name) const;
  /// For messages: "null", "a boolean", "a number", "a string", "an array" or "an object".
  std::string_view kind_name() const;

  /// Appends JSON without spaces. In strings, bytes that are not UTF-8 become U+FFFD; check with
  /// is_utf8() first where that would lose data.
  void write(std::string& out) const;
  std::string text() const;
  /// With line breaks and two spaces for each level.
  std::string indented() const;

  /// Compares spelling: the order of members counts, and 1 differs from 1.0.
  bool operator==(const Value& other) const;

 private:
  std::variant<std::monostate, bool, Number, std::string, Array, Object> held_;
};

struct Limits {
  size_t depth_max = 128;
  size_t values_max = size_t{1} << 20;  ///< A value takes 40 bytes, or 72 in an object.
};

/// Reads one value, which may follow a byte-order mark. Errors: kInvalid with line and column, also
/// for text that is not UTF-8 and for a number beyond 1.8e308; kTooLarge, naming the limit.
Result<Value> parse(std::string_view text, const Limits& limits = {});

/// Appends `text` as a JSON string, as Value::write() does.
void write_string(std::string& out, std::string_view text);

}  // namespace taffrail::json
