// taffrail group ls | show | lag | seek | rm.
#include <fmt/core.h>

#include <algorithm>

#include "admin/offset_reset.h"
#include "admin/stalls.h"
#include "admin/words.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/records/place.h"
#include "cli/with_cluster.h"
#include "client/admin/group_admin.h"

namespace taffrail::cli {
namespace {

struct GroupShow {
  std::string group;
  bool partitions = false;  ///< List the partitions instead of the members.
};

struct GroupSeek {
  std::string group;
  std::vector<std::string> topics;  ///< Empty: all that the group has committed.
  std::optional<int32_t> partition;
  std::string to;        ///< A place (place.h).
  std::string to_group;  ///< Instead of `to`: this group's offsets.
  bool dry_run = false;  ///< Print the result without applying it.
};

Value number_of(std::optional<Offset> offset) { return offset ? Value(offset->value) : Value(); }
Value seconds_of(std::optional<int64_t> ms) { return ms ? Value(*ms / 1000) : Value(); }

// Waits for the group's coordinator until `deadline`. If it `explains`, it adds the lag in time and
// the stalls, and reports a partition without a leader at once instead of waiting for one.
Result<admin::GroupLag> measure_group(Task& task, client::Cluster& cluster, const std::string& name,
                                      bool explains, Instant deadline) {
  constexpr Duration kRequestTime = 5_s;
  const auto lacks_leader = [](const admin::PartitionLag& p) {
    return !p.log && admin::is_temporary(p.log.error());
  };
  return client::retry(
      task, cluster, client::Repeat::kAtLeastOnce, deadline, [&]() -> Result<admin::GroupLag> {
        const BrokerId coordinator =
            TRY(client::GroupAdmin(cluster).describe(task, name, deadline)).coordinator;
        admin::Inquiry inquiry(cluster, Instant::never(), kRequestTime);
        auto groups = admin::read_groups(task, inquiry, {{name, "", "", "", coordinator}});
        admin::GroupLag& group = groups.front();
        admin::measure_offsets(task, inquiry, groups);
        if (!group.description) return std::unexpected(group.description.error());
        if (!group.offsets) return std::unexpected(group.offsets.error());
        // The last attempt reports what it has.
        const bool has_time =
            cluster.runtime().now() + cluster.options().backoff_max + 1_s < deadline;
        if (!explains && has_time && std::ranges::any_of(group.partitions, lacks_leader))
          return fail(Errc::kNotLeader, "a partition of the group has no leader");
        if (explains) admin::measure_times(task, inquiry, groups);
        admin::MemberSightings sightings;
        if (explains) admin::find_stalls(task, inquiry, groups, sightings);
        if (task.cancelled()) return fail(Errc::kCancelled, "interrupted");
        return std::move(group);
      });
}

// The lag of the whole group, and why it stands still.
Result<> print_progress(Task& task, Session& session, const admin::GroupLag& group) {
  const admin::LagTotals totals = admin::totals_of(group, group.partitions);
  std::string line = "lag: ";
  if (!totals.lag && !totals.is_lag_complete)
    line += "unknown";
  else
    line += (totals.is_lag_complete ? "" : "at least ") +
            count_of(static_cast<uint64_t>(totals.lag.value_or(0)), "record");
  if (totals.lag_ms.value_or(0) > 0)
    line +=
        fmt::format("; the oldest unread record is {}{} old",
                    totals.is_lag_ms_complete ? "" : "at least ", admin::age_text(*totals.lag_ms));
  TRY(session.out.say(task, line));
  if (!totals.why_incomplete.empty()) TRY(session.out.say(task, printable(totals.why_incomplete)));
  for (const auto& [stall, partitions] : admin::stalls_of(group)) {
    const std::string count = partitions > 1 ? fmt::format(" in {} partitions", partitions) : "";
    TRY(session.out.say(task, fmt::format("stands still{}: {}\n  {}", count,
                                          printable(stall.reason), stall.advice)));
  }
  return {};
}

Value cause_of(const std::optional<admin::Stall>& stall) {
  return stall ? Value(std::string(admin::name_of(stall->cause))) : Value();
}

Table partitions_table(const admin::GroupLag& group, bool explains) {
  Table table{{"TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER"}, {}};
  if (explains) table.columns.insert(table.columns.end(), {"LAG SECONDS", "STALL"});
  for (const admin::PartitionLag& p : group.partitions) {
    table.rows.push_back({p.at.topic, int64_t{p.at.partition}, number_of(p.committed),
                          p.log ? Value(p.log->end.value) : Value(), value_or_null(p.lag()),
                          text_or_null(p.member), seconds_of(p.lag_ms), cause_of(p.stall)});
    table.rows.back().resize(table.columns.size());
  }
  return table;
}

Table members_table(const admin::GroupLag& group) {
  std::map<std::string, std::vector<admin::PartitionLag>> owned;
  for (const admin::PartitionLag& p : group.partitions) owned[p.member].push_back(p);
  Table table{{"MEMBER", "INSTANCE", "CLIENT", "HOST", "PARTITIONS", "LAG", "LAG SECONDS"}, {}};
  for (const auto& m : group.description->members) {
    const admin::LagTotals totals = admin::totals_of(group, owned[m.id]);
    table.rows.push_back({m.id, value_or_null(m.instance), m.client, m.host,
                          admin::partitions_text(m.partitions),
                          totals.is_lag_complete ? value_or_null(totals.lag) : Value(),
                          totals.is_lag_ms_complete ? seconds_of(totals.lag_ms) : Value()});
  }
  return table;
}

Result<ExitCode> group_ls(Task& task, Session& session, const bool& only_names) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        Table table{{"GROUP", "TYPE", "STATE", "PROTOCOL", "COORDINATOR"}, {}};
        for (const client::GroupListing& g : TRY(client::GroupAdmin(cluster).list(task, deadline)))
          table.rows.push_back(
              {g.group, g.type, g.state, g.protocol_type, int64_t{g.coordinator.value}});
        if (only_names) return list_names(task, session, table);
        TRY(session.out.rows(
            task, table, "no groups yet; `taffrail consume TOPIC --group NAME` creates a group"));
        return ExitCode::kOk;
      });
}

