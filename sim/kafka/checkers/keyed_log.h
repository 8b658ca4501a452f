// The whole history of a compacted partition, as no broker keeps it, and what may be left of it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/entry.h"
#include "base/violation.h"
#include "client/record.h"
#include "storage/log/log.h"

namespace taffrail::sim {

/// Every entry that some replica has applied.
using AppliedLog = std::map<LogIndex, Entry>;
/// The same for each partition of a compacted topic.
using AppliedLogs = std::map<PartitionKey, AppliedLog>;

/// All entries of a compacted file; none if `file` is null. Errors: as CompactedFile.
Result<std::vector<Entry>> read_whole(Task& task, std::shared_ptr<CompactedFile> file);

/// The batches that a replay of `log` up to entry `last` gets: the compacted ones, then the others.
/// Errors: kOutOfRange if some were deleted, or compacted during the call; as Log::read_entries.
Result<std::vector<Entry>> read_for_replay(Task& task, Log& log, LogIndex last);

class KeyedLog {
 public:
  /// The entries `cut_off` were applied and then lost. A compacted file may show their effects.
  explicit KeyedLog(const AppliedLog& applied, std::span<const Entry> cut_off = {});

  /// I-S4, I-S17: a compacted file holds exactly the newest committed record of each key in
  /// [`start`, `clean_point`), less the tombstones and markers that an entry lets go.
  std::optional<Violation> check_file(std::span<const Entry> file, Offset start,
                                      Offset clean_point) const;
  /// A reader of committed records was given `records` for [`from`, `next`). They are the log's,
  /// and each one that it missed has a newer one or was let go.
  std::optional<Violation> check_poll(Offset from, Offset next,
                                      std::span<const client::ConsumedRecord> records) const;
  /// A reader that was given `records` for [`start`, `end`) has the same map of keys as one that
  /// saw everything.
  std::optional<Violation> check_map(Offset start, Offset end,
                                     std::span<const client::ConsumedRecord> records) const;
  /// I-D1: the log has that record at `offset`.
  std::optional<Violation> check_acknowledged(Offset offset, const client::Record& record) const;
  /// I-T5, for writers whose values all differ.
  std::optional<Violation> check_values_unique() const;

 private:
  enum class Fate : uint8_t { kCommitted, kAborted, kOpen, kMarker };
  struct Item {
    client::Record record;
    Fate fate = Fate::kCommitted;
    Offset marker = kNoOffset;      ///< The end of its transaction, if it has one.
    Offset replaced_at{INT64_MAX};  ///< The next committed record of its key.
    std::string_view kind() const;
  };
  std::string why_it_stays(const Item& item) const;
  std::optional<Violation> check_given(Offset offset, const client::Record& record) const;
  std::optional<Violation> check_is_newest(Offset offset, Offset end) const;
  /// Whether a log that is compacted up to `end` has to hold the item.
  bool must_stay(Offset offset, const Item& item, Offset end) const;

  std::map<Offset, Item> items_;
  Offset forget_below_;
  /// The keys in transactions whose marker was cut off, so that they may have two outcomes.
  std::set<std::optional<std::string>> undecided_;
};

}  // namespace taffrail::sim
