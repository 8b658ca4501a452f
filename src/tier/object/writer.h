// Makes objects, and keeps their table short.
#pragma once

#include "record/batch.h"
#include "tier/object/object.h"

namespace taffrail::tier {

/// Folds each run of `width` rows of one level that the footers of the last two objects both hold.
/// Call it once before each new object.
void fold_rows(std::vector<TierRow>& rows, size_t width);

struct Remainder {
  Offset first;
  Slice bytes;
};
/// The object `bytes` without its batches that end at or below `start`, which lies below its end.
/// It must be checked from `start` on. Nothing if there is no such batch.
std::optional<Remainder> make_remainder(const Slice& bytes, Footer footer, Offset start);

class ObjectWriter {
 public:
  /// The object begins at `base`, or with its first batch if that begins earlier. It grows past
  /// `expected_bytes` by copying. Batches without a timestamp age from `now`. It writes into
  /// `buffer`, if one is given.
  ObjectWriter(Offset base, ByteCount block_bytes, ByteCount expected_bytes, WallTime now,
               Slice buffer = {});

  /// The object lacks the deleted offsets below `first`. Call it before add().
  void begin_at(Offset first) { first_ = row_.end = first; }
  /// Errors: kCorrupt for a wrong checksum, or for a batch that does not follow the last.
  Result<> add(const BatchView& batch);
  Offset end() const { return row_.end; }
  ByteCount size_bytes() const { return size_; }
  /// Appends the object's row to `table`, and returns its bytes. Call it once, after add(). The
  /// footer gets those of `aborted` that overlap the object.
  Slice finish(TierState& table, uint64_t random, const AbortedRanges& aborted);

 private:
  void append(ByteView bytes);

  ByteCount block_bytes_;
  WallTime now_;
  TierRow row_;
  std::optional<Offset> first_;
  std::vector<Block> blocks_;
  Slice buffer_;
  ByteCount size_ = 0;
};

}  // namespace taffrail::tier
