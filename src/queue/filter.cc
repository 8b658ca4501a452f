#include "queue/filter.h"

#include "base/text/utf8.h"
#include "json/json.h"

namespace taffrail::queue {
namespace {

std::string latin1_as_utf8(std::string_view bytes) {
  std::string text;
  for (const char c : bytes) append_utf8(text, static_cast<uint8_t>(c));
  return text;
}

}  // namespace

std::optional<RecordHeader> last_header(const RecordView& record, std::string_view name) {
  std::optional<RecordHeader> last;
  HeaderWalk headers = record.headers;
  while (const std::optional<RecordHeader> header = headers.next())
    if (as_text(header->key) == name) last = header;
  return last;
}

bool Filter::passes(const RecordView& record, int64_t& work) const {
  const std::optional<ByteView> subject =
      spec_.header ? last_header(record, *spec_.header).value_or(RecordHeader{}).value : record.key;
  if (!subject) return false;
  const int64_t cost = spec_.expression.work_to_match(as_text(*subject));
  if (cost > kWorkMax) return true;
  work += cost;
  const std::string_view text = as_text(*subject);
  // The bytes themselves come first, because \C matches one of them, and not a character.
  if (spec_.expression.matches(text)) return true;
  if (is_utf8(text)) return false;
  // No dot would match an invalid byte, so each byte stands for the character of its number.
  if (3 * cost > kWorkMax) return true;
  work += 2 * cost;
  return spec_.expression.matches(latin1_as_utf8(text));
}

}  // namespace taffrail::queue
