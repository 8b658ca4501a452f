#include "query/spelling.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/printable.h"
#include "query/json_text.h"

namespace taffrail::query {
namespace {

constexpr size_t kSpreadsheetDigitsMax = 15;

bool is_formula(std::string_view text) {
  if (text.starts_with('\t') || text.starts_with('\r') || text.starts_with('\n')) return true;
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  // Some spreadsheets also accept the full-width forms.
  for (const std::string_view sign : {"=", "+", "-", "@", "＝", "＋", "－", "＠"})
    if (text.starts_with(sign)) return true;
  return false;
}

std::string for_spreadsheet(const Cell& cell) {
  if (cell.kind == Cell::kBlob) return "\\x" + to_hex(as_bytes(cell.bytes));
  std::string_view text = cell.bytes;
  const std::string_view digits = text.substr(text.starts_with('-') ? 1 : 0);
  const bool is_long_integer = digits.size() > kSpreadsheetDigitsMax &&
                               digits.find_first_not_of("0123456789") == std::string_view::npos;
  // JSON that begins with a minus sign is a number.
  const bool is_unsafe = cell.kind == Cell::kText && is_formula(text);
  std::string out = is_long_integer || is_unsafe ? "'" : "";
  if (is_printable_ascii(text)) return out.append(text);
  while (!text.empty()) {
    const size_t line = std::min(text.find_first_of("\t\r\n"), text.size());
    out += printable(text.substr(0, line));
    out += text.substr(line, 1);
    text.remove_prefix(std::min(line + 1, text.size()));
  }
  return out;
}

void append_csv_field(std::string& out, std::string_view text) {
  // Spreadsheets in some countries split lines at semicolons.
  const auto is_special = [](char c) {
    return c == ',' || c == '"' || c == ';' || (c >= '\t' && c <= '\r');
  };
  if (!text.empty() && std::ranges::none_of(text, is_special)) {
    out += text;
    return;
  }
  out += '"';
  for (size_t at = 0; (at = text.find('"')) != std::string_view::npos; text.remove_prefix(at + 1))
    out.append(text.substr(0, at + 1)) += '"';
  out.append(text) += '"';
}

}  // namespace

bool is_printable_ascii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

void append_json(std::string& out, const Cell& cell) {
  switch (cell.kind) {
    case Cell::kNull:
      out += "null";
      return;
    case Cell::kNumber:
      out += cell.bytes;
      return;
    case Cell::kText:
      return json::write_string(out, cell.bytes);
    case Cell::kJson:
      return append_minified(out, cell.bytes);
    case Cell::kBlob:
      out.append(R"({"base64":")").append(to_base64(cell.bytes)).append("\"}");
      return;
  }
}

void append_json_object(std::string& out, std::span<const std::string> names,
                        std::span<const Cell> cells) {
  out += '{';
  for (size_t i = 0; i < cells.size(); ++i) {
    if (i > 0) out += ',';
    json::write_string(out, names[i]);
    append_json(out += ':', cells[i]);
  }
  out += '}';
}

std::vector<std::string> distinct_names(std::span<const std::string> names) {
  std::set<std::string> taken(names.begin(), names.end());
  std::set<std::string> seen;
  std::vector<std::string> distinct;
  for (const std::string& name : names) {
    std::string chosen = name;
    if (!seen.insert(name).second)
      for (int n = 2; !taken.insert(chosen).second; ++n) chosen = fmt::format("{}:{}", name, n);
    distinct.push_back(std::move(chosen));
  }
  return distinct;
}

void append_csv_line(std::string& out, std::span<const Cell> cells, Csv style) {
  for (const Cell& cell : cells) {
    if (&cell != cells.data()) out += ',';
    if (cell.kind == Cell::kNull) continue;
    if (style == Csv::kExact)
      append_csv_field(out, cell.bytes);
    else
      append_csv_field(out, for_spreadsheet(cell));
  }
  out += "\r\n";
}

void append_csv_header(std::string& out, std::span<const std::string> names, Csv style) {
  std::vector<Cell> cells;
  for (const std::string& name : names) cells.push_back({Cell::kText, name});
  append_csv_line(out, cells, style);
}

}  // namespace taffrail::query
