// An HTTP/1.1 client. It follows no redirect: a response of any status is returned as it is.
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

/// Reads "http://HOST:PORT". Errors: kInvalid.
Result<Endpoint> parse_proxy(std::string_view text);

/// `text` with every byte but letters, digits and "-._~" as %XX: for a part of a path or a query.
std::string percent_encoded(std::string_view text);

struct ClientOptions {
  /// From crypto::make_client_context(). An https address needs it.
  std::shared_ptr<const crypto::TlsContext> tls = nullptr;
  size_t body_size_max = 1_MiB;
  std::string authorization = {};  ///< The value of that header, if it is not empty.
  /// As for parse_proxy(). If it is not empty, every connection is a tunnel through that proxy.
  std::string proxy = {};
};

/// One connection to one server, opened on demand and kept between requests. One fiber at a time
/// may use it, except that write() may run beside receive() and read().
///
/// Errors of all calls: kInvalid for a request that cannot be written; as Net::connect,
/// connect_tls() and Connection::read; kCorrupt if the response is not HTTP or is cut short;
/// kTooLarge. After an error the server may or may not have carried out the request.
class Client {
 public:
  /// The path of `base`, if it has one, is put before the path of each request.
  Client(Runtime& runtime, Url base, ClientOptions options = {});
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  /// Sends the method, path, query, authorization, headers and body of `request`. Only GET and HEAD
  /// are ever sent a second time, if a kept connection ends before any byte of the response.
  Result<Response> send(Task& task, const Request& request, Instant deadline);
  /// The same with `body`, which is not copied, after the request's. Returns the status and the
  /// headers, and leaves the response's body to read().
  Result<Response> ask(Task& task, const Request& request, const Slice& body, Instant deadline);

  // The same in steps, for streams.
  /// With `has_more`, the body is sent in chunks: `request.body`, and then those of write().
  Result<> begin(Task& task, const Request& request, Instant deadline, bool has_more = false);
  /// Empty `bytes` end the body.
  Result<> write(Task& task, std::string_view bytes, Instant deadline);
  /// The status and the headers.
  Result<Response> receive(Task& task, Instant deadline);
  /// The next bytes of the body; empty at its end. It may be called again after kTimedOut.
  Result<std::string> read(Task& task, Instant deadline);
  /// The next request opens a new connection.
  void close();

 private:
  struct State;
  std::unique_ptr<State> state_;
};

/// One GET on a connection of its own. Errors: as Client.
Result<Response> get(Task& task, Runtime& runtime, std::string_view url,
                     const ClientOptions& options, Instant deadline);
/// The same without TLS, for a body of up to 64 MiB.
Result<Response> get(Task& task, Runtime& runtime, const Endpoint& from, std::string_view path,
                     Instant deadline);

}  // namespace taffrail::http
