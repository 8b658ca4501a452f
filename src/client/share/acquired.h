// From one partition of a ShareFetch response to the records that it has locked. Pure.
#pragma once

#include "client/share/consumer.h"
#include "client/share/session.h"
#include "record/compression.h"

namespace taffrail::client {

/// Makes `session` hold the acquired offsets of `part`, which has some, and appends their records
/// to `out`, which names the partition. It takes their memory from `bytes_left`, and stops after
/// the record that uses it up.
///
/// A gap finishes an offset for good, so it is noted only where the batches prove that no record
/// exists. Every other offset that is not appended is released. Errors: as read_fetched(), after
/// which the records in `out` are still valid.
Result<> read_acquired(const protocol::ShareFetchResponse::Partition& part, ShareSession& session,
                       CodecScratch& scratch, size_t& bytes_left, SharedRecords& out,
                       MemoryAccount* memory = nullptr);

}  // namespace taffrail::client
