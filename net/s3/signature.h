// AWS Signature Version 4 for S3. The body is not signed; a signed checksum header protects it.
#pragma once

#include <string>
#include <string_view>

#include "net/http/message.h"

namespace taffrail::s3 {

struct Keys {
  std::string id = {};
  std::string secret = {};
  std::string token = {};  ///< Only temporary keys have one.
};

/// Adds the headers of the signature, and sets the authorization. The request must be in canonical
/// form: path and query percent-encoded, the query sorted, headers in lower case, and with "host".
void sign(http::Request& request, const Keys& keys, std::string_view region, WallTime now);

}  // namespace taffrail::s3
