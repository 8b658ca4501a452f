// All that the two clusters of a run have committed, and the oracles that every such run has: what
// clients are told, and what a log may delete. The judges of mirrors and of buckets read it.
//
// A branch begins only when the judge of losses has accepted a loss. A response has to fit a branch
// that was in force during its request. A violation ends the run at once.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "client/consumer/fetched.h"
#include "controller/image/cluster_image.h"
#include "sim/kafka/checkers/loss.h"
#include "sim/kafka/sites/branch.h"
#include "sim/kafka/sites/site.h"
#include "sim/world/world.h"

namespace taffrail::sim::sites {

struct Backup;

/// An offset of kGroup in a coordinator's log.
struct Stored {
  size_t commit = 0;  ///< Its position in History::commits.
  Offset offset;
  Place place;
};

struct Topic {
  Site site = kEast;
  TopicId id;
  std::string name;
  int32_t partitions = 0;
  TopicMirror mirror;
  std::map<int64_t, TopicMirror> periods;  ///< By `since`: the last state in which it followed.
  std::vector<Stored> stored;              ///< In all branches.
  bool exists = false;
  bool was_gone = false;    ///< Old disks may have brought it back since.
  bool has_shrunk = false;  ///< Old disks have had fewer partitions.
  bool is_doomed = false;   ///< An operator has asked for its deletion.
  bool was_compacted = false;
  bool keeps_jobs = false;  ///< It has taffrail.share.retain.
  bool keeps_all = false;   ///< The end of its compaction was acknowledged.
  bool is_tiered = false;
  bool was_untiered = false;  ///< Its tiering was turned off while it decided its own deletions.
  Instant uploaded_since = Instant::never();

  // The notes of the judge of buckets.
  const Backup* origin = nullptr;  ///< For a restored topic.
  TopicId original;                ///< Its id in that backup.
  // The notes of the judge of mirrors.
  /// By `since`, for each planned promotion: whether the source was sealed.
  std::map<int64_t, bool> planned;
  bool was_outside = false;  ///< It was paused or stopped at some time.
  bool took_gap = false;     ///< An operator has accepted a gap at some time.
  Instant first_round = Instant::never();
  int64_t moved_in = -1;  ///< The last `since` under which a local commit was stored.

  bool follows() const { return exists && mirror.follows(CopyOrigin::kMirror); }
  bool is_writable() const { return exists && !is_doomed && mirror.role == MirrorRole::kWritable; }
};

/// A commit of kGroup. Its metadata is its position in History::commits.
struct Commit {
  Site site = kEast;
  Offset offset;
  Instant at;
  std::vector<std::string> outputs;  ///< The values that were acknowledged before it was sent.
  int64_t since = 0;                 ///< That of kOrders, if all brokers knew it then.
  bool is_atomic = false;            ///< It belongs to the transaction of its outputs.
  Instant acknowledged = Instant::never();
  std::optional<Place> place = {};  ///< At its own site.

  bool is_acknowledged() const { return acknowledged != Instant::never(); }
};

/// The deletions that the operators have asked for. A request may arrive at any later time.
struct Deletions {
  struct Limits {
    int64_t bytes = INT64_MAX;
    int64_t ms = INT64_MAX;
  };
  std::map<std::pair<Site, client::TopicPartition>, Offset> trims;
  std::map<std::string, Limits> retention;  ///< The lowest for the topics of each name.
  /// False once a forced promotion or old disks may have undone the end of a compaction.
  bool keeps_policies = true;
};

/// A batch that has just been added to the present branch.
struct Appended {
  Offset from;
  Offset end;
  Offset first = kNoOffset;   ///< A filler has no first item.
  std::vector<Offset> ended;  ///< The records whose transaction it has ended.
};

/// Each call follows the change of the history.
class HistoryReader {
 public:
  virtual void see_topic(Topic& /*topic*/, const TopicMirror& /*before*/, const ClusterImage&) {}
  virtual void see_metadata(Site /*site*/, const ClusterImage& /*image*/) {}
  /// The site's metadata goes on from History::metadata_seen.
  virtual void see_rewind(Site /*site*/) {}
  virtual void see_batch(const PartitionKey& /*key*/, const Appended& /*batch*/) {}
  virtual void see_expiry(const PartitionKey& /*key*/, const std::vector<Offset>& /*ended*/) {}
  virtual void see_state(const PartitionKey& /*key*/, const MirrorState& /*before*/) {}
  virtual void see_table(const PartitionKey& /*key*/, const TierState& /*before*/) {}
  /// Unlike the others, this call precedes the change of Topic::stored.
  virtual void see_offset(Topic& /*topic*/, size_t /*commit*/) {}

