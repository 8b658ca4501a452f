// Reads fixed ranges of partitions, record by record.
#pragma once

#include <functional>
#include <map>

#include "client/admin/admin.h"

namespace taffrail::admin {

using ScanRanges = std::map<client::TopicPartition, client::OffsetRange>;

enum class ScanStep : uint8_t { kGoOn, kEndPartition, kEnd };
/// It may move from the record, and may use the cluster.
using ScanVisitor =
    std::function<Result<ScanStep>(Task&, const client::TopicPartition&, client::ConsumedRecord&)>;

/// Visits the records of each range in order. Records that have been deleted are passed over.
/// Errors: kTimedOut if no partition advances for `timeout`; those of `visit`; as
/// Consumer::poll().
Result<> scan(Task& task, client::Cluster& cluster, ScanRanges ranges,
              protocol::IsolationLevel isolation, Duration timeout, const ScanVisitor& visit);

/// The record at `offset`, even an aborted one; nothing if there is none. Errors: as scan().
Result<std::optional<client::ConsumedRecord>> record_at(Task& task, client::Cluster& cluster,
                                                        const client::TopicPartition& at,
                                                        Offset offset, Duration timeout);

}  // namespace taffrail::admin
