// Standard input as records: pieces between delimiters, and how a text was saved.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/units.h"
#include "runtime/host.h"

namespace taffrail::cli {

class PieceReader {
 public:
  /// No piece is longer than `piece_max`.
  explicit PieceReader(Host& host, ByteCount piece_max = 64_MiB)
      : host_(host), piece_max_(piece_max) {}

  /// The text before the next `delimiter`, which must not be empty and is consumed; nothing at the
  /// end of input. A last piece without its delimiter counts. Errors: as Host::read_input, and
  /// kTooLarge.
  Result<std::optional<std::string>> next(Task& task, std::string_view delimiter);
  /// The remaining input. Errors: as next().
  Result<std::string> rest(Task& task);

 private:
  /// False at the end of input.
  Result<bool> read_more(Task& task);

  Host& host_;
  const ByteCount piece_max_;
  std::string buffer_;
  size_t at_ = 0;
  bool ended_ = false;
};

/// How the editors and shells of some systems save lines of text, told by the first line.
struct SavedAs {
  bool byte_order_mark = false;  ///< UTF-8's, in front of the text.
  bool windows_lines = false;    ///< "\r\n" ends them.
  bool utf16 = false;            ///< The input is UTF-16, which splits into garbled lines.
};
SavedAs saved_as(std::string_view first_line);

}  // namespace taffrail::cli
