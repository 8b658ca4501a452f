// Lets an old primary follow the cluster that has taken over from it. Nothing is deleted: a topic
// with records that the other cluster lacks stays sealed.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "admin/epoch_end.h"
#include "admin/inquiry.h"
#include "admin/mirror/site.h"
#include "base/text/strings.h"
#include "controller/image/rewinds.h"

namespace taffrail::admin {
namespace {

/// Says why the sealed topic `ours` cannot follow `copy`, unless it can.
RejoinedTopic compare_with_copy(const MirroredTopic& ours, const MirroredTopic& copy,
                                bool has_own_retention) {
  RejoinedTopic verdict{.name = ours.name, .rescue_from = MirrorFrom::kStart};
  if (copy.mirror.source_id != ours.id) {
    verdict.why_not = "the other cluster's topic of this name is not a copy of it";
    return verdict;
  }
  if (!has_own_retention && needs_own_pause(ours, copy)) {
    verdict.why_not = fmt::format(
        "{} keeps records here that the other cluster does not keep; if you do not need them, "
        "remove that config and repeat the command",
        kRetentionPausedConfig);
    return verdict;
  }
  for (size_t i = 0; i < std::min(ours.reports.size(), copy.reports.size()); ++i) {
    const MirrorPartition& p = ours.reports[i];
    const MirrorState& theirs = copy.reports[i].state;
    if (theirs.fork < Offset(0)) {
      verdict.why_not = fmt::format("the copy of partition {} has no record of its fork", i);
      return verdict;
    }
    if (theirs.missed_end > p.start) {
      verdict.why_not = fmt::format("the copy of partition {} lacks records before offset {}", i,
                                    theirs.missed_end.value);
      return verdict;
    }
    if (p.end != theirs.fork)
      verdict.why_not = fmt::format("partition {} ends at offset {}, and was copied up to {}", i,
                                    p.end.value, theirs.fork.value);
    if (p.end < theirs.fork) return verdict;
  }
  if (copy.partitions < ours.partitions) verdict.why_not = "the copy has fewer partitions";
  verdict.rescue_from = MirrorFrom::kFork;
  return verdict;
}

/// Whether `ours` has followed `copy` beyond the offsets at which `copy` had left `ours`.
bool was_promoted_later(const MirroredTopic& ours, const MirroredTopic& copy) {
  if (ours.mirror.since == 0 || ours.mirror.source_id != copy.id) return false;
  if (copy.mirror.source_id != ours.id) return true;
  for (size_t i = 0; i < std::min(ours.reports.size(), copy.reports.size()); ++i)
    if (ours.reports[i].state.fork > std::max(copy.reports[i].state.fork, Offset(0))) return true;
  return false;
}

/// Whether each stopped partition had passed the comparison and copied on, and then met a gap.
/// It has nothing to save, and its rescue would wait for ever for a copied transaction to end.
bool has_only_fallen_behind(const MirroredTopic& ours, const MirroredTopic& copy) {
  for (size_t i = 0; i < ours.reports.size(); ++i) {
    const MirrorStop stop = ours.reports[i].state.stop;
    if (stop == MirrorStop::kNone) continue;
    if (stop != MirrorStop::kMissedTombstones && stop != MirrorStop::kMissedRecords) return false;
    if (i < copy.reports.size() && ours.reports[i].end <= copy.reports[i].state.fork) return false;
  }
  return true;
}

class Rejoiner {
 public:
  Rejoiner(client::Cluster& cluster, const RejoinOptions& options, Instant deadline)
      : options_(options), here_(cluster, deadline) {}

  Result<Rejoin> run(Task& task) {
    const MirrorReply before = TRY(describe_mirrors(task, here_.cluster(), "", here_.deadline()));
    TRY(inherit_options(task, before));
    check_ = TRY(check_mirror(task, here_.cluster(), spec_, here_.deadline()));
    for (const MirrorTopic& topic : check_.topics) names_.insert(topic.name);
    for (const MirrorRemark& remark : check_.remarks)
      if (remark.kind == MirrorRemark::Kind::kNameTaken) names_.insert(remark.subject);
    erase_remarks(check_, MirrorRemark::Kind::kNameTaken);
    if (std::string removal = take_removal_of_access(check_); !removal.empty())
      result_.warnings.push_back(std::move(removal));
    if (const Result<> clear = refuse_obstacles(check_); !clear)
      return spec_.copies_access && !options_.copies_access
                 ? fail(clear.error(), "the mirror inherits --access, unless you add --no-access")
                 : std::unexpected(clear.error());
    TRY(here_.await(task, [&] { return read_forks(task, before.identity); }));
    MirroredTopics sealed = TRY(topics_to_seal(task, before));
    if (options_.is_dry_run) {
      for (const MirroredTopic& topic : sealed) report({.name = topic.name});
      return std::move(result_);
    }
    TRY(here_.change(task, {.kind = MirrorChange::Kind::kSeal, .is_forced = true}, "", sealed));
    sealed = TRY(here_.await_seals(task, sealed));
    MirroredTopics turning;
    for (const MirroredTopic& ours : sealed) {
      const MirroredTopic& copy = copies_[ours.name];
      RejoinedTopic verdict = compare_with_copy(ours, copy, spec_.has_own_retention);
      if (verdict.why_not.empty()) {
        turning.push_back(following_from_forks(ours, copy));
        continue;
      }
      if (verdict.rescue_from == MirrorFrom::kFork)
        TRY(look_below_forks(task, ours, copy, verdict));
      report(verdict);
    }
    MirrorChange addition{.kind = MirrorChange::Kind::kAdd, .mirror = {spec_, check_.identity}};
    if (!sealed.empty()) addition.topics.push_back({.id = sealed.front().id});
    TRY(here_.change(task, std::move(addition)));
    TRY(here_.follow(task, spec_.name, turning));
    for (const MirroredTopic& earlier : mirrored_topics(before, spec_.name))
      if (earlier.follows()) turning.push_back(earlier);
    TRY(await_verdicts(task, turning));
    return std::move(result_);
  }

