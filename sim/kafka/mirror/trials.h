// Episodes that need a long order of events. Each has its own topics and a second mirror, so the
// programs and the main mirror go on beside it. The judge sees these topics as it sees the others.
#pragma once

#include <set>

#include "sim/kafka/mirror/operator.h"

namespace taffrail::sim::mirrors {

class Trial {
 public:
  /// All arguments outlive it.
  Trial(Operator& person, Sites& sites, Programs& programs, Client& c);

  /// MirrorStep explains the amount.
  Result<> run(MirrorStep what, int64_t amount);

 private:
  using Configs = std::map<std::string, std::string>;

  template <class Attempt>
  Result<> insist(std::string_view what, Attempt attempt) {
    return person_.insist(c_, what, attempt);
  }
  static Result<> require(bool holds) {
    return holds ? Result<>() : fail(Errc::kTimedOut, "it has not happened");
  }
  Instant soon() const { return c_.in(2_s); }
  client::TopicPartition at(Site site) const {
    return {site == to_ ? spec_.prefix + name_ : name_, 0};
  }
  LogHistory& log(Site site) { return judge_.log({judge_.find(site, at(site).topic)->id, 0}); }

  // trials.cc
  /// Creates the topic at the source, and writes the keys a, b and c.
  Result<> create(const Configs& configs = {});
  /// Each letter is a key.
  Result<> write(std::string_view keys, bool are_deleted = false);
  Result<> trim(Offset start);
  Result<> alter(Site site, std::string_view config, const std::string& value);
  Result<> alter_cluster(Site site, std::string_view config, const std::string& value);
  /// Pauses or resumes retention in the source's cluster.
  Result<> pause_cluster(bool is_paused);
  Result<> add();
  Result<> pause();
  Result<> catch_up(bool may_stop = false);
  Result<> promote(const std::string& topics = {});
  Result<> end();
  Result<> open_queue(Site site, const std::string& group, Offset start);
  /// A worker accepts records until at most `left` of `jobs` remain.
  Result<> work(Site site, const std::string& group, std::set<Offset>& jobs, size_t left);
  std::set<Offset> offsets_at(Site site);
  Result<> expire_tombstone_of(std::string_view key);
  Result<> miss_tombstone(bool lowers);
  Result<> give_up_commit();
  Result<> miss_marker(bool aborts_next, bool by_damage);
  Result<> cross_cold_gaps();
  Result<> keep_jobs(bool is_compacted);
  Result<> read_at_source(const std::string& group, Offset until);
  Result<> read_at_copy(const std::string& group, Offset from);
  Result<> move_consumers();
  Result<> delete_groups();
  Result<> undelete();
  Result<> keep_expired(bool by_cluster);
  Result<> pause_before_following(bool at_both, bool reverses, bool by_cluster);

  // mistakes.cc
  Result<> see_refused(std::string_view what, client::Cluster& by, const MirrorRequest& request);
  Result<> see_obstacle(const MirrorSpec& spec, MirrorRemark::Kind kind);
  Result<> see_remark(MirrorRemark::Kind kind, const std::string& subject);
  Result<> give_bad_options();
  Result<> give_bad_orders();
  Result<> take_names();
  Result<> grant_rights();

  Operator& person_;
  Sites& sites_;
  Judge& judge_;
  Programs& programs_;
  Client& c_;
  const Site from_;
  const Site to_;
  const std::string name_;  ///< The mirror and its first source topic have this name.
  MirrorSpec spec_;
};

}  // namespace taffrail::sim::mirrors
