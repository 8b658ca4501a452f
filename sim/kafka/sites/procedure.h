// One execution of a procedure by an operator, with clients of its own. This class has the
// procedures that need neither a mirror nor a bucket, and what all others are written with.
//
// An operator repeats each attempt until it succeeds, and has to succeed after the heal. It gives a
// procedure up only if that is overtaken: a topic that it uses is deleted or sealed by the other
// operator, or a site loses entries.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/kafka/sites/programs.h"

namespace taffrail::sim::sites {

enum class Link : uint8_t { kNone, kFollows, kForked, kEnded };

using Configs = std::map<std::string, std::string>;
using Changes = std::map<std::string, std::optional<std::string>>;

/// What both operators know.
struct Desk {
  Site primary = kEast;
  Link link = Link::kNone;  ///< Between the primary and the other site.
  int32_t names = 0;        ///< Numbers the topics, users and restores that they make up.
  /// The values that configs are to have in the end, which a late request may undo.
  std::map<std::pair<Site, std::string>, Changes> toggled;
  bool has_forced = false;
  bool has_lost_log = false;
  bool has_paused = false;    ///< That request may arrive at any later time.
  bool has_restored = false;  ///< At the other site.
  int32_t schema_id = 0;
  std::string last_user;
  std::set<std::string> garbage;  ///< The objects that have to go at the end.
  /// What the primary has, and its copy has to get. A loss or a promotion may undo it.
  struct Owed {
    bool queue = false;
    bool logout = false;
    std::vector<int64_t> removed_incarnations;  ///< As the copy had them.
  } owed;
};

class Procedure {
 public:
  /// All arguments outlive it.
  Procedure(TwoSites& sites, Programs& programs, Desk& desk, Client& c, const Fault& step);
  /// The same procedure with other clients.
  Procedure(const Procedure& other, Client& c);

  // procedure.cc
  Result<> set_up();
  Result<> trim();
  Result<> grow();
  Result<> add_topic();
  Result<> recreate();
  Result<> retain();
  Result<> move();
  Result<> crowd();
  Result<> finish();
  /// Reads all records and jobs of the site.
  Result<> read_site(Site site);

  // losses.cc
  Result<> copy_disks();
  Result<> rewind();
  Result<> copy_and_rewind();
  Result<> lose_end();

 protected:
  // procedure.cc
  template <class Attempt>
  Result<> insist(std::string_view what, Attempt attempt) {
    return repeat(what, [&]() -> Result<> {
      const auto done = attempt();
      if (!done) return std::unexpected(done.error());
      return {};
    });
  }
  /// `left` measures the progress of the attempts, if it is given.
  Result<> repeat(std::string_view what, const std::function<Result<>()>& attempt,
                  const std::function<uint64_t()>& left = nullptr);
  static Result<> require(bool holds, std::string why = "it has not happened") {
    return holds ? Result<>() : fail(Errc::kTimedOut, std::move(why));
  }
  bool is_overtaken();
  /// Ends the run, unless the procedure is overtaken.
  void object(Violation violation);
  /// The time for one attempt. It is short at first, so that more steps meet faults. After the heal
  /// it doubles with each attempt that uses it up.
  Duration timeout() const;
  /// A step that takes longer after the heal makes the run slow.
  Duration usual_time() const;
  Instant soon() const { return c_.in(2_s); }
  bool is_of_mirror() const { return step_.kind == KafkaFault::kMirror; }
  Site standby() const { return other(at_); }
  /// The procedure depends on this writable topic from now on. Errors: there is none.
  Result<Topic*> use(Site site, std::string_view name);
  /// That topic of the primary, or with `on=any` a drawn one that `fits`.
  Result<Topic*> choose(std::string_view usual, bool (*fits)(const Topic&) = nullptr);
  /// The configs that make the run's backups include a topic of this name.
  Configs uploading(const std::string& name) const;
  Result<> create(const std::string& name, Configs configs = {});
  Result<> remove(Topic& topic);
  Result<> alter(Site site, const std::string& topic, const Changes& changes);
  /// Makes `changes` for the step's duration, and then `back`.
  Result<> toggle(const Topic& topic, const Changes& changes, const Changes& back);
  Result<> restore_configs();
  Result<> write(const PartitionKey& key, int64_t records = 1);
  /// Makes one attempt.
  Result<> trim_to(const PartitionKey& key, Offset start);

  // losses.cc
  /// Carries out `loss` outside fibers, and then `recovery` with new clients, because a client
  /// ignores a leader whose epoch is lower than one that it knows.
  Result<> lose(const std::function<void()>& loss,
                const std::function<Result<>(Procedure&)>& recovery);
  Result<> await_borrowers();
  Result<> elect(const PartitionKey& key);
  std::vector<ReplicaId> replicas_of(const PartitionKey& key);
  Result<> recover();

  TwoSites& sites_;
  History& history_;
  Programs& programs_;
  Desk& desk_;
  Client& c_;
  const Fault& step_;
  Site at_;  ///< The primary when it began.

 private:
  Result<> await_leaders();
  Result<> overwrite();

  std::vector<const Topic*> used_;
  std::optional<uint64_t> losses_seen_;  ///< Nothing once it has caused a loss itself.
  Duration repeated_for_;  ///< The time that earlier attempts of the present step have taken.
};

}  // namespace taffrail::sim::sites
