// The committed offsets of a pipe's group.
//
// TxnOffsetCommit names a topic, so a commit for a topic that was just deleted can be stored for
// its successor of the same name. A pipe therefore stores the topic's id with each offset. It
// also stores the name of its output, because pipes to different topics must not share offsets.
#pragma once

#include <map>
#include <set>
#include <string>

#include "client/coordinator_link.h"
#include "pipe/options.h"

namespace taffrail::pipe {

/// The next offset to read, by the number of the input partition.
using Positions = std::map<int32_t, Offset>;

struct GroupOffsets {
  Positions committed;        ///< It omits the partitions that have no offset, or a pending one.
  std::set<int32_t> pending;  ///< The partitions for which an open transaction has an offset.
};

/// The metadata to store with an offset of this topic.
std::string offset_metadata(TopicId topic, const std::string& output);

/// Asks once for the partitions from 0 up to `count`. Errors: kInvalid if an offset belongs to
/// another topic than `topic`, or to another output; kRefused; kUnavailable; as
/// CoordinatorLink::ask.
Result<GroupOffsets> read_offsets(Task& task, client::CoordinatorLink& coordinator,
                                  const Options& options, TopicId topic, int32_t count,
                                  Instant deadline);

}  // namespace taffrail::pipe
