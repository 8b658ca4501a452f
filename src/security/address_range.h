// The addresses that the host of a rule stands for.
#pragma once

#include <optional>
#include <string_view>

#include "base/ip_address.h"

namespace taffrail::security {

class AddressRange {
 public:
  /// An address, or an address with the length of a prefix: "10.0.0.0/8", "2001:db8::/32".
  static std::optional<AddressRange> parse(std::string_view text);
  /// A range of IPv6 contains no address of IPv4, and the reverse.
  bool contains(const IpAddress& address) const;

 private:
  IpAddress first_{};
  size_t bits_ = 128;
};

}  // namespace taffrail::security
