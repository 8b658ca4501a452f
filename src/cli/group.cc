// taffrail group ls | show | lag | seek | rm.
#include <fmt/core.h>

#include <algorithm>

#include "admin/words.h"
#include "cli/access/refusals.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/place.h"
#include "cli/with_cluster.h"
#include "cli/words.h"
#include "client/admin.h"
#include "client/group_admin.h"

namespace taffrail::cli {
namespace {

struct GroupSeek {
  std::string group;
  std::vector<std::string> topics;  ///< Empty: all that the group has committed.
  std::optional<int32_t> partition;
  std::string to;        ///< A place (place.h).
  std::string to_group;  ///< Instead of `to`: this group's offsets.
  bool dry_run = false;  ///< Print the result without applying it.
};

Value number_of(Offset offset) { return offset == kNoOffset ? Value() : Value(offset.value); }

Result<ExitCode> group_ls(Task& task, Session& session, const bool& only_names) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        Table table{{"GROUP", "TYPE", "STATE", "PROTOCOL", "COORDINATOR"}, {}};
        for (const client::GroupListing& g : TRY(client::GroupAdmin(cluster).list(task, deadline)))
          table.rows.push_back(
              {g.group, g.type, g.state, g.protocol_type, int64_t{g.coordinator.value}});
        if (only_names) return list_names(task, session, table);
        if (table.rows.empty())
          TRY(session.out.note(
              task, "no groups yet; `taffrail consume TOPIC --group NAME` creates a group"));
        if (!table.rows.empty() || session.out.json()) TRY(session.out.table(task, table));
        return ExitCode::kOk;
      });
}

Result<ExitCode> group_show(Task& task, Session& session, const std::string& name) {
  return with_cluster(
      task, session, needs_on_groups(security::Operation::kDescribe, {name}),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const client::GroupDescription group =
            TRY(client::GroupAdmin(cluster).describe(task, name, deadline));
        Table table{{"MEMBER", "INSTANCE", "CLIENT", "HOST", "PARTITIONS"}, {}};
        for (const auto& m : group.members)
          table.rows.push_back({m.id, m.instance ? Value(*m.instance) : Value(), m.client, m.host,
                                admin::partitions_text(m.partitions)});
        TRY(session.out.say(task,
                            fmt::format("group {}  type {}  state {}  protocol {}  coordinator {}",
                                        printable(name), group.type, group.state,
                                        group.protocol.empty() ? "-" : printable(group.protocol),
                                        group.coordinator.value)));
        if (!table.rows.empty() || session.out.json()) TRY(session.out.table(task, table));
        return ExitCode::kOk;
      });
}

Result<ExitCode> group_lag(Task& task, Session& session, const std::string& name) {
  return with_cluster(
      task, session, needs_on_groups(security::Operation::kDescribe, {name}),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::GroupAdmin groups(cluster);
        client::Admin admin(cluster);
        const client::GroupDescription group = TRY(groups.describe(task, name, deadline));
        std::map<client::TopicPartition, std::string> owners;
        for (const auto& m : group.members)
          for (const auto& at : m.partitions) owners[at] = m.id;
        const auto committed = TRY(groups.committed(task, name, deadline));
        for (const auto& [at, offset] : committed) owners.emplace(at, "");
        Table table{{"TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER"}, {}};
        int64_t total = 0;
        for (const auto& [at, owner] : owners) {
          const auto range = admin.offsets(task, at, deadline);
          if (!range && range.error().code == Errc::kCancelled)
            return std::unexpected(range.error());
          const auto found = committed.find(at);
          const Offset read = found == committed.end() ? kNoOffset : found->second.offset;
          Value lag;
          if (range) {
            // Without a committed offset, every record that still exists counts as lag.
            const int64_t behind = std::max<int64_t>(range->end - std::max(read, range->begin), 0);
            total += behind;
            lag = behind;
          }
          table.rows.push_back({at.topic, int64_t{at.partition}, number_of(read),
                                range ? number_of(range->end) : Value(), lag,
                                owner.empty() ? Value() : Value(owner)});
        }
        if (!table.rows.empty() || session.out.json()) TRY(session.out.table(task, table));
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
        client::GroupAdmin groups(cluster);
        client::Admin admin(cluster);
        const auto group = groups.describe(task, options.group, deadline);
        if (!group && group.error().code != Errc::kNotFound) return std::unexpected(group.error());
        if (group && !group->members.empty())
          return fail(
              Errc::kBusy,
              fmt::format("group {} has active members; stop them before you change its offsets",
                          options.group));
        const auto committed = TRY(groups.committed(task, options.group, deadline));
        std::vector<client::TopicPartition> wanted;
        for (const std::string& name : options.topics) {
          const client::TopicView topic = TRY(cluster.topic(task, name, deadline));
          if (options.partition && topic.find(*options.partition) == nullptr)
            return fail(Errc::kNotFound,
                        fmt::format("topic {} has no partition {}", name, *options.partition));
          for (const auto& p : topic.partitions)
            if (!options.partition || p.index == *options.partition)
              wanted.push_back({name, p.index});
        }
        std::map<client::TopicPartition, client::CommittedOffset> other;
        if (!options.to_group.empty()) {
          other = TRY(groups.committed(task, options.to_group, deadline));
          if (other.empty())
            return fail(Errc::kNotFound,
                        fmt::format("group {} has no committed offsets", options.to_group));
        }
        if (options.topics.empty())
          for (const auto& [at, offset] : options.to_group.empty() ? committed : other)
            wanted.push_back(at);
        Table table{{"TOPIC", "PARTITION", "FROM", "TO"}, {}};
        std::map<client::TopicPartition, Offset> offsets;
        for (const auto& at : wanted) {
          const auto of_other = other.find(at);
          if (!options.to_group.empty() && of_other == other.end()) continue;
          const Place place =
              of_other == other.end() ? to : Place{Place::kOffset, of_other->second.offset.value};
          // As Kafka's own tool: a place outside the log is moved to its nearer end.
          const Offset there = TRY(find_place(task, admin, at, place, deadline)).offset;
          const auto from = committed.find(at);
          offsets[at] = there;
          table.rows.push_back(
              {at.topic, int64_t{at.partition},
               from == committed.end() ? Value() : Value(from->second.offset.value), there.value});
        }
        if (offsets.empty())
          return fail(Errc::kNotFound,
                      fmt::format("group {} has no committed offsets; name topics with --topic",
                                  options.group));
        for (const auto& [at, offset] : offsets)
          needs.push_back({security::Operation::kRead, security::ResourceType::kTopic, at.topic});
        if (!options.dry_run) TRY(groups.set_offsets(task, options.group, offsets, deadline));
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
      group.add("show", "Show a group's members and their partitions", {"describe"});
  add_group_name(show, show.runs(&group_show));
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
