// The bytes of the write-ahead log, to and from structs. Pure; every byte table is in
// docs/internals/formats.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "base/result.h"
#include "base/units.h"
#include "storage/compaction/compaction_state.h"
#include "storage/types.h"
#include "storage/wal/stamps.h"
#include "storage/wal/wal.h"

namespace taffrail {

inline constexpr uint64_t kWalGroupHeaderSize = 88;
inline constexpr uint64_t kWalLogSize = 20;  ///< One name in a group's list of logs.
inline constexpr uint64_t kWalFrameHeaderSize = 104;
inline constexpr uint16_t kWalVersion = 1;
/// Version of segments whose shard is not 0. Version 1 may be of any shard: it did not say which.
inline constexpr uint16_t kWalVersionOfShards = 2;
/// Version of segments and groups with stamps (wal/stamps.h). Only these are still written.
inline constexpr uint16_t kWalVersionStamped = 3;

constexpr uint64_t wal_round_up(uint64_t n) { return round_up_to(kWalBlock, n); }

/// What every checksum begins with. So it covers the owner, which takes no space in a frame.
uint32_t identity_crc(const WalOwner& owner);

/// First block of a segment's file.
struct WalSegmentHeader {
  uint64_t number = 0;
  WalOwner owner;
  uint64_t capacity = 0;
  bool stamped = false;
  bool operator==(const WalSegmentHeader&) const = default;
};
std::string encode_wal_segment_header(const WalSegmentHeader& header);
/// Errors: kCorrupt, kUnsupported; `file` is named in the message.
Result<WalSegmentHeader> parse_wal_segment_header(ByteView block, std::string_view file);

struct WalGroupHeader {
  uint64_t segment = 0;
  uint64_t position = 0;
  WalSequence first;
  WalSequence next;
  WalSequence durable;  ///< What was durable before this group was written.
  WalSequence floor;    ///< Below it nothing is needed any more.
  uint32_t frame_count = 0;
  uint32_t log_count = 0;
  uint64_t frames_size = 0;
  uint32_t list_crc = 0;
  /// In the mark that ends a full segment: the number of the segment where the log goes on. 0 in
  /// any other group.
  uint64_t followed_by = 0;
  bool stamped = false;
  uint16_t seal = 0;  ///< Wal::seal() of its writer. Each of its frames repeats it.

  bool is_mark() const { return frame_count == 0; }
  /// Size of header and list; where the frames begin, from the header's start.
  uint64_t frames_at() const { return kWalGroupHeaderSize + log_count * kWalLogSize; }
  uint64_t size() const { return frames_at() + frames_size; }
  /// The whole sectors that it takes in its file.
  uint64_t extent() const { return stamped ? wal_sectors_for(size()) : wal_round_up(size()); }
  /// Where its byte `at` lies in the file.
  uint64_t position_of(uint64_t at) const {
    return stamped ? wal_advance(position, at) : position + at;
  }
  bool operator==(const WalGroupHeader&) const = default;
};
std::string encode_wal_group_header(const WalOwner& owner, const WalGroupHeader& header);
/// Nothing unless `bytes` begins with a header that was written to this very place.
std::optional<WalGroupHeader> parse_wal_group_header(const WalOwner& owner, uint64_t segment,
                                                     uint64_t position, ByteView bytes);
/// True if `bytes` begins with a good header of an earlier use of this file at this place.
bool is_older_wal_group(const WalOwner& owner, uint64_t segment, uint64_t position, ByteView bytes);

std::string encode_wal_logs(const std::vector<PartitionKey>& logs);
/// Nothing if the checksum does not match.
std::optional<std::vector<PartitionKey>> parse_wal_logs(const WalGroupHeader& header,
                                                        ByteView bytes);

void encode_wal_frame_header(ByteWriter& out, const WalOwner& owner, uint64_t segment,
                             const WalFrame& frame, uint16_t seal = 0);
/// A frame header, and the payload's size. `frame.payload` is left empty; `frame.payload_crc` is as
/// stored.
struct WalFrameHeader {
  WalFrame frame;
  uint32_t payload_size = 0;
  uint16_t seal = 0;
};
/// Nothing unless `bytes` begins with a good header of segment `segment`.
std::optional<WalFrameHeader> parse_wal_frame_header(const WalOwner& owner, uint64_t segment,
                                                     ByteView bytes);

/// Whether a whole sector begins with the magic of a group, but for at most one bit.
bool begins_like_wal_group(ByteView sector);
/// The header of a written sector that would be valid here but for one flipped bit.
std::optional<WalGroupHeader> correct_wal_group_header(const WalSectors& at, ByteView sector);
/// Corrects one flipped bit in the header of the frame that `bytes` begins with, and one in its
/// payload unless that is a batch. Returns whether it has changed a bit.
bool correct_wal_frame(const WalOwner& owner, uint64_t segment, MutableBytes bytes);

void write_hard_state(ByteWriter& out, const LogHardState& state);
LogHardState read_hard_state(ByteReader& in);
std::string encode_hard_state(const LogHardState& state);
Result<LogHardState> decode_hard_state(ByteView bytes);

/// The content of a state frame: everything about a log except its entries.
struct LogState {
  bool possibly_longer = false;
  bool hard_state_doubtful = false;
  bool caching = false;               ///< LogPromise::caching().
  bool doubts_only_unsynced = false;  ///< LogPromise::doubts_only_unsynced().
  /// The store may have data files. A release that knows none refuses such a state.
  bool with_data_files = false;
  bool reset = false;  ///< Entries before this frame are void.
  LogHardState hard;
  EntryId prefix;
  Offset start_offset;
  Offset prefix_offset;   ///< The Kafka offset behind the prefix.
  EntryId flushed;        ///< Last entry that lies, synced, in segments.
  Offset flushed_offset;  ///< The Kafka offset behind it.
  LogIndex last_segment;  ///< First index of the segment that holds it; 0: there is none.
  uint64_t last_segment_end = 0;
  std::optional<EntryId> snapshot;
  /// The memberships in force at the prefix and at `flushed`, ascending, one if they are the same:
  /// segments may be lost, and the voters must still be known.
  std::vector<Entry> configs;
  int64_t joined = 0;                        ///< See LogPromise::joined().
  std::optional<CompactionState> compacted;  ///< The file that ends at `prefix_offset`, if any.
  /// LogPromise::config() of a log in doubt, from which a lost journal is rebuilt.
  std::optional<Entry> promised;
};
std::string encode_log_state(const LogState& state);
Result<LogState> decode_log_state(ByteView bytes);

}  // namespace taffrail
