#include "gateway/browser_guards.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/ip_address.h"
#include "base/text/strings.h"
#include "runtime/log.h"

namespace taffrail::gateway {
namespace {

// The name or the address of "name", "name:port" or "[address]:port". Nothing if it is invalid.
std::optional<std::string_view> name_in_host(std::string_view host) {
  if (const size_t colon = host.rfind(':'); colon != host.npos && !host.ends_with(']')) {
    if (!std::ranges::all_of(host.substr(colon + 1), is_digit)) return std::nullopt;
    host = host.substr(0, colon);
  }
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
    return parse_ip(host) ? std::optional(host) : std::nullopt;
  }
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '-' || c == '_';
  };
  if (host.empty() || !std::ranges::all_of(host, is_allowed)) return std::nullopt;
  return host;
}

// These domains are reserved for private networks, so nobody can register a name below them.
bool is_private_name(std::string_view name) {
  constexpr std::string_view kDomains[] = {".local", ".localhost", ".internal", ".home.arpa"};
  if (!name.contains('.')) return true;
  if (name.ends_with('.')) name.remove_suffix(1);
  return std::ranges::any_of(kDomains, [&](auto domain) { return name.ends_with(domain); });
}

// The owner of a public name can point it at this gateway, and is then of the same origin.
registry::Outcome<> check_host(std::string_view host, std::span<const std::string> hosts) {
  const std::optional<std::string_view> name = name_in_host(host);
  if (!name)
    return registry::refuse(400, fmt::format("The header Host is invalid: {}", escaped(host)));
  if (is_private_name(*name) || parse_ip(*name)) return {};
  for (const std::string& listed : hosts)
    if (listed == "*" || equal_ignoring_case(listed, *name)) return {};
  return registry::refuse(403, fmt::format("This gateway does not answer to the name \"{}\". Add "
                                           "the name to its setting gateway.hosts.",
                                           escaped(*name)));
}

// A proxy may end TLS, so an https origin is accepted on a plain connection.
bool is_own_origin(std::string_view origin, const std::string& host, bool is_tls) {
  return equal_ignoring_case(origin, "https://" + host) ||
         (!is_tls && equal_ignoring_case(origin, "http://" + host));
}

}  // namespace

registry::Outcome<> check_site(const http::Request& request, std::span<const std::string> hosts,
                               bool is_page) {
  const std::string host = lower_case(request.header("host").value_or(""));
  TRY(check_host(host, hosts));
  if (is_page && request.method == "GET" && request.header("sec-fetch-dest") == "document")
    return {};
  for (const http::Header& header : request.headers) {
    const bool is_foreign = header.name == "origin"
                                ? !is_own_origin(header.value, host, request.is_tls)
                                : header.name == "sec-fetch-site" &&
                                      header.value != "same-origin" && header.value != "none";
    if (is_foreign)
      return registry::refuse(403, fmt::format("Pages of other sites may not call the gateway, and "
                                               "this request has the header {}: {}",
                                               header.name, escaped(header.value)));
  }
  return {};
}

}  // namespace taffrail::gateway
