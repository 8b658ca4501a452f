// Reading a write-ahead log back, and telling a clean end, a torn group and damage apart.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "runtime/runtime.h"
#include "storage/types.h"
#include "storage/wal/format.h"
#include "storage/wal/wal.h"

namespace taffrail {

/// A valid frame and its position.
struct ScannedFrame {
  WalFrame frame;
  WalPosition at;
  uint32_t payload_size = 0;
  /// An entry that, by a later state of its log, lies in segments: its payload was not kept.
  bool left_there = false;
  bool stamped = false;
  bool damaged = false;  ///< An entry of which only the header is intact. It has no payload.

  /// The range of its file that holds it, and its payload from the bytes of that range.
  uint64_t span() const;
  Slice payload_in(ByteView bytes) const;
};

/// A range of a segment that fails verification.
struct BadStretch {
  std::string file;
  uint64_t position = 0;
  ByteCount size_bytes = 0;
  std::string what;
  /// Sequences that it would hold: half-open; empty if its header is gone.
  std::optional<std::pair<WalSequence, WalSequence>> sequences = {};
  WalSequence group_next = {};  ///< Next sequence of its group, if that has its header.
  /// The logs whose frames it holds; nothing if unknown.
  std::optional<std::vector<PartitionKey>> logs = {};
  /// No good header follows it anywhere.
  bool last = false;
  bool counted = false;  ///< Among the torn bytes.
  /// No crash explains it: a used file is shorter than its capacity or has another owner, or the
  /// range has stamps and none of an unwritten sector.
  bool was_whole = false;
  /// Its group has an unwritten sector. Unless a mark says otherwise, it was never synced.
  bool unwritten = false;
  std::optional<ScannedFrame> entry = {};  ///< Set if the range is one entry with an intact header.
};

/// One file, seen alone.
struct WalFileScan {
  std::string file;
  uint64_t number = 0;
  uint64_t size = 0;
  /// The owner that its header and groups name, if not the expected one.
  std::optional<WalOwner> other;
  /// Empty if the first block is bad, or names another owner while the groups are ours.
  std::optional<WalSegmentHeader> header;
  std::vector<WalGroupHeader> groups;
  std::vector<ScannedFrame> frames;
  std::vector<BadStretch> bad;
  std::vector<Damage> corrected;  ///< Single flipped bits, which cost nothing.
};

/// Reads one segment. `number` is that of its name; `owner` empty: taken from its first block (for
/// looking at files of any disk). Payloads are not kept. Never fails for what the bytes are, but
/// for kUnsupported. Errors: kIo, kNotFound too.
Result<WalFileScan> scan_wal_file(Task& task, Disk& disk, const std::string& path, uint64_t number,
                                  std::optional<WalOwner> owner);

/// Reads every segment below `directory`/wal, ascending, with the payloads that may be needed.
/// Segments wholly below the floor may be left unread, and look unused.
Result<std::vector<WalFileScan>> scan_wal_files(Task& task, Runtime& runtime,
                                                const std::string& directory,
                                                const WalOwner& owner);

/// The combined scan of all segments.
struct WalScan {
  std::vector<ScannedFrame> frames;  ///< Those that are needed, in order of sequence.
  WalSequence floor;                 ///< Below it nothing counts.
  WalSequence mark;                  ///< The highest that a surviving header calls durable.
  WalSequence next;                  ///< Above every sequence that was ever given out here.
  uint64_t next_segment = 1;
  std::vector<std::string> files;  ///< All segments' paths, ascending.
  /// Files that were never written and that no other file refers to.
  std::vector<std::string> unused_files;
  /// Files with nothing at or above the floor, unless there is damage: a later one has all.
  std::vector<std::string> dead_files;
  std::set<std::string> damaged_files;
  std::vector<Damage> damage;     ///< Bad below a mark: was once durable.
  std::vector<Damage> corrected;  ///< Single flipped bits, which cost nothing.
  ByteCount torn_bytes = 0;       ///< Bad above every mark: a crash, or rarely rot after a sync.
  /// Logs that may have acknowledged more than was read; and whether that is all logs of the store.
  std::set<PartitionKey> possibly_longer;
  bool all_possibly_longer = false;
  /// Logs hit by damage, which may also have lost a term or vote.
  std::set<PartitionKey> damaged;
  bool all_damaged = false;
  uint64_t groups = 0;
};

/// The payload of a frame that was left there. Errors: kIo; kCorrupt if it no longer reads as it
/// did.
Result<Slice> read_scanned(Task& task, Disk& disk, const std::string& directory,
                           const ScannedFrame& frame);

/// Reads every segment below `directory`/wal and judges (docs/internals/formats.md, "Reading it
/// back"). It is known from elsewhere that all up to `synced` was synced. Writes nothing. Errors:
/// those of one segment; kCorrupt if what reads there belongs to another disk or shard.
Result<WalScan> scan_wal(Task& task, Runtime& runtime, const std::string& directory,
                         const WalOwner& owner, WalSequence synced = {});

/// The number in a segment's file name; nothing if it is not one.
std::optional<uint64_t> parse_wal_file_name(std::string_view name);

}  // namespace taffrail
