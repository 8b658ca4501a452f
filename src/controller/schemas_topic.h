// The shape that a schema registry needs its topic to have. Any user with Create on the cluster can
// create that topic first, and partitions cannot be removed.
#pragma once

#include <optional>
#include <string>

#include "controller/commands.h"

namespace taffrail {

/// Why `topic` cannot have so many partitions; nothing if it can.
std::optional<std::string> bad_partitions_of_schemas(std::string_view topic, int64_t count);
/// Gives `_schemas` its own defaults, one partition and compaction, and leaves other topics alone.
/// Returns the reason if the new topic would keep a registry from working.
std::optional<std::string> shape_schemas_topic(NewTopic& topic);

}  // namespace taffrail