Result<ExitCode> group_show(Task& task, Session& session, const GroupShow& options) {
  const std::string& name = options.group;
  return with_cluster(
      task, session, needs_on_groups(security::Operation::kDescribe, {name}),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const admin::GroupLag measured =
            TRY(measure_group(task, cluster, name, /*explains=*/true, deadline));
        const client::GroupDescription& group = *measured.description;
        const Table table = options.partitions ? partitions_table(measured, /*explains=*/true)
                                               : members_table(measured);
        // A streams group has no assignor to name.
        const std::string& protocol =
            group.type == "streams" ? group.protocol_type : group.protocol;
        TRY(session.out.say(
            task,
            fmt::format("group {}  type {}  state {}  protocol {}  coordinator {}", printable(name),
                        group.type, group.state, protocol.empty() ? "-" : printable(protocol),
                        group.coordinator.value)));
        TRY(session.out.rows(task, table));
        TRY(print_progress(task, session, measured));
        if (group.type == "share")
          TRY(session.out.say(
              task,
              "this group is a queue; `taffrail queue show NAME` shows its records by state"));
        return ExitCode::kOk;
      });
}

Result<ExitCode> group_lag(Task& task, Session& session, const std::string& name) {
  return with_cluster(
      task, session, needs_on_groups(security::Operation::kDescribe, {name}),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const admin::GroupLag group =
            TRY(measure_group(task, cluster, name, /*explains=*/false, deadline));
        const Table table = partitions_table(group, /*explains=*/false);
        TRY(session.out.rows(task, table));
        const int64_t total = admin::totals_of(group, group.partitions).lag.value_or(0);
        TRY(session.out.say(
            task, fmt::format("total lag: {}", count_of(static_cast<uint64_t>(total), "record"))));
        return ExitCode::kOk;
      });
}

