#include "cli/records/record_input.h"

#include <fmt/core.h>

#include "base/base64.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/records/input.h"
#include "cli/records/place.h"
#include "cli/records/record_format.h"
#include "cli/words.h"

namespace taffrail::cli {
namespace {

class FilesInput final : public RecordInput {
 public:
  FilesInput(Session& session, std::vector<std::string> files, client::Record pattern,
             ByteCount record_max)
      : session_(session),
        files_(std::move(files)),
        pattern_(std::move(pattern)),
        record_max_(record_max) {}

  Result<std::optional<InputRecord>> next(Task& task) override {
    if (read_ == files_.size()) return std::nullopt;
    const std::string& name = files_[read_];
    InputRecord out{pattern_, {}, name};
    if (name == "-") {
      out.record.value = TRY(PieceReader(session_.host, record_max_).rest(task));
    } else {
      auto bytes = session_.host.read_whole_file(task, name, record_max_);
      if (!bytes && bytes.error().code == Errc::kNotFound)
        return fail(
            Errc::kNotFound,
            fmt::format("there is no file {}; to send this text as the value, use -v", name));
      if (!bytes) return fail(bytes.error(), name);
      out.record.value = *std::move(bytes);
    }
    const std::string ending = lower_case(name.substr(std::min(name.rfind('.'), name.size())));
    has_rows_ = has_rows_ || ending == ".jsonl" || ending == ".ndjson" || ending == ".csv" ||
                ending == ".tsv" ||
                (ending == ".json" && trimmed(*out.record.value).starts_with('['));
    out.number = ++read_;
    return out;
  }
  std::string where_it_stopped() const override {
    return fmt::format("{} of {} were read", read_, count_of(files_.size(), "file"));
  }
  std::vector<std::string> notes() const override {
    if (!has_rows_) return {};
    return {"each file was sent as one record; --rows FILE sends a record for each of its rows"};
  }

 private:
  Session& session_;
  const std::vector<std::string> files_;
  const client::Record pattern_;
  const ByteCount record_max_;
  size_t read_ = 0;
  bool has_rows_ = false;
};

class RowsInput final : public RecordInput {
 public:
  RowsInput(std::unique_ptr<FileRows> rows, client::Record pattern)
      : rows_(std::move(rows)), pattern_(std::move(pattern)) {}

  Result<std::optional<InputRecord>> next(Task&) override {
    std::optional<FileRow> row = rows_->next();
    if (!row) return std::nullopt;
    ++read_;
    // An array may have all its rows in one line.
    name_ = row->line == std::exchange(line_, row->line) ? fmt::format("row {}", read_)
                                                         : fmt::format("line {}", line_);
    InputRecord out{pattern_, {}, name_, read_};
    if (row->key) out.record.key = std::move(row->key);
    out.record.value = std::move(row->value);
    return out;
  }
  std::string where_it_stopped() const override { return "The file was read up to " + name_; }
  std::vector<std::string> notes() const override { return rows_->notes(); }

 private:
  const std::unique_ptr<FileRows> rows_;
  const client::Record pattern_;
  uint64_t read_ = 0;
  size_t line_ = 0;
  std::string name_;
};

/// Records that one delimiter ends, each with the fields of a format.
class PiecesInput final : public RecordInput {
 public:
  PiecesInput(Session& session, const InputOptions& options, RecordFormat format,
              std::string delimiter, client::Record pattern, ByteCount record_max)
      : host_(session.host),
        reader_(session.host, record_max),
        format_(std::move(format)),
        delimiter_(std::move(delimiter)),
        strict_(!options.format.empty()),
        tombstones_(options.tombstone),
        skips_blank_(options.skips_blank_lines),
        lines_(options.delimiter.empty() && delimiter_ == "\n"),
        pattern_(std::move(pattern)) {}

