// The five codecs of Kafka's record batches, as whole buffers. Decompression is what an attacker
// would aim at, so it is capped before it allocates, never after.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"

namespace taffrail {

/// The numbers are those of a batch's attributes, bits 0 to 2.
enum class Codec : uint8_t { kNone = 0, kGzip = 1, kSnappy = 2, kLz4 = 3, kZstd = 4 };

/// "none", "gzip", "snappy", "lz4", "zstd": the words of `compression.type`.
std::string_view codec_name(Codec codec);
std::optional<Codec> codec_named(std::string_view name);

class UnfinishedStreams;

/// Reusable zstd contexts, for frequent callers. Creating one queries the CPU's features, which in
/// a virtual machine takes longer than a small batch. Used by one call at a time.
class CodecScratch {
 public:
  CodecScratch();
  ~CodecScratch();
  CodecScratch(const CodecScratch&) = delete;
  CodecScratch& operator=(const CodecScratch&) = delete;

  struct State;
  State& state() { return *state_; }
  /// The large batches that its user has not read to their ends.
  UnfinishedStreams& unfinished();

 private:
  std::unique_ptr<State> state_;
};

struct CodecLimits {
  /// Size of the result. The output grows geometrically as bytes arrive and never past this,
  /// whatever a header promises.
  size_t max_bytes = 100u << 20;
  /// The limit of Kafka's own reader. The window is address space until it is really written to.
  int zstd_window_log_max = 27;
  /// If set, called after about every kCodecPiece of work so that the fiber can yield. Returning
  /// false cancels (kCancelled).
  std::function<bool()> keep_going = nullptr;
  /// A batch with more bytes of records than this is read in pieces. decompress() ignores it.
  size_t whole_bytes_max = SIZE_MAX;
  /// If set, a reader of pieces calls it with all the memory that it is about to hold: a record, a
  /// codec's window or block, and its output. The reader fails with its error.
  std::function<Result<>(size_t bytes)> may_hold = nullptr;
};
/// Takes a tenth of a millisecond, more or less.
inline constexpr size_t kCodecPiece = 64 << 10;

/// Reads whole payloads: several gzip members, several zstd frames, xerial or raw snappy, and the
/// first LZ4 frame. kNone copies.
/// Errors: kCorrupt; kTooLarge past a limit; kUnsupported for an LZ4 frame of linked blocks, which
/// Java clients cannot read; kCancelled.
Result<Slice> decompress(Codec codec, ByteView input, const CodecLimits& limits = {},
                         CodecScratch* scratch = nullptr);

/// Checks a payload's first bytes without decompressing. Rejects an invalid stream start and LZ4
/// frames with linked blocks, as Kafka does: stored unread, they would block consumers for ever.
/// Unframed Snappy has no header to check. Errors: kCorrupt, kUnsupported.
Result<> check_stream_start(Codec codec, ByteView input);

/// Snappy is written in xerial blocks of 32 KiB, LZ4 as independent blocks of 64 KiB: the forms
/// that every client reads. `level` is the codec's own scale, its default if absent; snappy has
/// none.
Slice compress(Codec codec, ByteView input, std::optional<int> level = {},
               CodecScratch* scratch = nullptr);

/// Compresses at the codec's default level, within limits.max_bytes and with its pauses. Errors:
/// kTooLarge, kCancelled.
Result<Slice> compress_within(Codec codec, ByteView input, const CodecLimits& limits);

/// The same for `size_bytes` of input, which `next` returns in pieces that are not empty. A piece
/// stays valid until the next call. Errors: also those of `next` and of `limits.may_hold`.
Result<Slice> compress_pieces(Codec codec, size_t size_bytes,
                              const std::function<Result<ByteView>()>& next,
                              const CodecLimits& limits);

}  // namespace taffrail
