// The messages of PLAIN (RFC 4616) and OAUTHBEARER (RFC 7628), and the fields that OAUTHBEARER
// shares with SCRAM. Errors of all parsers: kRefused, with a reason that quotes no input.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace taffrail::security {

/// A name with ',' and '=' written as =2C and =3D.
std::string escape_sasl_name(std::string_view name);
Result<std::string> unescape_sasl_name(std::string_view text);

/// Takes "n,," or "n,a=name," off the front of `message`, and returns the name for which the client
/// wants to act; it may be empty. Channel binding is not offered.
Result<std::string> take_gs2_header(std::string_view& message);

struct PlainMessage {
  std::string acts_for;  ///< May be empty.
  std::string user;
  std::string password;
};
std::string plain_message(std::string_view user, std::string_view password);
Result<PlainMessage> parse_plain_message(std::string_view message);

struct BearerMessage {
  std::string acts_for;  ///< May be empty.
  std::string token;
};
std::string bearer_message(std::string_view token);
/// Extensions are checked for their form, and have no effect.
Result<BearerMessage> parse_bearer_message(std::string_view message);
/// The server sends this challenge for a token that it refuses. The client acknowledges it, and the
/// login then fails.
inline constexpr std::string_view kBearerRefusal = R"({"status":"invalid_token"})";
inline constexpr std::string_view kBearerAcknowledgement = "\x01";

}  // namespace taffrail::security
