#include "mirror/replicas.h"

#include <set>

#include "mirror/copy/copier.h"
#include "mirror/fill/partition_filler.h"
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

Faulty<MirrorPartition> fill_undeleted(Task& task, BrokerContext& shard,
                                       const MirrorRequest& request, Instant deadline) {
  const MirrorPartition& given = request.partitions.front();
  const PartitionFiller filler = TRY(PartitionFiller::open(shard, given.key, CopyOrigin::kTrash));
  // After an unclean election, the lost batches would otherwise pass for a gap.
  if (Partition* partition = TRY(filler.partition()); partition->view().log_end < given.end)
    return std::unexpected(
        partition->confirm_leads(task, deadline)
            .value_or(Fault{PartitionFault::kOutOfRange,
                            "The partition has lost records that were copied before."}));
  TRY(filler.append(task, Slice(as_bytes(request.batches)), deadline));
  const Offset end = TRY(filler.await_commit(task, deadline));
  MirrorPartition report = report_of_replica(*TRY(filler.partition()));
  report.start = TRY(filler.set_start(task, std::min(given.source_start, end), deadline));
  return report;
}

protocol::ErrorCode code_for_undelete(PartitionFault fault) {
  using enum protocol::ErrorCode;
  switch (fault) {
    case PartitionFault::kBatch:
      return kInvalidRecord;
    case PartitionFault::kReadOnly:
      return kPolicyViolation;
    case PartitionFault::kOutOfRange:
      return kOffsetOutOfRange;
    case PartitionFault::kTimedOut:
      return kRequestTimedOut;
    default:
      return kNotLeaderOrFollower;
  }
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
  CHECK(request.partitions.size() == 1, "the dispatcher has chosen the shard by the partition");
  Faulty<MirrorPartition> report = fill_undeleted(task, shard, request, deadline);
  if (!report) return MirrorReply{code_for_undelete(report.error().what), report.error().message};
  return MirrorReply{.partitions = {*std::move(report)}};
}

}  // namespace taffrail::mirror
