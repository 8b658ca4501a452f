// The syntax of HTTP/1.1.
#pragma once

#include "net/http/message.h"

namespace taffrail::http {

/// The first line of a request. Errors: kInvalid if it is malformed; kUnsupported for another
/// version than 1.x.
Result<Request> parse_request(std::string_view line);
/// The size of a message's head, including its empty line; nothing if `text` has only a part of it.
std::optional<size_t> end_of_head(std::string_view text);
/// The value of the first header called `name`, which is in lower case.
std::optional<std::string_view> find_header(std::string_view head, std::string_view name);

}  // namespace taffrail::http
