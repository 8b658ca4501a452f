#include "mirror/fill/partition_filler.h"

#include "base/check.h"

namespace taffrail::mirror {
namespace {

std::unexpected<Fault> fault_of_filler(PartitionFault what, std::string message) {
  return std::unexpected(Fault{what, std::move(message)});
}

std::unexpected<Fault> does_not_lead() {
  return fault_of_filler(PartitionFault::kNotLeader, "This broker does not lead the partition.");
}

}  // namespace

Faulty<PartitionFiller> PartitionFiller::open(BrokerContext& shard, const PartitionKey& key,
                                              CopyOrigin origin) {
  CHECK(origin == CopyOrigin::kBackup || origin == CopyOrigin::kTrash,
        "a mirror verifies its source before it appends");
  const Partition* partition = shard.find_partition(key);
  if (partition == nullptr) return does_not_lead();
  if (!partition->mirroring().wanted().follows(origin))
    return fault_of_filler(PartitionFault::kReadOnly, origin == CopyOrigin::kTrash
                                                          ? "The topic is not being undeleted."
                                                          : "The topic is not being restored.");
  const std::optional<MirrorTicket> ticket = partition->mirroring().ticket();
  if (!ticket || !partition->leads_with_all_applied()) return does_not_lead();
  return PartitionFiller(shard, key, *ticket);
}

Faulty<Partition*> PartitionFiller::partition() const {
  Partition* found = shard_->find_partition(key_);
  if (found == nullptr || found->mirroring().ticket() != ticket_) return does_not_lead();
  return found;
}

Faulty<void> PartitionFiller::append(Task& task, const Slice& batches, Instant deadline) const {
  // Mirroring::append() would ignore a cut batch, as it must at the end of a fetch.
  for (ByteView rest = batches.view(); !rest.empty();) {
    const Result<BatchView> batch = BatchView::parse(rest);
    if (!batch) return fault_of_filler(PartitionFault::kBatch, batch.error().message);
    rest = rest.subspan(batch->size_bytes());
  }
  for (Runtime& runtime = shard_->runtime();;) {
    const std::optional<Fault> fault = TRY(partition())->mirroring().append(ticket_, batches);
    if (!fault) return {};
    if (fault->what != PartitionFault::kOverloaded || runtime.now() >= deadline ||
        !runtime.sleep_for(task, 5_ms))
      return std::unexpected(*fault);
  }
}

Faulty<Offset> PartitionFiller::await_commit(Task& task, Instant deadline) const {
  Runtime& runtime = shard_->runtime();
  const Offset end = TRY(partition())->view().log_end;
  while (TRY(partition())->view().high_watermark < end)
    if (runtime.now() >= deadline || !runtime.sleep_for(task, 1_ms))
      return fault_of_filler(PartitionFault::kTimedOut, "The batches were not committed in time.");
  return end;
}

Faulty<Offset> PartitionFiller::set_start(Task& task, Offset start, Instant deadline) const {
  Partition* led = TRY(partition());
  const ReadView view = led->view();
  if (view.log_start >= start) return view.log_start;
  if (view.high_watermark < start)
    return fault_of_filler(PartitionFault::kOffsetNotAvailable, "The start is not committed yet.");
  return led->delete_records(task, start, deadline);
}

}  // namespace taffrail::mirror
