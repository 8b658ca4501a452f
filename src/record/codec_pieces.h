// A codec's output, piece by piece, for readers that must not hold all of it.
#pragma once

#include <cstdint>
#include <memory>

#include "record/compression.h"

namespace taffrail {

/// Reads one input after another, and keeps its buffer and the codecs' contexts between them.
class CodecPieces {
 public:
  CodecPieces();
  ~CodecPieces();

  /// `input` has passed check_stream_start(), and is compressed. It and `limits` must live until
  /// end(). `limits.max_bytes` bounds only a Snappy block, which cannot be read in pieces.
  void begin(Codec codec, ByteView input, const CodecLimits& limits);
  /// The next piece, which is valid until the next call. It is empty at the end. Errors: kCorrupt,
  /// kCancelled; kTooLarge for such a block, and for more than 2 GiB of output; those of
  /// `limits.may_hold`.
  Result<ByteView> next();
  /// Must precede the next begin().
  void end();

  /// The effort of all calls so far, in bytes of LZ4 output that would take as long.
  uint64_t work() const;
  /// The effort for one byte of output.
  static uint64_t weight(Codec codec);
  /// The memory whose size the input decides: a zstd window, or a block of LZ4 or Snappy.
  size_t held_bytes() const;

 private:
  struct State;
  class Input;

  std::unique_ptr<State> state_;
  std::unique_ptr<Input> input_;
};

struct Decompressed {
  size_t size_bytes = 0;
  std::optional<Slice> whole = {};  ///< Absent beyond CodecLimits::whole_bytes_max.
};
/// Decompresses a small payload, and only measures a large one. `codec` is not kNone. Errors: as
/// decompress(), and those of `limits.may_hold`.
Result<Decompressed> decompress_or_measure(Codec codec, ByteView input, const CodecLimits& limits,
                                           CodecScratch* scratch = nullptr);

}  // namespace taffrail
