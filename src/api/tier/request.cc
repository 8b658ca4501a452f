#include "api/tier/request.h"

#include <algorithm>

#include "api/access/access.h"
#include "api/routing/private_requests.h"
#include "api/tier/restoring.h"
#include "api/tiers.h"
#include "controller/tier/messages.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail::handlers {
namespace {

using TierAction = TierRequest::Action;

/// The request is decoded before its rights are known.
constexpr ByteCount kTierRequestMax = 256_KiB;

constexpr SuperUserAction kChangingTheBucket{
    "a restore, or a removal from the bucket",
    "Only a super user may restore or remove a backup, or claim, purge or leave a bucket."};

TierReply answer_about_tiers(Task& task, const Request& request, ByteView bytes) {
  using protocol::ErrorCode;
  if (bytes.size() > kTierRequestMax)
    return {ErrorCode::kMessageTooLarge, "The request is too large."};
  const Result<TierRequest> asked = decode_tier<TierRequest>(bytes);
  if (!asked) return {ErrorCode::kInvalidRequest, asked.error().message};
  if (asked->is_dry_run && asked->action != TierAction::kRestore)
    return {ErrorCode::kInvalidRequest, "Only a restore has a dry run."};
  const TierRequests::Action* row = request.broker.tiers().requests().find(asked->action);
  Sender sender = row == nullptr ? Sender::kBroker : row->sender;
  // The broker would use the credentials of another bucket.
  if (sender == Sender::kDescribe && asked->action == TierAction::kBackups &&
      !asked->restore.source.empty())
    sender = Sender::kAlter;
  const Access access(request.broker, request.connection, "Tier");
  if (const auto refusal = refuse_sender(access, sender, kChangingTheBucket))
    return {refusal->error, refusal->message};
  if (row->audit != nullptr)
    if (const std::string line = row->audit(request.broker.controller().image(), *asked);
        !line.empty())
      access.audit_change(line);
  return request.broker.tiers().serve(task, *asked);
}

}  // namespace

bool awaits_restored_topics(const ClusterImage& image) {
  return std::ranges::any_of(restores_in(image), [](const RestoreRecord& one) {
    return !one.has_topics && !one.has_ended();
  });
}

bool awaits_restored_offsets(const ClusterImage& image, const TopicRecord& topic) {
  if (!is_being_restored(&topic)) return false;
  const auto item = image.archive_items().find(topic.mirror.source_cluster);
  if (item == image.archive_items().end()) return true;
  const Result<RestoreRecord> restore = decode_tier<RestoreRecord>(as_bytes(item->second));
  return !restore || !restore->has_offsets;
}

bool asks_about_tiers(const protocol::UnknownTags& tags) { return tags.contains(kTierTag); }

void serve_tier_request(Task& task, const Request& request, const protocol::UnknownTags& asked,
                        protocol::UnknownTags& answer) {
  const ByteView bytes = as_bytes(*protocol::find_tag_data(asked, kTierTag));
  answer.add(kTierTag, encode_tier(answer_about_tiers(task, request, bytes)));
}

void announce_tiers(BrokerContext& broker, protocol::UnknownTags& answer) {
  if (broker.tiers().is_in_use()) answer.add(kTierTag, "");
}

}  // namespace taffrail::handlers
