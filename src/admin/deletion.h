// Deletes a topic, or some of its records, by the topic's id. A topic that has taken over the name
// since is not affected. No request is repeated.
#pragma once

#include <map>

#include "admin/survey.h"

namespace taffrail::admin {

/// Errors: kNotFound, kRefused, kInvalid with the reason; after kTimedOut or kClosed the topic may
/// still be deleted.
Result<> delete_topic_by_id(Task& task, client::Cluster& cluster, const TopicId& id,
                            Instant deadline);

struct Trimmed {
  enum Outcome : uint8_t { kDeleted, kNotDeleted, kUnknown };
  Outcome outcome = kUnknown;
  int64_t begin = 0;  ///< With kDeleted: the offset at which the partition now begins.
  Error error = {};
};

/// Deletes the records before an offset in each partition of `before`, with one request to each
/// leader. The partitions must exist in `topic`. Brokers before version 0.3.0 do not check the id.
std::map<int32_t, Trimmed> delete_records(Task& task, Inquiry& inquiry,
                                          const client::TopicView& topic,
                                          const std::map<int32_t, int64_t>& before);

}  // namespace taffrail::admin
