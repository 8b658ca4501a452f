// An HTTP/1.1 client that sends one GET for each connection. It follows no redirect and uses no
// proxy: a response of any status is returned as it is.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "net/http/message.h"
#include "runtime/runtime.h"

namespace taffrail::crypto {
class TlsContext;
}

namespace taffrail::http {

struct Url {
  bool https = false;
  Endpoint at;
  std::string target;  ///< The path and the query.

  /// Errors: kInvalid, with what is wrong. A user name or password in the address is refused.
  static Result<Url> parse(std::string_view text);
};

struct GetOptions {
  /// From crypto::make_client_context(). An https address needs it.
  std::shared_ptr<const crypto::TlsContext> tls = nullptr;
  size_t body_size_max = 1_MiB;
  std::string authorization = {};  ///< The value of that header, if it is not empty.
};

/// Errors: kInvalid for the address; as Net::connect, connect_tls() and Connection::read; kCorrupt
/// if the response is not HTTP or is cut short; kTooLarge.
Result<Response> get(Task& task, Runtime& runtime, std::string_view url, const GetOptions& options,
                     Instant deadline);
/// The same without TLS, for a body of up to 64 MiB.
Result<Response> get(Task& task, Runtime& runtime, const Endpoint& from, std::string_view path,
                     Instant deadline);

}  // namespace taffrail::http
