// Types shared across storage: damage reports and sizes.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/entry.h"
#include "base/units.h"

namespace taffrail {

/// Raft's persistent state, as stored in a kHardState frame.
using LogHardState = HardState;

/// Bytes that were once good and are not any more. Damage is reported and kept, never cut away.
struct Damage {
  std::string file;
  uint64_t position = 0;
  ByteCount size_bytes = 0;         ///< 0 if it is not known where the damage ends.
  std::optional<PartitionKey> log;  ///< Empty: it may concern every log of the store.
  std::string what;                 ///< One line for a person.
  /// "shard-0/wal/0000000000000003.wal at 4096: frame checksum is 1, expected 2".
  std::string text() const;
  bool operator==(const Damage&) const = default;
};

/// The owner of a write-ahead log. Every checksum covers it, so a misdirected write or a copied
/// file fails verification.
struct WalOwner {
  DiskId disk;
  uint32_t shard = 0;
  bool operator==(const WalOwner&) const = default;
};

/// Where a frame's bytes begin in the write-ahead log.
struct WalPosition {
  uint64_t segment = 0;  ///< 0: nowhere yet.
  uint64_t offset = 0;
  constexpr auto operator<=>(const WalPosition&) const = default;
};

/// Knobs of one store. Every value may be tiny: simulation runs with segments of 4 KiB.
struct StoreOptions {
  std::string directory = "shard-0";  ///< Below the node's data directory; made if missing.
  WalOwner owner;
  /// The store was fully opened before, so a missing write-ahead log means loss, not a new store.
  bool used_before = false;
  /// Whether this replica is the only voter of a membership, given as the payload of its entry.
  std::function<bool(ByteView)> is_sole_voter;

  ByteCount wal_first_segment_bytes = 1u << 20;
  /// Later files begin at this size, and double up to wal_segment_bytes while more than two are in
  /// use.
  ByteCount wal_small_segment_bytes = 8_MiB;
  ByteCount wal_segment_bytes = 64u << 20;
  /// Above this many non-empty segments the oldest is released, after its live content is moved. At
  /// least 1. A store with few logs keeps fewer.
  uint32_t wal_segments_kept = 4;
  /// A group takes at least one frame, and no more than this if it takes several.
  ByteCount wal_group_bytes_max = 16u << 20;
  /// After this long without a frame, one closing mark is written.
  Duration wal_idle_mark_after{1'000'000'000};
  /// The journal of promises records how far the write-ahead log is synced, at most so much later.
  Duration journal_sequence_after = 1_s;

  /// The write-ahead log is released after so many frames and 1/128 as many for each log, even
  /// within a segment. A start takes time by the frame.
  uint64_t wal_frames_kept = 32'768;

  /// Long runs of batches go to data files of this size (data_files.h). 0: to none.
  ByteCount data_file_bytes = 64_MiB;
  /// The batches that one log has in a group are a long run from this size on.
  ByteCount run_bytes_min = 12_KiB;
  /// The long runs of a group are worth a sync of their own from this size on.
  ByteCount runs_bytes_min = 64_KiB;
  /// A dead data file waits so long to be used again before it is removed.
  Duration spare_kept = 5_s;
  /// Dead ranges between live ones wait so long, since the rest of their file may die too.
  Duration holes_after = 10_min;
  /// Batches are sent straight from files if their ranges are this long on average. 0: never.
  ByteCount send_bytes_min = 16_KiB;
  /// A verified chunk is sent unread for so long, which the page cache usually outlasts.
  Duration verified_for = 60_s;

  /// Payloads kept in memory; beyond it the oldest are evicted.
  ByteCount arena_bytes = 256u << 20;
  /// Committed bytes of a log that are worth a chunk of their own.
  ByteCount chunk_bytes = 256u << 10;
  /// A log with fewer bytes in a released write-ahead segment has them copied forward (once)
  /// instead of flushed.
  ByteCount quiet_bytes = 16u << 10;
  ByteCount segment_bytes = 1u << 30;  ///< A segment of several chunks is no larger than this.
  /// A group of the write-ahead log that takes longer makes the disk count as slow (Wal::slow).
  Duration slow_disk_after{2'000'000'000};
  /// How long the background fiber waits before it tries again when the disk was full.
  Duration full_disk_retry{500'000'000};
};

/// One log as recovery found it.
struct LogRecovery {
  PartitionKey key;
  EntryId last;  ///< Last entry that can be read.
  /// This replica may have acknowledged more than it still holds: it neither leads nor votes for a
  /// log that may be shorter. Stays set, across restarts too, until Log::settle().
  bool possibly_longer = false;
  /// See LogPromise::hard_state_doubtful().
  bool hard_state_doubtful = false;
  /// Entries behind a hole that are still on the disk (in the files set aside), the last of them.
  std::optional<EntryId> known_last;
  bool operator==(const LogRecovery&) const = default;
};

struct RecoveryReport {
  bool fresh = false;  ///< There was nothing: a new store.
  uint64_t wal_segments = 0;
  uint64_t groups = 0;
  uint64_t frames = 0;
  /// Bytes of a last group that did not arrive whole.
  ByteCount torn_bytes = 0;
  std::vector<Damage> damage;
  std::vector<LogRecovery> logs;  ///< Sorted by key.
  /// Write-ahead segments with damage, kept under these names.
  std::vector<std::string> set_aside;
};

}  // namespace taffrail
