// What `topic show` tells of a compacted topic.
#pragma once

#include <vector>

#include "cli/command.h"
#include "client/admin/admin.h"

namespace taffrail::cli {

bool is_compacted(const std::vector<client::ConfigEntry>& configs);

/// Adds to `table`, which has a row for each partition: the size of the leader's replica, how much
/// of it could be compacted now, and when it last was. What a leader does not tell stays empty.
/// Errors: kCancelled.
Result<> add_compaction_columns(Task& task, Session& session, client::Cluster& cluster,
                                const client::TopicView& topic, Instant deadline, Table& table);

}  // namespace taffrail::cli
