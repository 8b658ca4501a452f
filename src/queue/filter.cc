#include "queue/filter.h"

namespace taffrail::queue {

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
  return spec_.expression.matches(as_text(*subject));
}

}  // namespace taffrail::queue
