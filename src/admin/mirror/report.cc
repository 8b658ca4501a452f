#include "admin/mirror/report.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "admin/health/checks.h"
#include "admin/mirror/mirrors.h"
#include "base/printable.h"

namespace taffrail::admin {
namespace {

constexpr Duration kMirrorLagMax = 60_s;

std::string remedy_for_stop(const MirroredTopic& topic, MirrorStop stop) {
  const std::string which = topic.mirror.mirror + " --topics " + topic.name;
  if (stop == MirrorStop::kOtherCluster) return "Check the source's file in mirror.sources_dir";
  if (stop == MirrorStop::kOldFormat) return "Copy this topic with MirrorMaker";
  if (stop == MirrorStop::kMissedRecords || stop == MirrorStop::kMissedTombstones)
    return "Delete the copy to start again, or run `taffrail mirror resume " + which +
           " --accept-gap --yes`";
  return "Delete the copy to start again, or keep it with `taffrail mirror promote " + which +
         " --force --yes`";
}

void judge_following_topic(const MirroredTopic& topic, Findings& findings) {
  using enum MirrorProgress::State;
  const std::string& mirror = topic.mirror.mirror;
  for (const MirrorPartition& p : topic.reports) {
    const MirrorProgress progress = mirror_progress(topic, p);
    const bool is_late =
        p.lag_ms > kMirrorLagMax.ms() || (p.lag_ms < 0 && progress.state == kRetrying);
    if (progress.state == kStopped) {
      findings.bad("mirror stopped", topic.name_of(p),
                   fmt::format("mirror {}: {}{} {}", mirror, printable(progress.reason),
                               progress.reason.ends_with('.') ? "" : ".",
                               remedy_for_stop(topic, p.state.stop)),
                   topic.name, fmt::format("{} {}", mirror, static_cast<int>(p.state.stop)));
    } else if (is_late && progress.state != kPaused) {
      std::string why = fmt::format("mirror {} has not caught up with its source", mirror);
      if (p.lag_ms >= 0) why += fmt::format(" for {} s", p.lag_ms / 1000);
      if (!p.trouble.empty()) why += ": " + printable(p.trouble);
      findings.all.push_back({"mirror behind", topic.name_of(p), std::move(why),
                              progress.state != kFirstCopy, topic.name, mirror});
    }
  }
  if (topic.mirror.is_paused)
    findings.note("mirror paused", topic.name,
                  fmt::format("nothing is copied until `taffrail mirror resume {}`", mirror));
}

void judge_rounds(const MirrorStatus& status, Findings& findings) {
  using enum MirrorRemark::Kind;
  const std::string where = "mirror " + status.record.spec.name;
  bool expects_rounds = !status.record.is_paused && !status.record.is_finished;
  if (status.record.spec.copies_access && status.record.was_promoted && !status.record.is_finished)
    findings.note("not mirrored", where,
                  "users and rules are no longer copied, because a topic was promoted; "
                  "`taffrail mirror add --access` resumes that");
  std::set<std::string_view> differing;
  for (const MirrorRemark& remark : status.remarks)
    if (remark.kind == kDiverged && !remark.subject.empty()) differing.insert(remark.subject);
  for (const MirrorRemark& remark : status.remarks) {
    const std::string text = printable(remark.text);
    const bool is_late = status.round_age_ms > kMirrorLagMax.ms() ||
                         (status.round_age_ms < 0 && remark.kind == kSourceFailed);
    if (remark.kind == kSourceWritten)
      findings.bad("source written after promotion", printable(remark.subject), text);
    else if (remark.kind == kDiverged)
      findings.bad("not mirrored", where, text);
    else if (differing.contains(remark.subject))
      continue;
    else if (remark.kind == kSourceFailed && status.record.is_finished)
      findings.note("old source not checked", where,
                    text +
                        " Records that it has taken since the promotion may go unreported. "
                        "If it is gone for good, remove the mirror");
    else if (remark.kind == kMissingRight)
      findings.bad("not mirrored", where, text);
    else if (remark.kind == kNotCopied || remark.kind == kNameTaken)
      findings.note("not mirrored", where, text);
    else if ((remark.kind == kSourceFailed || remark.kind == kBehind) && is_late &&
             std::exchange(expects_rounds, false))
      findings.bad("mirror behind", where,
                   "the offsets of groups are not being copied, and all its topics may grow, "
                   "because compaction and the source's deletions wait too. " +
                       text);
  }
}

}  // namespace

std::string MirroredTopic::name_of(const MirrorPartition& partition) const {
  return fmt::format("{}-{}", name, partition.key.partition);
}

MirroredTopics mirrored_topics(const MirrorReply& reply, const std::string& mirror) {
  std::map<PartitionKey, const MirrorPartition*> reports;
  for (const MirrorPartition& p : reply.partitions) reports[p.key] = &p;
  std::map<std::string_view, const MirrorTopic*> by_name;
  for (const MirrorTopic& topic : reply.topics)
    if (mirror.empty() || topic.mirror.mirror == mirror) by_name[topic.name] = &topic;
  MirroredTopics topics;
  for (const auto& [name, topic] : by_name) {
    topics.push_back({*topic});
    for (PartitionKey key{topic->id, 0}; key.partition < topic->partitions; ++key.partition) {
      const auto found = reports.find(key);
      topics.back().reports.push_back(found == reports.end() ? MirrorPartition{.key = key}
                                                             : *found->second);
    }
  }
  return topics;
}

void MirrorProgress::add(const MirrorProgress& other) {
  if (other.state > state) reason = other.reason;
  state = std::max(state, other.state);
  partitions += other.partitions;
  if (!other.lag) lag.reset();
  if (!other.lag_ms) lag_ms.reset();
  if (lag) *lag += std::min(*other.lag, INT64_MAX - *lag);
  if (lag_ms) lag_ms = std::max(*lag_ms, *other.lag_ms);
}

std::string MirrorProgress::word() const {
  constexpr const char* kWords[] = {"empty",      "promoted",   "sealed",    "following",
                                    "incomplete", "first_copy", "promoting", "retrying",
                                    "paused",     "unknown",    "stopped"};
  return kWords[static_cast<size_t>(state)];
}

MirrorProgress mirror_progress(const MirroredTopic& topic, const MirrorPartition& p) {
  using enum MirrorProgress::State;
  if (!topic.follows()) return {topic.is_sealed() ? kSealed : kPromoted, 1};
  if (p.leader == kNoBroker) return {kUnknown, 1, {}, {}, "no leader has responded"};
  if (p.state.stop != MirrorStop::kNone) return {kStopped, 1, {}, {}, p.state.stop_text};
  if (topic.mirror.is_paused) return {kPaused, 1, {}, if_known(p.lag_ms)};
  MirrorProgress progress{kFollowing, 1, {}, if_known(p.lag_ms), p.trouble};
  if (p.source_end >= Offset(0)) progress.lag = std::max<int64_t>(p.source_end - p.end, 0);
  if (p.state.is_incomplete) progress.state = kIncomplete;
  if (p.state.round_end == kNoOffset) progress.state = kFirstCopy;
  if (topic.mirror.is_promoting) progress.state = kPromoting;
  if (!p.trouble.empty()) progress.state = kRetrying;
  return progress;
}

MirrorProgress mirror_progress(const MirroredTopic& topic) {
  MirrorProgress all;
  for (const MirrorPartition& p : topic.reports) all.add(mirror_progress(topic, p));
  return all;
}

MirrorProgress mirror_progress(const MirrorStatus& status, const MirroredTopics& its_topics) {
  MirrorProgress all;
  if (status.record.is_paused && !status.record.is_finished)
    all.state = MirrorProgress::State::kPaused;
  for (const MirroredTopic& topic : its_topics) all.add(mirror_progress(topic));
  return all;
}

void judge_mirrors(const MirrorReply& described, Findings& findings) {
  for (const MirroredTopic& topic : mirrored_topics(described)) {
    if (topic.is_sealed())
      findings.note("topic sealed", topic.name,
                    "a promotion in another cluster, or `taffrail mirror add --rejoin`, has ended "
                    "writes and paused retention");
    else if (topic.mirror.follows(CopyOrigin::kBackup))
      findings.note("restore unfinished", topic.name,
                    "the topic is read-only until its restore ends; see `taffrail tier status`");
    else if (topic.mirror.follows(CopyOrigin::kTrash))
      findings.note("undelete unfinished", topic.name,
                    "the topic is read-only until `taffrail topic undelete` has filled it; if that "
                    "command has ended, run `taffrail topic rm --purge` on it, and undelete again");
    else if (topic.follows())
      judge_following_topic(topic, findings);
  }
  for (const MirrorStatus& status : described.mirrors) judge_rounds(status, findings);
}

void check_mirrors(Task& task, client::Cluster& cluster, Instant deadline, Findings& findings) {
  const Result<MirrorReply> described = describe_mirrors(task, cluster, "", deadline);
  if (!described)
    return findings.note("not checked", "mirrors", printable(described.error().text()));
  judge_mirrors(*described, findings);
}

}  // namespace taffrail::admin
