// One round of one mirror. round.cc reads the source and waits for the partitions, sync.cc copies
// topics, configs and access, commit.cc copies offsets, held_offsets.cc their deletion, and
// describe.cc compares the two clusters.
#pragma once

#include <tuple>

#include "mirror/fill/offset_sender.h"
#include "mirror/rounds/differences.h"
#include "mirror/rounds/reader.h"

namespace taffrail::mirror::rounds {

/// What the rounds of one mirror share during one leadership of group 0.
struct Progress {
  using Period = std::pair<TopicId, int64_t>;  ///< A topic, and its TopicMirror::since.
  using QueueKey = std::tuple<std::string, PartitionKey, int64_t>;
  struct FirstCopy {
    std::vector<Offset> ends = {};  ///< It is over when it has reached them.
    Instant awaited_until = {};     ///< Rounds wait this long, so that a small topic misses none.
    bool is_over = false;
  };

  Term term = {};
  uint32_t rounds = 0;
  /// It is held from reading configs to storing them, so that older ones never replace newer ones.
  Mutex syncing;
  Mutex committing;  ///< It keeps `queue_starts` in the order of the coordinators' logs.
  std::map<Period, FirstCopy> first_copies;
  /// The starts that were copied. A coordinator cannot tell whether a queue's start has changed.
  std::map<QueueKey, Offset> queue_starts;
  Instant queue_starts_expire = {};
  std::map<TopicId, int64_t> final_rounds;  ///< The last that has stored the topic's offsets.

  std::optional<Instant> completed;  ///< When the last completed round began.
  Remarks remarks;
  Remarks refusals;  ///< What the coordinators have said against the last copied offsets.
  std::map<std::string, std::string> refused_topics;  ///< As in a SiteDescription.
  std::map<TopicId, MirrorRemark> lowered;  ///< The copies whose local retention had to fall.
  std::optional<ConfigMap> stranded;        ///< It is newer than MirrorFindings::stranded.

  const ConfigMap& stranded_in(const ClusterImage& image, const std::string& name) const;
};

Duration round_interval(const ClusterImage& image);
/// The names of those of `topics` that the source still has.
Names names_at_source(const Listing& listing, const std::vector<MirrorTopic>& topics);

class Round {
 public:
  /// The references outlive it.
  Round(Service& service, Reader& reader, Progress& progress, MirrorRecord mirror);

  /// Call one of these three, once. This one returns whether it has completed without an error of
  /// the source, and leaves its remarks in the Progress.
  bool run(Task& task);
  MirrorReply run_final(Task& task, const MirrorRequest& request);
  /// Reads and compares both clusters, and copies nothing.
  MirrorReply run_comparison(Task& task, const MirrorRequest& request);

 private:
  using Kind = MirrorRemark::Kind;
  struct Survey {
    std::vector<MirrorPartition> all = {};  ///< In the order of their keys.
    /// One without a key or a leader if the partition was not asked for.
    const MirrorPartition& operator[](const PartitionKey& key) const;
    bool contains(const PartitionKey& key) const { return (*this)[key].key == key; }
  };
  /// A following topic.
  struct Copy {
    MirrorTopic topic = {};
    std::vector<Offset> starts = {};  ///< It may be shorter than `ends`.
    Result<std::vector<Offset>> ends = {};
    bool is_new = false;  ///< This round has created it.
    /// The source had it before the groups' offsets were read, so they are not a namesake's.
    bool owns_offsets = false;
    bool has_arrived = false;  ///< It takes part in the round, and has reached `ends`.
  };
  /// The order is that of precedence.
  enum class Standing : uint8_t { kOutside, kArrived, kBehind, kUnreachable, kFailed };

  const ClusterImage& image() const { return broker_.controller().image(); }
  /// Whether the leadership and the mirror are still those with which the round began.
  bool is_current() const;
  /// The mirror's topics that follow it, or else those that were promoted.
  std::vector<MirrorTopic> own_topics(bool following) const;
  /// Null unless the topic still follows in the same period.
  const TopicRecord* find_following(const TopicId& id, int64_t since) const;
  /// Whether remarks about the topic concern the caller.
  bool concerns(const TopicId& id) const { return is_whole_ || requested_.contains(id); }
  Instant deadline_in(Duration time) const { return std::min(limit_, runtime_.now() + time); }
  Survey survey(Task& task, const std::vector<MirrorTopic>& topics);
  Remarks all_remarks() const;
  void publish_remarks(bool has_completed);

  bool has_groups() const { return !mirror_.spec.groups.empty() && !mirror_.is_finished; }
  /// Returns the following topics that the request is about.
  std::vector<MirrorTopic> take_request(const MirrorRequest& request);
  void add_partitions(const MirrorTopic& topic, MirrorReply& reply);

