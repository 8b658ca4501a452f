// A dry run of a pipe. It neither joins the group nor writes anything.
#pragma once

#include "client/metadata.h"
#include "pipe/options.h"
#include "pipe/transform.h"

namespace taffrail::pipe {

/// Gets a record of the output, with the partition and the offset of its input.
using ShowResult = std::function<Result<>(Task&, int32_t partition, const client::ConsumedRecord&)>;

/// Reads from the group's offsets up to the current ends. Without a group, or if the group has no
/// offsets, it begins where a new group would. A failed record is reported if there is a topic for
/// errors. Errors: as Pipe::run(), and those of `show`.
Result<> preview(Task& task, client::Cluster& cluster, Options options, const Transform& transform,
                 const ShowResult& show);

}  // namespace taffrail::pipe