 private:
  /// The source's mirror that took over from this cluster. Null if it has none.
  Result<const MirrorRecord*> find_taker(const MirrorReply& theirs,
                                         const SourceIdentity& own) const {
    std::vector<const MirrorRecord*> found;
    for (const MirrorStatus& status : theirs.mirrors)
      if (const MirrorRecord& one = status.record;
          one.source.cluster == own.cluster && one.was_promoted && one.spec.prefix.empty())
        found.push_back(&one);
    if (found.size() > 1 && options_.topics)
      std::erase_if(found,
                    [&](const MirrorRecord* one) { return one->spec.topics != *options_.topics; });
    if (found.size() <= 1) return found.empty() ? nullptr : found.front();
    const auto describe = [](const MirrorRecord* one) {
      return fmt::format("{} has --topics '{}'", one->spec.name, one->spec.topics);
    };
    return fail(Errc::kRefused,
                "several mirrors of the source have taken over, so give the --topics of "
                "one, or remove the others: " +
                    joined(found, ", ", describe));
  }

  /// The options belong to the pair of sites. They are those of a rejoin that is being repeated,
  /// or else of the mirror that took over, or else of the last mirror of this name here.
  Result<> inherit_options(Task& task, const MirrorReply& own) {
    spec_ = {.name = options_.name, .source = options_.source, .topics = ".*", .groups = ".*"};
    const MirrorReply theirs = TRY(here_.describe_source(task, spec_));
    const MirrorRecord* model = nullptr;
    for (const MirrorStatus& status : own.mirrors)
      if (status.record.spec.name == spec_.name && status.record.spec.prefix.empty())
        model = &status.record;
    if (std::ranges::none_of(mirrored_topics(own, spec_.name), &MirroredTopic::follows))
      if (const MirrorRecord* other = TRY(find_taker(theirs, own.identity))) model = other;
    const MirrorSpec pair = model == nullptr ? spec_ : model->spec;
    spec_.topics = options_.topics.value_or(pair.topics);
    spec_.exclude = options_.exclude.value_or(pair.exclude);
    spec_.groups = options_.groups.value_or(pair.groups);
    spec_.has_own_retention = options_.has_own_retention.value_or(pair.has_own_retention);
    spec_.copies_access = options_.copies_access.value_or(pair.copies_access);
    spec_.rate_bytes = options_.rate_bytes.value_or(pair.rate_bytes);
    if (model != nullptr) return {};
    const std::string text =
        "The other cluster has no promoted mirror of this one, so no options are inherited";
    result_.warnings.push_back(text + ".");
    // A switch back would restore the rights that the other cluster has revoked.
    if (!options_.copies_access)
      if (const auto ours = here_.ask(task, {.action = MirrorRequest::Action::kAccess});
          ours ? !ours->access.rules.empty() : is_temporary(ours.error()))
        return fail(Errc::kRefused, text + ". Give them again, with --access or --no-access");
    return {};
  }

  Result<std::string> read_forks(Task& task, const SourceIdentity& own) {
    const MirrorReply forks = TRY(here_.describe_source(task, spec_));
    if (forks.identity != check_.identity)
      return fail(Errc::kFenced, "the source's file has changed meanwhile");
    copies_.clear();
    for (const MirroredTopic& copy : mirrored_topics(forks)) {
      copies_[copy.name] = copy;
      if (copy.follows() || copy.mirror.source_cluster != own.cluster) continue;
      if (their_mirror_.name.empty() || names_.contains(copy.name))
        their_mirror_.name = their_mirror_.source = copy.mirror.mirror;
      for (const MirrorPartition& p : copy.reports)
        if (names_.contains(copy.name) &&
            (p.leader == kNoBroker || p.state.serial < copy.mirror.serial))
          return fmt::format("the source has not reported the fork of {}", copy.name_of(p));
    }
    if (their_mirror_.name.empty())
      return fail(Errc::kRefused,
                  "the source has promoted no copy of this cluster's topics; "
                  "--rejoin is for the old primary");
    for (const MirrorStatus& status : forks.mirrors)
      if (status.record.spec.name == their_mirror_.name) their_mirror_ = status.record.spec;
    if (spec_.copies_access) TRY(refuse_mutual_access(forks, own));
    return "";
  }

