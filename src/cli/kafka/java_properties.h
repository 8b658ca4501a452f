// Reads a file by the rules of java.util.Properties, as Kafka's broker and tools do. Pure.
//
// There are two departures. A byte-order mark at the start is skipped. Bytes above 127 are kept as
// they are, so a file in UTF-8 means what it shows; Java would read them as Latin-1.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace taffrail::cli {

struct JavaProperty {
  std::string key;
  std::string value;  ///< Blanks at its end belong to it. A key without a value has an empty one.
  size_t line = 0;    ///< The line on which the key stands, from 1.
  bool operator==(const JavaProperty&) const = default;
};

enum class PropertiesSyntax : uint8_t {
  kJava,
  /// The reading of earlier versions, by which existing nodes found their data: a carriage return
  /// does not end a line, blanks at the end of a line are dropped, and "\u" is a plain 'u'.
  kLegacy,
};

/// The entries in the order of the text, repeated keys included. `name` stands in messages.
/// Errors: kInvalid, as "NAME:LINE: ...", for a "\u" without four hexadecimal digits.
Result<std::vector<JavaProperty>> parse_java_properties(
    std::string_view text, std::string_view name,
    PropertiesSyntax syntax = PropertiesSyntax::kJava);
/// The same by key. The last value of a repeated key counts.
Result<std::map<std::string, std::string>> read_java_properties(std::string_view text,
                                                                std::string_view name);

}  // namespace taffrail::cli
