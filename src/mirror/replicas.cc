#include "mirror/replicas.h"

#include <set>

#include "mirror/copy/copier.h"
#include "mirror/service.h"
#include "partition/mirror/mirroring.h"

namespace taffrail::mirror {
namespace {

MirrorPartition report_of_replica(const Partition& partition) {
  const ReadView view = partition.view();
  MirrorPartition report{.key = partition.key(),
                         .leader = partition.leader(),
                         .term = view.epoch,
                         .state = partition.mirroring().applied(),
                         .start = view.log_start,
                         .last_stable = view.last_stable,
                         .end = view.high_watermark,
                         .time = partition.clearances().agreed_time()};
  if (partition.producer_table().oldest_open())
    for (const Partition::ProducerView& producer : partition.producers())
      if (producer.open != kNoOffset)
        report.open.emplace_back(producer.id.value, producer.open.value);
  return report;
}

MirrorReply reply_of_fault(const Fault& fault) {
  using enum protocol::ErrorCode;
  return {fault.what == PartitionFault::kBatch      ? kInvalidRecord
          : fault.what == PartitionFault::kReadOnly ? kPolicyViolation
                                                    : kNotLeaderOrFollower,
          fault.message};
}

}  // namespace

std::vector<const TopicRecord*> selected_topics(const ClusterImage& image,
                                                const MirrorRequest& request) {
  std::vector<const TopicRecord*> topics;
  for (const TopicId& id : std::set(request.topics.begin(), request.topics.end()))
    if (const TopicRecord* topic = image.find_topic(id)) topics.push_back(topic);
  if (!request.topics.empty()) return topics;
  for (const auto& [id, topic] : image.topics())
    if (request.mirror.empty() ? topic.mirror.serial > 0 : topic.mirror.mirror == request.mirror)
      topics.push_back(&topic);
  return topics;
}

Result<MirrorReply> report_replicas(Task& /*task*/, BrokerContext& shard,
                                    const MirrorRequest& request, Instant /*deadline*/) {
  const Copier* copier = Service::of(shard).copier();
  MirrorReply reply;
  for (const TopicRecord* topic : selected_topics(shard.controller().image(), request))
    for (int32_t p = 0; p < std::ssize(topic->partitions); ++p) {
      const Partition* partition = shard.find_partition({topic->id, p});
      if (partition == nullptr || !partition->is_leader() || !partition->log_start_is_current())
        continue;
      reply.partitions.push_back(report_of_replica(*partition));
      if (copier != nullptr) copier->describe(reply.partitions.back());
    }
  return reply;
}

Result<MirrorReply> complete_replicas(Task& /*task*/, BrokerContext& shard,
                                      const MirrorRequest& request, Instant /*deadline*/) {
  const Copier* copier = Service::of(shard).copier();
  for (const MirrorPartition& done : request.partitions) {
    const Partition* partition = shard.find_partition(done.key);
    if (partition == nullptr || copier == nullptr) continue;
    MirrorPartition now{.key = done.key};
    copier->describe(now);
    // The start of a source that has diverged says nothing about our records (I-F2).
    if (!now.is_verified) continue;
    (void)partition->mirroring().complete(
        {done.term, done.state.serial},
        {done.source_start, done.source_end, done.state.gap_end, done.time});
  }
  return MirrorReply{};
}

Result<MirrorReply> append_to_replica(Task& task, BrokerContext& shard,
                                      const MirrorRequest& request, Instant deadline) {
  using enum protocol::ErrorCode;
  const MirrorPartition& given = request.partitions.front();
  const Fault not_ready{PartitionFault::kNotLeader, "This broker does not lead the partition."};
  Partition* partition = shard.find_partition(given.key);
  if (partition == nullptr) return reply_of_fault(not_ready);
  if (!partition->mirroring().wanted().follows(CopyOrigin::kTrash))
    return MirrorReply{kPolicyViolation, "The topic is not being undeleted."};
  const std::optional<MirrorTicket> ticket = partition->mirroring().ticket();
  if (!ticket) return reply_of_fault(not_ready);
  // After an unclean election, the lost batches would otherwise pass for a gap.
  if (partition->view().log_end < given.end) {
    if (auto fault = partition->confirm_leads(task, deadline)) return reply_of_fault(*fault);
    return MirrorReply{kOffsetOutOfRange,
                       "The partition has lost records that were copied before."};
  }
  // Mirroring::append() would ignore a cut batch, as it must at the end of a fetch.
  for (ByteView rest = as_bytes(request.batches); !rest.empty();) {
    const Result<BatchView> batch = BatchView::parse(rest);
    if (!batch) return MirrorReply{kInvalidRecord, batch.error().message};
    rest = rest.subspan(batch->size_bytes());
  }
  if (auto fault = partition->mirroring().append(*ticket, Slice(as_bytes(request.batches))))
    return reply_of_fault(*fault);
  const Offset end = partition->view().log_end;
  while (partition->view().high_watermark < end) {
    if (shard.runtime().now() >= deadline || !shard.runtime().sleep_for(task, 1_ms))
      return MirrorReply{kRequestTimedOut, "The batches were not committed in time."};
    partition = shard.find_partition(given.key);
    if (partition == nullptr || partition->mirroring().ticket() != ticket)
      return reply_of_fault(not_ready);
  }
  MirrorPartition report = report_of_replica(*partition);
  if (const Offset start = std::min(given.source_start, end); start > report.start) {
    const Faulty<Offset> moved = partition->delete_records(task, start, deadline);
    if (!moved) return reply_of_fault(moved.error());
    report.start = *moved;
  }
  return MirrorReply{.partitions = {std::move(report)}};
}

}  // namespace taffrail::mirror
