#include "cli/records/file_rows.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/printable.h"
#include "base/text/strings.h"
#include "cli/records/saved_text.h"
#include "json/json.h"

namespace taffrail::cli {
namespace {

constexpr std::string_view kJsonSpaces = " \t\r\n";

void skip_json_spaces(TextCursor& text) {
  text.take(std::min(text.rest.find_first_not_of(kJsonSpaces), text.rest.size()));
}

// The length of the value at the start of `text`, which may yet be invalid.
size_t json_value_length(std::string_view text) {
  int64_t depth = 0;
  bool is_in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (is_in_string) {
      if (c == '\n') return i;
      if (c == '\\') ++i;
      is_in_string = c != '"';
    } else if (depth == 0 && i > 0 && (c == ',' || kJsonSpaces.contains(c))) {
      return i;
    } else if (c == '}' || c == ']') {
      if (--depth <= 0) return i + 1;
    } else {
      is_in_string = c == '"';
      depth += c == '{' || c == '[' ? 1 : 0;
    }
  }
  return text.size();
}

Result<std::string> key_of_row(const json::Value& row, const std::string& field) {
  const json::Value* key = row.find(field);
  if (key != nullptr && !key->is_null())
    return key->string() != nullptr ? *key->string() : key->text();
  std::vector<std::string> names;
  if (key == nullptr && row.object() != nullptr)
    for (const auto& [name, value] : *row.object()) names.push_back(printable(name));
  return fail(Errc::kInvalid,
              fmt::format("it has no key in the field \"{}\"{}", printable(field),
                          names.empty() ? "" : "; its fields are " + joined_up_to(10, names)));
}

}  // namespace

bool is_indented_json(std::string_view text) {
  text = trimmed(text);
  if (!text.starts_with('{') && !text.starts_with('[')) return false;
  const std::string_view first = text.substr(0, json_value_length(text));
  return first.contains('\n') && json::parse(first, {.values_max = first.size()});
}

Result<std::optional<FileRow>> FileRows::read_json(TextCursor& text) const {
  skip_json_spaces(text);
  if (text.rest.empty()) return std::nullopt;
  FileRow row{text.line};
  const std::string_view source = text.take(json_value_length(text.rest));
  const Result<json::Value> value = json::parse(source);
  if (!value)
    return fail(value.error().code, fmt::format("the record that begins in line {} has {}",
                                                row.line, value.error().message));
  row.value = source.contains('\n') ? value->text() : std::string(source);
  skip_json_spaces(text);
  const bool has_comma = text.rest.starts_with(',');
  if (has_comma) text.take(1);
  if (is_array_ && !has_comma && !text.rest.empty())
    return fail(Errc::kInvalid, fmt::format("line {}: a comma is missing before it", text.line));
  return row;
}

Result<std::optional<FileRow>> FileRows::read(TextCursor& text) const {
  std::optional<FileRow> row;
  if (size_t line = 0; !table_)
    row = TRY(read_json(text));
  else if (std::optional<std::string> object = table_->next_object(text, line))
    row = {line, {}, *std::move(object)};
  if (!row || options_.key_field.empty()) return row;
  Result<std::string> key = key_of_row(TRY(json::parse(row->value)), options_.key_field);
  if (!key) return fail(key.error(), fmt::format("line {}", row->line));
  row->key = *std::move(key);
  return row;
}

Result<> FileRows::choose_format() {
  TextCursor start = cursor_;
  skip_json_spaces(start);
  if (!start.rest.starts_with('{') && !start.rest.starts_with('[')) {
    if (start.rest.contains("\n{\""))
      return fail(Errc::kInvalid,
                  fmt::format("line {} is not JSON, although later lines are", start.line));
    table_ = TRY(CsvTable::open(cursor_, options_.text_fields, notes_));
    return {};
  }
  if (!options_.text_fields.empty())
    return fail(Errc::kInvalid, "it is JSON, whose fields have their own types");
  const std::string_view whole = trimmed(start.rest);
  if (!whole.starts_with('[')) return {};
  if (json_value_length(whole) < whole.size()) {
    if (trimmed(whole.substr(1)).starts_with('{'))
      notes_.emplace_back("the file has several arrays, and each is one record");
    return {};
  }
  if (!whole.ends_with(']'))
    return fail(Errc::kInvalid, "its array is not closed; the file may have been cut off");
  cursor_ = {whole.substr(1, whole.size() - 2), start.line};
  is_array_ = true;
  return {};
}

Result<std::unique_ptr<FileRows>> FileRows::open(std::string_view bytes, RowOptions options) {
  for (const auto& [start, what] : {std::pair("PK\x03\x04", "a workbook or a ZIP archive"),
                                    {"\xd0\xcf\x11\xe0", "a workbook"},
                                    {"\x1f\x8b", "compressed with gzip"},
                                    {"PAR1", "a Parquet file"}})
    if (bytes.starts_with(start))
      return fail(Errc::kInvalid, fmt::format("it is {}; give CSV or JSON as plain text", what));
  auto rows = std::make_unique<FileRows>();
  rows->options_ = std::move(options);
  const std::optional<std::string> western = utf8_of_western_text(bytes);
  if (western) rows->notes_.emplace_back("the file is not UTF-8, and was read as Windows-1252");
  rows->text_ = TRY(plain_lines(western ? *western : bytes));
  rows->cursor_ = {rows->text_};
  TRY(rows->choose_format());
  size_t count = 0;
  for (TextCursor trial = rows->cursor_; TRY(rows->read(trial));) ++count;
  if (count == 0) return fail(Errc::kInvalid, "it has no rows");
  return rows;
}

}  // namespace taffrail::cli
