#include "api/tier/request.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/access/access.h"
#include "api/tier/restoring.h"
#include "api/tiers.h"
#include "controller/tier/messages.h"
#include "protocol/messages/mirror_tags.h"
#include "runtime/log.h"

namespace taffrail::handlers {
namespace {

using TierAction = TierRequest::Action;

/// The request is decoded before its rights are known.
constexpr ByteCount kTierRequestMax = 256_KiB;

std::optional<std::string> why_tier_action_is_denied(const Access& access,
                                                     const TierRequest& request) {
  if (request.action >= TierAction::kRemove) {
    if (access.permits_super_user("a restore, or a removal from the bucket")) return std::nullopt;
    return "Only a super user may restore or remove a backup, or claim or purge a bucket.";
  }
  const bool only_describes =
      request.action == TierAction::kStatus || request.action == TierAction::kLines ||
      (request.action == TierAction::kBackups && request.restore.source.empty());
  const security::Right right =
      on_cluster(only_describes ? security::Operation::kDescribe : security::Operation::kAlter);
  if (access.permits(right)) return std::nullopt;
  return access.refusal_text(right);
}

// It is empty if the request changes nothing.
std::string tier_change_text(const TierRequest& request) {
  const auto shown = [](const std::string& text) { return escaped(text.substr(0, 249)); };
  const RestoreRecord& restore = request.restore;
  switch (request.action) {
    case TierAction::kCreate:
      return "create a backup";
    case TierAction::kKeep:
      return "keep backup " + shown(request.name);
    case TierAction::kRemove:
      return "remove backup " + shown(request.name);
    case TierAction::kClaim:
      return "claim the bucket";
    case TierAction::kPurge:
      return "purge line " + shown(request.name);
    case TierAction::kRestore:
      return fmt::format("restore {} from backup {} of {}",
                         restore.topics.empty() ? "all topics, users and rules"
                                                : "topics " + shown(restore.topics),
                         shown(restore.backup),
                         restore.source.empty() ? "this cluster" : shown(restore.source));
    default:
      return "";
  }
}

TierReply answer_about_tiers(Task& task, const Request& request, ByteView bytes) {
  using protocol::ErrorCode;
  if (bytes.size() > kTierRequestMax)
    return {ErrorCode::kMessageTooLarge, "The request is too large."};
  const Result<TierRequest> asked = decode_tier<TierRequest>(bytes);
  if (!asked) return {ErrorCode::kInvalidRequest, asked.error().message};
  if (asked->action >= TierAction::kProbe)
    return {ErrorCode::kInvalidRequest, "Only brokers send this request."};
  if (asked->is_dry_run && asked->action != TierAction::kRestore)
    return {ErrorCode::kInvalidRequest, "Only a restore has a dry run."};
  const Access access(request.broker, request.connection, "Tier");
  if (const auto why = why_tier_action_is_denied(access, *asked))
    return {ErrorCode::kClusterAuthorizationFailed, *why};
  // A client follows the progress of its restore by repeating the request.
  const bool only_follows =
      asked->action == TierAction::kRestore &&
      request.broker.controller().image().archive_items().contains("restore/" + asked->restore.id);
  if (const std::string change = tier_change_text(*asked); !change.empty() && !only_follows)
    access.audit_change(asked->is_dry_run ? change + " (dry run)" : change);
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
