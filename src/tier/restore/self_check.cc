// The leader of group 0 verifies the newest backup in small turns, one in each interval of backups.
// Each turn goes on with the next partition, from where the last turn for that one has ended. The
// check stays at the first damage that it finds.
#include <fmt/core.h>

#include <algorithm>

#include "api/leading_term.h"
#include "tier/backup/steward.h"
#include "tier/restore/steps.h"

namespace taffrail::tier {
namespace restore {
namespace {

const NoteKind kNoteSelfCheck("tier.self_check");

/// A step reads up to four blocks of one object.
constexpr int kStepsOfTurnMax = 8;

class SelfCheck final : public Part {
 public:
  explicit SelfCheck(Shard& shard) : shard_(shard), broker_(shard.broker()) {}

  void on_applied() override {
    if (broker_.runtime().shard() != ShardId(0) || scope_.cancelled() || !scope_.empty() ||
        !archive_of(image()))
      return;
    broker_.runtime().spawn(scope_, "tier/self-check", [this](Task& task) { run(task); });
  }

  void report(TierReply& reply) const override {
    if (!is_current()) return;
    if (state_.damage) reply.findings.push_back(*state_.damage);
    std::ranges::copy(state_.refusals, std::back_inserter(reply.findings));
  }

  void stop(Task& task) override {
    scope_.cancel();
    scope_.join(task);
  }

 private:
  /// It ends with the leadership, or with the archive.
  struct State {
    Term term = {};
    std::string archive = {};
    std::optional<Instant> checked = {};
    std::optional<Instant> rehearsed = {};
    std::optional<PartitionKey> key = {};         ///< The next turn begins with it.
    std::map<PartitionKey, Offset> reached = {};  ///< For those that are read in part.
    std::optional<TierFinding> damage = {};
    std::vector<TierFinding> refusals = {};
  };

  const ClusterImage& image() const { return broker_.controller().image(); }
  std::string archive() const { return archive_name(image()); }
  bool is_current() const {
    return state_.term == leading_term(broker_) && state_.archive == archive();
  }
  bool takes_turn(std::optional<Instant>& last, Duration period) const {
    const Instant now = broker_.runtime().now();
    if (last && now < *last + period) return false;
    last = now;
    return true;
  }

  void run(Task& task) {
    while (broker_.runtime().sleep_for(task, std::min(backup::backup_interval(image()), 5_s))) {
      if (!is_current()) state_ = {leading_term(broker_), archive()};
      if (state_.term == Term{} || !takes_turn(state_.checked, backup::backup_interval(image())))
        continue;
      // Other findings tell of a bucket that does not answer.
      if (const auto usable = backup::usable_backups(image()); !usable.empty())
        (void)check(task, usable.back().id);
    }
  }

  Result<> check(Task& task, const std::string& id) {
    backup::Steward steward{shard_, state_.term};
    TRY(steward.open(task));
    broker_.runtime().note(kNoteSelfCheck, [&](Note& note) { note.says("checks backup {}", id); });
    RestoreRecord what{"verification", "", steward.archive.name, id};
    const auto opened = BackupReader::open(task, shard_, what);
    const auto read = opened ? read_on(task, **opened) : std::unexpected(opened.error());
    if (read && !*read) {
      state_.damage.reset();
      return rehearse(task, **opened, what);
    }
    // The marker was readable, so a refusal concerns this object, as it does an archived one.
    if (!read && !backup::is_lost(read.error()) && read.error().code != Errc::kRefused)
      return std::unexpected(read.error());
    // The backup may have expired meanwhile, or have lost a line to a purge.
    TRY(steward.commit(task, {}));
    const BackupRecord now = TRY(backup::find_usable(image(), id));
    if (opened && now.trouble != (*opened)->manifest().backup.trouble) return {};
    if (!read) {
      state_.damage = {"backup damaged", id, read.error().detail(), true};
      return {};
    }
    const std::optional<Gap>& gap = *read;
    const PartitionKey key = *state_.key;
    state_.damage = {"backup damaged", id,
                     fmt::format("{}: {}. `taffrail backup verify` lists all that is missing",
                                 steward.place_of(key), describe_gap("", 0, *gap).text),
                     true};
    return record_gap(task, broker_, (*opened)->entry(key), *gap);
  }

  /// A backup promises nothing about the partitions in which it is partial.
  Result<std::optional<Gap>> read_on(Task& task, const BackupReader& backup) {
    std::vector<const TierPartition*> all;
    for (const TierPartition& one : backup.manifest().partitions)
      if (backup.has(one.key) && one.start < one.end && backup.manifest().is_whole_in(one))
        all.push_back(&one);
    if (all.empty()) return std::nullopt;
    // With a fixed beginning, a cluster whose leader often changes would never reach the end.
    if (!state_.key)
      state_.key =
          all[static_cast<size_t>(broker_.runtime().random().between(0, std::ssize(all) - 1))]->key;
    auto next = std::ranges::lower_bound(all, *state_.key, {}, &TierPartition::key);
    std::erase_if(state_.reached, [&](const auto& one) { return !backup.has(one.first); });
    int steps = 0;
    for (size_t left = all.size(); left > 0 && steps < kStepsOfTurnMax; --left, ++next) {
      if (next == all.end()) next = all.begin();
      const TierPartition& of = **next;
      state_.key = of.key;
      std::vector<Gap> gaps;
      Offset at = state_.reached[of.key];
      const auto goes_on = [&] {
        if (!gaps.empty()) return false;
        state_.reached[of.key] = at;
        return steps++ < kStepsOfTurnMax;
      };
      TRY(backup.verify(task, of, at, goes_on, gaps));
      if (!gaps.empty()) return gaps.front();
      if (at >= of.end) state_.reached.erase(of.key);
      state_.key = PartitionKey{of.key.topic, of.key.partition + 1};
    }
    return std::nullopt;
  }

  // Another cluster may accept what this one refuses, so a refusal is only a note.
  Result<> rehearse(Task& task, const BackupReader& backup, const RestoreRecord& what) {
    if (!takes_turn(state_.rehearsed, broker_.config().tier.removal_interval)) return {};
    const TierReply reply = TRY(Steps(shard_, state_.term, what).rehearse(task, backup));
    state_.refusals.clear();
    for (const TierFinding& one : reply.findings)
      if (state_.refusals.size() < kFindingsOfShardMax)
        state_.refusals.push_back({"backup incomplete", what.backup,
                                   fmt::format("a restore into this cluster would refuse {}: {}",
                                               one.subject, one.text)});
    return {};
  }

  Shard& shard_;
  BrokerContext& broker_;
  State state_;
  Scope scope_;
};

}  // namespace
}  // namespace restore

std::unique_ptr<Part> make_self_check(Shard& shard) {
  return std::make_unique<restore::SelfCheck>(shard);
}

}  // namespace taffrail::tier
