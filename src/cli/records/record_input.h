// Where `taffrail produce` gets its records: lines, pieces between other delimiters, a format,
// whole files, or the rows of a file.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/command.h"
#include "cli/records/file_rows.h"
#include "client/record.h"

namespace taffrail::cli {

struct InputOptions {
  std::vector<std::string> files;  ///< Each is a record; "-" is standard input.
  std::string rows;                ///< A file whose rows are the records; "-" is standard input.
  RowOptions row_options;
  std::string key_separator;       ///< Empty: lines have no keys.
  std::string format;              ///< See record_format.h. Empty: each line is a record.
  std::string delimiter;           ///< Ends a record. Empty: the end of `format`, or a line feed.
  bool tombstone = false;          ///< Empty values are null.
  bool skips_blank_lines = false;  ///< For JSON, where such a line cannot be a record.
};

struct InputRecord {
  client::Record record;
  std::optional<int32_t> partition;  ///< Set if the input names it.
  std::string name;                  ///< For messages: "line 11", "photo.jpg".
  uint64_t number = 0;               ///< From 1. Only a skipped line leaves a gap.
};

class RecordInput {
 public:
  virtual ~RecordInput() = default;
  /// Nothing at the end. Errors: as Host::read_input and read_whole_file; kInvalid for a record
  /// that does not have the format, with its name, and for text in UTF-16.
  virtual Result<std::optional<InputRecord>> next(Task& task) = 0;
  /// "The input was read up to line 21": shows the user where to resume.
  virtual std::string where_it_stopped() const = 0;
  /// Notes for the user on how the input was interpreted.
  virtual std::vector<std::string> notes() const { return {}; }
};

/// Creates the input that `options` select. Each record is `pattern`, filled in from the input.
/// Errors: kInvalid for options that make no sense; those of FileRows::open().
Result<std::unique_ptr<RecordInput>> make_record_input(Task& task, Session& session,
                                                       const InputOptions& options,
                                                       client::Record pattern,
                                                       ByteCount record_max);

}  // namespace taffrail::cli
