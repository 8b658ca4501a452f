// What each config can delete or skip, and which changes of its value do so. Pure.
//
// tests/cli/losses_test.cc demands that every config which acts is either listed here, or excused
// there with a reason.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace taffrail::cli::declared {

struct Loss {
  enum Of : uint8_t {
    kRecords,
    kExpiredRecords,    ///< Only under the cleanup policy "delete".
    kCompactedRecords,  ///< Only under the cleanup policy "compact".
    kNoRecords,
    kJobs,
    kFailedJobs,  ///< Only of a queue without dead letters.
  };
  /// A cluster's default for topics is listed under the topics' name, and a wider config of queues
  /// under Kafka's.
  std::string_view config;
  Of of;
  /// The values that keep most and least. Without either, the config is a limit or a list of
  /// policies.
  const char* safest = nullptr;
  const char* worst = nullptr;
  bool shortens_trash = false;

  /// A reset to an inherited value counts as the worst, since that may change in the same run.
  bool follows(std::string_view before, const std::optional<std::string>& after) const;
};

/// Null if no change of this config of topics, brokers or groups loses anything.
const Loss* find_loss(std::string_view config);

}  // namespace taffrail::cli::declared
