#include "base/base64.h"

namespace taffrail {
namespace {

constexpr std::string_view digits_of(Base64 form) {
  return form == Base64::kUrl ? "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
                              : "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
}

}  // namespace

std::string to_base64(std::string_view bytes, Base64 form) {
  const std::string_view digits = digits_of(form);
  std::string text;
  text.reserve((bytes.size() + 2) / 3 * 4);
  uint32_t bits = 0;
  int count = 0;
  for (const char byte : bytes) {
    bits = bits << 8 | static_cast<uint8_t>(byte);
    for (count += 8; count >= 6; count -= 6) text += digits[bits >> (count - 6) & 63];
  }
  if (count > 0) text += digits[bits << (6 - count) & 63];
  while (form == Base64::kStandard && text.size() % 4 != 0) text += '=';
  return text;
}

std::optional<std::string> from_loose_base64(std::string_view text, Base64 form) {
  while (text.ends_with('=')) text.remove_suffix(1);
  if (text.size() % 4 == 1) return std::nullopt;
  std::string bytes;
  uint32_t bits = 0;
  int count = 0;
  for (const char c : text) {
    const size_t value = digits_of(form).find(c);
    if (value == std::string_view::npos) return std::nullopt;
    bits = bits << 6 | static_cast<uint32_t>(value);
    if ((count += 6) >= 8) bytes += static_cast<char>(bits >> (count -= 8));
  }
  return bytes;
}

std::optional<std::string> from_base64(std::string_view text, Base64 form) {
  std::optional<std::string> bytes = from_loose_base64(text, form);
  if (bytes && to_base64(*bytes, form) != text) return std::nullopt;
  return bytes;
}

}  // namespace taffrail