  Result<std::optional<InputRecord>> next(Task& task) override {
    Result<std::optional<std::string>> piece;
    std::string_view text;
    for (;; ++blank_) {
      piece = reader_.next(task, delimiter_);
      if (!piece) return fail(piece.error(), name(read_ + 1));
      if (!*piece) return std::nullopt;
      text = **piece;
      if (read_ == 0 && lines_) {
        saved_ = saved_as(text);
        if (saved_.utf16)
          return fail(Errc::kInvalid,
                      "the input is UTF-16, not UTF-8: `iconv -f UTF-16 -t UTF-8` converts it; "
                      "-D '\\n' takes its bytes as they are");
        if (saved_.byte_order_mark) text.remove_prefix(3);
      }
      if (lines_ && text.ends_with('\r')) {
        saved_.windows_lines = true;
        text.remove_suffix(1);
      }
      if (++read_ == 1) opens_json_ = trimmed(text) == "[" || trimmed(text) == "{";
      if (!skips_blank_ || !trimmed(text).empty()) break;
    }
    if (text.empty() && !tombstones_) ++empty_;
    InputRecord out{pattern_, {}, name(read_), read_};
    const Result<> filled = fill(text, out);
    if (!filled) return fail(filled.error(), out.name);
    if (tombstones_ && out.record.value && out.record.value->empty()) out.record.value.reset();
    return out;
  }

  std::string where_it_stopped() const override {
    return fmt::format("The input was read up to {}", name(read_));
  }

  std::vector<std::string> notes() const override {
    std::vector<std::string> notes;
    if (saved_.byte_order_mark || saved_.windows_lines)
      notes.push_back(fmt::format("{} removed; -D '\\n' keeps all bytes",
                                  !saved_.windows_lines     ? "the input's byte-order mark was"
                                  : !saved_.byte_order_mark ? "Windows line ends (\\r) were"
                                                            : "the input's byte-order mark and "
                                                              "Windows line ends (\\r) were"));
    if (blank_ > 0)
      notes.push_back(fmt::format("{} {} skipped", count_of(blank_, "blank line"),
                                  blank_ == 1 ? "was" : "were"));
    if (opens_json_ && lines_)
      notes.emplace_back("each line of this JSON was sent as a record; --rows - sends its values");
    if (empty_ > 0 && lines_)
      notes.push_back(fmt::format("{} sent as {}",
                                  count_of(empty_, "blank line") + (empty_ == 1 ? " was" : " were"),
                                  empty_ == 1 ? "an empty record" : "empty records"));
    if (without_key_ > 0)
      notes.push_back(fmt::format("{} had no key separator, and {} without a key",
                                  count_of(without_key_, "line"),
                                  without_key_ == 1 ? "was sent" : "were sent"));
    return notes;
  }

 private:
  std::string name(uint64_t number) const {
    return fmt::format("{} {}", delimiter_ == "\n" ? "line" : "record", number);
  }

  /// Literals stand between fields; the last field takes what is left.
  Result<> fill(std::string_view text, InputRecord& out) {
    const std::string_view whole = text;
    for (size_t i = 0; i < format_.size(); ++i) {
      const FormatPart& part = format_[i];
      if (part.what == 0) {
        if (!text.starts_with(part.literal))
          return fail(Errc::kInvalid, fmt::format("the format expects \"{}\", which is missing",
                                                  printable(part.literal)));
        text.remove_prefix(part.literal.size());
        continue;
      }
      size_t length = text.size();
      if (i + 1 < format_.size()) {
        length = text.find(format_[i + 1].literal);
        if (length == std::string_view::npos) {
          if (strict_)
            return fail(Errc::kInvalid,
                        fmt::format("the format expects \"{}\" after %{}, which is missing",
                                    printable(format_[i + 1].literal), part.what));
          ++without_key_;
          out.record.value = std::string(whole);
          return {};
        }
      }
      TRY(set(part, text.substr(0, length), out));
      text.remove_prefix(length);
    }
    return {};
  }

