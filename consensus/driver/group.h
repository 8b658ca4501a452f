// The state that the driver keeps for one Raft group.
#pragma once

#include <memory>
#include <set>
#include <vector>

#include "consensus/driver/caching.h"
#include "consensus/driver/driver.h"
#include "consensus/driver/histories.h"
#include "consensus/driver/relay.h"
#include "runtime/sync.h"
#include "storage/compaction/compacted_file.h"

namespace taffrail {

/// Counts the fibers that wait inside a group's log or events. RaftDriver::remove() waits for them.
struct GroupUses {
  size_t count = 0;
  WaitQueue none;
};

class GroupUse {
 public:
  explicit GroupUse(std::shared_ptr<GroupUses> of) : of_(std::move(of)) { ++of_->count; }
  ~GroupUse() {
    if (--of_->count == 0) of_->none.notify_all();
  }
  GroupUse(const GroupUse&) = delete;
  GroupUse& operator=(const GroupUse&) = delete;

 private:
  const std::shared_ptr<GroupUses> of_;
};

struct RaftGroupState {
  RaftGroupState(DriverState& d, const PartitionKey& k, Log& l, Raft r, GroupEvents& e)
      : driver(d), key(k), log(l), raft(std::move(r)), events(e) {}

  bool compacted_is_damaged() const { return log.compacted() && log.compacted()->damaged(); }
  bool needs_repair() const { return compacted_is_damaged() || !log.holes().empty(); }
  /// The same, or its owner waits for a snapshot.
  bool awaits_repair() const { return needs_repair() || events.lacks_state(); }

  DriverState& driver;
  PartitionKey key;
  uint64_t incarnation = 0;  ///< Distinguishes this group from an earlier one of the same key.
  Log& log;
  Raft raft;
  GroupEvents& events;
  Configuration bootstrap;             ///< The membership before the log's first entry.
  std::vector<EntryMeta> uncommitted;  ///< Metadata of the entries above raft.commit().
  Offset commit_offset;
  Term opened_term;    ///< Leader: the term whose first entry is committed,
  LogIndex opened_at;  ///< and that entry's index.
  WalSequence marked;  ///< The log's sequence at the last persist mark.
  /// Follower: the last acknowledgement that was queued, and its number in the DurableQueue.
  struct {
    uint64_t number = 0;
    uint64_t serial = 0;
    LogIndex match;
  } last_ack;
  std::string quarantine;
  Instant deadline = Instant::never();  ///< Its key in RaftDeadlines.
  bool fetching_snapshot = false;
  bool giving_up = false;  ///< GroupEvents::give_up() is running.
  /// The log may be the new one already, while Raft knows the old one.
  bool installing_snapshot = false;
  std::set<ReplicaId> sending_snapshot;
  LogIndex reported_durable;
  CachingLimits caching;
  std::unique_ptr<Relaying> relaying;  ///< Null unless the topic is relayed.
  /// Shared, because a fiber may still wait after the group is removed.
  const std::shared_ptr<GroupUses> uses = std::make_shared<GroupUses>();
  std::optional<ReplicaId> asked_to_lead;  ///< The last target (RaftGroup::hand_over).
  Instant ask_next;
  HistoryProgress history;
};

/// Identifies a group across waits.
struct GroupRef {
  PartitionKey key;
  uint64_t incarnation = 0;
};

/// Stops the replica at least until its broker restarts. It then neither votes nor serves.
void put_in_quarantine(RaftGroupState& g, std::string_view invariant, const std::string& detail);

/// Raft's view of the log: the terms and memberships that storage keeps in memory.
Result<LogView> view_of(const Log& log, const Configuration& bootstrap);

}  // namespace taffrail
