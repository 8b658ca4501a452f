// A batch on its way into the log, with the terms of the request that brought it.
#pragma once

#include <memory>

#include "partition/partition.h"

namespace taffrail {

/// The source of a batch.
enum class Writer : uint8_t {
  kClient,         ///< A client whose request names no transaction.
  kTransactional,  ///< A client whose request names a transaction.
  kBroker,         ///< This broker. Its transactional batches have no sequence.
};

struct IncomingBatch {
  Slice bytes;
  Acks acks = Acks::kAll;
  bool allow_zstd = false;
  Writer writer = Writer::kClient;
  std::shared_ptr<PendingAppend> pending = {};  ///< Set once the batch is queued.
  uint64_t schema_request = 0;  ///< SchemaIdCache::next_request() when the batch was queued.

  /// Reports the result of a queued batch.
  void finish(Faulty<Appended> result) const {
    pending->result = std::move(result);
    pending->done.set();
  }
};

}  // namespace taffrail
