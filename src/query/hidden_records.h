// Readers of committed records stop at a partition's first open transaction.
#pragma once

#include "client/metadata.h"

namespace taffrail::query {

/// The offsets from a reader's end up to, not including, the high watermark.
struct Unread {
  client::TopicPartition at;
  Offset begin;
  Offset end;
};

/// A sentence that names the open transactions and the offsets which they hide. It is empty if the
/// records were only written after the reader had begun. It says less if brokers do not respond.
std::string describe_hidden(Task& task, client::Cluster& cluster, std::span<const Unread> unread,
                            Instant deadline);

}  // namespace taffrail::query
