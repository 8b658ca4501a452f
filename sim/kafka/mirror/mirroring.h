// The procedures around the main mirror. They use the operations of `taffrail mirror`.
#pragma once

#include "admin/mirror/mirrors.h"
#include "sim/kafka/mirror/judge.h"
#include "sim/kafka/sites/procedure.h"

namespace taffrail::sim::sites {

class Mirroring : public Procedure {
 public:
  explicit Mirroring(const Procedure& procedure) : Procedure(procedure), judge_(*sites_.mirrors) {}

  // mirroring.cc
  Result<> prepare();
  Result<> add();
  Result<> pause();
  Result<> uncompact();
  Result<> set_queue();
  Result<> move_group();
  Result<> stray();
  Result<> misdirect();
  Result<> take_name();
  Result<> tier() { return change_tiering(true); }
  Result<> untier() { return change_tiering(false); }
  /// Brings the copy into the state that the amount of `rewind` asks for.
  Result<> prepare_for_rewind();
  Result<> catch_up(bool may_stop);
  /// Requires that the copies become equal to their sources, with their settings.
  Result<> check_copies();

  // accounts.cc
  Result<> administer();
  Result<> demote();

  // promotions.cc
  Result<> switch_over() { return complete_switch(topics_to_promote()); }
  Result<> cancel();
  Result<> migrate();
  Result<> force();
  Result<> abandon();
  Result<> rejoin();

 protected:
  // mirroring.cc
  /// Makes one attempt.
  Result<> set_tiered(Site site, const std::string& topic, bool is_tiered);

  // promotions.cc
  /// Resumes what is paused. With `ends_stops` it also does what the manual says about a stop.
  Result<> mend(Site site, const std::string& mirror, bool ends_stops);
  /// The first attempt ends after `first`.
  Result<> promote(Site site, admin::PromotionOptions options, Duration first);

  MirrorJudge& judge_;

 private:
  admin::MirrorSelection whole() const { return {name_of(at_)}; }

  // mirroring.cc
  Result<> change_tiering(bool is_tiered);
  Result<std::string> copied_state(Site site);
  Result<> check_figures();

  // accounts.cc
  Result<> change_access();
  Result<> replace_user();
  Result<> direct_letters(client::Cluster& tenant);
  Result<> check_accounts();

  // promotions.cc
  MirrorSpec spec() const;
  Result<> give_up_revived_records(Site source);
  void accept_known_differences(Site site, admin::PromotionOptions& options);
  /// The programs begin to use `site`.
  Result<> move_to(Site site, Link link);
  admin::PromotionOptions sealing() const;
  std::vector<const Topic*> topics_to_promote();
  Result<> complete_switch(const std::vector<const Topic*>& owed);
  Result<> await_copies();
  Result<> take_over();
  Result<> rescue(const admin::RejoinedTopic& topic);
};

}  // namespace taffrail::sim::sites
