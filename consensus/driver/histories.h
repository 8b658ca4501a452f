// Compares each replica's committed entries with those of the voters (I-R20).
//
// Raft takes two entries of one index and term to be equal. That fails if a term was led twice, as
// after a restore that missed a node. So a replica asks the voters for the checksums of its
// entries, until a quorum has confirmed them. If a quorum holds another entry, the replica goes
// into quarantine. If neither side has a quorum, the difference is only reported.
//
// Two leaders of one term differ from the start of that term, and their logs meet when a link comes
// up. The starts of the last terms and the end of the log are therefore compared at once. A slow
// sweep compares all other entries, whatever made them differ.
//
// The log stores a quarantine, and a start finds any other difference anew. Only entries that both
// replicas hold and know to be committed are compared, so deletion, damage and lag cannot cause a
// report. Quarantine is safe for Raft, because the other replicas cannot distinguish it from a
// crash.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "consensus/driver/driver.h"
#include "runtime/sync.h"

namespace taffrail {

struct GroupRef;

inline constexpr std::string_view kOneHistory = "I-R20 one history";

/// How far one replica has been compared.
struct HistoryProgress {
  struct Range {
    LogIndex first;
    LogIndex end;
  };
  struct Dispute {
    LogIndex index;
    bool is_lost = false;  ///< A quorum holds another entry. This lasts as long as the log.
    std::string text;      ///< For RaftGroup::trouble().
  };

  std::vector<Range> suspects;  ///< Ascending. They are compared first.
  LogIndex swept;               ///< The sweep continues at this entry.
  std::unique_ptr<Dispute> dispute;
  uint8_t urgent_rounds = 0;  ///< The group is in the urgent queue unless this is 0.
  bool is_in_sweep = false;
};

class HistoryChecks {
 public:
  explicit HistoryChecks(DriverState& driver) : driver_(driver) {}

  /// Puts a group that is being added back in the quarantine that its log has stored.
  void restore_quarantine(RaftGroupState& g);
  /// Has the likeliest places of a difference compared soon.
  void suspect(RaftGroupState& g);
  void on_link_up(RaftGroupState& g, BrokerId node);
  void on_commit(RaftGroupState& g);
  /// The fiber that compares. It does not wake while all entries are confirmed.
  void run(Task& task);
  /// The "sums" service.
  Result<Chain> serve(Task& task, const Slice& body);
  /// RaftGroup::disputes_of_others().
  std::string reported() const;

 private:
  enum class Step : uint8_t { kDone, kMore, kLater };
  struct Tally;
  struct Report {
    Instant at;
    LogIndex index;
    bool is_lost = false;
  };
  using Queue = std::deque<std::pair<PartitionKey, uint64_t>>;  ///< With the incarnation.

  void compare_soon(RaftGroupState& g, uint8_t rounds);
  void run_urgent(Task& task);
  void run_sweep(Task& task);
  Step step(Task& task, const GroupRef& group, bool verifies = false);
  std::vector<ReplicaId> voters_to_ask(const RaftGroupState& g) const;
  Result<EntrySums> ask(Task& task, const ReplicaId& voter, const Slice& question);
  bool judge(RaftGroupState& g, LogIndex index, const Tally& tally);

  DriverState& driver_;
  Queue urgent_;
  Queue sweep_;
  std::set<BrokerId> silent_;  ///< A call to these nodes has failed in this round.
  std::map<BrokerId, Report> reports_;
  WaitQueue wake_;
};

}  // namespace taffrail
