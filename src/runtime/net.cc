#include "runtime/net.h"

#include <fmt/core.h>

#include "base/text/numbers.h"

namespace taffrail {

std::string Endpoint::text() const {
  if (host.find(':') != std::string::npos) return fmt::format("[{}]:{}", host, port);
  return fmt::format("{}:{}", host, port);
}

Result<Endpoint> Endpoint::parse(std::string_view text) {
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos)
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not HOST:PORT: the port is missing", text));
  std::string_view host = text.substr(0, colon);
  if (host.size() >= 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return fail(
        Errc::kInvalid,
        fmt::format("\"{}\": write an IPv6 address in brackets, as in [{}]:PORT", text, host));
  }
  const std::string_view digits = text.substr(colon + 1);
  uint16_t port = 0;
  if (!read_number_into(digits, port))
    return fail(Errc::kInvalid,
                fmt::format("\"{}\": \"{}\" is not a port from 0 to 65535", text, digits));
  return Endpoint{std::string(host), port};
}

}  // namespace taffrail
