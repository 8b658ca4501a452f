// taffrail trash ls | purge, and taffrail topic undelete.
#include "admin/trash.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "admin/undelete.h"
#include "cli/commands.h"
#include "cli/with_cluster.h"

namespace taffrail::cli {
namespace {

constexpr const char* kListTrashHint = "`taffrail trash ls` lists the deleted topics and their ids";

struct TopicUndelete {
  admin::UndeleteOptions options;
  std::optional<std::string> id;
};

Result<TopicId> parse_trash_id(const std::string& text) {
  const TopicId id = Uuid::parse(text);
  if (!id.is_zero()) return id;
  return fail(Errc::kInvalid,
              fmt::format("\"{}\" is not the id of a topic; `taffrail trash ls` shows the ids",
                          printable(text)));
}

std::string word_of_fate(Fate fate) {
  if (fate == Fate::kStray) return "stray";
  return fate == Fate::kMoved ? "moved" : "deleted";
}

/// One row for each topic and state. The times are the earliest of its logs.
Table table_of_trash(const Host& host, const std::vector<ClosedLog>& logs) {
  struct Row {
    std::set<int64_t> partitions;
    std::set<int64_t> brokers;
    int64_t size_bytes = 0;
    std::optional<WallTime> since;
    std::optional<WallTime> until;
  };
  std::map<std::tuple<std::string, TopicId, Fate>, Row> rows;
  for (const ClosedLog& log : logs) {
    Row& row = rows[{log.name, log.key.topic, log.fate}];
    row.partitions.insert(log.key.partition);
    row.brokers.insert(log.replica.node.value);
    row.size_bytes += log.size_bytes;
    if (log.since) row.since = std::min(*log.since, row.since.value_or(*log.since));
    if (log.until) row.until = std::min(*log.until, row.until.value_or(*log.until));
  }
  const auto shown = [&](std::optional<WallTime> at) {
    return at ? Value(host.format_time(*at, Zone::kUtc)) : Value();
  };
  Table table{{"TOPIC", "ID", "STATE", "PARTITIONS", "BROKERS", "BYTES", "SINCE", "UNTIL"}, {}};
  for (const auto& [which, row] : rows) {
    const auto& [name, id, fate] = which;
    table.rows.push_back({text_or_null(name), id.text(), word_of_fate(fate),
                          static_cast<int64_t>(row.partitions.size()),
                          std::vector(row.brokers.begin(), row.brokers.end()), row.size_bytes,
                          shown(row.since), shown(row.until)});
  }
  return table;
}

Result<ExitCode> run_on_trash(Task& task, Session& session, const TrashRequest& request) {
  const bool purges = request.action == TrashRequest::Action::kPurge;
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const admin::TrashListing found =
            TRY(admin::ask_every_trash(task, cluster, request, deadline));
        const bool is_empty = found.logs.empty() && found.failed.empty();
        if (purges && is_empty) {
          session.out.suggest(kListTrashHint);
          return fail(Errc::kNotFound, "the trash has no log of that topic");
        }
        if (purges)
          TRY(session.out.fields(task, {{"purged", request.key.topic.text()},
                                        {"logs", static_cast<int64_t>(found.logs.size())}}));
        else if (!found.logs.empty() || session.out.json())
          TRY(session.out.table(task, table_of_trash(session.host, found.logs)));
        if (is_empty) TRY(session.out.note(task, "the trash is empty"));
        for (const auto& [id, error] : found.failed)
          TRY(session.out.note(task, fmt::format("warning: broker {} may have more logs: {}",
                                                 id.value, error.text())));
        return purges && !found.failed.empty() ? ExitCode::kFailed : ExitCode::kOk;
      });
}

Result<ExitCode> trash_purge(Task& task, Session& session, const std::string& id) {
  const TopicId topic = TRY(parse_trash_id(id));
  return run_on_trash(task, session, {TrashRequest::Action::kPurge, {topic, 0}});
}

Result<> print_undeleted(Task& task, Out& out, const std::vector<admin::UndeletedPartition>& all) {
  Table table{{"PARTITION", "RECORDS", "COMPLETE", "OPEN TRANSACTIONS"}, {}};
  for (size_t p = 0; p < all.size(); ++p) {
    table.rows.push_back({static_cast<int64_t>(p), all[p].records, all[p].incomplete.empty(),
                          static_cast<int64_t>(all[p].open.size())});
    if (!all[p].incomplete.empty())
      TRY(out.note(task, fmt::format("warning: partition {} may lack records, because {}", p,
                                     all[p].incomplete)));
    for (const auto& [producer, first] : all[p].open)
      TRY(out.note(task, fmt::format("warning: partition {}: the transaction of producer {} from "
                                     "offset {} has no marker, and was not copied",
                                     p, producer.value, first.value)));
  }
  TRY(out.table(task, table));
  return out.note(task,
                  "note: the records have their old offsets, and the topic keeps them until you "
                  "set retention.ms or retention.bytes");
}

Result<ExitCode> topic_undelete(Task& task, Session& session, const TopicUndelete& given) {
  admin::UndeleteOptions options = given.options;
  if (given.id) options.id = TRY(parse_trash_id(*given.id));
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        options.timeout = deadline - cluster.runtime().now();
        options.on_remark = [&](const std::string& text) {
          (void)session.out.note(task, "note: " + printable(text));
        };
        const auto copied = admin::undelete(task, cluster, options);
        if (!copied && copied.error().code == Errc::kExists)
          session.out.suggest("--as NAME copies the records into a topic of another name");
        if (!copied && copied.error().code == Errc::kNotFound) session.out.suggest(kListTrashHint);
        if (!copied && copied.error().code == Errc::kCorrupt)
          session.out.suggest("`taffrail backup ls` lists backups, which may have the records");
        if (!copied) return std::unexpected(copied.error());
        TRY(print_undeleted(task, session.out, *copied));
        return ExitCode::kOk;
      });
}

}  // namespace

void add_topic_undelete(Subcommand topic) {
  const Subcommand c =
      topic.add("undelete", "Copy a deleted topic from the trash into a new topic");
  TopicUndelete& o = c.runs(&topic_undelete);
  c.option("NAME", o.options.name, "The deleted topic").required();
  c.option("--id", o.id, "Its id, if several had that name, or if its logs are strays");
  c.option("--as", o.options.as, "The name of the new topic (default: NAME)")
      .not_empty("the new topic needs a name");
  c.option("-r,--replicas", o.options.replicas,
           "Number of replicas of each partition (default: as before)")
      .range(1, 1000);
  c.flag("--partial", o.options.partial,
         "Copy the records that are left, even if some may be missing");
}

void add_trash(Subcommand root) {
  const Subcommand trash =
      root.add_group("trash", "List and purge the logs of deleted topics and moved replicas");
  trash.add("ls", "List the logs in the trash, and stray logs", {"list"})
      .runs([](Task& task, Session& session) { return run_on_trash(task, session, {}); });
  const Subcommand purge =
      trash.add("purge", "Delete a topic's logs in the trash, and its stray logs");
  purge.option("ID", purge.runs(&trash_purge), "The topic's id, from `trash ls`").required();
  purge.confirms("Confirm that the logs are deleted permanently",
                 [] { return "this permanently deletes the records in these logs"; });
}

}  // namespace taffrail::cli
