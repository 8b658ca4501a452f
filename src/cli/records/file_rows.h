// The rows of a user's file as JSON, for `produce --rows` and `sim test --input`. Pure.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/units.h"
#include "cli/records/csv.h"

namespace taffrail::cli {

inline constexpr ByteCount kRowsFileBytesMax = 1_GiB;

struct RowOptions {
  std::string key_field = {};  ///< Empty: the rows have no keys.
  std::vector<std::string> text_fields = {};
};

struct FileRow {
  size_t line = 0;
  std::optional<std::string> key = {};
  std::string value = {};
};

/// A text that begins with { or [ is JSON: values after each other, or one array. Any other is CSV.
class FileRows {
 public:
  /// Reads every row once, so that a mistake is found before any is used. Errors: kInvalid and
  /// kTooLarge, with the cause and the line.
  static Result<std::unique_ptr<FileRows>> open(std::string_view bytes, RowOptions options);

  /// Nothing at the end.
  std::optional<FileRow> next() { return read(cursor_).value_or(std::nullopt); }
  /// What the reader has had to decide.
  const std::vector<std::string>& notes() const { return notes_; }

 private:
  Result<> choose_format();
  Result<std::optional<FileRow>> read(TextCursor& text) const;
  Result<std::optional<FileRow>> read_json(TextCursor& text) const;

  RowOptions options_;
  std::string text_;
  TextCursor cursor_;
  std::optional<CsvTable> table_;
  bool is_array_ = false;  ///< The cursor has only its elements.
  std::vector<std::string> notes_;
};

/// Whether `text` is JSON of which the first value spans several lines.
bool is_indented_json(std::string_view text);

}  // namespace taffrail::cli
