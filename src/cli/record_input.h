// Where `taffrail produce` gets its records: lines, pieces between other delimiters, a format, or
// whole files.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/commands.h"
#include "client/record.h"

namespace taffrail::cli {

struct InputRecord {
  client::Record record;
  std::optional<int32_t> partition;  ///< What the input says of it.
  std::string name;                  ///< For messages: "line 11", "photo.jpg".
  uint64_t number = 0;               ///< From 1, without gaps.
};

class RecordInput {
 public:
  virtual ~RecordInput() = default;
  /// Nothing at the end. Errors: as Host::read_input and read_whole_file; kInvalid for a record
  /// that does not have the format, with its name, and for text in UTF-16.
  virtual Result<std::optional<InputRecord>> next(Task& task) = 0;
  /// "The input was read up to line 21": tells the user where to resume.
  virtual std::string where_it_stopped() const = 0;
  /// What people should know of the input that was read.
  virtual std::vector<std::string> notes() const { return {}; }
};

/// Creates the input that `options` select. Each record is `pattern`, filled in from the input.
/// Errors: kInvalid for options that make no sense.
Result<std::unique_ptr<RecordInput>> make_record_input(Session& session, const Produce& options,
                                                       client::Record pattern,
                                                       ByteCount record_max);

}  // namespace taffrail::cli
