#include "record/scanner.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "base/check.h"
#include "base/varint.h"
#include "record/codec_pieces.h"

namespace taffrail {
namespace {

/// Reads fields across the bounds of pieces. Past the end, or after an error, it gives zeros.
class PieceReader {
 public:
  explicit PieceReader(CodecPieces& pieces) : pieces_(pieces) {}

  bool ok() const { return ok_; }
  uint64_t position() const { return through_ - static_cast<uint64_t>(end_ - at_); }
  bool at_end() { return at_ == end_ && !refill(); }
  /// The codec's error, if it had one.
  const Result<>& source() const { return source_; }

  uint8_t byte() {
    if (at_ == end_ && !refill()) [[unlikely]] {
      ok_ = false;
      return 0;
    }
    return *at_++;
  }
  int32_t varint() { return static_cast<int32_t>(unzigzag(static_cast<uint32_t>(groups(5)))); }
  int64_t varlong() { return unzigzag(groups(10)); }
  /// Passes a length of at least `least`, and as many bytes.
  void skip_sized(int32_t least) {
    const int32_t size = varint();
    if (size < least) ok_ = false;
    ptrdiff_t left = std::max(size, 0);
    while (left > end_ - at_) [[unlikely]] {
      left -= end_ - at_;
      at_ = end_;
      if (refill()) continue;
      ok_ = false;
      return;
    }
    at_ += left;
  }

 private:
  uint64_t groups(int most) {
    uint64_t value = 0;
    for (int i = 0; i < most; ++i) {
      const uint8_t group = byte();
      value |= static_cast<uint64_t>(group & 0x7f) << (7 * i);
      if (group < 0x80) return value;
    }
    ok_ = false;
    return 0;
  }
  [[gnu::noinline]] bool refill() {
    if (!source_) return false;
    const Result<ByteView> piece = pieces_.next();
    if (!piece) source_ = std::unexpected(piece.error());
    if (!piece || piece->empty()) return false;
    at_ = piece->data();
    end_ = at_ + piece->size();
    through_ += piece->size();
    return true;
  }

  CodecPieces& pieces_;
  const uint8_t* at_ = nullptr;
  const uint8_t* end_ = nullptr;
  uint64_t through_ = 0;  ///< The position of `end_`.
  bool ok_ = true;
  Result<> source_;
};

Result<int64_t> walk_pieces(const BatchView& batch, PieceReader& in) {
  const auto base_timestamp = static_cast<uint64_t>(batch.base_timestamp());
  const int32_t count = batch.record_count();
  int64_t newest = -1;
  for (int32_t i = 0; i < count; ++i) {
    const int32_t length = in.varint();
    const uint64_t end = in.position() + static_cast<uint64_t>(std::max(length, 0));
    (void)in.byte();
    const auto timestamp_delta = static_cast<uint64_t>(in.varlong());
    const int32_t offset_delta = in.varint();
    in.skip_sized(-1);
    in.skip_sized(-1);
    const int32_t headers = in.varint();
    for (int32_t h = 0; h < headers && in.ok() && in.position() <= end; ++h) {
      in.skip_sized(0);
      in.skip_sized(-1);
    }
    if (!in.ok() || headers < 0 || in.position() != end)
      return fail(Errc::kCorrupt, fmt::format("record {} is malformed", i));
    if (offset_delta != i)
      return fail(Errc::kCorrupt,
                  fmt::format("record {}: unexpected offset delta {}", i, offset_delta));
    newest = std::max(newest, static_cast<int64_t>(base_timestamp + timestamp_delta));
  }
  if (!in.at_end())
    return fail(Errc::kCorrupt, fmt::format("unexpected bytes after record {}", count));
  return newest;
}

}  // namespace

RecordScanner::RecordScanner() : pieces_(std::make_unique<CodecPieces>()) {}
RecordScanner::~RecordScanner() = default;

uint64_t RecordScanner::work() const { return pieces_->work(); }

uint64_t RecordScanner::weight(Codec codec) { return CodecPieces::weight(codec); }

Result<int64_t> RecordScanner::scan(const BatchView& batch, const CodecLimits& limits) {
  const std::optional<Codec> codec = batch.codec();
  CHECK(codec && *codec != Codec::kNone, "only a compressed batch is scanned");
  TRY(check_stream_start(*codec, batch.payload()));
  pieces_->begin(*codec, batch.payload(), limits);
  PieceReader in(*pieces_);
  const Result<int64_t> newest = walk_pieces(batch, in);
  pieces_->end();
  if (!in.source()) return std::unexpected(in.source().error());
  return newest;
}

}  // namespace taffrail
