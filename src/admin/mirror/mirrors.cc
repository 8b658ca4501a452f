// The operations that concern only one cluster.
#include "admin/mirror/mirrors.h"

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
                               Instant deadline) {
  const MirrorSite site(cluster, deadline);
  MirrorReply check = TRY(check_mirror(task, cluster, spec, deadline));
  TRY(refuse_obstacles(check));
  TRY(site.change(task, {.kind = MirrorChange::Kind::kAdd, .mirror = {spec, check.identity}}));
  TRY(await_first_topics(task, site, spec.name, check));
  return check;
}

Result<> remove_mirror(Task& task, client::Cluster& cluster, const std::string& name,
                       Instant deadline) {
  const MirrorSite site(cluster, deadline);
  TRY(site.list(task, name));
  MirrorChange change{.kind = MirrorChange::Kind::kRemove};
  change.mirror.spec.name = name;
  const Result<MirrorReply> removed = site.change(task, std::move(change));
  // It existed, so an attempt whose response was lost has removed it.
  if (removed || removed.error().code == Errc::kNotFound) return {};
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
