#include "admin/scan.h"

#include <fmt/core.h>

#include "client/consumer/consumer.h"

namespace taffrail::admin {
namespace {

Result<> scan_with(Task& task, Runtime& runtime, client::Consumer& consumer, ScanRanges& ranges,
                   Duration timeout, const ScanVisitor& visit) {
  for (Instant give_up = runtime.now() + timeout; !ranges.empty();) {
    if (runtime.now() >= give_up)
      return fail(Errc::kTimedOut,
                  fmt::format("partition {} cannot be read at offset {}: it has no leader, or a "
                              "transaction is open there",
                              ranges.begin()->first.text(), ranges.begin()->second.begin.value));
    // A range may end with a marker, which ends no poll.
    for (client::Polled& part : TRY(consumer.poll(task, runtime.now() + 100_ms))) {
      const auto range = ranges.find(part.from);
      for (client::ConsumedRecord& record : part.records) {
        if (range == ranges.end() || record.offset >= range->second.end) break;
        if (record.offset < range->second.begin) continue;
        const ScanStep step = TRY(visit(task, part.from, record));
        if (step == ScanStep::kEnd) return {};
        if (step == ScanStep::kEndPartition) range->second.end = range->second.begin;
      }
    }
    for (auto& [at, range] : ranges) {
      if (const Offset position = consumer.position(at); position > range.begin) {
        range.begin = position;
        give_up = runtime.now() + timeout;
      }
      if (range.begin >= range.end) consumer.unassign(at);
    }
    std::erase_if(ranges, [](const auto& each) { return each.second.begin >= each.second.end; });
  }
  return {};
}

}  // namespace

Result<> scan(Task& task, client::Cluster& cluster, ScanRanges ranges,
              protocol::IsolationLevel isolation, Duration timeout, const ScanVisitor& visit) {
  std::erase_if(ranges, [](const auto& each) { return each.second.begin >= each.second.end; });
  client::ConsumerOptions options;
  options.isolation = isolation;
  // A long poll would hold up the visitor's requests on the same connection.
  options.wait_max = 10_ms;
  options.held_bytes_max = 16 << 20;
  client::Consumer consumer(cluster, options);
  for (const auto& [at, range] : ranges) consumer.assign(at, client::StartAt::offset(range.begin));
  const Result<> done = scan_with(task, cluster.runtime(), consumer, ranges, timeout, visit);
  consumer.close(task);
  return done;
}

Result<std::optional<client::ConsumedRecord>> record_at(Task& task, client::Cluster& cluster,
                                                        const client::TopicPartition& at,
                                                        Offset offset, Duration timeout) {
  const auto log = TRY(client::Admin(cluster).offsets(task, at, cluster.runtime().now() + timeout));
  std::optional<client::ConsumedRecord> found;
  if (offset >= log.begin && offset < log.end)
    TRY(scan(task, cluster, {{at, {offset, offset + 1}}},
             protocol::IsolationLevel::kReadUncommitted, timeout,
             [&](Task&, const client::TopicPartition&,
                 client::ConsumedRecord& record) -> Result<ScanStep> {
               found = std::move(record);
               return ScanStep::kEnd;
             }));
  return found;
}

}  // namespace taffrail::admin
