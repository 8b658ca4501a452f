#include "cli/kafka/java_properties.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "base/text/numbers.h"
#include "base/text/utf8.h"

namespace taffrail::cli {
namespace {

constexpr std::string_view kPropertyBlanks = " \t\f";

size_t skip_property_blanks(std::string_view text, size_t from) {
  return std::min(text.find_first_not_of(kPropertyBlanks, from), text.size());
}

/// Removes the first line from `text`, and returns it without its leading blanks and its end.
std::string_view take_property_line(std::string_view& text, PropertiesSyntax syntax) {
  const bool is_java = syntax == PropertiesSyntax::kJava;
  const size_t end = std::min(text.find_first_of(is_java ? "\r\n" : "\n"), text.size());
  std::string_view line = text.substr(0, end);
  text.remove_prefix(std::min(end + (text.substr(end).starts_with("\r\n") ? 2 : 1), text.size()));
  if (!is_java) line = line.substr(0, line.find_last_not_of(" \t\f\r") + 1);
  return line.substr(skip_property_blanks(line, 0));
}

/// The UTF-16 unit of the "\uXXXX" with which `text` begins.
std::optional<uint32_t> escaped_unit(std::string_view text) {
  if (text.size() < 6 || !text.starts_with("\\u")) return std::nullopt;
  return parse_number<uint32_t>(text.substr(2, 4), 16);
}

void append_code_point(std::string& out, uint32_t point) {
  // Java encodes half of a surrogate pair as a question mark.
  append_utf8(out, point >= 0xd800 && point < 0xe000 ? '?' : point);
}

/// Nothing if a "\u" is malformed.
std::optional<std::string> decode_property_text(std::string_view text, PropertiesSyntax syntax) {
  std::string out;
  while (!text.empty()) {
    if (text.starts_with("\\u") && syntax == PropertiesSyntax::kJava) {
      std::optional<uint32_t> point = escaped_unit(text);
      if (!point) return std::nullopt;
      text.remove_prefix(6);
      if (const auto low = escaped_unit(text); *point >> 10 == 0x36 && low && *low >> 10 == 0x37) {
        point = 0x10000 + ((*point & 0x3ff) << 10 | (*low & 0x3ff));
        text.remove_prefix(6);
      }
      append_code_point(out, *point);
    } else if (text.size() > 1 && text[0] == '\\') {
      const size_t control = std::string_view("tnrf").find(text[1]);
      out.push_back(control == std::string_view::npos ? text[1] : "\t\n\r\f"[control]);
      text.remove_prefix(2);
    } else {
      out.push_back(text[0]);
      text.remove_prefix(1);
    }
  }
  return out;
}

/// A key ends at the first '=', ':' or blank that is not escaped.
size_t end_of_property_key(std::string_view line) {
  size_t at = 0;
  while (at < line.size() && !std::string_view("=: \t\f").contains(line[at]))
    at += line[at] == '\\' ? 2 : 1;
  return std::min(at, line.size());
}

}  // namespace

Result<std::vector<JavaProperty>> parse_java_properties(std::string_view text,
                                                        std::string_view name,
                                                        PropertiesSyntax syntax) {
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  std::vector<JavaProperty> out;
  size_t number = 0;
  while (!text.empty()) {
    const size_t first = number + 1;
    std::string line;
    for (bool continues = true; continues && !text.empty();) {
      ++number;
      const std::string_view piece = take_property_line(text, syntax);
      if (line.empty() && (piece.starts_with('#') || piece.starts_with('!'))) break;
      // An even number of backslashes are escaped ones.
      continues = (piece.size() - (piece.find_last_not_of('\\') + 1)) % 2 == 1;
      line += piece.substr(0, piece.size() - (continues ? 1 : 0));
    }
    if (line.empty()) continue;
    const size_t key_end = end_of_property_key(line);
    size_t at = skip_property_blanks(line, key_end);
    if (at < line.size() && (line[at] == '=' || line[at] == ':'))
      at = skip_property_blanks(line, at + 1);
    auto key = decode_property_text(std::string_view(line).substr(0, key_end), syntax);
    auto value = decode_property_text(std::string_view(line).substr(at), syntax);
    if (!key || !value)
      return fail(Errc::kInvalid,
                  fmt::format("{}:{}: {}: \\u needs four hexadecimal digits; write \\\\ for a "
                              "backslash",
                              name, first, line.substr(0, key_end)));
    out.push_back({*std::move(key), *std::move(value), first});
  }
  return out;
}

Result<std::map<std::string, std::string>> read_java_properties(std::string_view text,
                                                                std::string_view name) {
  std::vector<JavaProperty> entries = TRY(parse_java_properties(text, name));
  std::map<std::string, std::string> out;
  for (JavaProperty& entry : entries) out[entry.key] = std::move(entry.value);
  return out;
}

}  // namespace taffrail::cli