 protected:
  ~HistoryReader() = default;
};

class History final : public LossListener {
 public:
  /// The invariants under which the common oracles are reported.
  struct Names {
    std::string_view false_read, skipped, deleted, unwritten, stuck;
  };
  using Check = std::function<std::optional<Violation>(const Branch&)>;

  History(World& world, const Names& reported) : names(reported), world_(world) {}
  Instant now() const { return world_.now(); }

  // history.cc: what brokers commit, and what they lose.
  void see_metadata(Site site, LogIndex index, const ClusterImage& image);
  void see_entry(const PartitionKey& key, const Entry& entry);
  void see_cut(const PartitionKey& key, LogIndex from, LogIndex prefix) override;
  void see_hole(const PartitionKey& key, const Hole& hole) override;
  void see_dropped(const TopicId& topic) override;
  /// The site's metadata has been put back to that entry.
  void rewind(Site site, LogIndex index);

  /// Null if the site has no such topic now.
  Topic* find(Site site, std::string_view name);
  /// The partitions of the topics that the site has now, without the coordinators' topics.
  std::vector<PartitionKey> partitions(Site site) const;
  /// The present branch comes last.
  std::deque<Branch>& branches(const PartitionKey& key);
  Branch& log(const PartitionKey& key) { return branches(key).back(); }
  /// Whether a reader or a copy may find nothing at an offset at which the branch has an item.
  bool may_lack(const PartitionKey& key, const Branch& branch, Offset offset);
  /// Null if no client's record has that value.
  const Place* place_of(std::string_view value) const;
  /// Requires that `check` accepts a branch from the number `since` on that reaches `end`. It may
  /// wait for that, because brokers serve a committed entry before any of them has applied it.
  void fit(const PartitionKey& key, size_t since, Offset end, Check check);
  /// Names the partition and the offset as the violation's place.
  Violation at(Violation violation, const PartitionKey& key, Offset offset = kNoOffset);
  void blame(Violation violation);
  /// Counts a verdict that an allowance has decided. Returns true.
  bool excuse(std::string_view allowance);

  // answers.cc. Each value begins with the name of the site that got it, and a unique number.
  void see_ack(const std::string& value, const client::TopicPartition& to, Offset offset);
  void see_outcome(const std::string& value, bool is_committed);
  /// `since` is the number of the present branch when the request was sent.
  void see_read(const PartitionKey& key, size_t since, Offset from, const client::Fetched& read,
                bool committed);
  /// `end` is where that branch ended then.
  void see_lookup(const PartitionKey& key, size_t since, Offset end, int64_t time, Offset found);
  /// Call when the clusters have settled.
  void check_writes();
  /// A broker may acknowledge a record, and be killed before any broker has applied it.
  bool has_seen_all_acknowledged();
  size_t acknowledged() const { return acks_.size(); }
  bool may_be_older(int64_t time_ms, int64_t age_ms) const;

  const Names names;
  std::vector<HistoryReader*> readers;
  std::map<TopicId, Topic> topics;
  std::deque<Commit> commits;
  Deletions deletions;
  std::array<LogIndex, 2> metadata_seen{};
  std::optional<int64_t> clock_error_ms;  ///< Nothing if a fault changes a clock.
  uint64_t losses = 0;                    ///< The number of cuts, and of sites that are gone.
  std::map<std::string, uint64_t> reached;

 private:
  struct Ack {
    client::TopicPartition to;
    Offset offset;
  };
  struct Waiting {
    PartitionKey key;
    size_t since = 0;
    Offset end;
    Check check;
  };

  // history.cc
  void see_topic(Site site, const TopicRecord& record, const ClusterImage& image);
  void see_batch(const PartitionKey& key, const Entry& entry);
  void see_command(const PartitionKey& key, const PartitionCommand& command);
  void see_offset(const PartitionKey& key, Offset offset, const Item& item);
  void break_transactions(Site site);

  // answers.cc
  void see_own(const PartitionKey& key, Offset offset, const Item& item);
  void check_start(const PartitionKey& key, Offset start);
  bool is_stored(const std::string& value, const Ack& ack);

  World& world_;
  std::map<PartitionKey, std::deque<Branch>> logs_;
  std::map<std::string, Place, std::less<>> written_;  ///< By Place::beginning, as the next two.
  std::map<std::string, Ack> acks_;
  std::map<std::string, bool> outcomes_;
  std::vector<Waiting> waiting_;
};

}  // namespace taffrail::sim::sites
