#include "tier/actions.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/tier/rack_bytes.h"
#include "runtime/log.h"
#include "tier/backup/steward.h"
#include "tier/parts.h"

namespace taffrail::tier {
namespace {

using TierAction = TierRequest::Action;

template <auto kPart>
Result<TierReply> pass_to(Task& task, BrokerContext& broker, const TierRequest& request,
                          Instant deadline) {
  Shard& shard = Shard::of(broker);
  TRY(shard.start());
  return (shard.*kPart)().serve(task, request, deadline);
}

Result<TierReply> report_shard(Task& task, BrokerContext& broker, const TierRequest& request,
                               Instant deadline) {
  TierReply reply = TRY(pass_to<&Shard::uploader>(task, broker, request, deadline));
  Shard::of(broker).report(reply);
  return reply;
}

Result<TierReply> take_cut_step(Task& task, BrokerContext& broker, const TierRequest& request,
                                Instant deadline) {
  TRY(Shard::of(broker).start());
  return backup::serve_cut_step(task, broker, request, deadline);
}

Result<TierReply> report_routes(Task& /*task*/, BrokerContext& broker,
                                const TierRequest& /*request*/, Instant /*deadline*/) {
  const RackBytes sent = sent_to_other_racks(broker, broker.tiers().figures());
  return TierReply{.link_bytes = static_cast<int64_t>(sent.by_link),
                   .bucket_bytes = static_cast<int64_t>(sent.by_bucket)};
}

std::string audited_name(const std::string& text) { return escaped(text.substr(0, 249)); }

std::string describe_creation(const ClusterImage& /*image*/, const TierRequest& /*request*/) {
  return "create a backup";
}

std::string describe_keeping(const ClusterImage& /*image*/, const TierRequest& request) {
  return "keep backup " + audited_name(request.name);
}

std::string describe_removal(const ClusterImage& /*image*/, const TierRequest& request) {
  return "remove backup " + audited_name(request.name);
}

std::string describe_claim(const ClusterImage& /*image*/, const TierRequest& /*request*/) {
  return "claim the bucket";
}

std::string describe_leaving(const ClusterImage& /*image*/, const TierRequest& request) {
  return "leave archive " + audited_name(request.name);
}

std::string describe_purge(const ClusterImage& /*image*/, const TierRequest& request) {
  return "purge line " + audited_name(request.name);
}

std::string describe_restore(const ClusterImage& image, const TierRequest& request) {
  const RestoreRecord& restore = request.restore;
  // A client follows the progress of its restore by repeating the request.
  if (image.archive_items().contains(std::string(kRestoreItemPrefix) + restore.id)) return "";
  return fmt::format("restore {} from backup {} of {}{}",
                     restore.topics.empty() ? "all topics, users and rules"
                                            : "topics " + audited_name(restore.topics),
                     audited_name(restore.backup),
                     restore.source.empty() ? "this cluster" : audited_name(restore.source),
                     request.is_dry_run ? " (dry run)" : "");
}

void join_replies(TierReply& all, TierReply one) {
  std::ranges::move(one.partitions, std::back_inserter(all.partitions));
  std::ranges::move(one.queues, std::back_inserter(all.queues));
  std::ranges::move(one.findings, std::back_inserter(all.findings));
  all.first_schema_id = std::max(all.first_schema_id, one.first_schema_id);
  all.hold_ms = std::max(all.hold_ms, one.hold_ms);
  all.link_bytes += one.link_bytes;
  all.bucket_bytes += one.bucket_bytes;
}

// Listing the backups of a source needs Alter (api/tier/request.cc).
constexpr TierRequests::Action kTierActions[] = {
    {TierAction::kLines, "lines", Sender::kDescribe, RunsOn::kMetadataLeader, nullptr,
     pass_to<&Shard::backups>},
    {TierAction::kStatus, "status", Sender::kDescribe, RunsOn::kMetadataLeader, nullptr,
     pass_to<&Shard::backups>},
    {TierAction::kBackups, "backups", Sender::kDescribe, RunsOn::kMetadataLeader, nullptr,
     pass_to<&Shard::backups>},
    {TierAction::kCheck, "check", Sender::kAlter, RunsOn::kMetadataLeader, nullptr,
     pass_to<&Shard::buckets>},
    {TierAction::kVerify, "verify", Sender::kAlter, RunsOn::kPartitionLeader, nullptr,
     pass_to<&Shard::cold>},
    {TierAction::kCreate, "create", Sender::kAlter, RunsOn::kMetadataLeader, describe_creation,
     pass_to<&Shard::backups>},
    {TierAction::kKeep, "keep", Sender::kAlter, RunsOn::kMetadataLeader, describe_keeping,
     pass_to<&Shard::backups>},
    {TierAction::kRemove, "remove", Sender::kSuperUser, RunsOn::kMetadataLeader, describe_removal,
     pass_to<&Shard::backups>},
    {TierAction::kClaim, "claim", Sender::kSuperUser, RunsOn::kMetadataLeader, describe_claim,
     pass_to<&Shard::backups>},
    {TierAction::kPurge, "purge", Sender::kSuperUser, RunsOn::kMetadataLeader, describe_purge,
     pass_to<&Shard::backups>},
    {TierAction::kRestore, "restore", Sender::kSuperUser, RunsOn::kMetadataLeader, describe_restore,
     pass_to<&Shard::restorer>},
    {TierAction::kProbe, "probe", Sender::kBroker, RunsOn::kAskedNode, nullptr,
     pass_to<&Shard::buckets>},
    {TierAction::kReport, "report", Sender::kBroker, RunsOn::kEveryShard, nullptr, report_shard},
    {TierAction::kStarts, "starts", Sender::kBroker, RunsOn::kEveryShard, nullptr, take_cut_step},
    {TierAction::kHold, "hold", Sender::kBroker, RunsOn::kEveryShard, nullptr, take_cut_step},
    {TierAction::kEnds, "ends", Sender::kBroker, RunsOn::kEveryShard, nullptr, take_cut_step},
    {TierAction::kRelease, "release", Sender::kBroker, RunsOn::kEveryShard, nullptr, take_cut_step},
    {TierAction::kUpload, "upload", Sender::kBroker, RunsOn::kEveryShard, nullptr,
     pass_to<&Shard::uploader>},
    {TierAction::kVerifyBackup, "verify backup", Sender::kAlter, RunsOn::kMetadataLeader, nullptr,
     pass_to<&Shard::restorer>},
    {TierAction::kLeave, "leave", Sender::kSuperUser, RunsOn::kMetadataLeader, describe_leaving,
     pass_to<&Shard::backups>},
    {TierAction::kRoutes, "routes", Sender::kDescribe, RunsOn::kEveryShard, nullptr, report_routes},
};

}  // namespace

constinit const TierRequests kRequests{kPeerService,
                                       "tier/request",
                                       kTierActions,
                                       encode_tier<TierRequest>,
                                       decode_tier<TierRequest>,
                                       encode_tier<TierReply>,
                                       decode_tier<TierReply>,
                                       join_replies};

}  // namespace taffrail::tier
