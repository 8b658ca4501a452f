#include "cli/records/csv.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "json/json.h"
#include "query/json_text.h"

namespace taffrail::cli {
namespace {

/// Spreadsheets have no more.
constexpr size_t kCsvColumnsMax = 16'384;
/// The separator is chosen by so many rows.
constexpr int kCsvSampleRows = 100;
constexpr size_t kCsvNotesMax = 10;

struct CsvRow {
  size_t line = 0;
  std::vector<std::string> cells = {};

  bool is_quoted = false;  ///< It is one quoted cell, which is how an empty one is written.

  size_t filled() const {
    return cells.size() - static_cast<size_t>(std::ranges::count(cells, std::string()));
  }
};

std::unexpected<Error> csv_mistake(size_t line, std::string_view what) {
  return fail(Errc::kInvalid, fmt::format("line {}: {}", line, what));
}

Result<std::string> take_quoted_cell(TextCursor& text) {
  const size_t line = text.line;
  std::string cell;
  for (;;) {
    const size_t close = text.rest.find('"', 1);
    if (close == std::string_view::npos) return csv_mistake(line, "a quotation mark is not closed");
    cell += text.take(close + 1).substr(1, close - 1);
    if (!text.rest.starts_with('"')) return cell;
    cell += '"';
  }
}

// Spaces around a cell are no part of it, unless they are within its quotation marks.
Result<CsvRow> take_csv_row(TextCursor& text, char separator) {
  const char ends[] = {separator, '\n', '\r'};
  for (CsvRow row{text.line};;) {
    text.take(std::min(text.rest.find_first_not_of(' '), text.rest.size()));
    const bool is_quoted = text.rest.starts_with('"');
    std::string cell = is_quoted ? TRY(take_quoted_cell(text)) : std::string();
    const size_t end =
        std::min(text.rest.find_first_of(std::string_view(ends, 3)), text.rest.size());
    const std::string_view bare = without_blanks(text.take(end));
    if (is_quoted && !bare.empty())
      return csv_mistake(row.line, "text follows a quoted cell; within one, write \" as \"\"");
    if (row.cells.size() == kCsvColumnsMax)
      return csv_mistake(row.line, fmt::format("it has more than {} cells", kCsvColumnsMax));
    row.is_quoted = is_quoted && row.cells.empty();
    row.cells.push_back(is_quoted ? std::move(cell) : std::string(bare));
    if (text.rest.empty() || text.take(1)[0] != separator) return row;
  }
}

// The one that splits most rows into equally many cells. Numbers may have commas of their own, so
// the comma wins no tie.
char separator_of(const TextCursor& whole) {
  std::pair<int, char> best{0, ','};
  for (const char separator : {'\t', ';', '|', ','}) {
    std::map<size_t, int> widths;
    TextCursor text = whole;
    for (int i = 0; i < kCsvSampleRows && !text.rest.empty(); ++i) {
      const Result<CsvRow> row = take_csv_row(text, separator);
      if (!row) break;
      if (row->filled() < 2) continue;
      const int count = ++widths[row->cells.size()];
      if (count > best.first) best = {count, separator};
    }
  }
  return best.second;
}

// A code such as 12E3 is no number, because spreadsheets write an exponent with its sign.
bool is_csv_number(std::string_view cell) {
  const size_t exponent = cell.find_first_of("eE");
  return query::is_json_number(cell) && json::parse(cell) &&
         (exponent == std::string_view::npos || !is_digit(cell[exponent + 1]));
}

std::string with_point(std::string cell) {
  std::ranges::replace(cell, ',', '.');
  return cell;
}

}  // namespace

std::string_view TextCursor::take(size_t size) {
  const std::string_view taken = rest.substr(0, size);
  rest.remove_prefix(taken.size());
  line += static_cast<size_t>(std::ranges::count(taken, '\n'));
  return taken;
}

// A title has one cell, or fewer than the table that follows it after a blank row.
Result<> CsvTable::read_header(TextCursor& text, std::vector<std::string>& notes) {
  std::vector<std::pair<CsvRow, TextCursor>> sample;
  size_t width = 0;
  for (TextCursor ahead = text; std::ssize(sample) < kCsvSampleRows && !ahead.rest.empty();) {
    CsvRow row = TRY(take_csv_row(ahead, separator_));
    width = std::max(width, row.filled());
    if (row.filled() > 0 || !sample.empty()) sample.emplace_back(std::move(row), ahead);
  }
  if (sample.empty()) return fail(Errc::kInvalid, "it is empty");
  size_t header = 0;
  const auto is_title = [&](size_t i) {
    const size_t filled = sample[i].first.filled();
    if (filled + 1 == width && filled > 0 && sample[i].first.cells[0].empty()) return false;
    return filled < std::min<size_t>(width, 2) ||
           (filled < width && i + 1 < sample.size() && sample[i + 1].first.filled() == 0);
  };
  for (; is_title(header); ++header)
    if (sample[header].first.filled() > 0)
      notes.push_back(fmt::format("line {} was skipped as a title", sample[header].first.line));
  const CsvRow& names = sample[header].first;
  text = sample[header].second;
  std::set<std::string> seen;
  for (const std::string& name : names.cells) {
    if (!name.empty() && !seen.insert(name).second)
      return csv_mistake(
          names.line, fmt::format("two columns are named \"{}\"", printable(shortened(name, 100))));
    columns_.push_back({name});
  }
  if (std::ranges::all_of(seen, is_csv_number))
    return csv_mistake(names.line, "it has only numbers; the first row has to name the columns");
  if (std::ranges::any_of(seen, is_csv_number) || columns_.size() == 1)
    notes.push_back(fmt::format("line {} was taken as the names of {}", names.line,
                                count_of(columns_.size(), "column")));
  return {};
}

Result<> CsvTable::survey_rows(TextCursor text) {
  size_t named = columns_.size();
  while (columns_[named - 1].name.empty()) --named;
  while (!text.rest.empty()) {
    const CsvRow row = TRY(take_csv_row(text, separator_));
    if (row.filled() == 0 && !(row.is_quoted && columns_.size() == 1)) continue;
    const auto is_surplus = [&] {
      return std::ranges::any_of(std::span(row.cells).subspan(columns_.size()),
                                 [](const std::string& cell) { return !cell.empty(); });
    };
    if (row.cells.size() < named || (row.cells.size() > columns_.size() && is_surplus()))
      return csv_mistake(row.line, fmt::format("it has {}, but the header has {}",
                                               count_of(row.cells.size(), "cell"), named));
    for (size_t i = 0; i < std::min(row.cells.size(), columns_.size()); ++i) {
      const std::string& cell = row.cells[i];
      Column& column = columns_[i];
      if (cell.empty()) continue;
      if (column.name.empty())
        return csv_mistake(row.line, fmt::format("column {} has no name in the header", i + 1));
      if (is_csv_number(with_point(cell)) && (separator_ != ',' || !cell.contains(',')))
        ++column.numbers;
      else if (!std::ranges::all_of(cell, is_digit) && column.others++ == 0)
        column.first_other_line = row.line;
      column.may_have_thousands |=
          separator_ == ';' && cell.size() > 4 && cell[cell.size() - 4] == '.';
      column.is_number = column.is_number && is_csv_number(cell);
      column.is_comma_number = column.is_comma_number && separator_ != ',' && !cell.contains('.') &&
                               is_csv_number(with_point(cell));
      column.is_truth = column.is_truth &&
                        (equal_ignoring_case(cell, "true") || equal_ignoring_case(cell, "false"));
    }
  }
  return {};
}

Result<CsvTable> CsvTable::open(TextCursor& text, std::span<const std::string> text_fields,
                                std::vector<std::string>& notes) {
  CsvTable table;
  // Excel writes this line, and obeys it.
  const bool names_separator =
      text.rest.starts_with("sep=") && text.rest.find('\n') == 5 && text.rest[4] != '"';
  table.separator_ = names_separator ? text.take(6)[4] : separator_of(text);
  TRY(table.read_header(text, notes));
  TRY(table.survey_rows(text));
  for (const std::string& name : text_fields) {
    const auto column = std::ranges::find(table.columns_, name, &Column::name);
    if (column == table.columns_.end())
      return fail(Errc::kInvalid, fmt::format("there is no column \"{}\"", printable(name)));
    column->others = 0;
    column->is_number = column->is_comma_number = column->is_truth = false;
  }
  for (const Column& column : table.columns_)
    if (column.others > 0 && column.numbers >= column.others && notes.size() < kCsvNotesMax)
      notes.push_back(
          fmt::format("the column {} is text, because it has no plain number in line {}",
                      printable(column.name), column.first_other_line));
  for (const Column& column : table.columns_)
    if (column.is_number && column.may_have_thousands && notes.size() < kCsvNotesMax)
      notes.push_back(
          fmt::format("points were taken as decimal points in {}, and not as marks of thousands",
                      printable(column.name)));
  std::vector<std::string> converted;
  for (const Column& column : table.columns_)
    if (column.is_comma_number && !column.is_number) converted.push_back(printable(column.name));
  if (!converted.empty())
    notes.push_back("commas were taken as decimal points in " + joined_up_to(5, converted));
  return table;
}

std::optional<std::string> CsvTable::next_object(TextCursor& text, size_t& line) const {
  while (!text.rest.empty()) {
    const CsvRow row = take_csv_row(text, separator_).value_or(CsvRow());
    if (row.filled() == 0 && !(row.is_quoted && columns_.size() == 1)) continue;
    line = row.line;
    std::string object;
    for (size_t i = 0; i < columns_.size(); ++i) {
      const Column& column = columns_[i];
      if (column.name.empty()) continue;
      json::write_string(object += object.empty() ? '{' : ',', column.name);
      object += ':';
      if (row.cells[i].empty())
        object += "null";
      else if (column.is_number || column.is_comma_number)
        object += with_point(row.cells[i]);
      else if (column.is_truth)
        object += lower_case(row.cells[i]);
      else
        json::write_string(object, row.cells[i]);
    }
    return object + '}';
  }
  return std::nullopt;
}

}  // namespace taffrail::cli
