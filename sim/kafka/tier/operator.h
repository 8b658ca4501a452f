// The operator of the bucket. It uses the operations of `taffrail backup` and `taffrail tier`, and
// configs. A step that it repeats has to succeed after the heal.
#pragma once

#include <deque>

#include "admin/tier/tiers.h"
#include "sim/kafka/tier/programs.h"
#include "sim/kafka/tier/theme.h"

namespace taffrail::sim::tiers {

class Operator {
 public:
  /// Both outlive it.
  Operator(Sites& sites, Programs& programs)
      : sites_(sites), judge_(sites.judge), programs_(programs) {}

  /// Sets east up, takes the ordered steps until the scenario is over, and then checks east.
  Result<> run(Client& c);
  void order(const Fault& step) { steps_.push_back(step); }
  /// Reads all records and jobs of the site.
  Result<> read_site(Client& c, Site site);

 private:
  using Action = TierRequest::Action;
  using Changes = std::map<std::string, std::optional<std::string>>;

  template <class Attempt>
  Result<> insist(Client& c, std::string_view what, Attempt attempt) {
    return repeat(c, what, [&]() -> Result<> {
      const auto done = attempt();
      if (!done) return std::unexpected(done.error());
      return {};
    });
  }
  static Result<> require(bool holds, std::string why = "it has not happened") {
    return holds ? Result<>() : fail(Errc::kTimedOut, std::move(why));
  }
  /// The time for one attempt. It is short at first, so that more steps meet faults. After the heal
  /// it doubles with each attempt that uses it up.
  Duration timeout() const {
    return sites_.nemesis().healed() ? std::max(10_s, repeated_for_) : 2_s;
  }
  Result<TierReply> ask(Client& c, const TierRequest& request, Site site = kEast) {
    return admin::ask_tiers(c.task, c.at(site), request, c.in(timeout()));
  }
  PartitionKey first_of(std::string_view topic) { return {judge_.find(kEast, topic)->id, 0}; }

  // operator.cc
  /// `left` measures the progress of the attempts, if it is given.
  Result<> repeat(Client& c, std::string_view what, const std::function<Result<>()>& attempt,
                  const std::function<uint64_t()>& left = nullptr);
  Result<> set_up(Client& c);
  Result<> take_steps(Client& c);
  Result<> take(Client& c, const Fault& step);
  Result<> create(Client& c, const std::string& name);
  Result<> remove(Client& c, Topic& topic);
  Result<> alter(Client& c, const std::string& topic, const Changes& changes);
  /// Sets a config for the step's duration.
  Result<> toggle(Client& c, const Fault& step, const char* topic, const char* config, bool value);
  Result<> trim(Client& c, const PartitionKey& key, Offset start);
  Result<> move(Client& c, bool drops_first);
  Result<> crowd(Client& c, Duration time);
  /// Does what the findings of `tier status` advise. Errors: the first problem among them.
  Result<> tend(Client& c);
  /// Purges the lost lines, and adds their objects to `garbage`.
  Result<> purge(Client& c, std::set<std::string>& garbage);
  Result<> finish(Client& c);

  // restores.cc
  /// Errors: also if the backup is partial.
  Result<Backup*> back_up(Client& c, bool keeps);
  Backup* draw_backup(Client& c);
  Result<> remove_backup(Client& c, Backup* backup);
  Result<RestoreRecord> plan_restore(Client& c, int64_t amount);
  Result<> restore(Client& c, int64_t amount);
  Result<> carry_out(Client& c, Site site, const RestoreRecord& what);
  /// Restores the topic of one partition at east, and returns the copy.
  Result<PartitionKey> restore_one(Client& c, const Backup& backup, const PartitionKey& key);
  /// Keeps and restores the last backup that lists the line, as `line kept` advises.
  Result<> restore_lost(Client& c, const PartitionKey& key, uint64_t line);
  /// Returns the copy, if a kept backup lists the line.
  Result<std::optional<PartitionKey>> restore_line(Client& c, uint64_t line_id);
  /// Returns whether the purge succeeded. The restore has to end in either case.
  Result<bool> purge_beside_restore(Client& c, uint64_t line_id);
  Result<> cancel_restore(Client& c, Duration after);
  Result<> check_groups(Client& c, const Topic& orders);
  Result<> check_rest(Client& c, const Backup& backup);

  // mishaps.cc
  Result<> inspect(Client& c);
  Result<> make_mistakes(Client& c);
  Result<> damage(Client& c, const Fault& step);
  Result<> misdirect(Client& c, const Fault& step);
  std::vector<ReplicaId> replicas_of(const PartitionKey& key);
  Result<> elect(Client& c, const PartitionKey& key);
  Result<> lose_end(Client& c, bool trims);
  Result<> lose_log(Client& c, int64_t amount);
  /// Deletes the partition's topic, restores it, and backs the copy up.
  Result<PartitionKey> replace_by_copy(Client& c, const PartitionKey& key);
  /// Repeats the deletions that a loss has undone, and starts the programs again.
  Result<> recover(Client& c, const Fault& loss);

  Sites& sites_;
  Judge& judge_;
  Programs& programs_;
  std::deque<Fault> steps_;
  std::map<std::string, Changes> toggled_;  ///< The final values, which a late request may undo.
  Duration repeated_for_;  ///< The time that earlier attempts of the present step have taken.
  int32_t schema_id_ = 0;
  int32_t restores_ = 0;
  bool has_restored_ = false;  ///< At west.
  bool has_recreated_ = false;
};

}  // namespace taffrail::sim::tiers
