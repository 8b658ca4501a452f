#include "gateway/records/splitter.h"

#include <fmt/core.h>

#include <algorithm>

namespace taffrail::gateway {

void ObjectSplitter::add(std::string_view bytes) {
  bytes_.erase(0, begin_);
  at_ -= begin_;
  begin_ = 0;
  bytes_ += bytes;
  held_bytes_ = std::max(held_bytes_, bytes_.size());
}

Result<std::optional<std::string_view>> ObjectSplitter::next() {
  constexpr std::string_view kMark = "\xEF\xBB\xBF";
  while (at_ < bytes_.size()) {
    const char c = bytes_[at_++];
    if (mark_bytes_ < kMark.size() && c == kMark[mark_bytes_]) {
      ++mark_bytes_;
      begin_ = at_;
      continue;
    }
    mark_bytes_ = kMark.size();
    if (at_ - begin_ > size_max_)
      return fail(Errc::kTooLarge, fmt::format("an object exceeds {} bytes", size_max_));
    if (in_string_) {
      in_string_ = escaped_ || c != '"';
      escaped_ = !escaped_ && c == '\\';
    } else if (c == '{') {
      ++depth_;
    } else if (depth_ == 0) {
      if (c != ' ' && c != '\t' && c != '\r' && c != '\n')
        return fail(Errc::kInvalid, "the body must be JSON objects, with only spaces between them");
      begin_ = at_;
    } else if (c == '"') {
      in_string_ = true;
    } else if (c == '}' && --depth_ == 0) {
      const std::string_view object = std::string_view(bytes_).substr(begin_, at_ - begin_);
      begin_ = at_;
      return object;
    }
  }
  return std::nullopt;
}

}  // namespace taffrail::gateway
