#include "admin/tier/tiers.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <ranges>

#include "admin/inquiry.h"
#include "admin/mirror/site.h"
#include "admin/private_request.h"
#include "base/text/strings.h"
#include "runtime/at_once.h"

namespace taffrail::admin {
namespace {

constexpr PrivateRequest<TierRequest, TierReply> kAboutTiers{
    kTierTag, encode_tier<TierRequest>, decode_tier<TierReply>, "backups",
    "this command needs a cluster of Taffrail 0.5 or later"};

std::string draw_attempt_id(client::Cluster& cluster) {
  return fmt::format("{:016x}", cluster.runtime().random().next());
}

Result<> await_restored_topics(Task& task, client::Cluster& cluster, const TierReply& ended,
                               Instant deadline) {
  MirroredTopics topics;
  for (const TierTopic& topic : ended.topics) topics.push_back({{topic.name, topic.id}});
  if (const std::string& why = ended.restores.front().failure; !why.empty())
    return fail(Errc::kInvalid,
                topics.empty()
                    ? "the restore has failed: " + why
                    : fmt::format("the restore has failed ({}); delete its empty topics {}", why,
                                  joined_up_to(10, names_of_topics(topics))));
  // Producers do not retry what a leader refuses before it has learnt of the promotion.
  const Result<MirrorReply> known = MirrorSite(cluster, deadline).await_roles(task, topics);
  if (!known) return fail(known.error(), "the restore has finished, but a topic is not ready");
  return {};
}

}  // namespace

Result<TierReply> ask_tiers(Task& task, client::Cluster& cluster, const TierRequest& request,
                            Instant deadline) {
  return kAboutTiers.ask_any(task, cluster, request, deadline);
}

std::map<BrokerId, Result<TierReply>> ask_for_routes(Task& task, client::Cluster& cluster) {
  std::vector<BrokerId> brokers;
  for (const auto& [id, broker] : cluster.brokers()) brokers.push_back(id);
  std::map<BrokerId, Result<TierReply>> replies;
  const Instant deadline = cluster.runtime().now() + 1_s;
  const auto ask = [&](Task& own, BrokerId broker) -> Result<> {
    replies.emplace(
        broker, kAboutTiers.ask(own, cluster, {TierRequest::Action::kRoutes}, deadline, broker));
    return {};
  };
  (void)for_each_at_once(task, cluster.runtime(), "admin/routes", std::span(brokers),
                         brokers.size(), ask, BegunWork::kIsCancelled);
  return replies;
}

Result<BackupRecord> create_backup(Task& task, client::Cluster& cluster, bool keeps,
                                   Instant deadline) {
  const TierRequest request{
      .action = TierRequest::Action::kCreate, .name = draw_attempt_id(cluster), .keeps = keeps};
  const TierReply reply = TRY(ask_tiers(task, cluster, request, deadline));
  if (reply.backups.size() != 1) return client::mismatched_response("DescribeCluster");
  return reply.backups.front();
}

Result<TierReply> leave_archive(Task& task, client::Cluster& cluster, Instant deadline) {
  TierReply status = TRY(ask_tiers(task, cluster, {}, deadline));
  // By the name, a repeated request cannot hit the next archive.
  if (!status.archive.name.empty())
    TRY(ask_tiers(task, cluster, {TierRequest::Action::kLeave, 30'000, status.archive.name},
                  deadline));
  return status;
}

Result<BackupRecord> choose_backup(Task& task, client::Cluster& cluster, RestoreRecord& what,
                                   std::optional<WallTime> at, Instant deadline) {
  // A broker of version 0.5 lists all backups even so.
  const TierRequest listing{.action = TierRequest::Action::kBackups,
                            .timeout_ms = 30'000,
                            .cut = at ? std::max<int64_t>(at->ms, 1) : INT64_MAX,
                            .restore = what};
  std::vector<BackupRecord> all = TRY(ask_tiers(task, cluster, listing, deadline)).backups;
  std::erase_if(all, [&](const BackupRecord& one) {
    return (!what.archive.empty() && one.archive != what.archive) ||
           (!what.backup.empty() && one.id != what.backup);
  });
  std::string passed_over;
  if (what.backup.empty()) {
    if (std::ranges::adjacent_find(all, std::not_equal_to(), &BackupRecord::archive) != all.end())
      return fail(Errc::kInvalid,
                  "several clusters have written to that bucket, or one has begun a new archive; "
                  "choose a backup with --id");
    std::erase_if(all, [&](const BackupRecord& one) { return at && one.time > *at; });
    // An unreadable backup has its time only in its id.
    if (const auto last = std::ranges::max_element(all, {}, &BackupRecord::id);
        last != all.end() && !last->is_whole)
      passed_over = fmt::format("the newer backup {} is {}: {}", last->id,
                                last->time == WallTime{} ? "unreadable" : "partial, and needs --id",
                                last->trouble);
    std::erase_if(all, [](const BackupRecord& one) { return !one.is_whole; });
    const TierReply status = TRY(ask_tiers(task, cluster, {}, deadline));
    for (const RestoreRecord& one : status.restores)
      if (!one.has_ended() && one.source == what.source && one.topics == what.topics &&
          one.prefix == what.prefix && std::ranges::count(all, one.backup, &BackupRecord::id) > 0)
        std::erase_if(all, [&](const BackupRecord& other) { return other.id != one.backup; });
  }
  if (all.empty())
    return fail(Errc::kNotFound, !what.backup.empty() ? "there is no backup " + what.backup
                                 : at ? "there is no whole backup from before that time"
                                      : "there is no whole backup");
  BackupRecord newest = *std::ranges::max_element(all, {}, &BackupRecord::time);
  newest.trouble = passed_over;  // The restore's remarks have its own.
  what.archive = newest.archive;
  what.backup = newest.id;
  return newest;
}

Result<TierReply> restore_backup(Task& task, client::Cluster& cluster, RestoreRecord what,
                                 std::optional<WallTime> at, Instant deadline,
                                 const RestoreWatch& watch) {
  if (what.archive.empty() || what.backup.empty())
    TRY(choose_backup(task, cluster, what, at, deadline));
  if (what.id.empty()) what.id = draw_attempt_id(cluster);
  TierRequest request{.action = TierRequest::Action::kRestore, .restore = std::move(what)};
  for (Duration pause = 10_ms;; pause = std::min(pause * 5 / 4, 1_s)) {
    TierReply reply = TRY(ask_tiers(task, cluster, request, deadline));
    if (reply.restores.size() != 1) return client::mismatched_response("DescribeCluster");
    request.restore = reply.restores.front();
    request.restore.remarks.clear();
    TierFinding state{.text = "preparing the topics"};
    if (!reply.findings.empty()) state = reply.findings.front();
    if (watch) watch(request.restore.has_ended() ? TierFinding{} : state, deadline);
    if (request.restore.has_ended()) {
      TRY(await_restored_topics(task, cluster, reply, deadline));
      return reply;
    }
    if (cluster.runtime().now() + pause * 2 >= deadline)
      return fail(Errc::kTimedOut, "the restore has not finished, and goes on: " + state.text);
    TRY(cluster.runtime().sleep_for(task, pause));
  }
}

Result<TierReply> verify_backup(Task& task, client::Cluster& cluster, const RestoreRecord& what,
                                Instant deadline, const RestoreWatch& watch) {
  constexpr size_t kPartitionsOfRequestMax = 1000;
  TierRequest request{
      .action = TierRequest::Action::kVerifyBackup, .timeout_ms = 30'000, .restore = what};
  const auto ask = [&]() -> Result<TierReply> {
    TierReply reply = TRY(ask_tiers(task, cluster, request, deadline));
    if (reply.restores.size() != 1) return client::mismatched_response("DescribeCluster");
    return reply;
  };
  TierReply all = TRY(ask());
  RestoreRecord skipping = what;
  skipping.remarks = all.restores.front().remarks;
  std::deque<TierPartition> left(all.partitions.begin(), all.partitions.end());
  for (size_t width = kPartitionsOfRequestMax; !left.empty();) {
    if (watch) watch({.text = "reading " + count_of(left.size(), "more partition")}, deadline);
    const auto end = left.begin() + static_cast<ptrdiff_t>(std::min(width, left.size()));
    request.partitions.assign(left.begin(), end);
    left.erase(left.begin(), end);
    TierReply some = TRY(ask());
    if (some.partitions.size() != request.partitions.size())
      return client::mismatched_response("DescribeCluster");
    std::ranges::move(some.findings, std::back_inserter(all.findings));
    std::ranges::move(some.restores.front().purged, std::back_inserter(skipping.purged));
    // Reads that share a slow link may all be cut off.
    const bool is_stuck = std::ranges::equal(some.partitions, request.partitions, {},
                                             &TierPartition::start, &TierPartition::start);
    if (is_stuck && width == 1) return fail(Errc::kTimedOut, "the bucket does not answer in time");
    width = is_stuck ? 1 : std::min(width * 2, kPartitionsOfRequestMax);
    for (const TierPartition& one : std::views::reverse(some.partitions))
      if (one.start < one.end) left.push_front(one);
  }
  all.restores = {std::move(skipping)};
  return all;
}

Result<TierReply> verify_objects(Task& task, client::Cluster& cluster, const std::string& topic,
                                 Instant deadline) {
  const auto soon = [&] { return std::min(deadline, cluster.runtime().now() + 120_s); };
  const client::TopicView view = TRY(cluster.topic(task, topic, soon()));
  TierReply all;
  for (const client::PartitionView& partition : view.partitions) {
    TierPartition& sum =
        all.partitions.emplace_back(TierPartition{.key = {view.id, partition.index}});
    // The first reply fixes the end, because uploads may be faster than the verification.
    Offset end(INT64_MAX);
    do {
      const TierRequest request{
          .action = TierRequest::Action::kVerify, .timeout_ms = 30'000, .partitions = {sum}};
      Result<TierReply> reply = ask_tiers(task, cluster, request, soon());
      // The name may belong to a newer topic.
      if (!reply && reply.error().code == Errc::kNotFound)
        cluster.forget_leader({topic, partition.index}, INT32_MAX);
      TierReply some = TRY(std::move(reply));
      if (some.partitions.size() != 1) return client::mismatched_response("DescribeCluster");
      some.partitions.front().uploaded_bytes += sum.uploaded_bytes;
      sum = some.partitions.front();
      sum.end = end = std::min(end, sum.end);
      std::ranges::move(some.findings, std::back_inserter(all.findings));
    } while (sum.start < sum.end);
  }
  return all;
}

}  // namespace taffrail::admin
