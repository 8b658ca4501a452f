#include "cli/records/input.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace taffrail::cli {

namespace {
constexpr size_t kPiece = 64_KiB;
}  // namespace

Result<bool> PieceReader::read_more(Task& task) {
  if (ended_) return false;
  buffer_.erase(0, at_);
  at_ = 0;
  const size_t before = buffer_.size();
  buffer_.resize(before + kPiece);
  const Result<size_t> got =
      host_.read_input(task, {reinterpret_cast<uint8_t*>(buffer_.data()) + before, kPiece});
  buffer_.resize(before + (got ? *got : 0));
  if (!got) return std::unexpected(got.error());
  ended_ = *got == 0;
  return !ended_;
}

Result<std::optional<std::string>> PieceReader::next(Task& task, std::string_view delimiter) {
  CHECK(!delimiter.empty());
  size_t searched = 0;  // From at_.
  for (;;) {
    const size_t end = buffer_.find(delimiter, at_ + searched);
    const size_t length = (end == std::string::npos ? buffer_.size() : end) - at_;
    if (length > piece_max_)
      return fail(Errc::kTooLarge,
                  fmt::format("a record of the input is longer than {} bytes", piece_max_));
    if (end != std::string::npos || (ended_ && length > 0)) {
      std::string piece = buffer_.substr(at_, length);
      at_ = end == std::string::npos ? buffer_.size() : end + delimiter.size();
      return piece;
    }
    if (ended_) return std::nullopt;
    // A delimiter may have begun in what is there.
    searched = length - std::min(length, delimiter.size() - 1);
    TRY(read_more(task));
  }
}

Result<std::string> PieceReader::rest(Task& task) {
  while (TRY(read_more(task)))
    if (buffer_.size() > piece_max_)
      return fail(Errc::kTooLarge, fmt::format("the input is longer than {} bytes", piece_max_));
  return buffer_.substr(std::exchange(at_, buffer_.size()));
}

SavedAs saved_as(std::string_view first_line) {
  return {first_line.starts_with("\xef\xbb\xbf"), first_line.ends_with('\r'),
          first_line.starts_with("\xff\xfe") || first_line.starts_with("\xfe\xff")};
}

}  // namespace taffrail::cli
