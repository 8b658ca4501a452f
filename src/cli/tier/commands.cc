// taffrail tier check | status | verify | claim | leave | purge, and
// taffrail backup create | ls | keep | rm | verify | restore.
#include "cli/commands.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "admin/format_level.h"
#include "admin/tier/tiers.h"
#include "base/text/numbers.h"
#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "cli/completion.h"
#include "cli/records/place.h"
#include "cli/tier/backups.h"
#include "cli/with_cluster.h"
#include "protocol/messages/describe_cluster.h"

namespace taffrail::cli {
namespace {

using BucketAction = TierRequest::Action;

/// They have to fit into one request.
constexpr size_t kSkippedRangesMax = 2000;

struct BackupRestore {
  RestoreRecord what = {};
  std::string at = {};
  bool is_dry_run = false;
  bool skips_missing = false;
  bool is_confirmed = false;
};

Result<ExitCode> with_bucket(Task& task, Session& session,
                             const std::function<Result<ExitCode>(client::Cluster&)>& body) {
  return with_cluster(task, session,
                      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
                        // Without known brokers, with_cluster() would blame any refusal on a
                        // missing login.
                        TRY(cluster.refresh(task, {}, deadline));
                        return body(cluster);
                      });
}

Result<ExitCode> print_tier_findings(Task& task, Out& out, const TierReply& reply) {
  for (const TierFinding& one : reply.findings) {
    std::string line = one.is_problem ? "problem" : "note";
    for (const std::string& part : {one.name, one.subject, one.text})
      if (!part.empty()) append_item(line, printable(part), ": ");
    TRY(out.note(task, line));
  }
  return std::ranges::any_of(reply.findings, &TierFinding::is_problem) ? ExitCode::kUnhealthy
                                                                       : ExitCode::kOk;
}

Table table_of_backups(const std::vector<BackupRecord>& all, bool are_own) {
  Table table{{"ID", "TIME", "WHOLE", "KEPT", "ARCHIVE", "REASON"}, {}};
  for (const BackupRecord& one : all)
    table.rows.push_back({one.id, to_rfc3339(std::max(one.time, WallTime{})), one.is_whole,
                          are_own ? Value(one.is_kept) : Value(), one.archive,
                          text_or_null(one.trouble)});
  return table;
}

/// Runs the commands that consist of one request.
Result<ExitCode> send_tier_request(Task& task, Session& session, const TierRequest& request) {
  return with_bucket(task, session, [&](client::Cluster& cluster) -> Result<ExitCode> {
    const TierReply reply = TRY(admin::ask_tiers(task, cluster, request, session.deadline()));
    Out& out = session.out;
    const ExitCode code = TRY(print_tier_findings(task, out, reply));
    if (request.action == BucketAction::kBackups)
      TRY(out.rows(task, table_of_backups(reply.backups, request.restore.source.empty()),
                   request.restore.source.empty()
                       ? "there are no backups"
                       : "there are no backups; check the prefix of the url in the source's file"));
    else if (request.action == BucketAction::kCheck)
      TRY(out.fields(task, {{"usable", code == ExitCode::kOk}}));
    else if (request.action == BucketAction::kClaim)
      TRY(out.fields(task, {{"claimed", true}}));
    else
      TRY(out.fields(task,
                     {{request.action == BucketAction::kKeep ? "kept" : "removed", request.name}}));
    return code;
  });
}

TierRequest& sends_tier_request(Subcommand c, BucketAction action) {
  TierRequest& request = c.runs(&send_tier_request);
  request = {.action = action, .timeout_ms = 30'000, .keeps = action == BucketAction::kKeep};
  return request;
}

Table table_of_uploads(const TierReply& reply, bool lists_partitions) {
  Table partitions{
      {"TOPIC", "PARTITION", "START", "LOCAL START", "UPLOADED END", "END", "BORROWING", "REASON"},
      {}};
  Table topics{{"TOPIC", "PARTITIONS", "UPLOADED BYTES", "WAITING BYTES", "BORROWING", "REASON"},
               {}};
  std::map<TopicId, std::string> names;
  for (const TierTopic& topic : reply.topics) names[topic.id] = topic.name;
  std::map<std::string, std::vector<TierPartition>> by_name;
  for (const TierPartition& p : reply.partitions) by_name[names[p.key.topic]].push_back(p);
  for (const auto& [name, all] : by_name) {
    TierPartition sum;
    for (const TierPartition& p : all) {
      const bool is_known = p.leader != kNoBroker;
      const auto shown = [&](Offset offset) { return is_known ? Value(offset.value) : Value(); };
      const std::string why = is_known ? p.trouble : "no leader has answered";
      // The unused partitions of __consumer_offsets would fill a screen.
      if (name != "__consumer_offsets" || p.end > Offset(0) || !why.empty())
        partitions.rows.push_back(
            {name, int64_t{p.key.partition}, shown(p.start), shown(p.local_start),
             p.newest.random == 0 ? Value() : shown(p.newest.end), shown(p.end),
             is_known ? Value(p.is_borrowing) : Value(), text_or_null(why)});
      sum.uploaded_bytes += p.uploaded_bytes;
      sum.waiting_bytes += p.waiting_bytes;
      sum.is_borrowing |= p.is_borrowing;
      if (sum.trouble.empty()) sum.trouble = why;
    }
    const bool is_known =
        sum.is_borrowing || std::ranges::count(all, kNoBroker, &TierPartition::leader) == 0;
    topics.rows.push_back({name, static_cast<int64_t>(all.size()), sum.uploaded_bytes,
                           sum.waiting_bytes, is_known ? Value(sum.is_borrowing) : Value(),
                           text_or_null(sum.trouble)});
  }
  return lists_partitions ? partitions : topics;
}

Result<> print_restore_remarks(Task& task, Out& out, const RestoreRecord& record) {
  for (const std::string& text : record.remarks) TRY(out.note(task, "warning: " + printable(text)));
  return {};
}

// A cluster that has sent nothing to another rack gets no line.
void add_routes(Task& task, client::Cluster& cluster, Fields& head) {
  uint64_t by_link = 0, by_bucket = 0;
  std::vector<std::string> silent;
  for (const auto& [broker, reply] : admin::ask_for_routes(task, cluster)) {
    if (!reply) silent.push_back(std::to_string(broker.value));
    by_link += reply ? static_cast<uint64_t>(reply->link_bytes) : 0;
    by_bucket += reply ? static_cast<uint64_t>(reply->bucket_bytes) : 0;
  }
  if (by_link == 0 && by_bucket == 0) return;
  head.push_back(
      {"sent to other racks",
       fmt::format("{} by link and {} by bucket since the brokers started{}{}", size_text(by_link),
                   size_text(by_bucket), silent.empty() ? "" : "; no answer from broker ",
                   joined_up_to(10, silent))});
}

Result<ExitCode> tier_status(Task& task, Session& session, const bool& lists_partitions) {
  return with_bucket(task, session, [&](client::Cluster& cluster) -> Result<ExitCode> {
    const TierReply reply = TRY(admin::ask_tiers(task, cluster, {}, session.deadline()));
    Out& out = session.out;
    std::string newest;
    for (const BackupRecord& one : reply.backups)
      if (one.is_whole) newest = one.id;
    Fields head{{"bucket", text_or_null(reply.archive.url)},
                {"archive", text_or_null(reply.archive.name)},
                {"newest whole backup", text_or_null(newest)}};
    add_routes(task, cluster, head);
    TRY(out.say(task, render(head, Format::kTable)));
    TRY(out.rows(task, table_of_uploads(reply, lists_partitions), "no topic is uploaded"));
    for (const RestoreRecord& one : reply.restores) {
      const std::string state = one.is_promoted   ? "has finished"
                                : one.has_ended() ? "has failed: " + one.failure
                                                  : "is running";
      TRY(out.note(task, printable(fmt::format("note: the restore of {} from backup {} {}",
                                               one.topics.empty() ? "all topics" : one.topics,
                                               one.backup, state))));
      TRY(print_restore_remarks(task, out, one));
    }
    return print_tier_findings(task, out, reply);
  });
}

Result<ExitCode> tier_verify(Task& task, Session& session, const std::string& topic) {
  return with_bucket(task, session, [&](client::Cluster& cluster) -> Result<ExitCode> {
    const TierReply reply = TRY(admin::verify_objects(task, cluster, topic, Instant::never()));
    Table table{{"PARTITION", "UPLOADED END", "READ BYTES"}, {}};
    for (const TierPartition& p : reply.partitions)
      table.rows.push_back({int64_t{p.key.partition},
                            p.end > Offset(0) ? Value(p.end.value) : Value(), p.uploaded_bytes});
    TRY(session.out.table(task, table));
    return print_tier_findings(task, session.out, reply);
  });
}

Result<ExitCode> tier_leave(Task& task, Session& session) {
  return with_bucket(task, session, [&](client::Cluster& cluster) -> Result<ExitCode> {
    const TierReply before = TRY(admin::leave_archive(task, cluster, session.deadline()));
    const ArchiveRecord& left = before.archive;
    TRY(session.out.fields(task, {{"left", text_or_null(left.name)}}));
    if (left.name.empty()) return ExitCode::kOk;
    TRY(session.out.note(
        task, printable(fmt::format(
                  "note: the objects below {}{}{}/ stay until you delete them. If any topic is "
                  "backed up, a new archive begins now in the bucket that the nodes' settings name",
                  left.url, left.url.ends_with('/') ? "" : "/", left.name))));
    return ExitCode::kOk;
  });
}

Result<> note_topics_left_out(Task& task, Session& session, client::Cluster& cluster) {
  const auto all = TRY(cluster.list_topics(task, session.deadline()));
  const TierReply status = TRY(admin::ask_tiers(task, cluster, {}, session.deadline()));
  std::set<std::string> names;
  for (const client::TopicView& topic : all)
    if (!topic.internal) names.insert(topic.name);
  for (const TierTopic& topic : status.topics) names.erase(topic.name);
  if (names.empty()) return {};
  return session.out.note(task,
                          "note: without taffrail.backup=true, backups lack the records of " +
                              printable(joined_up_to(10, std::vector(names.begin(), names.end()))));
}

// The backups that follow the loss of a partition are whole, and lack its earlier records.
Result<> warn_of_lost_partitions(Task& task, Session& session, client::Cluster& cluster) {
  const TierReply status =
      TRY(admin::ask_tiers(task, cluster, {BucketAction::kLines}, session.deadline()));
  for (const TierFinding& one : status.findings)
    TRY(session.out.note(task, "warning: " + printable(one.text)));
  return {};
}

Result<ExitCode> backup_create(Task& task, Session& session, const bool& keeps) {
  return with_bucket(task, session, [&](client::Cluster& cluster) -> Result<ExitCode> {
    const Result<BackupRecord> made =
        admin::create_backup(task, cluster, keeps, session.deadline());
    if (!made && made.error().code == Errc::kTimedOut)
      session.out.suggest(
          "`taffrail tier status` shows the uploads, and --timeout 10m waits longer");
    if (!made) return std::unexpected(made.error());
    TRY(session.out.table(task, table_of_backups({*made}, /*are_own=*/true)));
    (void)note_topics_left_out(task, session, cluster);  // The backup is written in any case.
    return made->is_whole ? ExitCode::kOk : ExitCode::kUnhealthy;
  });
}

Result<RestoreRecord> choose_for_restore(Task& task, Session& session, client::Cluster& cluster,
                                         const BackupRestore& o) {
  std::optional<WallTime> at;
  if (!o.at.empty()) {
    const Result<Place> place =
        parse_place(o.at.starts_with('@') ? o.at : "@" + o.at, "--at", session);
    if (!place) return std::unexpected(place.error());
    at = WallTime{place->value};
  }
  RestoreRecord what = o.what;
  const BackupRecord chosen =
      TRY(admin::choose_backup(task, cluster, what, at, session.deadline()));
  TRY(session.out.note(task, "using backup " + printable(chosen.id)));
  if (!chosen.trouble.empty()) TRY(session.out.note(task, printable(chosen.trouble)));
  if (o.what.source.empty() && o.what.backup.empty())
    TRY(warn_of_lost_partitions(task, session, cluster));
  return what;
}

Result<TierReply> run_verification(Task& task, Session& session, client::Cluster& cluster,
                                   const RestoreRecord& what) {
  const auto watch = [&, is_first = true](const TierFinding& state, Instant& deadline) mutable {
    deadline = session.deadline() + 60_s;
    if (!std::exchange(is_first, false)) (void)session.out.note(task, state.text);
  };
  return admin::verify_backup(task, cluster, what, session.deadline(), watch);
}

/// The topic's gaps, each as "PARTITION:FIRST-LAST".
std::string missing_in(const RestoreRecord& restore, const TopicId& topic) {
  std::string all;
  for (const SkippedRange& one : skipped_ranges(restore))
    if (one.topic == topic.text() && one.from < one.end)
      append_item(all, fmt::format("{}:{}-{}", one.partition, one.from.value, one.end.value - 1),
                  ",");
  return all;
}

Result<ExitCode> backup_verify(Task& task, Session& session, const BackupRestore& o) {
  return with_bucket(task, session, [&](client::Cluster& cluster) -> Result<ExitCode> {
    const RestoreRecord what = TRY(choose_for_restore(task, session, cluster, o));
    TierReply reply = TRY(run_verification(task, session, cluster, what));
    std::map<TopicId, int64_t> offsets;
    for (const TierPartition& one : reply.partitions) offsets[one.key.topic] += one.end - one.start;
    std::ranges::sort(reply.topics, {}, &TierTopic::name);
    Table table{{"TOPIC", "PARTITIONS", "OFFSETS", "MISSING"}, {}};
    for (const TierTopic& topic : reply.topics)
      table.rows.push_back({topic.name, int64_t{topic.partitions},
                            topic.is_uploaded ? Value(offsets[topic.id]) : Value(),
                            text_or_null(missing_in(reply.restores.front(), topic.id))});
    TRY(session.out.rows(task, table, "the backup has no topics"));
    TRY(print_restore_remarks(task, session.out, reply.restores.front()));
    const ExitCode code = TRY(print_tier_findings(task, session.out, reply));
    if (!reply.restores.front().purged.empty())
      TRY(session.out.note(task, "note: `backup restore --skip-missing` restores the rest"));
    return code;
  });
}

// A restore may take hours, so --timeout limits only a silence or a stall.
Result<TierReply> run_bucket_restore(Task& task, Session& session, client::Cluster& cluster,
                                     const BackupRestore& o) {
  RestoreRecord what = TRY(choose_for_restore(task, session, cluster, o));
  if (!what.topics.empty() || !what.prefix.empty())
    if (const auto level = admin::format_level_of(task, cluster, session.deadline());
        level && *level < kDeliveryFormatLevel)
      TRY(session.out.note(task,
                           "warning: a node runs a version before 0.6, so the restored topics may "
                           "lack the rules that deny access to their originals"));
  if (o.skips_missing) {
    const TierReply verified = TRY(run_verification(task, session, cluster, what));
    TRY(print_tier_findings(task, session.out, verified));
    what.purged = verified.restores.front().purged;
    if (what.purged.size() > kSkippedRangesMax)
      return fail(Errc::kInvalid, fmt::format("more than {} ranges of offsets are missing; restore "
                                              "fewer topics at a time",
                                              kSkippedRangesMax));
  }
  if (o.is_dry_run) {
    what.id = "preview";
    return admin::ask_tiers(task, cluster,
                            {.action = BucketAction::kRestore, .is_dry_run = true, .restore = what},
                            session.deadline());
  }
  Instant quiet_until = session.runtime.now() + 2_s;
  const auto watch = [&](const TierFinding& state, Instant& deadline) {
    if (!state.is_problem) deadline = session.deadline() + 2_s;
    session.out.suggest(
        state.text.empty()
            ? ""
            : "the restore goes on; see `taffrail tier status`, or delete its topics to cancel it. "
              "A new one with --skip-missing leaves lost objects out");
    if (state.text.empty() || session.runtime.now() < quiet_until) return;
    quiet_until = session.runtime.now() + 5_s;
    (void)session.out.note(task, printable(state.text));
  };
  return admin::restore_backup(task, cluster, what, std::nullopt, session.deadline(), watch);
}

Result<ExitCode> backup_restore(Task& task, Session& session, const BackupRestore& o) {
  return with_bucket(task, session, [&](client::Cluster& cluster) -> Result<ExitCode> {
    Out& out = session.out;
    Result<TierReply> done = run_bucket_restore(task, session, cluster, o);
    if (!done && done.error().code == Errc::kExists)
      out.suggest("choose topics with --topics, and give them other names with --prefix");
    if (!done && done.error().code == Errc::kNotFound)
      out.suggest("taffrail backup ls; --from NAME reads the backups of another cluster");
    if (!done) return std::unexpected(done.error());
    std::ranges::sort(done->topics, {}, &TierTopic::name);
    Table table{{"TOPIC", "PARTITIONS"}, {}};
    for (const TierTopic& topic : done->topics)
      table.rows.push_back({topic.name, int64_t{topic.partitions}});
    TRY(out.rows(task, table, "the backup has no topics"));
    for (const RestoreRecord& one : done->restores) TRY(print_restore_remarks(task, out, one));
    TRY(out.note(task,
                 o.is_dry_run
                     ? "nothing was restored"
                     : "note: check each topic's retention, and then resume it with `taffrail "
                       "topic alter TOPIC --default taffrail.retention.paused`. Keep the backup "
                       "while `taffrail tier status` shows a topic as borrowing"));
    const bool has_skipped = std::ranges::any_of(done->restores, [](const RestoreRecord& one) {
      return std::ranges::any_of(one.purged, names_gap);
    });
    return has_skipped ? ExitCode::kUnhealthy : ExitCode::kOk;
  });
}

void declare_backup_source(Subcommand c, std::string& source) {
  c.option("--from", source, "Read the bucket that NAME.toml in mirror.sources_dir describes")
      .not_empty("leave --from out for this cluster's backups");
}

void declare_backup_choice(Subcommand c, BackupRestore& o) {
  declare_backup_source(c, o.what.source);
  c.option("--id", o.what.backup, "The backup (default: the newest that is whole for the topics)")
      .not_empty("--id needs a backup");
  c.option("--at", o.at, "Take the last whole backup up to this time: -2h, or 2026-12-18T10:30")
      .not_empty("--at needs a time")
      .excludes("--id");
  c.option("--topics", o.what.topics,
           "Only the topics that match this regular expression, and no users or rules")
      .not_empty("leave --topics out to restore everything");
}

void declare_backup_restore(Subcommand c) {
  BackupRestore& o = c.runs(&backup_restore);
  declare_backup_choice(c, o);
  c.option("--prefix", o.what.prefix, "Put this text before the names of the topics")
      .needs("--topics");
  c.flag("--dry-run", o.is_dry_run, "List the topics that would be restored");
  c.flag("--skip-missing", o.skips_missing, "Verify the backup first, and leave out what it lacks");
  c.flag("--yes", o.is_confirmed, "Confirm the restore");
  c.after_parsing([&o](Parsed&) -> Result<> {
    if (o.is_confirmed || o.is_dry_run) return {};
    return fail(Errc::kInvalid,
                "a restore creates topics, and without --topics also users and rules; preview it "
                "with --dry-run, or add --yes to confirm");
  });
}

}  // namespace

Result<> note_backups_keep_records(Task& task, Out& out, client::Cluster& cluster) {
  protocol::DescribeClusterRequest request;
  request.include_contacts = true;
  const auto response = cluster.call_any(task, request, cluster.runtime().now() + 1_s);
  if (!response || !response->unknown_tags.contains(kTierTag)) return {};
  return out.note(task,
                  "note: records that were uploaded stay in the bucket until their backups expire; "
                  "see `taffrail backup ls`. Only a backup can restore a tiered topic's history");
}

void add_live_backups(Subcommand backup, const std::function<Result<>(Parsed&)>& chosen) {
  const Subcommand create = backup.add("create", "Take a backup of the running cluster now");
  create.flag("--keep", create.runs(&backup_create), "Keep it until `backup rm`");
  const Subcommand ls = backup.add("ls", "List the backups in a bucket", {"list"});
  declare_backup_source(ls, sends_tier_request(ls, BucketAction::kBackups).restore.source);
  const Subcommand keep = backup.add("keep", "Keep a backup until `backup rm`");
  keep.option("ID", sends_tier_request(keep, BucketAction::kKeep).name, "The backup").required();
  const Subcommand rm = backup.add("rm", "Remove a backup", {"delete"});
  rm.option("ID", sends_tier_request(rm, BucketAction::kRemove).name, "The backup").required();
  rm.confirms("Confirm the removal",
              [] { return "this permanently deletes the records that only this backup has"; });
  const Subcommand verify = backup.add("verify", "Read and check all that a restore would need");
  declare_backup_choice(verify, verify.runs(&backup_verify));
  const Subcommand restore =
      backup.add("restore", "Restore topics, or a whole cluster, from a bucket");
  declare_backup_restore(restore);
  for (const Subcommand& c : {create, ls, keep, rm, verify, restore}) c.after_parsing(chosen);
}

void add_tier(Subcommand root) {
  const Subcommand tier = root.add_group("tier", "Manage the bucket of backups and tiered topics");
  sends_tier_request(tier.add("check", "Check that every node can use the bucket"),
                     BucketAction::kCheck);
  const Subcommand status = tier.add("status", "Show uploads, restores and their problems");
  status.flag("--partitions", status.runs(&tier_status), "List each partition");
  const Subcommand verify = tier.add("verify", "Read and check every object of a topic");
  verify.option("TOPIC", verify.runs(&tier_verify), "The topic").required().completes(kTopicNames);
  const Subcommand claim =
      tier.add("claim", "Let this cluster remove objects again, or use a moved bucket");
  sends_tier_request(claim, BucketAction::kClaim);
  claim.confirms("Confirm that no copy of this cluster uses the bucket", [] {
    return "a copy of this cluster that still uses the bucket may lose records";
  });
  const Subcommand leave =
      tier.add("leave", "Give up the bucket's backups, and begin a new archive or none");
  leave.runs(CommandBody(&tier_leave));
  leave.confirms("Confirm that the cluster forgets its backups", [] {
    return "the cluster forgets all its backups, and has none until it has uploaded all records "
           "again";
  });
  const Subcommand purge = tier.add("purge", "Delete the objects of a lost partition");
  purge
      .option("LINE", sends_tier_request(purge, BucketAction::kPurge).name,
              "Their line, from `tier status`")
      .required();
  purge.confirms("Confirm that the objects are deleted permanently", [] {
    return "this permanently deletes the last copy of these records, even if another cluster still "
           "borrows them";
  });
}

}  // namespace taffrail::cli