Result<ExitCode> group_seek(Task& task, Session& session, const GroupSeek& options) {
  const Place to =
      options.to_group.empty() ? TRY(parse_place(options.to, "--to", session)) : Place();
  Needs needs = needs_on_groups(security::Operation::kRead, {options.group}) +
                needs_on_topics(security::Operation::kRead, options.topics);
  if (!options.to_group.empty())
    needs = needs + needs_on_groups(security::Operation::kDescribe, {options.to_group});
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        admin::ResetRequest request{
            .group = options.group, .to = to, .like_group = options.to_group};
        for (const std::string& name : options.topics) {
          std::set<int32_t>& partitions = request.topics[name];
          if (options.partition) partitions.insert(*options.partition);
        }
        Table table{{"TOPIC", "PARTITION", "FROM", "TO"}, {}};
        std::map<client::TopicPartition, Offset> offsets;
        for (const admin::OffsetChange& change :
             TRY(admin::plan_reset(task, cluster, request, deadline))) {
          offsets[change.at] = change.to;
          table.rows.push_back({change.at.topic, int64_t{change.at.partition},
                                number_of(change.from), change.to.value});
        }
        if (offsets.empty())
          return fail(Errc::kNotFound,
                      fmt::format("group {} has no committed offsets; name topics with --topic",
                                  options.group));
        for (const auto& [at, offset] : offsets)
          needs.push_back({security::Operation::kRead, security::ResourceType::kTopic, at.topic});
        if (!options.dry_run)
          TRY(client::GroupAdmin(cluster).set_offsets(task, options.group, offsets, deadline));
        TRY(session.out.table(task, table));
        if (options.dry_run) TRY(session.out.note(task, "dry run: nothing was changed"));
        return ExitCode::kOk;
      });
}

Result<ExitCode> group_rm(Task& task, Session& session, const std::vector<std::string>& names) {
  return with_cluster(task, session, needs_on_groups(security::Operation::kDelete, names),
                      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
                        for (const std::string& name : names) {
                          TRY(client::GroupAdmin(cluster).remove(task, name, deadline));
                          TRY(session.out.fields(task, {{"removed", name}}));
                        }
                        return ExitCode::kOk;
                      });
}

void add_group_name(Subcommand c, std::string& name) {
  c.option("NAME", name, "The group").required().completes(kGroupNames);
}

void add_group_seek(Subcommand group) {
  const Subcommand c = group.add("seek", "Change the committed offsets of a group without members");
  GroupSeek& o = c.runs(&group_seek);
  add_group_name(c, o.group);
  const Flag to = c.option("--to", o.to, "The new position: " + std::string(kPositionHelp));
  const Flag other = c.option("--to-group", o.to_group, "Copy the committed offsets of this group")
                         .excludes("--to")
                         .completes(kGroupNames);
  c.option("-t,--topic", o.topics,
           "Change only this topic. May be repeated (default: all topics with committed offsets)")
      .completes(kTopicNames);
  c.option("-p,--partition", o.partition, "Change only this partition").needs("--topic");
  c.flag("--dry-run", o.dry_run, "Show the new offsets without committing them");
  c.after_parsing([to, other](Parsed&) -> Result<> {
    if (to.given() || other.given()) return {};
    return fail(Errc::kInvalid, "--to or --to-group is required");
  });
}

}  // namespace

void add_group(Subcommand root) {
  const Subcommand group =
      root.add_group("group", "Inspect consumer groups and change their offsets");
  const Subcommand ls = group.add("ls", "List groups", {"list"});
  ls.flag("--names", ls.runs(&group_ls), "Print only the names, one on each line");
  const Subcommand show =
      group.add("show", "Show a group's members, its lag, and why it stands still", {"describe"});
  GroupShow& shown = show.runs(&group_show);
  add_group_name(show, shown.group);
  show.flag("--partitions", shown.partitions,
            "List each partition's lag and stall instead of the members");
  const Subcommand lag = group.add("lag", "Show how many records a group has not read yet");
  add_group_name(lag, lag.runs(&group_lag));
  add_group_seek(group);
  const Subcommand rm =
      group.add("rm", "Delete groups without members, and their offsets", {"delete", "remove"});
  rm.option("NAME", rm.runs(&group_rm), "The groups to delete").required().completes(kGroupNames);
  rm.confirms("Confirm that the offsets are deleted permanently",
              [] { return "this permanently deletes the offsets of these groups"; });
}

}  // namespace taffrail::cli
