#include "api/mirror/request.h"

#include "api/access/access.h"
#include "api/access/rule_changes.h"
#include "api/mirrors.h"
#include "api/routing/private_requests.h"
#include "api/tier/restoring.h"
#include "controller/mirror/messages.h"
#include "net/memory_budget.h"
#include "protocol/limits.h"

namespace taffrail::handlers {
namespace {

using MirrorAction = MirrorRequest::Action;

constexpr SuperUserAction kUndeleting{"an undelete", "Only a super user may ask for an undelete."};
constexpr SuperUserAction kMirroringAccess{
    "a mirror of users and rules", "Only a super user may ask for a mirror of users and rules."};

// Some changes need more than their action does.
std::optional<PrivateRefusal> refuse_mirror_change(const Access& access,
                                                   const MirrorRequest& request) {
  const MirrorChange& change = request.change;
  if (change.kind == MirrorChange::Kind::kSync || change.access.is_known)
    return PrivateRefusal{protocol::ErrorCode::kInvalidRequest, "Only brokers send this change."};
  if (change.kind == MirrorChange::Kind::kCreate)
    return refuse_sender(access, Sender::kSuperUser, kUndeleting);
  if (change.mirror.spec.copies_access &&
      (change.kind == MirrorChange::Kind::kAdd || request.action == MirrorAction::kCheck))
    return refuse_sender(access, Sender::kSuperUser, kMirroringAccess);
  return std::nullopt;
}

// Only a super user sends batches, which may be as large as any.
size_t mirror_request_max(Sender sender) {
  if (sender == Sender::kSuperUser) return SIZE_MAX;
  return sender == Sender::kAnyone ? 4_KiB : protocol::kRequestTextMax;
}

MirrorReply answer_about_mirrors(Task& task, const Request& request, ByteView bytes) {
  BrokerContext& broker = request.broker;
  const Access access(broker, request.connection, "Mirror");
  const MirrorAction action = peek_mirror_action(bytes);
  const MirrorRequests::Action* row = broker.mirrors().requests().find(action);
  // This comes before the decoding, so that a client without rights causes little work.
  const Sender sender = row == nullptr ? Sender::kBroker : row->sender;
  if (bytes.size() > mirror_request_max(sender))
    return {protocol::ErrorCode::kMessageTooLarge, "The request is too large."};
  if (auto refusal = refuse_sender(access, sender, kUndeleting))
    return {refusal->error, refusal->message};
  const Result<MirrorRequest> asked = decode_mirror_request(bytes);
  if (!asked) return {protocol::ErrorCode::kInvalidRequest, asked.error().message};
  if (auto refusal = refuse_mirror_change(access, *asked))
    return {refusal->error, refusal->message};
  for (const MirrorTopic& topic : asked->change.topics)
    if (is_being_restored(broker.controller().image().find_topic(topic.id)))
      return {protocol::ErrorCode::kPolicyViolation, "A topic is being restored from a backup."};
  if (action == MirrorAction::kAccess && !has_authorizer(broker))
    return {protocol::ErrorCode::kSecurityDisabled, std::string(kNoAuthorizer)};
  if (row->audit != nullptr) access.audit_change(row->audit(broker.controller().image(), *asked));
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
