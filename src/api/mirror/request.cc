#include "api/mirror/request.h"

#include <fmt/core.h>

#include <array>

#include "api/access/access.h"
#include "api/access/rule_changes.h"
#include "api/mirrors.h"
#include "api/tier/restoring.h"
#include "controller/mirror/messages.h"
#include "net/memory_budget.h"
#include "protocol/limits.h"
#include "runtime/log.h"

namespace taffrail::handlers {
namespace {

using MirrorAction = MirrorRequest::Action;
using MirrorRefusal = std::optional<MirrorReply>;

MirrorRefusal unless_permitted(const Access& access, security::Operation operation) {
  if (access.permits(on_cluster(operation))) return std::nullopt;
  return MirrorReply{protocol::ErrorCode::kClusterAuthorizationFailed,
                     access.refusal_text(on_cluster(operation))};
}

MirrorRefusal unless_super_user(const Access& access, std::string_view what) {
  if (access.permits_super_user(what)) return std::nullopt;
  return MirrorReply{protocol::ErrorCode::kClusterAuthorizationFailed,
                     fmt::format("Only a super user may ask for {}.", what)};
}

// This comes before the decoding, so that a client without rights causes little work.
MirrorRefusal refuse_mirror_action(const Access& access, MirrorAction action, size_t size_bytes) {
  using security::Operation;
  if (action > MirrorAction::kAppend)
    return MirrorReply{protocol::ErrorCode::kInvalidRequest, "Only brokers send this request."};
  // These batches bypass the checks of Produce.
  if (action == MirrorAction::kAppend) return unless_super_user(access, "an undelete");
  if (size_bytes > (action == MirrorAction::kIdentify ? 4_KiB : protocol::kRequestTextMax))
    return MirrorReply{protocol::ErrorCode::kMessageTooLarge, "The request is too large."};
  if (action == MirrorAction::kIdentify) return std::nullopt;
  if (action == MirrorAction::kList || action == MirrorAction::kDescribe)
    return unless_permitted(access, Operation::kDescribe);
  if (action != MirrorAction::kAccess) return unless_permitted(access, Operation::kAlter);
  if (auto refusal = unless_permitted(access, Operation::kDescribe)) return refusal;
  return unless_permitted(access, Operation::kDescribeConfigs);
}

MirrorRefusal refuse_mirror_change(const Access& access, const MirrorRequest& request) {
  const MirrorChange& change = request.change;
  if (change.kind == MirrorChange::Kind::kSync || change.access.is_known)
    return MirrorReply{protocol::ErrorCode::kInvalidRequest, "Only brokers send this change."};
  if (change.kind == MirrorChange::Kind::kCreate) return unless_super_user(access, "an undelete");
  if (change.mirror.spec.copies_access &&
      (change.kind == MirrorChange::Kind::kAdd || request.action == MirrorAction::kCheck))
    return unless_super_user(access, "a mirror of users and rules");
  return std::nullopt;
}

std::string mirror_change_text(const ClusterImage& image, const MirrorChange& change) {
  constexpr std::array kVerbs{"add",
                              "remove",
                              "pause",
                              "resume",
                              "begin to promote",
                              "cancel the promotion of",
                              "promote",
                              "seal",
                              "unseal",
                              "begin to follow",
                              "undelete"};
  constexpr size_t kNamesMax = 20;
  const MirrorSpec& spec = change.mirror.spec;
  std::string text = kVerbs.at(static_cast<size_t>(change.kind));
  if (!spec.name.empty()) text += " mirror " + escaped(spec.name);
  if (change.kind == MirrorChange::Kind::kAdd)
    text += fmt::format(" of source {} for topics {}{}", escaped(spec.source), escaped(spec.topics),
                        spec.copies_access ? " with users and rules" : "");
  if (change.is_forced) text += " by force";
  if (change.accepts_gap) text += " despite gaps";
  for (size_t i = 0; i < std::min(change.topics.size(), kNamesMax); ++i) {
    const TopicRecord* topic = image.find_topic(change.topics[i].id);
    text += i == 0 ? ": " : ", ";
    text += escaped(topic == nullptr ? change.topics[i].name : topic->name);
  }
  if (change.topics.size() > kNamesMax)
    text += fmt::format(" and {} more topics", change.topics.size() - kNamesMax);
  return text;
}

MirrorReply answer_about_mirrors(Task& task, const Request& request, ByteView bytes) {
  BrokerContext& broker = request.broker;
  const Access access(broker, request.connection, "Mirror");
  const MirrorAction action = peek_mirror_action(bytes);
  if (auto refusal = refuse_mirror_action(access, action, bytes.size())) return *refusal;
  const Result<MirrorRequest> asked = decode_mirror_request(bytes);
  if (!asked) return {protocol::ErrorCode::kInvalidRequest, asked.error().message};
  if (auto refusal = refuse_mirror_change(access, *asked)) return *refusal;
  for (const MirrorTopic& topic : asked->change.topics)
    if (is_being_restored(broker.controller().image().find_topic(topic.id)))
      return {protocol::ErrorCode::kPolicyViolation, "A topic is being restored from a backup."};
  if (action == MirrorAction::kAccess && !has_authorizer(broker))
    return {protocol::ErrorCode::kSecurityDisabled, std::string(kNoAuthorizer)};
  if (action == MirrorAction::kChange)
    access.audit_change(mirror_change_text(broker.controller().image(), asked->change));
  MirrorReply reply = broker.mirrors().serve(task, *asked);
  const bool has_tls = security::has_tls(
      broker.config().listeners.at(request.connection.listener).security.protocol);
  if (reply.access.has_keys && !(has_tls && access.is_super_user())) {
    reply.access.has_keys = false;
    for (SetCredential& user : reply.access.users) user.keys.reset();
  }
  return reply;
}

}  // namespace

std::string serve_mirror_request(Task& task, const Request& request, ByteView bytes) {
  std::string reply = encode_mirror_reply(answer_about_mirrors(task, request, bytes));
  if (peek_mirror_action(bytes) != MirrorAction::kChange) return reply;
  // The dispatcher would drop a response for which it has no memory, and run the change again.
  const MemoryBudget::Space space =
      MemoryBudget::for_metadata(reply.size() + 1_KiB, request.connection.reader);
  if (space.most <= MemoryBudget::kFree || request.broker.memory().try_reserve(space)) return reply;
  return encode_mirror_reply({protocol::ErrorCode::kRequestTimedOut,
                              "The change may be stored, but there is no memory for its answer."});
}

}  // namespace taffrail::handlers
