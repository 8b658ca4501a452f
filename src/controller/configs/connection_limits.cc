#include "controller/configs/connection_limits.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"

namespace taffrail {
namespace {

constexpr std::string_view kAddressOverrides = "max.connections.per.ip.overrides";
constexpr std::string_view kUserOverrides = "taffrail.max.connections.per.user.overrides";

/// Reads "NAME:COUNT,NAME:COUNT". A name may contain colons, as an IPv6 address does, and commas,
/// as the subject of a certificate does.
Result<decltype(ConnectionLimits::users)> read_overrides(const ConfigMap& configs,
                                                         std::string_view config) {
  decltype(ConnectionLimits::users) counts;
  const auto set = configs.find(config);
  if (set == configs.end()) return counts;
  std::string item;
  for (const std::string_view piece : config_list(set->second)) {
    append_item(item, piece, ",");
    if (piece.empty() || (piece.contains('=') && !piece.contains(':'))) continue;
    const std::string_view text = item;
    const size_t colon = text.rfind(':');
    const int32_t count =
        parse_number<int32_t>(without_blanks(text.substr(colon + 1))).value_or(-1);
    if (colon == 0 || colon == std::string_view::npos || count < 0) break;
    counts[std::string(without_blanks(text.substr(0, colon)))] = count;
    item.clear();
  }
  if (item.empty()) return counts;
  return fail(Errc::kInvalid, fmt::format("{}: \"{:.64}\" is not NAME:COUNT", config, item));
}

}  // namespace

ConnectionLimit ConnectionLimits::of_address(std::string_view host) const {
  const std::optional<IpAddress> address = parse_ip(host);
  const auto own = address ? addresses.find(*address) : addresses.end();
  return own == addresses.end() ? per_address : ConnectionLimit{kAddressOverrides, own->second};
}

ConnectionLimit ConnectionLimits::of_user(std::string_view name) const {
  const auto own = users.find(name);
  return own == users.end() ? per_user : ConnectionLimit{kUserOverrides, own->second};
}

Result<ConnectionLimits> read_connection_limits(const ConfigMap& configs) {
  ConnectionLimits limits;
  limits.users = TRY(read_overrides(configs, kUserOverrides));
  for (const auto& [host, count] : TRY(read_overrides(configs, kAddressOverrides))) {
    const bool is_bracketed = host.starts_with('[') && host.ends_with(']');
    const std::string plain = is_bracketed ? host.substr(1, host.size() - 2) : host;
    const std::optional<IpAddress> address = parse_ip(plain == "localhost" ? "127.0.0.1" : plain);
    if (!address)
      return fail(
          Errc::kInvalid,
          fmt::format("{}: \"{:.64}\" is not an IP address, and host names are not resolved",
                      kAddressOverrides, host));
    limits.addresses[*address] = count;
  }
  const auto read = [&](ConnectionLimit& limit, bool has_exception) -> Result<> {
    if (const auto set = configs.find(limit.config); set != configs.end())
      limit.most = static_cast<int32_t>(config_number(set->second));
    if (limit.most > 0 || has_exception) return {};
    return fail(Errc::kInvalid, fmt::format("{}: 0 would shut out every client", limit.config));
  };
  const auto admits = [](const auto& own) { return own.second > 0; };
  TRY(read(limits.in_all, false));
  TRY(read(limits.per_second, false));
  TRY(read(limits.per_address, std::ranges::any_of(limits.addresses, admits)));
  TRY(read(limits.per_user, std::ranges::any_of(limits.users, admits)));
  return limits;
}

}  // namespace taffrail
