#include "pipe/errors.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/connection.h"

namespace taffrail::pipe {
namespace {

bool has_error_code(const Error& error, std::initializer_list<protocol::ErrorCode> codes) {
  return std::ranges::count(codes, client::kafka_code(error)) > 0;
}

// A topic with conditional appends responds with INVALID_RECORD, although no record is at fault.
bool refuses_transactions(const Error& error) { return error.cause == Cause::kTransactionsRefused; }

}  // namespace

bool is_fenced(const Error& error) {
  using enum protocol::ErrorCode;
  return protocol::fences_producer(client::kafka_code(error)) ||
         has_error_code(error, {kIllegalGeneration, kUnknownMemberId, kFencedInstanceId});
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

std::string explain_wait(const Error& error, std::string_view subject) {
  using enum protocol::ErrorCode;
  if (has_error_code(error,
                     {kNotCoordinator, kCoordinatorNotAvailable, kCoordinatorLoadInProgress}))
    return fmt::format("the coordinator of {} is starting, or moving to another broker ({})",
                       subject, protocol::error_name(client::kafka_code(error)));
  return error.message.empty() ? error.text() : error.message;
}

}  // namespace taffrail::pipe
