// Turns what brokers report into errors. No other code of the client reads a broker's words.
#include <fmt/core.h>

#include "base/conditional_append.h"
#include "client/admin/cluster_admin.h"
#include "client/connection.h"
#include "client/retry.h"

namespace taffrail::client {
namespace {

using protocol::ErrorCode;

Errc errc_of(ErrorCode code) {
  switch (code) {
    case ErrorCode::kUnknownTopicOrPartition:
    case ErrorCode::kUnknownTopicId:
    case ErrorCode::kResourceNotFound:
      return Errc::kNotFound;
    case ErrorCode::kTopicAlreadyExists:
      return Errc::kExists;
    case ErrorCode::kNotLeaderOrFollower:
    case ErrorCode::kNotController:
    case ErrorCode::kLeaderNotAvailable:
      return Errc::kNotLeader;
    case ErrorCode::kFencedLeaderEpoch:
    case ErrorCode::kInvalidProducerEpoch:
    case ErrorCode::kProducerFenced:
      return Errc::kFenced;
    case ErrorCode::kOffsetOutOfRange:
      return Errc::kOutOfRange;
    case ErrorCode::kCorruptMessage:
      return Errc::kCorrupt;
    case ErrorCode::kRequestTimedOut:
      return Errc::kTimedOut;
    case ErrorCode::kMessageTooLarge:
    case ErrorCode::kRecordListTooLarge:
      return Errc::kTooLarge;
    case ErrorCode::kUnsupportedVersion:
    case ErrorCode::kUnsupportedCompressionType:
    case ErrorCode::kUnsupportedForMessageFormat:
      return Errc::kUnsupported;
    default:
      if (is_denial(code)) return Errc::kRefused;
      return protocol::is_retriable(code) ? Errc::kUnavailable : Errc::kInvalid;
  }
}

Cause cause_of(ErrorCode code, std::string_view message) {
  using enum ErrorCode;
  if (code == kUnknownTopicOrPartition || code == kUnknownTopicId) return Cause::kUnknownTopic;
  if (code == kInvalidRecord) {
    if (message.starts_with(kExpectedOffsetPrefix)) return Cause::kOtherEndOffset;
    if (message.ends_with(wire_phrase::kTransactionsRefused)) return Cause::kTransactionsRefused;
  } else if (code == kInvalidConfig) {
    if (message.contains(wire_phrase::kUnknownConfig)) return Cause::kUnknownConfig;
    if (message.contains("errors.deadletterqueue.topic.name")) return Cause::kBadDeadLetterTopic;
    if (message.contains("group.share.")) return Cause::kConfigOutOfBounds;
  }
  return Cause::kNone;
}

}  // namespace

bool is_denial(ErrorCode code) {
  using enum ErrorCode;
  return code == kTopicAuthorizationFailed || code == kGroupAuthorizationFailed ||
         code == kClusterAuthorizationFailed || code == kTransactionalIdAuthorizationFailed ||
         code == kDelegationTokenAuthorizationFailed || code == kSaslAuthenticationFailed;
}

Error kafka_error(ErrorCode code, std::string_view about, std::string_view said) {
  Error error{errc_of(code), std::string(protocol::error_name(code)), cause_of(code, said),
              static_cast<int16_t>(code)};
  if (!about.empty() || !said.empty()) error.message += fmt::format(" ({})", error.remote_code);
  if (!about.empty()) error.message.append(": ").append(about);
  if (said.empty()) return error;
  if (!about.empty()) error.detail_at = static_cast<uint32_t>(error.message.size() + 2);
  error.message.append(": ").append(said);
  return error;
}

Result<> check_code(ErrorCode code, std::string_view about, std::string_view said) {
  if (code == ErrorCode::kNone) return {};
  return std::unexpected(kafka_error(code, about, said));
}

std::unexpected<Error> retriable_error(ErrorCode code, std::string_view about) {
  return as_retriable(kafka_error(code, about));
}

std::unexpected<Error> mismatched_response(std::string_view api) {
  return fail(Errc::kCorrupt, fmt::format("the {} response does not match the request", api));
}

ReplicaTrouble::Kind ReplicaTrouble::kind() const {
  if (what.starts_with(wire_phrase::kSecondCluster)) return kSecondCluster;
  if (what.starts_with(wire_phrase::kTwoHistories)) return kTwoHistories;
  return what.contains(wire_phrase::kUncleanStop) ? kUnsyncedRecords : kDamage;
}

}  // namespace taffrail::client
