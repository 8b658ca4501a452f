// A topic of one partition whose keys recur, for the workloads that compact, copy or read old data.
#pragma once

#include <cstdint>
#include <string>

#include "protocol/enums.h"
#include "protocol/messages/describe_log_dirs.h"

namespace taffrail::bench {

/// Writes batches of 64 KiB, in which each key occurs ten times on average. Keys come in random
/// order, so that the survivors of a compaction lie in many batches.
void write_keyed(uint16_t port, const std::string& topic, uint64_t records, size_t value_bytes);

struct KeyedReplica : protocol::DescribeLogDirsResponse::Partition {
  std::string directory;
};
/// The topic's replica on the broker at `port`.
KeyedReplica keyed_replica(uint16_t port, const std::string& topic);

void set_config(uint16_t port, protocol::ConfigResourceType type, const std::string& of,
                const std::string& name, const std::string& value);

}  // namespace taffrail::bench
