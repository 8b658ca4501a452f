// The oracles I-F1 to I-F7. The judge compares each entry that a copy commits with the history of
// its source. A copy is a branch too: all that it holds has to fit one branch of the source.
#pragma once

#include <array>
#include <map>
#include <string>
#include <vector>

#include "sim/kafka/sites/history.h"

namespace taffrail::sim::sites {

class MirrorJudge final : public HistoryReader {
 public:
  /// Both outlive it.
  MirrorJudge(World& world, History& history) : world_(world), history_(history) {}

  // judge.cc
  void see_batch(const PartitionKey& key, const Appended& batch) override;
  void see_expiry(const PartitionKey& key, const std::vector<Offset>& ended) override;
  void see_state(const PartitionKey& key, const MirrorState& before) override;
  void see_table(const PartitionKey& key, const TierState& before) override;
  /// An operator is about to delete this topic of an old primary, as the manual says.
  void check_rescued(const Topic& topic);
  /// A source that has lost entries gives no evidence either way while it is shorter than an empty
  /// copy, or has not reached the epoch of a compacted one. The partition then waits, and says why.
  bool may_wait(const PartitionKey& key);
  bool has_waiting_partition(Site site);

  // judge_rounds.cc
  void see_topic(Topic& topic, const TopicMirror& before, const ClusterImage& image) override;
  void see_metadata(Site site, const ClusterImage& image) override;
  void see_rewind(Site site) override;
  void see_offset(Topic& topic, size_t commit) override;
  void see_schema(Site site, int32_t id, const std::string& text);
  /// What the copies at `site` still lack; empty if nothing. With `may_stop`, a stop counts too.
  std::string what_lags(Site site, bool may_stop);
  std::string what_lags(const Topic& copy, bool may_stop);

  // What the operators have done, as far as the oracles depend on it.
  std::map<std::string, bool> seals;  ///< By mirror: its present promotion seals the source.
  std::map<std::string, std::vector<std::string>> accepted;  ///< Likewise, its differences.
  bool has_forced = false;
  bool has_misdirected = false;
  bool tombstones_expire = false;

 private:
  using Rules = std::vector<security::Rule>;
  using Verdict = std::optional<Violation>;
  /// What clients saw of a topic's source when its planned promotion began.
  struct View {
    using Bounds = std::pair<Offset, Offset>;
    std::vector<Bounds> bounds = {};  ///< The start and the end of each partition.
    std::optional<size_t> commit = {};
    std::vector<TopicId> topics = {};  ///< Those of the programs.
    size_t first_rules = 0;            ///< The position of their state in `rules_`.
    uint64_t losses = 0;
    bool may_keep_deleted = false;
  };

  // judge.cc
  /// The metadata of the period in which the log follows, or last followed.
  const TopicMirror& period_of(const PartitionKey& key);
  PartitionKey source_of(const PartitionKey& key);
  void see_own(const PartitionKey& key, const Appended& batch);
  Verdict check_copied(const PartitionKey& key, const Branch& source, const Appended& batch);
  Verdict check_change_of_branch(const PartitionKey& key, const Branch& source,
                                 const Appended& batch);
  Verdict check_ended(const PartitionKey& key, const Branch& source,
                      const std::vector<Offset>& ended, const std::string& by);
  void check_prefix(const PartitionKey& key, Offset end);
  void check_fork(const PartitionKey& key, const MirrorState& before);
  void check_keys(const PartitionKey& key, const TopicMirror& period);
  void check_lost_keys(const PartitionKey& key);
  void check_stop(const PartitionKey& key);

  // judge_promotion.cc
  void take_view(const Topic& copy, const ClusterImage& image);
  void check_promoted(Topic& copy, const ClusterImage& image);
  void check_promoted_bounds(const PartitionKey& key, const Branch& source, bool is_sealed);
  bool is_accepted(const Topic& copy, const std::string& name);
  bool had_copy(const TopicId& source) const;
  bool keeps_position(const Topic& copy, std::optional<size_t> commit);

  // judge_rounds.cc
  void check_copied_commit(const Topic& topic, const Commit& commit);
  /// The commits that the present branch of the coordinator's log holds, in its order.
  std::vector<size_t> commits_in(const Topic& topic);
  std::optional<size_t> last_commit(const Topic& topic);
  bool has_commit(const Topic& copy, std::optional<size_t> commit);
  bool has_lost_schema(Site site, const std::string& text);

  World& world_;
  History& history_;
  std::map<int32_t, std::pair<Site, std::string>> schemas_;
  /// Each state of a site's rules since it first had any, with its entry.
  std::array<std::vector<std::pair<LogIndex, Rules>>, 2> rules_;
  Rules lost_rules_;
  std::map<TopicId, View> views_;
};

}  // namespace taffrail::sim::sites
