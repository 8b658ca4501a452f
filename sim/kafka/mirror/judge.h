// The oracles I-F1 to I-F7. The judge compares each entry that a copy commits with the history of
// its source, and what clients are told with the history of the log that they used. A violation
// ends the run at once.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/consumer/fetched.h"
#include "controller/image/cluster_image.h"
#include "sim/kafka/checkers/loss.h"
#include "sim/kafka/mirror/logs.h"
#include "sim/kafka/sites/site.h"
#include "sim/world/world.h"

namespace taffrail::sim::mirrors {

inline constexpr const char* kOrders = "orders";
inline constexpr const char* kTable = "table";
inline constexpr const char* kSchemas = "_schemas";
inline constexpr const char* kRescued = "lost.";   ///< The prefix of rescued topics.
inline constexpr const char* kTrial = "trial-";    ///< The prefix of the names in trials.h.
inline constexpr const char* kGroup = "pipeline";  ///< It reads partition 0 of kOrders.

/// Whether the main mirror copies a topic of this name.
bool is_of_programs(std::string_view topic);

struct TopicHistory {
  Site site = 0;
  TopicId id;
  std::string name;
  int32_t partitions = 0;
  TopicMirror mirror;
  std::map<int64_t, TopicMirror> periods;  ///< By `since`: the last state in which it followed.
  /// By `since`, for each planned promotion: whether the source was sealed.
  std::map<int64_t, bool> planned;
  bool is_deleted = false;
  bool was_compacted = false;
  bool keeps_jobs = false;   ///< It has taffrail.share.retain.
  bool keeps_all = false;    ///< The end of its compaction was acknowledged.
  bool was_outside = false;  ///< It was paused or stopped at some time.
  bool took_gap = false;     ///< The operator has accepted a gap at some time.
  bool is_tiered = false;
  bool was_untiered = false;  ///< Its tiering was turned off while it decided its own deletions.
  Instant first_round = Instant::never();
  std::vector<size_t> stored;  ///< The commits of kGroup, in the order of the coordinator's log.
  std::optional<size_t> owed;  ///< The source's last commit when a planned promotion began.
  int64_t moved_in = -1;       ///< The last `since` under which a local commit was stored.

  bool follows() const { return !is_deleted && mirror.role == MirrorRole::kFollowing; }
};

/// A commit of kGroup. Its metadata is its index in Judge::commits.
struct Commit {
  Site site = 0;
  Offset offset;
  Instant at;
  std::vector<std::string> outputs;  ///< The values that were acknowledged before it was sent.
  int64_t since = 0;                 ///< That of kOrders, if all brokers knew it then.
  bool is_acknowledged = false;
  bool is_atomic = false;  ///< It belongs to the transaction of its outputs.
};

/// What the operator and the faults have done, as far as the oracles depend on it.
struct Deeds {
  bool seals = true;  ///< The present planned promotion seals its source.
  bool has_forced = false;
  bool has_misdirected = false;
  bool tombstones_expire = false;
  std::optional<Site> rewound;  ///< It was put back to old disks, or has lost a majority of them.
  std::map<std::pair<Site, client::TopicPartition>, Offset> trims;
};

class Judge final : public LossListener {
 public:
  explicit Judge(World& world) : world_(world) {}

  // What the brokers commit.
  void see_metadata(Site site, LogIndex index, const ClusterImage& image);
  void see_entry(Site site, const PartitionKey& key, const Entry& entry);
  /// Call before the site loses anything. Its logs then go on in branches of their own.
  void expect_loss(Site site);
  void see_cut(const PartitionKey& key, LogIndex from, LogIndex prefix) override;
  /// A trial gives up one compacted marker, which LogHistory::has_lost_commit states.
  void see_hole(const PartitionKey& /*key*/, const Hole& /*hole*/) override {}
  void see_dropped(const TopicId& topic) override { topics_[topic].is_deleted = true; }

