// The journal holds everything that enters the world of a run (docs/internals/formats.md). Pure.
#pragma once

#include "sim/kafka/outside/spec.h"

namespace taffrail::sim::outside {

/// A live run writes a checkpoint this often, so no two entries lie much further apart.
inline constexpr Duration kCheckpointInterval = 1_s;
inline constexpr size_t kJournalEntryOverhead = 33;

struct JournalEntry {
  enum class Kind : uint8_t {
    kOpened,      ///< Connection `id`; `number` is its Entrance * kBrokers + its broker.
    kReceived,    ///< Connection `id` has sent `bytes`.
    kClosed,      ///< Connection `id`.
    kPrinted,     ///< Process `id` has printed `bytes`.
    kExited,      ///< Process `id` has ended with the status `number`.
    kArm,         ///< `bytes` is the line of a fault.
    kHeal,        ///< It has no fields.
    kSkipped,     ///< The wall clocks catch up on `number` seconds that the world has skipped.
    kCheckpoint,  ///< `bytes` is the trace hash.
    kEnd,         ///< The same; `id` is the time in nanoseconds that the page should show.
  };
  Kind kind = Kind::kCheckpoint;
  uint64_t id = 0;
  uint32_t number = 0;
  std::string_view bytes = {};
  Duration at = {};  ///< Since the cluster became ready.
};

std::string journal_head(const RunSpec& spec);
std::string journal_frame(const JournalEntry& entry);

/// It points into the bytes from which it was read.
struct Journal {
  RunSpec spec;
  std::vector<JournalEntry> entries;

  bool is_whole() const {
    return !entries.empty() && entries.back().kind == JournalEntry::Kind::kEnd;
  }
};
/// Errors: as open_journal() in replay.h.
Result<Journal> read_journal(std::string_view bytes, std::string_view build);

}  // namespace taffrail::sim::outside
