// What a partition has lost, once the judge of losses has accepted it (loss_judge.h).
#pragma once

#include "base/entry.h"
#include "partition/given_up.h"

namespace taffrail::sim {

/// A part that an unclean election has given up, as its leader has announced it.
struct Hole {
  GivenUp part = GivenUp::kRecords;
  LogIndex first = {};  ///< The range of entries is empty in a compacted file.
  LogIndex end = {};
  Offset base = {};
  Offset next = {};
  ProducerId producer = kNoProducer;

  /// Whether a stand-in has taken that index.
  bool replaces(LogIndex index) const {
    return part == GivenUp::kRecords && first <= index && index < end;
  }
  bool holds(Offset offset) const { return base <= offset && offset < next; }
};

/// Each call precedes the change of the applied logs.
class LossListener {
 public:
  virtual void see_hole(const PartitionKey& key, const Hole& hole) = 0;
  /// The log goes on without its entries from `from` on. No disk holds the entries up to `prefix`.
  virtual void see_cut(const PartitionKey& key, LogIndex from, LogIndex prefix) = 0;
  /// The metadata has lost the topic's creation.
  virtual void see_dropped(const TopicId& topic) = 0;
  /// The metadata has lost the topic's deletion. Each of its logs may be whole, or begin anew.
  virtual void see_revived(const TopicId& /*topic*/) {}

 protected:
  ~LossListener() = default;
};

}  // namespace taffrail::sim
