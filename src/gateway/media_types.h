// The media types that each dialect accepts and sends.
#pragma once

#include <span>
#include <string_view>

#include "gateway/route.h"

namespace taffrail::gateway {

/// The types that the body of a request may have, the usual type first. An HTML form can send none
/// of them, and a script of another site can send them only after a preflight, which is refused.
std::span<const std::string_view> body_types(Dialect dialect);
/// Errors: 415, with the header to send.
Outcome<> check_content_type(const http::Request& request, Dialect dialect);

/// Errors: 406 if the header Accept excludes every type that the dialect sends.
Outcome<> check_accept(const http::Request& request, Dialect dialect);
/// The type of a JSON response.
std::string_view reply_type(const http::Request& request, Dialect dialect);

}  // namespace taffrail::gateway
