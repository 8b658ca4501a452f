#include "cli/records/saved_text.h"

#include <algorithm>
#include <bit>

#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "cli/records/input.h"

namespace taffrail::cli {
namespace {

Result<std::string> utf8_of_utf16(std::string_view bytes) {
  ByteReader reader(as_bytes(bytes));
  const bool is_big_endian = reader.u16() == 0xfeff;
  const auto next = [&] { return is_big_endian ? reader.u16() : std::byteswap(reader.u16()); };
  std::string text;
  while (reader.left() > 0) {
    uint32_t character = next();
    if (character >= 0xd800 && character < 0xe000) {
      const uint32_t low = next();
      if (character >= 0xdc00 || low < 0xdc00 || low >= 0xe000) reader.fail();
      character = 0x10000 + ((character & 0x3ff) << 10 | (low & 0x3ff));
    }
    append_utf8(text, character);
  }
  if (reader.ok()) return text;
  return fail(Errc::kInvalid, fmt::format("line {} is not valid UTF-16; save the file as UTF-8",
                                          std::ranges::count(text, '\n') + 1));
}

}  // namespace

Result<std::string> plain_lines(std::string_view bytes) {
  std::string converted;
  if (saved_as(bytes).utf16) {
    converted = TRY(utf8_of_utf16(bytes));
    bytes = converted;
  }
  std::string text;
  const char line_end = bytes.contains('\n') ? '\n' : '\r';
  for (size_t number = 1; !bytes.empty(); ++number) {
    std::string_view line = bytes.substr(0, bytes.find(line_end));
    bytes.remove_prefix(line.size());
    if (!bytes.empty()) bytes.remove_prefix(1);
    if (line.ends_with('\r')) line.remove_suffix(1);
    // Files that were joined have a mark on later lines too.
    while (saved_as(line).byte_order_mark) line.remove_prefix(3);
    if (!is_utf8(line) || line.contains('\0'))
      return fail(Errc::kInvalid,
                  fmt::format("line {} is not text in UTF-8; save the file as UTF-8", number));
    text.append(line) += '\n';
  }
  return text;
}

std::optional<std::string> utf8_of_western_text(std::string_view bytes) {
  // The characters from 0x80 on. Windows-1252 leaves five of them unused.
  constexpr std::u16string_view kBeyondLatin = u"€?‚ƒ„…†‡ˆ‰Š‹Œ?Ž??‘’“”•–—˜™š›œ?žŸ";
  if (saved_as(bytes).utf16 || is_utf8(bytes)) return std::nullopt;
  std::string text;
  for (; !bytes.empty(); bytes.remove_prefix(1)) {
    const auto byte = static_cast<uint8_t>(bytes[0]);
    const uint32_t character = byte >= 0x80 && byte < 0xa0 ? kBeyondLatin[byte - 0x80U] : byte;
    if (byte >= 0x80 && (character == '?' || character_size(bytes) > 1)) return std::nullopt;
    append_utf8(text, character);
  }
  return text;
}

}  // namespace taffrail::cli
