// What the files of kafka-consumer-groups share.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/kafka/tool.h"
#include "client/admin/group_admin.h"

namespace taffrail::cli {

/// Rows under a heading, as Kafka's tool prints them. Cells are made printable().
class Columns {
 public:
  struct Column {
    std::string_view title;
    size_t width = 0;  ///< The least; a column grows to its longest cell. 0: cells are not padded.
  };
  explicit Columns(std::vector<Column> columns);
  void add(std::vector<std::string> row);
  std::string text() const;

 private:
  std::vector<Column> columns_;
  std::vector<std::vector<std::string>> rows_;  ///< The heading is the first.
};

/// "Empty" for "empty": states and types as Kafka's tool shows them.
std::string capitalized(std::string text);
/// Prints "Error: " and `message` on standard output, after an empty line.
Result<> print_group_error(Task& task, const ToolRun& run, std::string_view message);

/// The groups that --group or --all-groups name, in order and each once.
Result<std::vector<std::string>> groups_for(Task& task, const ToolRun& run);
/// "orders:0,2" as partitions of that topic; without a colon all of them. Errors: kInvalid; as
/// Cluster::topic.
Result<std::vector<client::TopicPartition>> partitions_for(Task& task, const ToolRun& run,
                                                           const std::string& text);

Result<> describe_groups(Task& task, const ToolRun& run);
Result<> reset_offsets(Task& task, const ToolRun& run);

}  // namespace taffrail::cli