  Result<MirroredTopics> topics_to_seal(Task& task, const MirrorReply& before) {
    auto with_roles = topics_by_id(mirrored_topics(before));
    const auto views = TRY(here_.list_topics(task));
    MirroredTopics topics;
    for (const client::TopicView& view : views) {
      if (!names_.contains(view.name)) continue;
      const MirroredTopic& copy = copies_[view.name];
      MirroredTopic ours = with_roles[view.id];
      if (ours.mirror.is_being_recovered())
        return fail(
            Errc::kBusy,
            fmt::format("nothing was sealed, because topic {} is still being {} here; "
                        "finish that or delete the topic, and repeat the command",
                        view.name,
                        ours.mirror.follows(CopyOrigin::kTrash) ? "undeleted" : "restored"));
      if (ours.follows() || (copy.follows() && copy.mirror.source_id == view.id)) continue;
      if (was_promoted_later(ours, copy))
        return fail(Errc::kRefused, fmt::format("this cluster has taken topic {} over from the "
                                                "source; --rejoin is for the old primary",
                                                view.name));
      if (copy.mirror.source_id == view.id && copy.mirror.has_own_retention &&
          !spec_.has_own_retention)
        return fail(Errc::kRefused,
                    fmt::format("the source's copy of {} has its own retention, which would delete "
                                "this cluster's records too; add --retention own",
                                view.name));
      ours.name = view.name;
      ours.id = view.id;
      ours.mirror.sealed_for = copy.id;
      ours.mirror.seal_token = copy.mirror.serial;
      topics.push_back(std::move(ours));
    }
    return topics;
  }

  /// A rescue from the forks would leave out what only this cluster has below them.
  Result<> look_below_forks(Task& task, const MirroredTopic& ours, const MirroredTopic& copy,
                            RejoinedTopic& verdict) {
    std::string older;
    for (size_t i = 0; i < std::min(ours.reports.size(), copy.reports.size()); ++i) {
      const MirrorPartition& p = ours.reports[i];
      const MirrorState& theirs = copy.reports[i].state;
      if (p.start >= theirs.fork) continue;
      if (p.start < copy.reports[i].start && older.empty())
        older = fmt::format(
            "Partition {} of {} has records before offset {}, which the other cluster has "
            "deleted. To save them too, use --from start instead of --from fork.",
            i, ours.name, copy.reports[i].start.value);
      const int32_t epoch =
          theirs.fork > theirs.epoch_start ? theirs.source_epoch : theirs.previous_epoch;
      if (epoch >= 0 && TRY(end_of_epoch(task, here_.cluster(), {ours.name, p.key.partition}, epoch,
                                         here_.deadline())) >= theirs.fork)
        continue;
      verdict.why_not +=
          fmt::format("; partition {} may have other records than its copy before offset {}", i,
                      theirs.fork.value);
      verdict.rescue_from = MirrorFrom::kStart;
      return {};
    }
    if (!older.empty()) result_.warnings.push_back(std::move(older));
    return {};
  }

  Result<> await_verdicts(Task& task, const MirroredTopics& following) {
    const auto is_judged = [](const MirroredTopic& topic,
                              const MirrorPartition& p) -> Result<std::string> {
      if (p.is_verified || p.state.stop != MirrorStop::kNone || topic.mirror.is_paused) return "";
      return "has not been compared with the source" + (p.trouble.empty() ? "" : ": " + p.trouble);
    };
    const MirrorReply judged = TRY(here_.await_roles(task, following, is_judged));
    for (const MirroredTopic& topic : mirrored_topics(judged)) {
      const MirrorProgress progress = mirror_progress(topic);
      if (progress.state != MirrorProgress::State::kStopped)
        report({.name = topic.name, .follows = true});
      else if (has_only_fallen_behind(topic, copies_[topic.name]))
        report({.name = topic.name,
                .follows = true,
                .why_not = "copying has stopped since: " + progress.reason});
      else
        report({.name = topic.name, .why_not = progress.reason, .rescue_from = MirrorFrom::kStart});
    }
    return {};
  }

  void report(RejoinedTopic verdict) {
    verdict.source_mirror = their_mirror_.name;
    verdict.source_file = their_mirror_.source;
    result_.topics.push_back(std::move(verdict));
  }

  const RejoinOptions& options_;
  Rejoin result_;
  MirrorSpec& spec_ = result_.spec;
  MirrorSite here_;
  MirrorReply check_;
  std::set<std::string> names_;                  ///< The source's topics that match the filters.
  std::map<std::string, MirroredTopic> copies_;  ///< Empty for a topic that never had a role.
  MirrorSpec their_mirror_;
};

}  // namespace

Result<Rejoin> rejoin_mirror(Task& task, client::Cluster& cluster, const RejoinOptions& options,
                             Instant deadline) {
  return Rejoiner(cluster, options, deadline).run(task);
}

}  // namespace taffrail::admin
