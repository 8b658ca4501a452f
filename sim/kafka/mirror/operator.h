// The operator of two sites. It uses the operations of `taffrail mirror`, and repeats each until it
// succeeds. One that still fails a minute after the heal is a violation.
#pragma once

#include <deque>
#include <functional>
#include <string>

#include "admin/mirror/mirrors.h"
#include "sim/kafka/mirror/programs.h"
#include "sim/kafka/mirror/theme.h"

namespace taffrail::sim::mirrors {

class Operator {
 public:
  /// Both outlive it.
  Operator(Sites& sites, Programs& programs)
      : sites_(sites), judge_(sites.judge), programs_(programs) {}

  /// Sets east up, takes the ordered steps until the scenario is over, and then checks both sites.
  Result<> run(Client& c);
  void order(const Fault& step) { steps_.push_back(step); }

  // Trials use these too.
  Site primary() const { return primary_; }
  /// The time for one attempt. It is short at first, so that more steps meet faults.
  Duration timeout() const {
    return sites_.nemesis().healed() ? sites_.world.now() - Instant{} : 1_s;
  }
  template <class Attempt>
  Result<> insist(Client& c, std::string_view what, Attempt attempt) {
    return repeat(c, what, [&]() -> Result<> {
      const auto done = attempt();
      if (!done) return std::unexpected(done.error());
      return {};
    });
  }
  Result<> create(Client& c, const std::string& name,
                  const std::map<std::string, std::string>& configs = {});
  Result<> remove(Client& c, const TopicHistory& topic);
  /// Makes one attempt.
  static Result<> set_tiered(Client& c, Site site, const std::string& topic, bool is_tiered);
  /// Resumes what is paused. With `ends_stops` it also does what the manual says about a stop.
  Result<> mend(Client& c, Site site, const std::string& mirror, bool ends_stops);
  Result<> promote(Client& c, Site site, const admin::PromotionOptions& options, Duration first);

 private:
  enum class Link : uint8_t { kNone, kFollows, kForked, kEnded };

  Site standby() const { return other(primary_); }
  admin::MirrorSelection whole() const { return {name_of(primary_)}; }

  // operator.cc
  Result<> repeat(Client& c, std::string_view what, const std::function<Result<>()>& attempt);
  Result<> set_up(Client& c);
  Result<> take(Client& c, const Fault& step);
  Result<> change_topics(Client& c, MirrorStep what, int64_t amount);
  Result<> change_tiering(Client& c, Site site, bool is_tiered);
  Result<> change_access(Client& c);
  Result<> administer(Client& c, int64_t amount);
  Result<> replace_user(Client& c);
  Result<> direct_letters(Client& c, client::Cluster& tenant);
  Result<> check_accounts();
  Result<> set_queue(Client& c);
  Result<> demote(Client& c, Duration time);
  Result<> move_replicas(Client& c, Site site);
  Result<> elect_unclean(Client& c);
  Result<> rewind(Client& c, const Fault& step);
  /// A second operator with new connections does `other_work`. Returns when both have ended.
  Result<> apart(Client& c, const std::function<void(Client&)>& other_work,
                 const std::function<void()>& own_work);
  /// Writes to a restored primary until it has passed its earlier ends.
  Result<> overwrite(Client& c);
  Result<> check_figures();
  Result<> finish(Client& c);
  Result<> catch_up(Client& c, bool may_stop);
  Result<std::string> copied_state(Client& c, Site site);

  // promotions.cc
  MirrorSpec spec() const;
  /// The programs begin to use `site`.
  Result<> move_to(Client& c, Site site, Link link);
  admin::PromotionOptions sealing(Client& c) const;
  Result<> switch_over(Client& c, Duration first);
  Result<> cancel(Client& c, const Fault& step);
  Result<> migrate(Client& c, const Fault& step);
  Result<> force(Client& c, const Fault& step);
  Result<> rejoin(Client& c);
  Result<> rescue(Client& c, const admin::RejoinedTopic& topic);

  Sites& sites_;
  Judge& judge_;
  Programs& programs_;
  std::deque<Fault> steps_;
  Site primary_ = 0;
  Link link_ = Link::kNone;
  bool has_queue_ = false;   ///< The present primary has set its start.
  bool has_paused_ = false;  ///< That request may arrive at any later time.
  int32_t access_changes_ = 0;
  bool has_logged_out_ = false;
  std::vector<int64_t> removed_incarnations_;  ///< As a standby had them.
};

}  // namespace taffrail::sim::mirrors
