// The procedures around the primary's bucket. They use the operations of `taffrail backup` and
// `taffrail tier`, and configs.
#pragma once

#include "admin/tier/tiers.h"
#include "sim/kafka/sites/procedure.h"
#include "sim/kafka/tier/judge.h"

namespace taffrail::sim::sites {

/// The primary has this rule for kOrders if its clients log in, and each copy has to get it.
inline security::Rule denial_on(const std::string& topic) {
  return {.name = topic, .principal = "User:bob", .permission = security::Permission::kDeny};
}

class BackingUp : public Procedure {
 public:
  explicit BackingUp(const Procedure& procedure) : Procedure(procedure), judge_(*sites_.bucket) {}

  // backing_up.cc
  Result<> prepare();
  Result<> make();
  Result<> remove_drawn() { return remove_backup(draw_backup(at_, /*may_be_lent=*/false)); }
  Result<> disable();
  Result<> freeze();
  Result<> exclude();
  /// Makes one attempt. Errors: also if the backup is partial.
  Result<Backup*> back_up(bool keeps);
  /// Requires that a worker gets every job of the partition.
  Result<> work_off(const PartitionKey& key);
  Result<> check_last_backup();
  Result<> see_garbage_go();

  // restores.cc
  Result<> restore() { return restore_drawn(step_.amount); }
  Result<> cancel_restore();

  // mishaps.cc
  Result<> inspect();
  Result<> make_mistakes();
  Result<> damage();
  Result<> misdirect();
  Result<> lose_object();
  Result<> lose_log();
  Result<> leave();

  // costs.cc
  Result<> check_costs();

 private:
  using Action = TierRequest::Action;

  Result<TierReply> ask(const TierRequest& request) {
    return admin::ask_tiers(c_.task, c_.at(at_), request, c_.in(timeout()));
  }

  // backing_up.cc
  /// Null if the site has no backup of kOrders that can be restored.
  Backup* draw_backup(Site site, bool may_be_lent);
  Result<> remove_backup(Backup* backup);
  /// `trouble` says why a backup is partial.
  Result<> end_doubt(const std::string& trouble);
  /// Does what the findings of `tier status` advise. Errors: the first problem among them.
  Result<> tend();
  /// Purges the lost lines, and adds their objects to `garbage`.
  Result<> purge(std::set<std::string>& garbage);

  // restores.cc
  Result<RestoreRecord> plan_restore(Site from, Site to, bool is_whole);
  Result<> restore_drawn(int64_t amount);
  Result<> carry_out(Site site, const RestoreRecord& what);
  RestoreRecord plan_copy(const Backup& backup, const PartitionKey& key);
  /// Restores the topic of one partition at the primary, and returns the copy.
  Result<PartitionKey> restore_one(const Backup& backup, const PartitionKey& key);
  /// The same with a verification first, which may miss only the records of the object at `path`.
  Result<> restore_rest(const Backup& backup, const PartitionKey& key, const std::string& path);
  /// Keeps and restores the last backup that lists the line, as `line kept` advises.
  Result<> restore_lost(const PartitionKey& key, uint64_t line);
  /// Returns the copy, if a kept backup lists the line.
  Result<std::optional<PartitionKey>> restore_line(uint64_t line_id);
  /// Returns whether the purge succeeded. The restore has to end in either case.
  Result<bool> purge_beside_restore(uint64_t line_id);
  /// Takes and restores a whole backup while a transaction with a long timeout is open in kOrders.
  Result<> restore_open_transaction();
  /// The same while the cluster's least lag of compaction exceeds the greatest of kOrders.
  Result<> restore_odd_lags();
  Result<> check_orders(const Topic& orders);
  Result<> check_groups(const Topic& orders);
  Result<> check_rest(const Backup& backup);

  // mishaps.cc
  /// A stored object as it was before spoil() changed it.
  struct Spoiled {
    std::string path;
    ObjectStore::Object intact;
    Offset harmed_end;  ///< The records from here on are still readable.
  };
  /// Hides one of the stored objects among `paths`, or changes a byte of it. The judge's copy stays
  /// intact, because put_back() follows.
  std::optional<Spoiled> spoil(std::vector<std::string> paths, bool hides);
  void put_back(const Spoiled& object);
  /// The cluster has to report the object, or to stop relying on it.
  Result<> await_self_check(const Spoiled& object);
  Result<> await_sound_objects(const std::string& topic);
  /// Takes a whole backup that is kept for a restore.
  Result<Backup*> lend_backup();
  /// Deletes the partition's topic, restores it, and backs the copy up.
  Result<PartitionKey> replace_by_copy(const PartitionKey& key);
  Result<> recover_log(const PartitionKey& key, uint64_t line);

  // costs.cc
  Result<> strain_new_topic(std::string_view what);
  Result<> outlast_refusal();
  Result<> overtake_upload(const PartitionKey& key);
  Result<> read_over_slow_link(const PartitionKey& key);
  Result<> restore_frugally();

  BucketJudge& judge_;
};

}  // namespace taffrail::sim::sites
