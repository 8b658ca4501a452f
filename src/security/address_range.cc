#include "security/address_range.h"

#include <algorithm>

#include "base/text/numbers.h"

namespace taffrail::security {
namespace {

constexpr size_t kBitsBeforeV4 = 96;

bool is_v4(const IpAddress& address) {
  constexpr IpAddress kMapped = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  return std::equal(kMapped.begin(), kMapped.begin() + kBitsBeforeV4 / 8, address.begin());
}

}  // namespace

std::optional<AddressRange> AddressRange::parse(std::string_view text) {
  const size_t slash = text.find('/');
  const std::optional<IpAddress> first = parse_ip(text.substr(0, slash));
  if (!first) return std::nullopt;
  AddressRange range;
  range.first_ = *first;
  if (slash == std::string_view::npos) return range;
  // The length in "::ffff:10.0.0.0/8" could be meant for either family.
  if (is_v4(*first) && text.contains(':')) return std::nullopt;
  uint8_t length = 0;
  if (!read_number_into(text.substr(slash + 1), length)) return std::nullopt;
  range.bits_ = length + (is_v4(*first) ? kBitsBeforeV4 : 0);
  if (range.bits_ > 128) return std::nullopt;
  return range;
}

bool AddressRange::contains(const IpAddress& address) const {
  const size_t whole = bits_ / 8;
  if (is_v4(address) != is_v4(first_) ||
      !std::equal(first_.data(), first_.data() + whole, address.data()))
    return false;
  return bits_ % 8 == 0 || (first_[whole] ^ address[whole]) >> (8 - bits_ % 8) == 0;
}

}  // namespace taffrail::security
