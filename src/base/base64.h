// Base64 as RFC 4648 has it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace taffrail {

enum class Base64 : uint8_t {
  kStandard,  ///< With '+' and '/', and padded.
  kUrl,       ///< With '-' and '_', and not padded.
};

std::string to_base64(std::string_view bytes, Base64 form = Base64::kStandard);
/// Nothing unless to_base64() gives exactly `text` for some bytes.
std::optional<std::string> from_base64(std::string_view text, Base64 form = Base64::kStandard);
/// For data that users write, where no signature depends on the spelling: padding is optional.
std::optional<std::string> from_loose_base64(std::string_view text,
                                             Base64 form = Base64::kStandard);

}  // namespace taffrail
