// Procedures that need a long order of events. Each has its own topics and a second mirror, so the
// programs and the main mirror go on beside it. The judge sees these topics as it sees the others.
//
// The step's amount is a sum: 1 chooses the variant, 2 gives the mirror a prefix, and 4 disguises a
// source of one broker as Kafka. docs/internals/simulator.md lists the exceptions.
#pragma once

#include <set>

#include "sim/kafka/mirror/mirroring.h"

namespace taffrail::sim::sites {

class Trial : public Mirroring {
 public:
  explicit Trial(const Procedure& procedure);

  // trials.cc
  Result<> miss_tombstone();
  Result<> miss_marker();
  Result<> cross_cold_gaps();
  Result<> keep_jobs();
  Result<> use_groups();
  Result<> undelete();
  Result<> keep_expired();
  Result<> pause_late();

  // leftovers.cc
  /// The amount chooses one of five stories.
  Result<> leave_behind();

  // mistakes.cc
  Result<> make_mistakes();
  Result<> grant_rights();

 private:
  client::TopicPartition at(Site site) const {
    return {site == to_ ? spec_.prefix + name_ : name_, 0};
  }
  /// It has no topic if a loss has just taken that.
  PartitionKey key_at(Site site) {
    const Topic* topic = history_.find(site, at(site).topic);
    return {topic == nullptr ? TopicId() : topic->id, 0};
  }
  PartitionKey source() { return key_at(at_); }
  Branch& log(Site site) { return history_.log(key_at(site)); }
  bool has_third_switch() const { return (step_.amount & 4) != 0 && sites_.replicas(at_) == 1; }

  // trials.cc
  void vary_mirror(bool may_disguise);
  /// Creates the topic at the source, and writes the keys a, b and c.
  Result<> create_source(const Configs& configs = {});
  /// Each letter is a key.
  Result<> write_keys(std::string_view keys, bool are_deleted = false);
  Result<> trim_source(Offset start);
  Result<> set_config(Site site, std::string_view config, const std::string& value);
  Result<> alter_cluster(Site site, std::string_view config, const std::string& value);
  /// Pauses or resumes retention in the source's cluster.
  Result<> pause_cluster(bool is_paused);
  Result<> add_own();
  Result<> pause_own();
  Result<> catch_up_own(bool may_stop = false);
  Result<> promote_own(const std::string& topics = {});
  Result<> end();
  Result<> open_queue(Site site, const std::string& group, Offset start);
  /// A worker accepts records until at most `left` of `jobs` remain.
  Result<> work(Site site, const std::string& group, std::set<Offset>& jobs, size_t left);
  std::set<Offset> offsets_at(Site site);
  void need_jobs_from(Site site, Offset first);
  Result<> expire_tombstone_of(std::string_view key);
  Result<> give_up_commit();
  Result<> read_at_source(const std::string& group, Offset until);
  Result<> read_at_copy(const std::string& group, Offset from);
  Result<> move_consumers();
  Result<> delete_groups();

  // leftovers.cc
  Result<> set_offset(Site site, const std::string& group, Offset offset);
  Result<Offset> offset_at(Site site, const std::string& group);
  Result<> commit_at_both();
  Result<> go_on_committing();
  Result<> trim_late();
  Result<> forget_producer();
  Result<> keep_copy();

  // mistakes.cc
  Result<> see_refused(std::string_view what, client::Cluster& by, const MirrorRequest& request);
  Result<> see_obstacle(const MirrorSpec& spec, MirrorRemark::Kind kind);
  Result<> see_remark(MirrorRemark::Kind kind, const std::string& subject);
  Result<> give_bad_options();
  Result<> give_bad_orders();
  Result<> take_names();

  const Site to_;
  const bool is_variant_;
  const std::string name_;  ///< The mirror and its first source topic have this name.
  MirrorSpec spec_;
};

}  // namespace taffrail::sim::sites
