// Reads JSON in place, without building values. Pure, linear, and safe for any bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace taffrail::query {

/// Nothing if `text` is one JSON value in UTF-8, at most 1,000 levels deep. Otherwise the place of
/// the first byte that does not fit.
std::optional<size_t> json_mistake(std::string_view text);
bool is_json_number(std::string_view text);
/// Appends {"base64":"..."}, which stands for a BLOB.
void append_bytes_as_json(std::string& out, std::string_view bytes);

struct PathStep {
  /// If there is a member with the name of a kWholeName, it stands for the next `index` steps.
  enum Kind : uint8_t { kMember, kIndex, kFromEnd, kWholeName };
  Kind kind = kMember;
  std::string name = {};  ///< If kIndex has a name, it selects that member of an object.
  size_t index = 0;
  bool operator==(const PathStep&) const = default;
};
using JsonPath = std::vector<PathStep>;

/// Reads a path of SQLite: $.a."b.c"[0][#-1]. With `may_be_short`, as for its operators, "a" stands
/// for "$.a" and "0" for "$[0]" or "$.0", and "a.b" is first tried as one name. Nothing if it is no
/// path.
std::optional<JsonPath> parse_json_path(std::string_view text, bool may_be_short);

// The following functions expect valid JSON.

/// The text of the value at `step`; empty if there is none. Of several members of one name, the
/// first counts, as in SQLite.
std::string_view json_child(std::string_view json, const PathStep& step);
/// The text of the value with which `text` begins.
std::string_view first_json_value(std::string_view text);
/// The text of the last member of that name; empty if there is none.
std::string_view last_json_member(std::string_view json, std::string_view name);
/// Whether it is an object or an array.
bool is_json_container(std::string_view json);
/// 0 for anything but an array.
size_t json_array_size(std::string_view json);
/// The characters of a string with its quotes. The result may point into `scratch`.
std::string_view unquote_json(std::string_view quoted, std::string& scratch);
/// Appends `json` without the spaces between its tokens.
void append_minified(std::string& out, std::string_view json);
/// The same, and spells each member's name without escapes if it needs none. SQLite's own functions
/// compare names byte for byte.
void append_with_plain_names(std::string& out, std::string_view json);

}  // namespace taffrail::query
