// The closed logs of one shard, as request handlers see them. node/shard/trash.h implements this.
#pragma once

#include <vector>

#include "controller/trash_messages.h"
#include "runtime/scheduler.h"

namespace taffrail {

class BrokerContext;

class Trash {
 public:
  virtual ~Trash() = default;
  /// The size of the trash, without strays. The shard frees this space when it needs it.
  virtual ByteCount size_bytes() const = 0;
  virtual std::vector<PartitionKey> strays() const = 0;
  /// How long this broker keeps the logs of a deleted topic at most; 0 if it does not keep them.
  virtual int64_t retention_ms(const TopicId& deleted) const = 0;
  /// Errors: kNotFound if the log to read is gone or has changed; kUnavailable, kIo, kCancelled.
  virtual Result<TrashReply> serve(Task& task, const TrashRequest& request) = 0;
};

/// Passes an encoded TrashRequest to the shards that it concerns, and returns the encoded reply.
Slice serve_trash(Task& task, BrokerContext& broker, ByteView request);

}  // namespace taffrail
