// A result keeps the timestamp of its input, so the output may delete it as soon as it is written.
#pragma once

#include "client/metadata.h"
#include "pipe/options.h"

namespace taffrail::pipe {

class RetentionCheck {
 public:
  /// The arguments outlive the object.
  RetentionCheck(client::Cluster& cluster, const Options& options)
      : cluster_(cluster), options_(options) {}

  /// Reads the output's configs. If that fails, the default retention is assumed.
  void open(Task& task);
  /// Reports the first result that is older than the output's retention.
  void check(Task& task, const client::Record& result) {
    if (result.timestamp_ms >= 0 && result.timestamp_ms < oldest_kept_ms_) report(task);
  }
  /// Call it now and then, because check() does not read the clock.
  void advance();

 private:
  void report(Task& task);

  client::Cluster& cluster_;
  const Options& options_;
  int64_t retention_ms_ = -1;  ///< Negative if there is nothing to report.
  int64_t oldest_kept_ms_ = 0;
  bool is_assumed_ = false;
};

}  // namespace taffrail::pipe
