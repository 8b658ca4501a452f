// Prints the rows of a query as they come, in bounded memory.
#pragma once

#include "cli/base/session.h"
#include "query/database.h"

namespace taffrail::cli {

enum class ResultFormat : uint8_t { kTable, kCsv, kExactCsv, kJson };

class ResultPrinter final : public query::Rows {
 public:
  ResultPrinter(Session& session, ResultFormat format, bool follows);

  Result<> columns(Task& task, std::span<const std::string> names) override;
  Result<> row(Task& task, std::span<const query::Cell> cells) override;
  Result<> progress(Task& task, const query::Progress& progress) override;
  /// Prints what is left, and notes on standard error. `progress` is null after a failure.
  Result<> finish(Task& task, const query::Progress* progress);

 private:
  struct TableCell {
    std::string text;
    bool is_number = false;
  };
  using TableLine = std::vector<TableCell>;

  void lay_out_table();
  Result<> flush(Task& task);
  Result<> erase_status(Task& task);
  Result<> note_news(Task& task, const query::Progress& progress);

  Session& session_;
  const ResultFormat format_;
  const bool follows_;
  const Instant began_;
  std::vector<std::string> names_;
  /// The first rows of a table decide the widths of its columns, which only grow later.
  std::vector<TableLine> lines_;
  std::vector<size_t> widths_;
  size_t line_bytes_ = 0;
  std::string text_;
  uint64_t row_count_ = 0;
  bool shows_status_ = false;
  std::string noted_waiting_;
  size_t noted_warnings_ = 0;
  bool has_noted_fields_ = false;
  int64_t noted_undecoded_ = 0;
};

}  // namespace taffrail::cli
