#include "net/http/message.h"

#include "base/text/strings.h"

namespace taffrail::http {

std::optional<std::string_view> header_in(const std::vector<Header>& headers,
                                          std::string_view name) {
  for (const Header& each : headers)
    if (equal_ignoring_case(each.name, name)) return each.value;
  return std::nullopt;
}

}  // namespace taffrail::http
