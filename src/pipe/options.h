// What a pipe reads and writes, and how.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "client/record.h"
#include "record/compression.h"
#include "runtime/runtime.h"

namespace taffrail::pipe {

struct Options {
  std::string input;
  std::string output;
  std::string group;
  /// The topic for records that fail. Empty: such a record stops the pipe.
  std::string errors = {};
  /// group.instance.id. A restarted pipe replaces its predecessor without waiting for its session.
  std::optional<std::string> instance = {};

  /// Where a group without offsets begins in a partition. Null: at the first record.
  std::function<Result<Offset>(Task&, const client::TopicPartition&)> first_offset = nullptr;
  bool resume_only = false;   ///< A group without offsets is an error.
  bool until_end = false;     ///< Stop at the ends that the input had at the start.
  bool skip_deleted = false;  ///< Continue after input that was deleted before it was read.
  /// Write to the partition that has the input's number, instead of choosing by the key.
  bool keep_partitions = false;
  Codec codec = Codec::kNone;

  Duration commit_interval = 100_ms;  ///< From the first record of a transaction to its commit.
  Duration session_timeout = 10_s;
  Duration request_timeout = 10_s;  ///< For one step, with its retries.

  /// Reports an event that the user should know of. The text is not escaped.
  std::function<void(Task&, const std::string&)> report = [](Task&, const std::string&) {};
};

}  // namespace taffrail::pipe
