#include "api/guard.h"

#include "api/access/strictness.h"
#include "api/quorum.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using security::Operation;
using security::ResourceType;
using security::Right;

namespace {

ErrorCode refusal_code(ResourceType type) {
  if (type == ResourceType::kTopic) return ErrorCode::kTopicAuthorizationFailed;
  if (type == ResourceType::kGroup) return ErrorCode::kGroupAuthorizationFailed;
  if (type == ResourceType::kTransactionalId) return ErrorCode::kTransactionalIdAuthorizationFailed;
  return ErrorCode::kClusterAuthorizationFailed;
}

}  // namespace

Denial Guard::deny(const Right& right) {
  return {refusal_code(right.type), access.refusal_text(right)};
}

std::optional<Denial> Guard::check(const Right& right) {
  const bool granted = access.has(right);
  const bool permitted = granted || access.permits(right);
  pace_.step(granted ? 1 : kStepsPerAuditLine);
  if (permitted) return std::nullopt;
  return deny(right);
}

std::optional<Denial> Guard::check_strictly(const Right& right) {
  if (access.permits_strictly(right)) return std::nullopt;
  return deny(right);
}

std::optional<Denial> Guard::check_newer(const Right& right) {
  if (access.has(right) ||
      refuses_if_strict(broker, {access.principal(), host_}, api_, right.text()))
    return check(right);
  pace_.step(kStepsPerAuditLine);
  return std::nullopt;
}

std::optional<Denial> Guard::check(Operation operation, const TopicId& topic) {
  pace_.step();
  const TopicRecord* record = broker.controller().image().find_topic(topic);
  if (record == nullptr)
    return Denial{ErrorCode::kUnknownTopicId, "This server does not host this topic ID."};
  if (access.has({operation, ResourceType::kTopic, record->name})) return std::nullopt;
  const std::string name = record->name;
  std::optional<Denial> denial = check({operation, ResourceType::kTopic, name});
  if (!denial || access.has({Operation::kDescribe, ResourceType::kTopic, name})) return denial;
  return deny({operation, ResourceType::kTopic, topic.text()});
}

std::optional<Denial> Guard::check_image_is_current() {
  if (!is_current_)
    is_current_ =
        await_current_image(task_, broker, broker.runtime().now() + kQuorumTimeout).has_value();
  if (*is_current_) return std::nullopt;
  return Denial{ErrorCode::kRequestTimedOut,
                "This broker cannot confirm that its metadata is current."};
}

void Guard::audit(std::string_view what) {
  access.audit_change(what);
  pace_.step(kStepsPerAuditLine);
}

}  // namespace taffrail::handlers
