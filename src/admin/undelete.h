// Copies the records of closed logs into a new topic, at their old offsets (I-M21).
//
// The old topic is not revived. Replicas that have purged their logs could elect an empty leader,
// and transactions have meanwhile ended without their markers there.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/metadata.h"

namespace taffrail::admin {

struct UndeleteOptions {
  std::string name;
  TopicId id = {};          ///< Zero: the only deleted topic of that name that has logs.
  std::string as = {};      ///< The new topic; empty: `name`.
  bool partial = false;     ///< Copies what is left, although committed records may be missing.
  int16_t replicas = -1;    ///< -1: as before, or the default for strays.
  Duration timeout = 30_s;  ///< For each step, because the whole copy may take long.
  /// It is told how the new topic differs from the old one in its configs and rules.
  std::function<void(const std::string&)> on_remark = [](const std::string&) {};
};

struct UndeletedPartition {
  int64_t records = 0;
  std::string incomplete;  ///< Why committed records may be missing; empty if none is.
  /// The transactions without a marker, with their first offsets. Their records were not copied.
  std::vector<std::pair<ProducerId, Offset>> open;
};

/// Keeps partitions, batches, offsets and configs, and gives the new topic an unlimited retention.
/// All logs are read once before it is created, and it is read-only until it is complete.
/// Errors: kNotFound; kExists; kInvalid if the name is ambiguous; kCorrupt if records may be
/// missing; kUnsupported below format level 5; and those of the client. An error says so if it
/// leaves an incomplete topic.
Result<std::vector<UndeletedPartition>> undelete(Task& task, client::Cluster& cluster,
                                                 const UndeleteOptions& options);

}  // namespace taffrail::admin
