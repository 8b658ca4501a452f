#include "cli/sql/result_printer.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "query/spelling.h"

namespace taffrail::cli {
namespace {

constexpr size_t kResultBufferBytes = 256_KiB;
/// A longer cell is shown whole, but does not widen its column.
constexpr size_t kColumnWidthMax = 100;
constexpr Duration kQuietTime = 1_s;

// East Asian scripts and emoji take two columns of a terminal, and combining marks take none.
size_t terminal_columns(std::string_view text) {
  constexpr std::pair<uint32_t, uint32_t> kWide[] = {{0x1100, 0x115f},   {0x2e80, 0xa4cf},
                                                     {0xac00, 0xd7a3},   {0xff01, 0xff60},
                                                     {0x1f300, 0x1faff}, {0x20000, 0x3fffd}};
  if (query::is_printable_ascii(text)) return text.size();
  size_t width = 0;
  while (!text.empty() && width <= kColumnWidthMax) {
    const uint32_t c = take_character(text).value_or(0);
    if (c < 0x300 || c > 0x36f) ++width;
    for (const auto& [first, last] : kWide) width += c >= first && c <= last ? 1 : 0;
  }
  return width;
}

std::string table_text(const query::Cell& cell) {
  if (cell.kind == query::Cell::kNull) return "NULL";
  if (cell.kind == query::Cell::kBlob) return "\\x" + to_hex(as_bytes(cell.bytes));
  if (cell.kind != query::Cell::kJson)
    return query::is_printable_ascii(cell.bytes) ? std::string(cell.bytes) : printable(cell.bytes);
  std::string json;
  query::append_json(json, cell);
  return escape_json_for_terminal(std::move(json));
}

query::Csv csv_style(ResultFormat format) {
  return format == ResultFormat::kCsv ? query::Csv::kForSpreadsheets : query::Csv::kExact;
}

}  // namespace

ResultPrinter::ResultPrinter(Session& session, ResultFormat format, bool follows)
    : session_(session), format_(format), follows_(follows), began_(session.runtime.now()) {}

Result<> ResultPrinter::columns(Task&, std::span<const std::string> names) {
  names_ = query::distinct_names(names);
  if (format_ == ResultFormat::kTable) {
    TableLine& header = lines_.emplace_back();
    for (const std::string& name : names) header.push_back({printable(name)});
  } else if (format_ != ResultFormat::kJson) {
    query::append_csv_header(text_, names, csv_style(format_));
  }
  return {};
}

Result<> ResultPrinter::row(Task& task, std::span<const query::Cell> cells) {
  ++row_count_;
  if (format_ == ResultFormat::kTable) {
    TableLine& line = lines_.emplace_back();
    for (const query::Cell& cell : cells) {
      line.push_back({table_text(cell), cell.kind == query::Cell::kNumber});
      line_bytes_ += line.back().text.size() + 16;
    }
  } else if (format_ == ResultFormat::kJson) {
    std::string object;
    query::append_json_object(object, names_, cells);
    text_.append(escape_json_for_terminal(std::move(object))).append("\n");
  } else {
    query::append_csv_line(text_, cells, csv_style(format_));
  }
  return text_.size() + line_bytes_ < kResultBufferBytes ? Result<>() : flush(task);
}

void ResultPrinter::lay_out_table() {
  if (widths_.empty() && lines_.size() > 1)
    for (size_t i = 0; i < names_.size(); ++i) lines_[0][i].is_number = lines_[1][i].is_number;
  widths_.resize(names_.size());
  for (const TableLine& line : lines_)
    for (size_t i = 0; i < line.size(); ++i)
      if (const size_t width = terminal_columns(line[i].text); width <= kColumnWidthMax)
        widths_[i] = std::max(widths_[i], width);
  for (const TableLine& line : lines_) {
    for (size_t i = 0; i < line.size(); ++i) {
      const size_t gap = widths_[i] - std::min(widths_[i], terminal_columns(line[i].text));
      text_.append(line[i].is_number ? gap : 0, ' ').append(line[i].text);
      if (i + 1 < line.size()) text_.append((line[i].is_number ? 0 : gap) + 2, ' ');
    }
    text_ += '\n';
  }
  lines_.clear();
  line_bytes_ = 0;
}

Result<> ResultPrinter::erase_status(Task& task) {
  if (!std::exchange(shows_status_, false)) return {};
  return session_.host.write(task, Stream::kError, "\r\x1b[K");
}

Result<> ResultPrinter::flush(Task& task) {
  if (!lines_.empty()) lay_out_table();
  if (text_.empty()) return {};
  TRY(erase_status(task));
  return session_.out.raw(task, std::exchange(text_, {}));
}

Result<> ResultPrinter::note_news(Task& task, const query::Progress& progress) {
  if (std::exchange(noted_waiting_, progress.waiting) != progress.waiting &&
      !progress.waiting.empty())
    TRY(session_.out.note(task, "warning: " + printable(progress.waiting)));
  for (; noted_warnings_ < progress.warnings.size(); ++noted_warnings_)
    TRY(session_.out.note(task, "warning: " + printable(progress.warnings[noted_warnings_])));
  if (!progress.missing_fields.empty() && !std::exchange(has_noted_fields_, true))
    TRY(session_.out.note(task, "note: " + printable(progress.missing_fields)));
  // A followed query reports the first of them, and then ever fewer.
  if (progress.undecoded <= noted_undecoded_ * 10) return {};
  noted_undecoded_ = progress.undecoded;
  return session_.out.note(
      task, fmt::format("note: {} did not decode; the columns key_error and value_error give the "
                        "reasons. The first is {}",
                        count_of(static_cast<uint64_t>(progress.undecoded), "record"),
                        printable(progress.first_undecoded)));
}

Result<> ResultPrinter::progress(Task& task, const query::Progress& progress) {
  const bool is_slow = session_.runtime.now() - began_ >= kQuietTime;
  if (row_count_ > 0 && (follows_ || is_slow)) TRY(flush(task));
  if (follows_) return note_news(task, progress);
  if (!is_slow || !session_.host.is_terminal(Stream::kError)) return {};
  shows_status_ = true;
  return session_.host.write(
      task, Stream::kError,
      fmt::format("\r{} records read, {} MiB\x1b[K", progress.records, progress.bytes >> 20));
}

Result<> ResultPrinter::finish(Task& task, const query::Progress* progress) {
  TRY(erase_status(task));
  if (progress != nullptr || row_count_ > 0) TRY(flush(task));
  if (progress == nullptr) return {};
  if (format_ == ResultFormat::kTable && session_.host.is_terminal(Stream::kOutput)) {
    const int64_t ms = (session_.runtime.now() - began_).ms();
    TRY(session_.out.note(
        task, fmt::format("({}; {} read in {}.{:03} s)", count_of(row_count_, "row"),
                          count_of(static_cast<uint64_t>(progress->records), "record"), ms / 1000,
                          ms % 1000)));
  }
  if (progress->undecoded > noted_undecoded_) noted_undecoded_ = 0;
  return note_news(task, *progress);
}

}  // namespace taffrail::cli