  bool run_steps(Task& task);
  bool read_or_remark(Task& task);
  Result<> read(Task& task);
  void read_groups(Task& task, const Listing& listing);
  /// Whether every partition had all that the round has read, before that was read.
  bool was_level() const;
  bool await_partitions(Task& task);
  Standing judge(const Copy& copy);
  bool is_in_first_copy(const Copy& copy);
  void keep_refusals(Remarks refusals);
  /// Removes the remarks that the comparison repeats under a name that can be accepted.
  void drop_compared_remarks();
  void complete(Task& task);
  /// Returns whether waiting may remove all the remarks that it has added.
  bool find_obstacles(const MirrorTopic& topic, Remarks& obstacles);

  // In sync.cc.
  /// Returns a listing from after the configs were read.
  Result<Listing> sync(Task& task, const Listing& listing);
  /// The topics that are to be created, or that follow and are not paused.
  Names names_to_sync(const Listing& listing);
  Result<> sync_topics(Task& task, const Listing& listing, const SourceConfigs& configs);
  /// Takes a higher delete.retention.ms out of `changes`, until the copy has arrived.
  void delay_raise(const TopicRecord& copy, ConfigMap& changes);
  Result<> store_raises(Task& task);
  Result<> choose_first_offsets(Task& task, const Listing& listing,
                                std::vector<MirrorTopic>& topics);
  Result<> sync_groups(Task& task, const SourceConfigs& configs);
  /// Returns the refused things.
  Result<std::vector<ItemReply>> submit(Task& task, MirrorChange change);

  // In commit.cc.
  std::vector<MirrorOffset> collect_offsets();
  OffsetSender offset_sender();
  /// Returns the refusals of the coordinators.
  Remarks commit(Task& task, std::vector<MirrorOffset> offsets);
  /// Removes the groups that are, or may be, queues in use here.
  void spare_local_queues(Task& task, std::vector<SetGroupConfigs>& changed);

  // In held_offsets.cc.
  /// What the coordinators here have. Nothing if one has not answered.
  std::optional<std::vector<HeldOffset>> ask_for_held_offsets(Task& task);
  /// The topic of `held`, if that is in this round, and `groups` lack the offset without an error.
  const Copy* find_if_lacking(const SourceGroups& groups, const MirrorOffset& held) const;
  Result<> delete_offsets(Task& task);

  // In describe.cc.
  /// It stands in for sync() in a round that only compares.
  Result<Listing> read_settings(Task& task, const Listing& listing);
  /// With `only`, they describe the positions of just those groups.
  SiteDescription describe_source(const std::optional<Names>& only) const;
  SiteDescription describe_here(const std::optional<Names>& only) const;
  Result<> find_hidden_findings(Task& task);
  std::vector<MirrorDifference> compare() const;
  /// Turns the differences that would refuse a promotion into remarks and findings.
  void keep_differences(Task& task);
  void add_source_offsets(MirrorReply& reply) const;

  Service& service_;
  BrokerContext& broker_;
  Runtime& runtime_;
  Reader& reader_;
  Progress& progress_;
  const MirrorRecord mirror_;
  const Instant began_;
  int64_t number_ = 0;

  bool is_final_ = false;
  bool only_compares_ = false;
  bool is_whole_ = true;  ///< It is not the final round of only some topics.
  std::set<TopicId> requested_;
  Instant limit_ = Instant::never();

  Survey before_;  ///< From before the source was read.
  Survey latest_;
  bool has_read_ = false;  ///< The next five describe the source.
  Listing listing_;
  TopicOffsets starts_;
  TopicOffsets ends_;
  SourceGroups groups_;
  Result<MirrorAccess> access_;
  std::optional<Error> groups_error_;  ///< Why the source's list of groups may be incomplete.
  bool is_open_at_source_ = false;     ///< These two come from read_settings().
  Names paused_at_source_;
  Names hidden_;  ///< The stranded topics that the login may not describe.
  std::optional<std::vector<HeldOffset>> held_;
  std::map<std::string, Copy> copies_;  ///< By the names at the source.
  Names configured_topics_;             ///< Those whose configs were read and are stored.
  ConfigMap raises_;                    ///< By topic, the values that the first sync() delayed.
  bool has_all_offsets_ = true;
  Remarks remarks_;
  Remarks group_remarks_;  ///< The comparison says the same, by names that can be accepted.
  Remarks sync_remarks_;   ///< Those of the last sync().
  Remarks wait_remarks_;   ///< Those on the last survey.
};

}  // namespace taffrail::mirror::rounds
