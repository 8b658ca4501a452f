// Reads a table as spreadsheets save it, and makes a JSON object of each row. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace taffrail::cli {

/// What is left of a text whose lines end with "\n".
struct TextCursor {
  std::string_view rest;
  size_t line = 1;

  std::string_view take(size_t size);
};

class CsvTable {
 public:
  /// Finds the separator, the header and the type of each column, and adds to `notes` whatever it
  /// has had to decide. The columns in `text_fields` are strings. `text` is left after the header.
  /// Errors: kInvalid with the line, for any row of the text.
  static Result<CsvTable> open(TextCursor& text, std::span<const std::string> text_fields,
                               std::vector<std::string>& notes);

  /// The next row that is not blank, and the line at which it begins; nothing at the end.
  std::optional<std::string> next_object(TextCursor& text, size_t& line) const;

 private:
  /// Each flag holds for all cells that are not empty.
  struct Column {
    std::string name;
    bool is_number = true;
    bool is_comma_number = true;
    bool is_truth = true;
    bool may_have_thousands = false;
    size_t numbers = 0;
    size_t others = 0;
    size_t first_other_line = 0;
  };
  Result<> read_header(TextCursor& text, std::vector<std::string>& notes);
  Result<> survey_rows(TextCursor text);

  char separator_ = ',';
  std::vector<Column> columns_;
};

}  // namespace taffrail::cli
