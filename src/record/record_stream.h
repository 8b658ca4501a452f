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

  /// The payload of `batch` is compressed, and has passed check_stream_start(). Its bytes outlive
  /// the stream, unless they are `owned`.
  explicit RecordStream(const BatchView& batch, CodecLimits limits = {}, Slice owned = {});

  /// Moves to the first record at or after `from`, without holding it or the records before it.
  /// Returns nothing if there is none. Errors: as CodecPieces::next().
  Result<std::optional<Head>> seek(Offset from);
  /// Reads the record that seek() has found. It is valid until the next call. Errors: as seek().
  Result<RecordView> read();
  /// The same, but if the record may not be held, only the first bytes of its value are kept.
  Result<RecordView> read_or_cut();
  /// Instead of read(): the next of the bytes that follow the record's length; empty at their end.
  Result<ByteView> read_piece();

  /// Whether it reads `batch`, and has passed no record at or after `from`.
  bool can_seek(const BatchView& batch, Offset from) const;
  size_t held_bytes() const { return bytes_.size() + pieces_.held_bytes() + record_bytes_; }

 private:
  Result<bool> has_bytes();
  /// Up to `count` bytes of the record, and at least one.
  Result<ByteView> take_some(size_t count);
  /// Passes `count` bytes, and appends them to `to` unless that is null.
  Result<> take(size_t count, std::string* to);
  /// Appends the bytes of a varint to `to`, and returns a reader of them.
  Result<ByteReader> take_varint(std::string& to);
  Result<> hold(size_t record_bytes);
  Result<> read_head();
  Result<> finish_record(std::string* to);

  const Slice bytes_;
  const BatchView batch_;
  const std::function<Result<>(size_t)> may_hold_;
  CodecLimits limits_;
  CodecPieces pieces_;
  ByteView piece_;  ///< The unread part of the latest piece.
  std::optional<Head> head_;
  std::string record_;       ///< The bytes that have been read of the record at `head_`.
  size_t record_bytes_ = 0;  ///< The memory that is granted for `record_`.
  size_t left_ = 0;          ///< The unread bytes of that record.
  bool has_given_head_ = false;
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

  /// The stream copies `batch`, and must not outlive this object. See CodecLimits for `may_hold`.
  std::unique_ptr<RecordStream> begin(const BatchView& batch,
                                      std::function<Result<>(size_t)> may_hold = nullptr);
  void pause() const {
    if (pause_) pause_();
  }
  /// Null unless a stream can continue with `batch` at `from`.
  std::unique_ptr<RecordStream> take(const BatchView& batch, Offset from);
  /// Drops the oldest streams while there are more than 8, or while they hold more than 32 MiB.
  void keep(std::unique_ptr<RecordStream> stream);
  void clear() { streams_.clear(); }

 private:
  std::function<void()> pause_;
  std::vector<std::unique_ptr<RecordStream>> streams_;
};

}  // namespace taffrail
