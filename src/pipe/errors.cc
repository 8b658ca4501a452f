#include "pipe/errors.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/errors.h"

namespace taffrail::pipe {
namespace {

bool has_error_code(const Error& error, std::initializer_list<protocol::ErrorCode> codes) {
  return std::ranges::any_of(codes, [&](protocol::ErrorCode code) {
    return error.message.starts_with(protocol::error_name(code));
  });
}

// A topic with conditional appends responds with INVALID_RECORD, although no record is at fault.
bool refuses_transactions(const Error& error) {
  return error.message.contains("does not accept transactions");
}

}  // namespace

bool is_fenced(const Error& error) {
  using enum protocol::ErrorCode;
  return has_error_code(error, {kProducerFenced, kInvalidProducerEpoch, kInvalidProducerIdMapping,
                                kIllegalGeneration, kUnknownMemberId, kFencedInstanceId});
}

bool is_invalid_record(const Error& error) {
  using enum protocol::ErrorCode;
  return has_error_code(error, {kInvalidRecord, kInvalidTimestamp}) && !refuses_transactions(error);
}

bool is_final(const Error& error) {
  using enum protocol::ErrorCode;
  return error.code == Errc::kCancelled || error.code == Errc::kUnsupported ||
         (error.code == Errc::kRefused && !is_fenced(error)) || refuses_transactions(error) ||
         has_error_code(error, {kInvalidTopicException, kInvalidTransactionTimeout});
}

std::string explain_wait(const std::string& error_text, std::string_view subject) {
  using enum protocol::ErrorCode;
  for (const auto code : {kNotCoordinator, kCoordinatorNotAvailable, kCoordinatorLoadInProgress})
    if (error_text.contains(protocol::error_name(code)))
      return fmt::format("the coordinator of {} is starting, or moving to another broker ({})",
                         subject, protocol::error_name(code));
  return error_text;
}

}  // namespace taffrail::pipe
