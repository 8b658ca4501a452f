#include "net/http/message.h"

#include <algorithm>

#include "net/http/parser.h"

namespace taffrail::http {

Result<Request> parse_request(std::string_view line) {
  const size_t first = line.find(' ');
  const size_t last = line.rfind(' ');
  const auto plain = [](char c) { return c > ' ' && c < '\x7f'; };
  if (first == line.npos || first == last || first == 0)
    return fail(Errc::kInvalid, "the request is not valid HTTP");
  const std::string_view version = line.substr(last + 1);
  std::string_view target = line.substr(first + 1, last - first - 1);
  if (!version.starts_with("HTTP/") || target.empty() || !std::ranges::all_of(target, plain))
    return fail(Errc::kInvalid, "the request is not valid HTTP");
  if (!version.starts_with("HTTP/1."))
    return fail(Errc::kUnsupported, "only HTTP/1.1 is supported");
  // A proxy is given the whole address.
  if (const size_t host = target.find("://"); target.front() != '/' && host != target.npos)
    target.remove_prefix(std::min(target.find('/', host + 3), target.size()));
  target = target.substr(0, target.find('?'));
  return Request{std::string(line.substr(0, first)), target.empty() ? "/" : std::string(target)};
}

std::optional<size_t> end_of_head(std::string_view text) {
  const size_t with_return = text.find("\r\n\r\n");
  const size_t without = text.find("\n\n");
  if (with_return == text.npos && without == text.npos) return std::nullopt;
  return std::min(with_return == text.npos ? text.npos : with_return + 4,
                  without == text.npos ? text.npos : without + 2);
}

std::optional<std::string_view> header_in(const std::vector<Header>& headers,
                                          std::string_view name) {
  for (const Header& each : headers)
    if (same_word(each.name, name)) return each.value;
  return std::nullopt;
}

bool same_word(std::string_view text, std::string_view lower) {
  return std::ranges::equal(
      text, lower, [](char a, char b) { return (a >= 'A' && a <= 'Z' ? a - 'A' + 'a' : a) == b; });
}

std::optional<std::string_view> find_header(std::string_view head, std::string_view name) {
  for (size_t end = head.find('\n'); end != head.npos; end = head.find('\n')) {
    head.remove_prefix(end + 1);
    std::string_view line = head.substr(0, head.find('\n'));
    const size_t colon = line.find(':');
    if (colon == line.npos || !same_word(line.substr(0, colon), name)) continue;
    line.remove_prefix(std::min(line.find_first_not_of(" \t", colon + 1), line.size()));
    return line.substr(0, line.find_last_not_of(" \t\r") + 1);
  }
  return std::nullopt;
}

}  // namespace taffrail::http
