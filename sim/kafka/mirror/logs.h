// Everything that a partition of a run with mirrors has ever committed. No broker keeps that.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/entry.h"
#include "client/record.h"
#include "partition/mirror/state.h"

namespace taffrail::sim::mirrors {

/// A record or a marker.
struct Item {
  enum class Fate : uint8_t { kCommitted, kAborted, kOpen, kMarker };

  client::Record record = {};
  ProducerId producer = kNoProducer;
  Term term = {};
  LogIndex index = {};
  Fate fate = Fate::kCommitted;
  bool is_transactional = false;
  bool commits = false;  ///< For a marker.
  bool replaces = true;  ///< False if it was written after compaction was switched off.

  bool is_same(const Item& other) const {
    return record == other.record && producer == other.producer;
  }
};
using Items = std::map<Offset, Item>;

/// Empty for fillers and commands.
Items items_in(const Entry& entry);

struct LogHistory {
  Items items;
  Offset start;
  Offset end;
  Offset local_start;  ///< By its last kTier.
  Offset forget_below;
  bool has_lost_commit = false;   ///< A trial has damaged a commit marker of its only replica.
  MirrorState state;              ///< By its last kMirror.
  Offset copied_from;             ///< Its end when it last began to follow.
  Offset owed;                    ///< The source's end when a planned promotion began.
  Offset unfinished = kNoOffset;  ///< The first job that a queue of this copy still needs.
  bool is_given = false;  ///< Its copy was promoted under a seal, and it does not follow yet.
  /// The branch in which it goes on after its cluster has lost entries. Copies may still hold the
  /// records of this one.
  std::shared_ptr<LogHistory> successor;

  const LogHistory& present() const { return successor ? *successor : *this; }
  /// Removes the items from that entry on, and opens the transactions that they had ended.
  void cut(LogIndex from);
  const Item* find(Offset offset) const;
  /// Returns the offsets of the records whose transaction the item ends.
  std::vector<Offset> add(Offset offset, Item item);
  /// The same for the expiry of a producer, which counts if it has no item after that entry.
  std::vector<Offset> forget(ProducerId producer, LogIndex last);
  std::vector<Offset> end_transaction(ProducerId producer, bool commits);
  /// The last committed record of the key; kNoOffset if there is none.
  Offset newest(const std::optional<std::string>& key) const;
  /// Whether compaction may have removed the item. `is_strict` heeds Item::replaces.
  bool is_obsolete(Offset offset, bool is_strict) const;
};

}  // namespace taffrail::sim::mirrors
