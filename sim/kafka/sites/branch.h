// One history of a partition, with everything that it has ever committed. No broker keeps that.
// A loss of committed entries begins another branch.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/entry.h"
#include "client/record.h"
#include "partition/mirror/state.h"
#include "partition/tier/state.h"

namespace taffrail {
struct PartitionCommand;
}

namespace taffrail::sim::sites {

/// A record or a marker.
struct Item {
  enum class Fate : uint8_t { kCommitted, kAborted, kOpen, kMarker };

  client::Record record = {};
  ProducerId producer = kNoProducer;
  Term term = {};
  LogIndex index = {};
  Fate fate = Fate::kCommitted;
  bool commits = false;    ///< For a marker.
  bool replaces = true;    ///< False if it was written after compaction was switched off.
  bool is_lost = false;    ///< An unclean election has put a filler in its place.
  bool is_broken = false;  ///< Its transaction was open when its cluster lost entries.

  bool is_same(const Item& other) const {
    return record == other.record && producer == other.producer;
  }
};
using Items = std::map<Offset, Item>;

/// Empty for fillers and commands.
Items items_in(const Entry& entry);
/// "a commit", "a tombstone", or the beginning of the value. Null is "nothing".
std::string text_of(const Item* item);

/// The part of a client's value that no other has: its first two words.
inline std::string beginning_of(std::string_view value) {
  return std::string(value.substr(0, value.find(' ', value.find(' ') + 1) + 1));
}

/// Where a record was stored. Another branch may have another record there.
struct Place {
  PartitionKey key;
  Offset offset;
  std::string beginning;  ///< The first bytes of its value.
};

struct Branch {
  size_t number = 0;  ///< Its position among the branches of its partition.
  Offset fork;        ///< The end of what it shares with the branch before it.
  Offset revived;     ///< An earlier branch has deleted the records below it.
  std::map<LogIndex, Entry> entries;
  Items items;
  std::map<Offset, Offset> markers;  ///< By each record whose transaction has ended.
  Offset start;
  Offset end;
  Offset forget_below;
  Offset local_start;  ///< The highest that any table has had.
  TierState table;
  std::set<LogIndex> lost_commands;  ///< Holes have taken them.
  MirrorState state;

  // The judges' notes.
  Offset dropped;  ///< The highest start of a replica's own log.
  std::set<Offset> delivered;
  size_t source_branch = 0;       ///< The earliest one that fits all that it has copied.
  Offset copied_from;             ///< Its end when it last began to follow.
  Offset accepted_below;          ///< An operator has accepted its gaps up to there.
  Offset unfinished = kNoOffset;  ///< The first job that a queue of this copy still needs.
  size_t unfinished_losses = 0;   ///< History::losses when that was noted.
  bool is_given = false;  ///< Its copy was promoted under a seal, and it does not follow yet.

  /// The branch that goes on without the entries from `from` on.
  Branch cut(LogIndex from) const;
  /// Returns the offsets of the records whose transaction the item ends.
  std::vector<Offset> add(Offset offset, Item item);
  /// The same for the expiry of a producer, which counts if it has no item after that entry.
  std::vector<Offset> forget(ProducerId producer, LogIndex last);
  void apply(const PartitionCommand& command);
  /// Whether a hole has taken the last entry that stated the table.
  bool may_lack_table() const;

  const Item* find(Offset offset) const;
  const Item* find(const Place& place) const;
  /// Where this branch has attempts at the write that `place` names, at whatever offset.
  std::vector<Place> attempts(const Place& place) const;
  Offset owed_from() const { return std::max(start, revived); }
  /// The item as it was written, before any marker.
  Item as_written(Offset offset) const;
  /// Only the items, as they were when the log ended there.
  Branch as_of(Offset then) const;
  /// The last committed record of the key; kNoOffset if there is none.
  Offset newest(const std::optional<std::string>& key) const;
  /// The first committed record from `from` on that no worker has got; else the end.
  Offset first_job(Offset from) const;
  /// Whether compaction may have removed the item. `is_strict` heeds Item::replaces.
  bool is_obsolete(Offset offset, bool is_strict) const;
  bool has_lost_marker() const;

 private:
  std::vector<Offset> end_transaction(ProducerId producer, bool commits);
  void reopen_from(Offset first_marker);
};

}  // namespace taffrail::sim::sites
