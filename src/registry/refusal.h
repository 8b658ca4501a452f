// An error as Confluent's REST APIs report it.
#pragma once

#include <expected>
#include <string>
#include <utility>

namespace taffrail::rest {

/// The two APIs give some numbers different meanings.
enum Code : int {
  // The schema registry uses these codes.
  kForbidden = 40301,
  kSubjectNotFound = 40401,
  kVersionNotFound = 40402,
  kSchemaNotFound = 40403,
  kSubjectSoftDeleted = 40404,
  kSubjectNotSoftDeleted = 40405,
  kVersionSoftDeleted = 40406,
  kVersionNotSoftDeleted = 40407,
  kNoSubjectConfig = 40408,
  kNoSubjectMode = 40409,
  kIncompatibleSchema = 40901,
  kInvalidSchema = 42201,
  kInvalidVersion = 42202,
  kInvalidLevel = 42203,
  kInvalidMode = 42204,
  kNotPermitted = 42205,
  kReferenceExists = 42206,
  kInvalidSubject = 42208,
  kSchemaTooLarge = 42209,
  kStoreFailed = 50001,
  kOperationTimedOut = 50002,
  // The proxy and the console also use these.
  kBadTopicName = 40002,
  kLoginRefused = 40101,
  kNotFound = 40401,
  kPartitionNotFound = 40402,
  kConsumerNotFound = 40403,
  kFormatMismatch = 40601,
  kConsumerExists = 40902,
  kIllegalState = 40903,
  kKeySchemaMissing = 42201,
  kValueSchemaMissing = 42202,
  kConversionFailed = 42203,
  kInvalidConsumerConfig = 42204,
  kUnusableSchema = 42205,
  kBrokerError = 50002,
  kRetriable = 50003,
};

}  // namespace taffrail::rest

namespace taffrail::registry {

struct Refusal {
  int code = 500;  ///< The `error_code`: an HTTP status, or a status and two more digits.
  std::string message;
  /// With 42206, the subject that refers. It is not for the caller, who may not be allowed to see
  /// it.
  std::string referrer = {};
  int status() const { return code < 1000 ? code : code / 100; }
};

/// A value or a Refusal. TRY passes it up.
template <class T = void>
using Outcome = std::expected<T, Refusal>;

[[nodiscard]] inline std::unexpected<Refusal> refuse(int code, std::string message) {
  return std::unexpected(Refusal{code, std::move(message)});
}

}  // namespace taffrail::registry
