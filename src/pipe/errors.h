// What the client's errors mean to a pipe. Their messages carry Kafka's name of the error code.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace taffrail::pipe {

/// Another pipe has the transactional id or the partitions, or the transaction has timed out.
bool is_fenced(const Error& error);
/// Validation refused a record of the batch.
bool is_invalid_record(const Error& error);
/// Another attempt cannot succeed, whichever step has failed.
bool is_final(const Error& error);
/// Puts an error about the coordinator of `subject` into words, and returns others unchanged.
std::string explain_wait(const Error& error, std::string_view subject);

}  // namespace taffrail::pipe
