#include "record/codec_pieces.h"

#include <fmt/core.h>
#include <lz4frame.h>
#include <snappy.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"

namespace taffrail {

struct CodecPieces::State {
  ~State() {
    LZ4F_freeDecompressionContext(lz4);
    ZSTD_freeDCtx(zstd);
    if (gzip) inflateEnd(&*gzip);
  }
  /// One block of LZ4 as clients write it, and small enough to stay in the processor's cache.
  std::vector<uint8_t> buffer = std::vector<uint8_t>(kCodecPiece);
  LZ4F_dctx* lz4 = nullptr;
  ZSTD_DCtx* zstd = nullptr;
  std::optional<z_stream> gzip;
  uint64_t work = 0;
};

class CodecPieces::Input {
 public:
  Input(Codec codec, ByteView input, const CodecLimits& limits, State& state)
      : codec_(codec), input_(input), limits_(limits), state_(state) {}

  bool has_ended() const { return ended_; }
  // A window is only address space until it is written.
  size_t held_bytes() const {
    if (codec_ == Codec::kZstd) return std::min<size_t>(ZSTD_sizeof_DCtx(state_.zstd), made_);
    return large_.size() + lz4_buffers_;
  }

  Result<ByteView> next() {
    while (!ended_) {
      if (unpaused_ >= kCodecPiece) {
        unpaused_ = 0;
        if (limits_.keep_going && !limits_.keep_going()) return fail(Errc::kCancelled);
      }
      const size_t before = input_.size();
      const ByteView piece = TRY(step());
      begun_ = true;
      const size_t done = std::max(piece.size(), before - input_.size());
      if (done == 0 && !ended_) return broken("the data is truncated");
      unpaused_ += done;
      state_.work += done * weight(codec_);
      made_ += piece.size();
      if (made_ > INT32_MAX) return fail(Errc::kTooLarge, "the uncompressed records exceed 2 GiB");
      TRY(hold(held_bytes()));
      if (!piece.empty()) return piece;
    }
    return ByteView();
  }

 private:
  Result<> hold(size_t bytes) const {
    return limits_.may_hold ? limits_.may_hold(bytes) : Result<>();
  }
  Result<ByteView> step() {
    if (codec_ == Codec::kLz4) return step_lz4();
    if (codec_ == Codec::kZstd) return step_zstd();
    return codec_ == Codec::kGzip ? step_gzip() : step_snappy();
  }
  std::unexpected<Error> broken(std::string_view what) const {
    return fail(Errc::kCorrupt, fmt::format("{}: {}", codec_name(codec_), what));
  }
  ByteView output(size_t size) const { return {state_.buffer.data(), size}; }

  // The library is given one block at a time, as it asks for. It then decodes straight into the
  // buffer. Java stops after the first frame, and so does this.
  Result<ByteView> step_lz4() {
    if (state_.lz4 == nullptr)
      CHECK(!LZ4F_isError(LZ4F_createDecompressionContext(&state_.lz4, LZ4F_VERSION)));
    if (!begun_) {
      LZ4F_resetDecompressionContext(state_.lz4);
      // A frame may have larger blocks, and the first is decoded whole for its first byte.
      const int size_code = input_[5] >> 4 & 7;
      lz4_buffers_ = size_t{2} << (8 + 2 * size_code);
      if (size_code > 4)
        state_.work += std::min(size_t{1} << (8 + 2 * size_code), input_.size() * 255) / 4;
    }
    size_t made = state_.buffer.size();
    size_t taken = std::min(input_.size(), lz4_wants_);
    lz4_wants_ =
        LZ4F_decompress(state_.lz4, state_.buffer.data(), &made, input_.data(), &taken, nullptr);
    if (LZ4F_isError(lz4_wants_)) return broken(LZ4F_getErrorName(lz4_wants_));
    input_ = input_.subspan(taken);
    ended_ = lz4_wants_ == 0;
    return output(made);
  }

  Result<ByteView> step_zstd() {
    if (state_.zstd == nullptr) state_.zstd = ZSTD_createDCtx();
    CHECK(state_.zstd != nullptr, "out of memory");
    if (!begun_) {
      ZSTD_DCtx_reset(state_.zstd, ZSTD_reset_session_only);
      ZSTD_DCtx_setParameter(state_.zstd, ZSTD_d_windowLogMax, limits_.zstd_window_log_max);
    }
    ZSTD_inBuffer from{input_.data(), input_.size(), 0};
    ZSTD_outBuffer to{state_.buffer.data(), state_.buffer.size(), 0};
    const size_t hint = ZSTD_decompressStream(state_.zstd, &to, &from);
    if (ZSTD_isError(hint)) return broken(ZSTD_getErrorName(hint));
    input_ = input_.subspan(from.pos);
    ended_ = hint == 0 && input_.empty();
    return output(to.pos);
  }

