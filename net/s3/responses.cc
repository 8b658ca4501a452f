#include "net/s3/responses.h"

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/times.h"
#include "net/s3/xml.h"

namespace taffrail::s3 {

Result<Slice> read_body(Task& task, http::Client& from, const http::Response& head,
                        ByteCount size_max, Runtime& runtime, Instant deadline, Duration timeout) {
  constexpr ByteCount kProgressBytes = 16_KiB;
  constexpr ByteCount kTurnBytes = 256_KiB;
  const auto length = parse_number<ByteCount>(head.header("content-length").value_or(""));
  Slice body;
  for (ByteCount size = 0;;) {
    const std::string piece = TRY(from.read(task, deadline));
    if (piece.empty()) return size == body.size() ? body : Slice(body.view().first(size));
    const ByteCount needed = std::max(size + piece.size(), length.value_or(0));
    if (needed > size_max)
      return fail(Errc::kTooLarge, fmt::format("the response is longer than {} bytes", size_max));
    if (needed > body.size())
      body = Slice::make(std::clamp(2 * size, needed, size_max),
                         [&](MutableBytes into) { std::copy_n(body.data(), size, into.data()); });
    std::memcpy(body.mutable_view().data() + size, piece.data(), piece.size());
    size += piece.size();
    if (size % kProgressBytes < piece.size()) deadline = runtime.now() + timeout;
    if (size % kTurnBytes < piece.size()) give_way(task);
  }
}

Result<Part> parse_part(const http::Response& head, const Slice& body,
                        std::optional<ByteCount> from, ByteCount size) {
  const std::string_view range = head.header("content-range").value_or("");
  if (head.status == 200 && range.empty() && from.value_or(0) == 0) return Part{body, body.size()};
  const ByteCount total = parse_number<ByteCount>(range.substr(range.rfind('/') + 1)).value_or(0);
  const ByteCount first = from.value_or(total - std::min(size, total));
  if (first >= total || body.size() != std::min(size, total - first) ||
      range != fmt::format("bytes {}-{}/{}", first, first + body.size() - 1, total))
    return fail(Errc::kCorrupt, "the response does not have the requested range");
  return Part{body, total};
}

Result<Page> parse_page(std::string_view body, const std::string& base, const std::string& prefix) {
  const Element root = TRY(parse_xml(body, "ListBucketResult"));
  Page page;
  if (const std::string truncated = root.text_at("IsTruncated"); truncated != "false") {
    page.next = root.text_at("NextContinuationToken");
    if (truncated != "true" || page.next.empty())
      return fail(Errc::kCorrupt, "the listing neither ends nor names its next page");
  }
  for (const Element& item : root.children) {
    const bool is_folder = item.name == "CommonPrefixes";
    if (!is_folder && item.name != "Contents") continue;
    const std::string key = item.text_at(is_folder ? "Prefix" : "Key");
    const auto size = parse_number<ByteCount>(item.text_at("Size"));
    const auto modified = parse_rfc3339(item.text_at("LastModified"));
    // Consoles, and stores that have directories, show a folder as an empty object.
    if (!is_folder && key.ends_with('/') && size == 0u) continue;
    if (key.empty() || !key.starts_with(base + prefix) || (!is_folder && (!size || !modified)))
      return fail(Errc::kCorrupt, "the listing has an invalid entry");
    if (is_folder)
      page.folders.push_back(key.substr(base.size()));
    else
      page.objects.push_back({key.substr(base.size()), *size, *modified});
  }
  return page;
}

}  // namespace taffrail::s3
