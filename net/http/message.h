// Requests and responses of HTTP/1.1, and the parts of their syntax that server and client share.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "runtime/net.h"

namespace taffrail::http {

struct Request {
  std::string method;
  std::string path;                ///< "/metrics", without the query.
  std::string authorization = {};  ///< The value of that header. It is a secret: never log it.
  Endpoint peer = {};
  bool operator==(const Request&) const = default;
};

struct Response {
  int status = 200;
  std::string body = {};
  std::string type = "text/plain; charset=utf-8";
};

/// The first line of a request. Errors: kInvalid if it is malformed; kUnsupported for another
/// version than 1.x.
Result<Request> parse_request(std::string_view line);
/// The size of a message's head, including its empty line; nothing if `text` has only a part of it.
std::optional<size_t> end_of_head(std::string_view text);
/// The value of the first header called `name`, which is in lower case.
std::optional<std::string_view> find_header(std::string_view head, std::string_view name);
/// Compares ASCII text without regard to case. `lower` is in lower case.
bool same_word(std::string_view text, std::string_view lower);

}  // namespace taffrail::http
