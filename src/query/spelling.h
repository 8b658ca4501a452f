// The cells of a result as JSON and as CSV. Pure.
#pragma once

#include "query/query.h"

namespace taffrail::query {

/// Whether the text needs no care in a terminal. It is much cheaper than printable().
bool is_printable_ascii(std::string_view text);

/// Appends one JSON value without a line break. Numbers keep their digits, JSON is embedded, and a
/// BLOB is {"base64":"..."}.
void append_json(std::string& out, const Cell& cell);
/// Appends an object with a member for each cell. `names` come from distinct_names().
void append_json_object(std::string& out, std::span<const std::string> names,
                        std::span<const Cell> cells);
/// A name that occurs again gets ":2", ":3" and so on.
std::vector<std::string> distinct_names(std::span<const std::string> names);

enum class Csv : uint8_t {
  /// Text that a spreadsheet would run as a formula gets an apostrophe in front, and so does an
  /// integer of more than 15 digits, which it would round. Control characters other than tabs and
  /// line breaks become \xNN. A BLOB is \x and its hexadecimal digits.
  kForSpreadsheets,
  kExact,  ///< Every cell has its own bytes.
};
/// Appends a line of RFC 4180 with its CRLF. NULL is an empty field, and empty text is "".
void append_csv_line(std::string& out, std::span<const Cell> cells, Csv style);
void append_csv_header(std::string& out, std::span<const std::string> names, Csv style);

}  // namespace taffrail::query
