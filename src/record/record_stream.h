// Reads a compressed batch that is too large to be decompressed at once, one record at a time.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "record/codec_pieces.h"
#include "record/records.h"

namespace taffrail {

/// Moves only forward. It must not be used after an error.
class RecordStream {
 public:
  struct Head {
    Offset offset;
    size_t size_bytes = 0;
  };

  /// Copies `batch`, whose payload is compressed and has passed check_stream_start().
  /// `pause` is called after about each MiB of work.
  explicit RecordStream(const BatchView& batch, std::function<void()> pause = nullptr);

  /// Moves to the first record at or after `from`, without holding it or the records before it.
  /// Returns nothing if there is none. Errors: kCorrupt; kUnsupported past a limit of CodecPieces.
  Result<std::optional<Head>> seek(Offset from);
  /// Reads the record that seek() has found. It is valid until the next call. Errors: as seek().
  Result<RecordView> read();

  /// Whether it reads `batch`, and has passed no record at or after `from`.
  bool can_seek(const BatchView& batch, Offset from) const;
  size_t held_bytes() const { return bytes_.size() + pieces_.held_bytes() + record_.capacity(); }

 private:
  Result<bool> has_bytes();
  /// Passes `count` bytes, and appends them to `to` unless that is null.
  Result<> take(size_t count, std::string* to);
  Result<> read_head();
  Result<> finish_record(std::string* to);

  const Slice bytes_;
  const BatchView batch_;
  CodecLimits limits_;
  CodecPieces pieces_;
  ByteView piece_;  ///< The unread part of the latest piece.
  std::optional<Head> head_;
  std::string record_;  ///< The bytes that have been read of the record at `head_`.
  int32_t passed_ = 0;
  int32_t passed_delta_ = -1;
};

/// A few streams whose readers have stopped in the middle. A reader that began again for each
/// part of a batch would need time that grows with the square of its size.
class UnfinishedStreams {
 public:
  /// While it lives, the streams call `pause` now and then, so that their reader can yield.
  class Pausing {
   public:
    Pausing(UnfinishedStreams& streams, std::function<void()> pause) : streams_(streams) {
      streams_.pause_ = std::move(pause);
    }
    Pausing(const Pausing&) = delete;
    Pausing& operator=(const Pausing&) = delete;
    ~Pausing() { streams_.pause_ = nullptr; }

   private:
    UnfinishedStreams& streams_;
  };

  /// The stream must not outlive this object.
  std::unique_ptr<RecordStream> begin(const BatchView& batch);
  /// Null unless a stream can continue with `batch` at `from`.
  std::unique_ptr<RecordStream> take(const BatchView& batch, Offset from);
  /// Drops the oldest streams while there are more than 8, or while they hold more than 32 MiB.
  void keep(std::unique_ptr<RecordStream> stream);

 private:
  std::function<void()> pause_;
  std::vector<std::unique_ptr<RecordStream>> streams_;
};

}  // namespace taffrail
