// The keys from the one configured source, and the authorities by which servers are verified.
#pragma once

#include <optional>

#include "net/s3/options.h"
#include "net/s3/signature.h"
#include "runtime/sync.h"

namespace taffrail::s3 {

/// Errors quote no secret: kRefused if asking again would not help, and else kUnavailable.
class Credentials {
 public:
  /// `options` have passed locate(), and outlive this object.
  Credentials(Runtime& runtime, const Options& options) : runtime_(runtime), options_(options) {}

  /// Renews keys at half their life, and those of a file every minute. While the source fails, the
  /// old keys stay in use until the store rejects them.
  Result<Keys> keys(Task& task, WallTime now, Instant deadline);
  void on_rejected_keys();
  Result<std::unique_ptr<http::Client>> client_for(Task& task, const http::Url& server);
  /// Gives an error of such a client one of the two codes. After an unknown authority, the trusted
  /// file is read again.
  Error on_failure(const Error& error);

 private:
  struct Issued {
    Keys keys;
    std::string expiration = {};
  };
  Result<std::string> read(Task& task, const std::string& path);
  Result<std::string> call(Task& task, const http::Request& request, Instant deadline);
  Result<Issued> assume_role(Task& task, Instant deadline);
  Result<Issued> ask_platform(Task& task, Instant deadline);
  Result<> renew(Task& task, WallTime now, Instant deadline);

  Runtime& runtime_;
  const Options& options_;
  std::optional<Keys> keys_;
  std::optional<WallTime> keys_end_;
  Instant renewed_at_;
  Instant renew_at_;
  Mutex renewing_;  ///< Held while the source is asked.
  std::shared_ptr<const crypto::TlsContext> tls_;
  Mutex trusting_;  ///< Held while the authorities are read.
};

}  // namespace taffrail::s3