  Result<> set(const FormatPart& part, std::string_view text, InputRecord& out) {
    std::optional<std::string> bytes = part.coding == FormatPart::kHex ? from_hex(text)
                                       : part.coding == FormatPart::kBase64
                                           ? from_loose_base64(text)
                                           : std::string(text);
    if (part.coding == FormatPart::kHex && bytes->size() * 2 != text.size()) bytes.reset();
    if (!bytes)
      return fail(Errc::kInvalid,
                  fmt::format("\"{}\" is not {}", printable(text),
                              part.coding == FormatPart::kHex ? "hexadecimal" : "base64"));
    if (part.what == 'k') out.record.key = std::move(bytes);
    if (part.what == 'v') out.record.value = std::move(bytes);
    if (part.what == 'h')
      for (client::Header& header : TRY(parse_headers(text)))
        out.record.headers.push_back(std::move(header));
    if (part.what == 'd') out.record.timestamp_ms = TRY(parse_time(text, host_)).ms;
    if (part.what == 'p') {
      int32_t partition = 0;
      if (!read_number_into(text, partition) || partition < 0)
        return fail(Errc::kInvalid,
                    fmt::format("\"{}\" is not a partition number", printable(text)));
      out.partition = partition;
    }
    return {};
  }

  Host& host_;
  PieceReader reader_;
  const RecordFormat format_;
  const std::string delimiter_;
  const bool strict_;      ///< A piece without the format's literals is an error.
  const bool tombstones_;  ///< Empty values are null.
  const bool skips_blank_;
  const bool lines_;  ///< The input is text, saved by any editor.
  const client::Record pattern_;
  uint64_t read_ = 0;
  uint64_t without_key_ = 0;
  uint64_t blank_ = 0;
  uint64_t empty_ = 0;
  bool opens_json_ = false;
  SavedAs saved_;
};

/// Parses an input format and splits off its trailing record delimiter.
Result<RecordFormat> input_format(const std::string& text, std::string& delimiter) {
  RecordFormat format = TRY(parse_record_format(text));
  constexpr std::string_view kTaken = "kvhpd";
  for (size_t i = 0; i < format.size(); ++i) {
    if (format[i].what == 0) continue;
    if (kTaken.find(format[i].what) == std::string_view::npos)
      return fail(Errc::kInvalid, fmt::format("-f: %{} is for consume; produce takes %k, %v, %h "
                                              "headers, %p partition and %d time",
                                              format[i].what));
    if (i > 0 && format[i - 1].what != 0)
      return fail(Errc::kInvalid, fmt::format("-f: %{} and %{} need a separator between them",
                                              format[i - 1].what, format[i].what));
  }
  if (format.empty()) return fail(Errc::kInvalid, "-f is empty");
  if (format.back().what != 0) return format;
  // "%k %v\n": the line's end is that of the record.
  delimiter = format.back().literal;
  format.pop_back();
  if (format.empty()) return fail(Errc::kInvalid, "-f has neither %k nor %v");
  return format;
}

}  // namespace

Result<std::unique_ptr<RecordInput>> make_record_input(Task& task, Session& session,
                                                       const InputOptions& options,
                                                       client::Record pattern,
                                                       ByteCount record_max) {
  if (!options.rows.empty()) {
    const std::string bytes =
        options.rows == "-"
            ? TRY(PieceReader(session.host, kRowsFileBytesMax).rest(task))
            : TRY(session.host.read_whole_file(task, options.rows, kRowsFileBytesMax));
    auto rows = FileRows::open(bytes, options.row_options);
    if (!rows) return fail(rows.error(), "--rows " + printable(options.rows));
    return std::make_unique<RowsInput>(*std::move(rows), std::move(pattern));
  }
  if (!options.files.empty())
    return std::make_unique<FilesInput>(session, options.files, std::move(pattern), record_max);
  std::string delimiter = "\n";
  RecordFormat format;
  if (!options.format.empty()) {
    format = TRY(input_format(options.format, delimiter));
  } else {
    if (!options.key_separator.empty()) {
      format.push_back({'k', FormatPart::kPlain, ""});
      format.push_back({0, FormatPart::kPlain, unescaped(options.key_separator)});
    }
    format.push_back({'v', FormatPart::kPlain, ""});
  }
  if (!options.delimiter.empty()) delimiter = unescaped(options.delimiter);
  return std::make_unique<PiecesInput>(session, options, std::move(format), std::move(delimiter),
                                       std::move(pattern), record_max);
}

}  // namespace taffrail::cli