  // What clients are told. Values are unique, and begin with the name of the site that got them.
  void see_ack(const std::string& value, const client::TopicPartition& to, Offset offset) {
    acks_[value] = {to, offset};
  }
  void see_outcome(const std::string& value, bool is_committed) { outcomes_[value] = is_committed; }
  void see_read(const PartitionKey& key, Offset from, const client::Fetched& read, bool committed);
  void see_schema(int32_t id, const std::string& text);
  std::vector<Commit> commits;
  Deeds deeds;

  /// The operator is about to delete this topic of an old primary, as the manual says.
  void check_rescued(const TopicHistory& topic);
  /// Call when both clusters have settled.
  void check_writes();
  /// What the copies at `site` still lack; empty if nothing. With `may_stop`, a stop counts too.
  std::string what_lags(Site site, bool may_stop);
  std::string what_lags(const TopicHistory& copy, bool may_stop);

  /// Null if the site has no such topic now.
  TopicHistory* find(Site site, std::string_view name);
  const std::map<TopicId, TopicHistory>& topics() const { return topics_; }
  LogHistory& log(const PartitionKey& key) { return logs_[key]; }
  size_t acknowledged() const { return acks_.size(); }
  /// Adds the place, if `key` is given, and ends the run.
  void blame(Violation violation, const PartitionKey* key = nullptr, Offset offset = kNoOffset);
  std::map<std::string, uint64_t> reached;

 private:
  struct Ack {
    client::TopicPartition to;
    Offset offset;
  };
  struct Place {
    PartitionKey key;
    Offset offset;
  };

  // judge.cc
  /// The metadata of the period in which the log last followed; empty if it never has.
  const TopicMirror& period_of(const PartitionKey& key);
  PartitionKey source_of(const PartitionKey& key);
  bool may_lack(const PartitionKey& key, Offset offset);
  void when_applied(const PartitionKey& key, Offset end, std::function<void()> check);
  void apply_after_loss(const PartitionKey& key, const Entry& entry);
  void apply(Site site, const PartitionKey& key, const Entry& entry);
  void see_own(const PartitionKey& key, Items items);
  void see_copied(const PartitionKey& key, Items items, Offset end);
  void check_ended(const PartitionKey& key, const std::vector<Offset>& ended,
                   const std::string& by);
  void see_expiry(const PartitionKey& key, ProducerId producer, EntryId newest);
  void see_rewritten(const PartitionKey& key, Offset offset, const Item& item);
  void see_start(const PartitionKey& key, Offset start);
  void see_state(const PartitionKey& key, const MirrorState& state);
  /// `ended` are the records whose transaction a marker at `from` has ended.
  void check_copied(const PartitionKey& key, Offset from, Offset end,
                    const std::vector<Offset>& ended);
  void check_read(const PartitionKey& key, Offset from, const client::Fetched& read,
                  bool committed);
  void check_prefix(const PartitionKey& key);
  void check_fork(const PartitionKey& key);
  void check_keys(const PartitionKey& key);
  void check_lost_keys(const PartitionKey& key);
  void check_stop(const PartitionKey& key);

  // judge_rounds.cc
  void see_role(TopicHistory& topic, const TopicMirror& mirror);
  void see_rules(Site site, const ClusterImage& image);
  void see_offsets(Site site, const Entry& entry);
  void check_copied_commit(const TopicHistory& topic, const Commit& commit);
  std::optional<size_t> last_commit(const TopicHistory& topic) const;
  bool has_commit(const TopicHistory& copy, std::optional<size_t> commit);

  World& world_;
  std::array<LogIndex, 2> metadata_seen_{};
  std::map<TopicId, TopicHistory> topics_;
  std::map<PartitionKey, LogHistory> logs_;
  std::map<std::string, Place> written_;  ///< By value: where a client's record was stored.
  std::vector<std::pair<Place, std::function<void()>>> waiting_;
  std::map<std::string, Ack> acks_;
  std::map<std::string, bool> outcomes_;
  std::map<int32_t, std::string> schemas_;
  /// Each state of a site's rules since it first had any.
  std::array<std::vector<std::vector<security::Rule>>, 2> rules_;
};

}  // namespace taffrail::sim::mirrors
