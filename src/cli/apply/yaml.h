// YAML as a tree whose nodes know their lines. libyaml reads and writes it. Pure.
//
// A scalar stays text until its reader asks for a type, so a topic may be named "no" or "010".
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/units.h"
#include "json/json.h"

namespace taffrail::cli {

inline constexpr ByteCount kYamlBytesMax = 64_MiB;

/// Every error is kInvalid, and begins with the node's place.
struct YamlNode {
  /// kBlank is a key without a value, and kNull is written as "null" or "~".
  enum Kind : uint8_t { kAbsent, kBlank, kNull, kScalar, kList, kMapping };
  Kind kind = kAbsent;
  std::string place = {};  ///< "FILE:LINE". A member of a mapping has the line of its key.
  std::string key = {};
  std::string scalar = {};
  std::vector<YamlNode> children = {};

  explicit operator bool() const { return kind != kAbsent; }
  /// A member of a mapping, which may be absent. Cost: linear in the members.
  const YamlNode& operator[](std::string_view name) const;

  // A node without a value counts as an empty mapping or list.
  Result<std::span<const YamlNode>> members() const;
  Result<std::span<const YamlNode>> items() const;
  /// Checks that this is a mapping with all `required` keys, and no others but `optional` ones.
  Result<> check_keys(std::vector<std::string> optional,
                      const std::vector<std::string>& required = {}) const;

  Result<std::string> text() const;
  /// As text(), but "6.048e+08" becomes "604800000". Helm writes large integers in that way.
  Result<std::string> number_text() const;
  /// A list of scalars, or a single scalar. It is empty if the node is absent.
  Result<std::vector<std::string>> texts() const;
  /// From 1 to `max`, or -1 if the node is absent.
  Result<int32_t> count(int32_t max = INT32_MAX) const;
  /// False if the node is absent.
  Result<bool> flag() const;

  std::unexpected<Error> mistake(std::string_view message) const;
  /// Puts the node's place before the error of `result`, which keeps its code.
  template <class T>
  Result<T> blame(Result<T> result) const {
    if (!result) return fail(result.error(), place);
    return result;
  }
};

/// Reads one document in UTF-8 or UTF-16, and expands aliases and merge keys. `name` stands in
/// places. Errors: kInvalid, also for a repeated key, a tag, and a tree beyond its limits.
Result<YamlNode> parse_yaml(std::string_view text, std::string_view name);
/// Errors: kInvalid for a string that is not UTF-8.
Result<std::string> write_yaml(const json::Value& value);

}  // namespace taffrail::cli
