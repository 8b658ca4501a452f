// The operations that concern only one cluster.
#include "admin/mirror/mirrors.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "admin/mirror/site.h"

namespace taffrail::admin {
namespace {

/// Adds to `check` why topics that it has found are not created.
Result<> await_first_topics(Task& task, const MirrorSite& site, const std::string& mirror,
                            MirrorReply& check) {
  const Instant added = site.now();
  return site.await(task, [&]() -> Result<std::string> {
    const Duration elapsed = site.now() - added;
    const MirrorReply reply = TRY(describe_mirrors(task, site.cluster(), mirror, site.deadline()));
    const MirrorStatus& status = reply.mirrors.front();
    std::set<std::string> missing;
    for (const MirrorTopic& topic : check.topics) missing.insert(topic.name);
    for (const MirrorTopic& topic : reply.topics) missing.erase(topic.name);
    std::vector<MirrorRemark> refusals;
    for (const MirrorRemark& remark : status.remarks)
      if (remark.kind == MirrorRemark::Kind::kNotCopied && missing.erase(remark.subject) > 0)
        refusals.push_back(remark);
    // The source may have deleted a topic since the check.
    const bool has_new_round = status.round_age_ms >= 0 && status.round_age_ms < elapsed.ms();
    const bool has_topics = status.record.has_begun && (missing.empty() || has_new_round);
    if (has_topics || status.record.is_paused) {
      check.remarks.insert(check.remarks.end(), refusals.begin(), refusals.end());
      return "";
    }
    std::string why = "the mirror was added, but its topics do not exist yet";
    if (!status.remarks.empty()) why += ". " + text_of_remarks(status.remarks, 3);
    return why;
  });
}

bool has_stopped_at_gap(const MirroredTopic& topic) {
  return std::ranges::any_of(topic.reports, [](const MirrorPartition& p) {
    return p.state.stop == MirrorStop::kMissedRecords ||
           p.state.stop == MirrorStop::kMissedTombstones;
  });
}

Result<std::vector<std::string>> change_following(Task& task, const MirrorSite& site,
                                                  const MirrorSelection& which,
                                                  MirrorChange change) {
  // Otherwise a paused or lagging topic would pass a gap of which nobody has been told.
  const bool seeks_gaps = change.accepts_gap && which.topics.empty();
  const MirrorReply listed =
      TRY(seeks_gaps ? describe_mirrors(task, site.cluster(), which.mirror, site.deadline())
                     : site.list(task, which.mirror));
  const MirroredTopics selected = TRY(select_topics(listed, which));
  MirroredTopics topics = topics_where(selected, &MirroredTopic::follows);
  // A paused mirror would no longer report writes to its old source.
  const bool ends_watch =
      change.kind == MirrorChange::Kind::kPause && listed.mirrors.front().record.is_finished;
  if (topics.empty() && (ends_watch || !which.topics.empty()))
    return fail(Errc::kInvalid, "these topics are promoted already");
  if (seeks_gaps) topics = topics_where(topics, has_stopped_at_gap);
  if (seeks_gaps && topics.empty()) return fail(Errc::kNotFound, "no topic has stopped at a gap");
  change.mirror.spec.name = which.mirror;
  if (seeks_gaps || !which.topics.empty()) change.topics.assign(topics.begin(), topics.end());
  TRY(site.change(task, std::move(change)));
  return names_of_topics(topics);
}

std::vector<MirrorDifference> differences_of_kind(MirrorReply comparison, std::string_view kind) {
  std::erase_if(comparison.differences, [&](const auto& one) { return one.kind() != kind; });
  return std::move(comparison.differences);
}

/// Lets `addition` begin, resume or end the copying of users and rules for a mirror in use. Either
/// side may have revoked a right meanwhile, so the operator must accept any difference.
Result<> change_access(Task& task, const MirrorSite& site, const Accepted& accepted,
                       MirrorChange& addition) {
  const MirrorSpec& spec = addition.mirror.spec;
  if (!spec.copies_access && !is_accepted(accepted, {.name = "rights"})) return {};
  const MirrorReply listed = TRY(site.list(task));
  if (spec.copies_access && addition.mirror.source.is_taffrail)
    TRY(refuse_mutual_access(TRY(site.describe_source(task, spec)), listed.identity));
  const auto known = std::ranges::find_if(
      listed.mirrors, [&](const MirrorStatus& one) { return one.record.spec.name == spec.name; });
  if (known == listed.mirrors.end() || known->record.is_finished ||
      known->record.source != addition.mirror.source ||
      mirrored_topics(listed, spec.name).empty() ||
      (spec.copies_access && known->record.spec.copies_access && !known->record.was_promoted))
    return {};
  addition.is_forced = true;
  addition.mirror.serial = known->record.serial;
  if (!spec.copies_access) return {};
  return site.await(task, [&]() -> Result<std::string> {
    MirrorReply comparison = TRY(site.compare(task, spec.name, {}, 10_s));
    if (comparison.identity.cluster.empty())
      return "the clusters cannot be compared. " + text_of_waits(comparison.differences, {});
    std::erase_if(comparison.differences, [](const auto& one) { return one.name != "rights"; });
    for (MirrorDifference& one : comparison.differences)
      one.effect = MirrorDifference::Effect::kRefuses;
    TRY(refuse_losses(comparison.differences, accepted,
                      "the source's users and rules would replace this cluster's"));
    return "";
  });
}

}  // namespace

Result<MirrorReply> describe_mirrors(Task& task, client::Cluster& cluster, const std::string& name,
                                     Instant deadline) {
  return MirrorSite(cluster, deadline)
      .ask(task, {.action = MirrorRequest::Action::kDescribe, .mirror = name, .timeout_ms = 5000});
}

Result<MirrorReply> check_mirror(Task& task, client::Cluster& cluster, const MirrorSpec& spec,
                                 Instant deadline) {
  MirrorRequest request{.action = MirrorRequest::Action::kCheck, .timeout_ms = 20'000};
  request.change.mirror.spec = spec;
  return ask_about_mirrors(task, cluster, std::move(request), deadline);
}

Result<> refuse_obstacles(const MirrorReply& check) {
  using enum MirrorRemark::Kind;
  std::vector<MirrorRemark> obstacles;
  for (const MirrorRemark& r : check.remarks)
    if (r.kind == kMissingRight || r.kind == kNameTaken || r.kind == kSourceFailed ||
        r.kind == kNotCopied)
      obstacles.push_back(r);
  if (obstacles.empty()) return {};
  return fail(Errc::kRefused, text_of_remarks(obstacles, obstacles.size()));
}

Result<MirrorReply> add_mirror(Task& task, client::Cluster& cluster, const MirrorSpec& spec,
                               Instant deadline, const Accepted& accepted) {
  TRY(check_accepted(accepted));
  const MirrorSite site(cluster, deadline);
  MirrorReply check = TRY(check_mirror(task, cluster, spec, deadline));
  const std::string removal =
      is_accepted(accepted, {.name = "rights"}) ? take_removal_of_access(check) : "";
  TRY(refuse_obstacles(check));
  MirrorChange addition{.kind = MirrorChange::Kind::kAdd, .mirror = {spec, check.identity}};
  TRY(change_access(task, site, accepted, addition));
  const bool resumes = addition.is_forced && spec.copies_access;
  const MirrorReply added = TRY(site.change(task, std::move(addition)));
  if (resumes && !added.mirrors.empty() && added.mirrors.front().record.was_promoted)
    return fail(Errc::kFenced, "the mirror has changed meanwhile, and copies no users and rules");
  TRY(await_first_topics(task, site, spec.name, check));
  if (!removal.empty())
    check.remarks.push_back({MirrorRemark::Kind::kOutsideRounds, "", -1, removal});
  return check;
}

Result<std::vector<MirrorDifference>> compare_mirror(Task& task, client::Cluster& cluster,
                                                     const MirrorSelection& which,
                                                     Instant deadline) {
  const MirrorSite site(cluster, deadline);
  MirroredTopics topics;
  if (!which.topics.empty()) topics = TRY(select_topics(TRY(site.list(task, which.mirror)), which));
  return TRY(site.compare(task, which.mirror, topics, 30_s)).differences;
}

Result<std::vector<std::string>> remove_mirror(Task& task, client::Cluster& cluster,
                                               const std::string& name, Instant deadline,
                                               const Accepted& accepted) {
  TRY(check_accepted(accepted));
  const MirrorSite site(cluster, deadline);
  const MirrorReply listed = TRY(site.list(task, name));
  std::vector<std::string> warnings;
  // Otherwise the cluster refuses, for a better reason.
  if (std::ranges::none_of(mirrored_topics(listed), &MirroredTopic::follows)) {
    // A source that has been shut down must leave time for the removal.
    const auto comparison =
        site.compare(task, name, {}, std::min(30_s, (deadline - site.now()) / 2));
    if (!comparison && comparison.error().code != Errc::kUnsupported)
      return std::unexpected(comparison.error());
    if (comparison) {
      TRY(refuse_losses(differences_of_kind(*comparison, "stranded"), accepted,
                        "nothing would report these records any more"));
      for (const MirrorDifference& one : comparison->differences)
        if (one.name.empty() || one.kind() == "stranded") warnings.push_back(one.text);
      if (comparison->identity.cluster.empty())
        warnings.emplace_back("Nothing has checked whether records are stranded at the source.");
    }
    if (std::ranges::any_of(listed.topics,
                            [](const MirrorTopic& t) { return t.mirror.was_forced; }))
      warnings.emplace_back(
          "If the old source returns, --rejoin cannot inherit this mirror's options.");
  }
  MirrorChange change{.kind = MirrorChange::Kind::kRemove};
  change.mirror.spec.name = name;
  const Result<MirrorReply> removed = site.change(task, std::move(change));
  // It existed, so an attempt whose response was lost has removed it.
  if (removed || removed.error().code == Errc::kNotFound) return warnings;
  return std::unexpected(removed.error());
}

Result<std::vector<std::string>> pause_mirror(Task& task, client::Cluster& cluster,
                                              const MirrorSelection& which, Instant deadline) {
  return change_following(task, {cluster, deadline}, which, {.kind = MirrorChange::Kind::kPause});
}

Result<std::vector<std::string>> resume_mirror(Task& task, client::Cluster& cluster,
                                               const MirrorSelection& which, bool accepts_gap,
                                               Instant deadline) {
  return change_following(task, {cluster, deadline}, which,
                          {.kind = MirrorChange::Kind::kResume, .accepts_gap = accepts_gap});
}

Result<std::vector<std::string>> unseal_topics(Task& task, client::Cluster& cluster,
                                               const std::string& pattern, Instant deadline) {
  const MirrorSite site(cluster, deadline);
  MirrorReply listed = TRY(site.list(task));
  std::erase_if(listed.topics,
                [](const MirrorTopic& t) { return t.mirror.role != MirrorRole::kSealed; });
  MirroredTopics topics = TRY(select_topics(listed, {.topics = pattern}));
  // The higher token refuses a repetition of the seal that is still under way.
  for (MirroredTopic& topic : topics)
    if (topic.mirror.seal_token < INT64_MAX) ++topic.mirror.seal_token;
  TRY(site.change(task, {.kind = MirrorChange::Kind::kUnseal, .is_forced = true}, "", topics));
  TRY(site.await_roles(task, topics));
  return names_of_topics(topics);
}

}  // namespace taffrail::admin
