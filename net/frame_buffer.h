// Splits a byte stream into frames: a big-endian u32 length, then that many bytes. No I/O: the
// owner reads into space(), reports the byte count, and takes complete frames.
//
// Memory follows what was received, never what was announced (a length costs an attacker four
// bytes). Three sizes, by what the stream does:
//
//   nothing    a quiet stream: the next bytes go into a few bytes inside the object;
//   shared     small frames lie side by side in one buffer and are handed out as pieces of it; its
//              size follows how full the reads are;
//   its own    a frame larger than that grows by doubling as its bytes arrive, and once 1 MiB came
//              has address space for the rest. What one earlier frame of this stream really
//              brought, up to kCreditMax, is taken at once: a producer that sends 1 MiB again and
//              again has no byte copied twice.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/result.h"

namespace taffrail {

class FrameBuffer {
 public:
  static constexpr size_t kSharedMin = 2048;
  static constexpr size_t kSharedMax = 256 * 1024;
  static constexpr size_t kCreditMax = 1024 * 1024;
  /// The message of next() for a stream that begins with a TLS handshake.
  static constexpr const char* kSeemsTls =
      "the client seems to use TLS, which this listener does not support";

  explicit FrameBuffer(uint32_t frame_size_max) : frame_size_max_(frame_size_max) {}

  /// Where the next bytes of the stream go; never empty. Valid until the next call. Call only once
  /// next() reports that no whole frame is left.
  MutableBytes space();
  /// The first `count` bytes of the last space() are the stream's next.
  void filled(size_t count);

  /// The next whole frame without its length, sharing the buffer; empty if its end is not here yet.
  /// The frame may be kept as long as wished. Errors: kInvalid (a length that is negative as Kafka
  /// reads it), kTooLarge; the stream is useless then.
  Result<std::optional<Slice>> next();

  /// Changes the limit for later frames: a peer gets a lower one until it has identified itself.
  void set_frame_size_max(uint32_t frame_size_max) { frame_size_max_ = frame_size_max; }
  /// Frees the memory unless it holds a partial frame.
  void shrink();
  /// Bytes received and not yet handed out.
  size_t pending() const { return end_ - begin_; }
  /// Those bytes. The view is valid until the next call.
  ByteView peek() const { return buffer_.view().subspan(begin_, pending()); }
  /// Bytes of memory held, excluding buffers pinned by returned frames and untouched pages of a
  /// large buffer.
  size_t capacity() const;

 private:
  size_t wanted() const;
  size_t earned() const;
  bool has_good_space() const;
  void make_space();

  uint32_t frame_size_max_;
  size_t shared_size_ = kSharedMin;
  size_t credit_ = 0;  ///< The largest frame so far, at most kCreditMax.
  Slice buffer_;
  size_t begin_ = 0;  ///< Start of the unconsumed bytes in buffer_.
  size_t end_ = 0;    ///< End of the received bytes.
  bool quiet_ = true;
  std::array<uint8_t, 64> few_{};
};

}  // namespace taffrail