  Result<ByteView> step_gzip() {
    if (!state_.gzip) CHECK(inflateInit2(&state_.gzip.emplace(), 15 + 16) == Z_OK);
    z_stream& z = *state_.gzip;
    if (!begun_) CHECK(inflateReset(&z) == Z_OK);
    const size_t given = std::min(input_.size(), kCodecPiece);
    z.next_in = const_cast<Bytef*>(input_.data());
    z.avail_in = static_cast<uInt>(given);
    z.next_out = state_.buffer.data();
    z.avail_out = static_cast<uInt>(state_.buffer.size());
    const int rc = inflate(&z, Z_NO_FLUSH);
    if (rc != Z_OK && rc != Z_STREAM_END)
      return broken(z.msg != nullptr ? z.msg : "the data is truncated");
    input_ = input_.subspan(given - z.avail_in);
    const ByteView piece = output(state_.buffer.size() - z.avail_out);
    ended_ = rc == Z_STREAM_END && input_.empty();
    if (rc == Z_STREAM_END) CHECK(inflateReset(&z) == Z_OK);  // Another member may follow.
    return piece;
  }

  Result<ByteView> step_snappy() {
    constexpr uint8_t kMagic[] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0};
    constexpr size_t kHeaderSize = 16;
    const bool at_header = input_.size() >= kHeaderSize && equal(input_.first(8), kMagic);
    ByteReader in(input_);
    ByteView block;
    if (at_header)
      (void)in.bytes(kHeaderSize);
    else
      block = in.bytes(begun_ ? in.u32() : in.left());
    if (!in.ok()) return broken("a block is truncated");
    input_ = input_.last(in.left());
    ended_ = input_.empty();
    if (at_header) return ByteView();
    const auto* bytes = reinterpret_cast<const char*>(block.data());
    size_t size = 0;
    if (!snappy::GetUncompressedLength(bytes, block.size(), &size))
      return broken("the uncompressed length is missing");
    if (size > state_.buffer.size()) {
      state_.work += std::min(size, block.size() * 32);
      large_ = {};
      TRY(hold(std::min(size, block.size() * 32)));
      CodecLimits of_block = limits_;  // decompress() reserves address space up to the limit.
      of_block.max_bytes = std::min(size, limits_.max_bytes);
      large_ = TRY(decompress(Codec::kSnappy, block, of_block));
      return large_.view();
    }
    if (!snappy::RawUncompress(bytes, block.size(), reinterpret_cast<char*>(state_.buffer.data())))
      return broken("a block is malformed");
    return output(size);
  }

  const Codec codec_;
  ByteView input_;
  const CodecLimits& limits_;
  State& state_;
  size_t lz4_wants_ = LZ4F_HEADER_SIZE_MIN;
  size_t lz4_buffers_ = 0;
  Slice large_;  ///< A Snappy block that does not fit into the buffer.
  bool begun_ = false;
  bool ended_ = false;
  uint64_t made_ = 0;
  size_t unpaused_ = 0;
};

CodecPieces::CodecPieces() : state_(std::make_unique<State>()) {}
CodecPieces::~CodecPieces() = default;

void CodecPieces::begin(Codec codec, ByteView input, const CodecLimits& limits) {
  CHECK(codec != Codec::kNone && !input_);
  input_ = std::make_unique<Input>(codec, input, limits, *state_);
}

Result<ByteView> CodecPieces::next() { return input_->next(); }

// A frame that was left half read must not affect the next, and a large window is not kept.
void CodecPieces::end() {
  if (!input_->has_ended()) LZ4F_freeDecompressionContext(std::exchange(state_->lz4, nullptr));
  if (ZSTD_sizeof_DCtx(state_->zstd) > (4u << 20))
    ZSTD_freeDCtx(std::exchange(state_->zstd, nullptr));
  input_.reset();
}

uint64_t CodecPieces::work() const { return state_->work; }

uint64_t CodecPieces::weight(Codec codec) {
  return codec == Codec::kGzip ? 8 : codec == Codec::kZstd ? 3 : 1;
}

size_t CodecPieces::held_bytes() const { return input_ ? input_->held_bytes() : 0; }

Result<Decompressed> decompress_or_measure(Codec codec, ByteView input, const CodecLimits& limits,
                                           CodecScratch* scratch) {
  CodecLimits small = limits;
  small.max_bytes = std::min(limits.max_bytes, limits.whole_bytes_max);
  Result<Slice> whole = decompress(codec, input, small, scratch);
  if (whole) return Decompressed{whole->size(), *std::move(whole)};
  if (whole.error().code != Errc::kTooLarge || small.max_bytes == limits.max_bytes)
    return std::unexpected(whole.error());
  if (limits.keep_going && !limits.keep_going()) return fail(Errc::kCancelled);
  CodecPieces pieces;
  pieces.begin(codec, input, limits);
  size_t size = 0;
  while (const size_t more = TRY(pieces.next()).size())
    if ((size += more) > limits.max_bytes)
      return fail(Errc::kTooLarge, fmt::format("the output exceeds {} bytes", limits.max_bytes));
  return Decompressed{size};
}

}  // namespace taffrail
