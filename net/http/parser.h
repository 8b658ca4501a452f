// The syntax of HTTP/1.1, without I/O: Boost.Beast's parser, and stricter rules around it. A
// message whose end a proxy could see elsewhere is refused.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/http/message.h"

namespace taffrail::http {

struct Head {
  std::string method;  ///< Empty in a response.
  std::string target;
  int status = 0;
  bool is_1_0 = false;
  bool keeps_alive = false;
  std::optional<uint64_t> length;  ///< Content-Length.
  std::vector<Header> headers;
};

/// Reads the messages of one direction of a connection. After an error it must not be used again.
class Parser {
 public:
  enum class Kind : uint8_t {
    kRequests,
    /// The only request of a connection. Nothing can be smuggled after it, so it may lack Host and
    /// end the lines of its head with a bare LF, as probes in shell scripts do.
    kOneRequest,
    kResponses,
  };
  static constexpr size_t kHeadersMax = 200;

  /// `head_size_max` also limits the line before a chunk, and the trailers.
  Parser(Kind kind, size_t head_size_max);
  ~Parser();

  /// Takes received bytes. Give it more only when head() or body() has used all that it can.
  void feed(std::string_view bytes);
  size_t buffered() const { return input_.size() - used_; }

  /// The head of the next message, once it is complete. The previous body must have ended.
  /// `answers_head`: it is the response to a HEAD request. Errors: kCorrupt; kTooLarge;
  /// kUnsupported for another version than 1.0 and 1.1.
  Result<std::optional<Head>> head(bool answers_head = false);
  /// Appends what has arrived of the body. Trailers are dropped. Errors: kCorrupt, kTooLarge.
  Result<> body(std::string& out);
  bool body_has_ended() const;
  /// The bytes of the body that Content-Length or the size of a chunk has announced beyond those.
  uint64_t announced_bytes() const;
  /// The peer has closed the connection. Errors: kCorrupt, unless that is the end of the body.
  Result<> end_of_input();

 private:
  class Engine;
  template <bool kIsRequest>
  class EngineOf;

  std::string_view unread() const { return std::string_view(input_).substr(used_); }
  void consume(size_t size);
  Result<std::optional<size_t>> end_of_lines(bool is_chunk);

  const Kind kind_;
  const size_t head_size_max_;
  std::unique_ptr<Engine> engine_;
  std::string input_;
  size_t used_ = 0;
  size_t scanned_ = 0;  ///< Unread bytes in whole lines that end_of_lines() has checked.
  size_t lines_ = 0;    ///< The number of those lines.
};

/// The request of `head`, without its peer and body. Errors: kCorrupt for an invalid target.
Result<Request> request_of(Head head);

/// Appends the line of a header. False if it would not be read back as this one header.
bool append_header(std::string& out, std::string_view name, std::string_view value);
/// Appends a chunk of a body. Empty `bytes` end the body.
void append_chunk(std::string& out, std::string_view bytes);
/// "Not Found".
std::string_view reason_of(int status);

}  // namespace taffrail::http
