// taffrail queue ls | show | seek | rm.
#include "cli/queue/queue.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/dead_letters.h"
#include "admin/offset_reset.h"
#include "admin/redrive_checks.h"
#include "admin/scheduled_records.h"
#include "admin/stalls.h"
#include "admin/words.h"
#include "base/base64.h"
#include "base/text/shell.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "cli/access/refusals.h"
#include "cli/cluster/given_configs.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/records/place.h"
#include "cli/with_cluster.h"
#include "cli/words.h"
#include "client/admin/config_admin.h"
#include "controller/configs/group_configs.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::cli {
namespace {

struct QueueShow {
  std::string name;
  bool members = false;
  bool configs = false;
};

struct QueueSeek {
  std::string name;
  std::vector<std::string> topics;  ///< Empty: all topics of the queue.
  std::optional<int32_t> partition;
  std::string to;  ///< A place (place.h).
  bool dry_run = false;
};

struct QueueRemove {
  std::string name;
  std::vector<std::string> topics;  ///< Empty: the whole group.
};

Value known_offset(Offset offset) { return offset == kNoOffset ? Value() : Value(offset.value); }

std::vector<std::string> with_totals(std::vector<std::string> columns) {
  columns.insert(columns.end(),
                 {"LAG", "NEW", "LOCKED", "WAITING", "DYING", "OLDEST SECONDS", "STALL"});
  return columns;
}

std::vector<Value> with_totals(std::vector<Value> row, const admin::QueueTotals& totals,
                               const std::string& stall) {
  // A sum that lacks a partition would look like the whole.
  for (const auto& count : {totals.lag, totals.fresh, totals.locked, totals.waiting, totals.dying})
    row.push_back(totals.is_complete ? value_or_null(count) : Value());
  row.push_back(totals.oldest_age_ms ? Value(*totals.oldest_age_ms / 1000) : Value());
  row.push_back(text_or_null(stall));
  return row;
}

// The leader's own name says more than the cause "held_back".
std::string first_stall_name(const admin::QueueReport& queue) {
  const std::vector<admin::QueueStall> stalls = admin::stalls_of(queue);
  if (stalls.empty()) return "";
  for (const admin::QueuePartition& p : queue.partitions)
    if (const std::string_view name = admin::stall_name_in(p.state);
        !name.empty() && !stalls[0].partitions.empty() && p.at == stalls[0].partitions[0])
      return std::string(name);
  return std::string(admin::name_of(stalls[0].cause));
}

Table queues_table(const std::vector<admin::QueueReport>& queues) {
  Table table{with_totals({"QUEUE", "TOPICS", "MEMBERS"}), {}};
  for (const admin::QueueReport& queue : queues) {
    table.rows.push_back(with_totals(
        {queue.listing.group,
         queue.states ? Value(fmt::format("{}", fmt::join(queue.topics(), ","))) : Value(),
         queue.description ? Value(int64_t{std::ssize(queue.description->members)}) : Value()},
        admin::totals_of(queue.partitions), first_stall_name(queue)));
  }
  return table;
}

Table queue_partitions_table(const admin::QueueReport& queue) {
  Table table{with_totals({"TOPIC", "PARTITION", "MEMBERS", "START"}), {}};
  for (const admin::QueuePartition& p : queue.partitions) {
    std::string stall(admin::stall_name_in(p.state));
    if (const auto found = admin::stall_of(p.state); found && stall.empty())
      stall = admin::name_of(found->cause);
    table.rows.push_back(
        with_totals({p.at.topic, int64_t{p.at.partition}, int64_t{std::ssize(p.members)},
                     known_offset(p.state ? p.state->start : kNoOffset)},
                    admin::totals_of({&p, 1}), stall));
  }
  return table;
}

Table queue_members_table(const admin::QueueReport& queue) {
  Table table{{"MEMBER", "CLIENT", "HOST", "PARTITIONS"}, {}};
  for (const auto& m : queue.description->members)
    table.rows.push_back({m.id, m.client, m.host, admin::partitions_text(m.partitions)});
  return table;
}

Result<Table> queue_configs_table(const admin::QueueReport& queue) {
  if (!queue.configs) return std::unexpected(queue.configs.error());
  Table table{{"CONFIG", "VALUE", "SET"}, {}};
  for (const auto& [name, config] : *queue.configs)
    table.rows.push_back({name, config.value, config.is_set});
  return table;
}

// A queue without members has not looked at its records, so the leaders read them for this.
bool is_only_scheduled(Task& task, client::Cluster& cluster, const admin::QueueReport& queue) {
  constexpr int64_t kRecordsReadMax = 10'000;
  const std::optional<int64_t> lag = admin::totals_of(queue.partitions).lag;
  if (lag > kRecordsReadMax) return false;
  const auto schedule = admin::read_schedule(task, cluster, queue, 0, 1_s);
  return schedule && schedule->count == lag;
}

Result<> print_queue_progress(Task& task, Session& session, client::Cluster& cluster,
                              const admin::QueueReport& queue) {
  const admin::QueueTotals totals = admin::totals_of(queue.partitions);
  std::string line = "lag: ";
  if (!totals.lag && !totals.is_complete)
    line += "unknown";
  else
    line += (totals.is_complete ? "" : "at least ") +
            count_of(static_cast<uint64_t>(totals.lag.value_or(0)), "record");
  if (totals.oldest_age_ms)
    line += "; the oldest unfinished record is " + admin::age_text(*totals.oldest_age_ms) + " old";
  TRY(session.out.say(task, line));
  if (const std::string filter = queue.config(kShareFilterConfig); !filter.empty())
    TRY(session.out.say(task,
                        fmt::format("filter: {}; other records are finished without a delivery",
                                    printable(filter))));
  if (const int64_t delay_ms = config_number(queue.config("taffrail.share.delay.ms")); delay_ms > 0)
    TRY(session.out.say(
        task, fmt::format("delay: {} ms; records count as new while they wait for it", delay_ms)));
  // A count would need a scan, because other queues may share the topic.
  if (!queue.dead_letter_topic().empty() && !queue.lacks_dead_letter_topic)
    TRY(session.out.say(task, "dead letters: not part of the lag; " +
                                  queue_command("dead", queue.listing.group) + " lists them"));
  if (queue.partitions.empty())
    TRY(session.out.say(
        task,
        fmt::format(
            "no topics: They were deleted or removed, or you may not see them.\n  {} adds a topic.",
            queue_command("seek", queue.listing.group, "--topic TOPIC --to start"))));
  for (const admin::QueueStall& stall : admin::stalls_of(queue)) {
    if (stall.cause == admin::QueueStall::kNoMembers && is_only_scheduled(task, cluster, queue)) {
      TRY(session.out.say(task, "scheduled: no record is due yet; " +
                                    queue_command("scheduled", queue.listing.group) +
                                    " lists them"));
      continue;
    }
    const size_t count = stall.partitions.size();
    const std::string where = count == 0   ? ""
                              : count == 1 ? " in " + stall.partitions.front().text()
                                           : fmt::format(" in {} partitions", count);
    TRY(session.out.say(task, fmt::format("stands still{}: {}\n  {}", printable(where),
                                          printable(stall.reason), printable(stall.advice))));
  }
  return {};
}

Result<ExitCode> queue_ls(Task& task, Session& session, const bool& only_names) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        auto groups = TRY(client::GroupAdmin(cluster).list(task, deadline));
        std::erase_if(groups, [](const auto& group) { return group.type != "share"; });
        if (only_names) {
          Table names{{"QUEUE"}, {}};
          for (const client::GroupListing& group : groups) names.rows.push_back({group.group});
          return list_names(task, session, names);
        }
        admin::Inquiry inquiry(cluster, session.deadline(), admin::kQueueRequestTime);
        const Table table = queues_table(admin::read_queues(task, inquiry, std::move(groups)));
        if (task.cancelled()) return fail(Errc::kCancelled, "interrupted");
        TRY(session.out.rows(task, table,
                             "no queues yet; `taffrail queue create NAME` creates a queue"));
        return ExitCode::kOk;
      });
}

Result<ExitCode> queue_show(Task& task, Session& session, const QueueShow& options) {
  Needs needs = needs_on_groups(security::Operation::kDescribe, {options.name});
  if (options.configs)
    needs = needs + needs_on_groups(security::Operation::kDescribeConfigs, {options.name});
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant) -> Result<ExitCode> {
        const admin::QueueReport queue = TRY(find_queue(task, session, cluster, options.name));
        const Table table = options.configs   ? TRY(queue_configs_table(queue))
                            : options.members ? queue_members_table(queue)
                                              : queue_partitions_table(queue);
        const std::string letters = queue.dead_letter_topic();
        TRY(session.out.say(task,
                            fmt::format("queue {}  members {}  dead letters {}  coordinator {}",
                                        printable(options.name), queue.description->members.size(),
                                        !queue.configs    ? "unknown"
                                        : letters.empty() ? "off"
                                                          : printable(letters),
                                        queue.listing.coordinator.value)));
        TRY(session.out.rows(task, table));
        TRY(print_queue_progress(task, session, cluster, queue));
        TRY(note_unsafe_topics(task, session, cluster, queue.topics()));
        return ExitCode::kOk;
      });
}

// The brokers refuse a change while the group has members.
Result<ExitCode> with_hint_at_members(Session& session, const std::string& name,
                                      Result<ExitCode> outcome) {
  if (!outcome && outcome.error().code == Errc::kBusy && session.out.suggestion().empty())
    session.out.suggest(queue_command("show", name, "--members") +
                        " lists the members. A worker that has crashed is "
                        "removed after its session timeout, by default 45 s. " +
                        queue_command("purge", name) + " discards all records while workers run");
  return outcome;
}

// Brokers report how many records are unfinished, but not which, so the number is an upper bound.
uint64_t most_skipped(const admin::QueueReport& queue,
                      const std::map<client::TopicPartition, Offset>& offsets) {
  uint64_t skipped = 0;
  for (const admin::QueuePartition& p : queue.partitions) {
    const auto to = offsets.find(p.at);
    if (to == offsets.end() || !p.state || p.state->start == kNoOffset) continue;
    const int64_t count = std::min(to->second - p.state->start, p.state->lag.value_or(INT64_MAX));
    if (count > 0) skipped += static_cast<uint64_t>(count);
  }
  return skipped;
}

Result<ExitCode> seek_queue(Task& task, Session& session, client::Cluster& cluster,
                            const QueueSeek& options, const Place& to, Needs& needs) {
  const admin::QueueReport queue = TRY(find_queue(task, session, cluster, options.name));
  const std::string letters = queue.dead_letter_topic();
  if (std::ranges::count(options.topics, letters) > 0 &&
      std::ranges::count(queue.topics(), letters) == 0)
    return fail(Errc::kInvalid,
                fmt::format("the queue's dead letters go to topic {}, so the queue cannot read it",
                            letters));
  admin::ResetRequest request{.group = options.name, .to = to, .is_queue = true};
  // A topic may have partitions that the queue has not opened yet.
  for (const std::string& name : options.topics.empty() ? queue.topics() : options.topics) {
    std::set<int32_t>& partitions = request.topics[name];
    if (!options.partition) continue;
    partitions.insert(*options.partition);
    // The other partitions would open at their end, and their records would be skipped.
    if (std::ranges::count(queue.topics(), name) == 0)
      return fail(Errc::kInvalid, fmt::format("queue {} does not read topic {} yet; first add the "
                                              "whole topic, without --partition",
                                              options.name, name));
  }
  Table table{{"TOPIC", "PARTITION", "FROM", "TO"}, {}};
  std::map<client::TopicPartition, Offset> offsets;
  std::map<std::string, TopicId> topic_ids;
  auto plan = admin::plan_reset(task, cluster, request, session.deadline());
  if (!plan && plan.error().cause == Cause::kUnknownPartition)
    session.out.suggest(queue_command("show", options.name) + " lists the partitions");
  for (const auto& change : TRY(std::move(plan))) {
    offsets[change.at] = change.to;
    table.rows.push_back({change.at.topic, int64_t{change.at.partition},
                          known_offset(change.from.value_or(kNoOffset)), change.to.value});
    needs.push_back({security::Operation::kRead, security::ResourceType::kTopic, change.at.topic});
    topic_ids[change.at.topic] = change.log.topic_id;
    if (change.asked)
      TRY(session.out.note(
          task, fmt::format("note: offset {} is out of range for {}; using {}", change.asked->value,
                            change.at.text(), change.to.value)));
  }
  if (offsets.empty())
    return fail(Errc::kInvalid,
                fmt::format("queue {} has no topics; name them with --topic", options.name));
  for (const admin::QueuePartition& partition : queue.partitions) {
    // A seek of another partition would revive the queue, and this one would open at its end.
    const bool is_left_out = request.topics.contains(partition.at.topic) &&
                             admin::stall_name_in(partition.state) == "deleting";
    if (offsets.contains(partition.at) || is_left_out)
      TRY(check_no_stuck_letters(options.name, partition));
  }
  if (!options.dry_run) {
    TRY(client::QueueAdmin(cluster).set_offsets(task, options.name, offsets, session.deadline(),
                                                topic_ids));
    // The coordinator itself opens the new partitions of the queue's earlier topics.
    std::vector<std::string> added = options.topics;
    for (const std::string& topic : queue.topics()) std::erase(added, topic);
    for (const auto& [at, start] :
         TRY(open_missed_partitions(task, session, cluster, options.name, added, offsets)))
      table.rows.push_back({at.topic, int64_t{at.partition}, Value(), start.value});
  }
  TRY(session.out.table(task, table));
  if (const uint64_t skipped = most_skipped(queue, offsets); skipped > 0)
    TRY(session.out.note(task, "note: this skips up to " + count_of(skipped, "unfinished record")));
  if (options.dry_run) TRY(session.out.note(task, "dry run: nothing was changed"));
  return ExitCode::kOk;
}

Result<ExitCode> queue_seek(Task& task, Session& session, const QueueSeek& options) {
  const Place to = TRY(parse_place(options.to, "--to", session));
  Needs needs = needs_on_groups(security::Operation::kRead, {options.name}) +
                needs_on_topics(security::Operation::kRead, options.topics);
  return with_cluster(task, session, needs, [&](client::Cluster& cluster, Instant) {
    return with_hint_at_members(session, options.name,
                                seek_queue(task, session, cluster, options, to, needs));
  });
}

Result<ExitCode> remove_queue(Task& task, Session& session, client::Cluster& cluster,
                              const QueueRemove& options) {
  const admin::QueueReport queue = TRY(find_queue(task, session, cluster, options.name));
  for (const admin::QueuePartition& partition : queue.partitions)
    if (options.topics.empty() || std::ranges::count(options.topics, partition.at.topic) > 0)
      TRY(check_no_stuck_letters(options.name, partition));
  if (!options.topics.empty()) {
    for (const std::string& topic : options.topics)
      if (std::ranges::count(queue.topics(), topic) == 0)
        return fail(Errc::kInvalid, fmt::format("queue {} does not read topic {}{}", options.name,
                                                topic, did_you_mean(topic, queue.topics())));
    TRY(client::QueueAdmin(cluster).forget_topics(task, options.name, options.topics,
                                                  session.deadline()));
    for (const std::string& topic : options.topics)
      TRY(session.out.fields(task, {{"queue", options.name}, {"removed", topic}}));
    return ExitCode::kOk;
  }
  const Result<> removed =
      client::GroupAdmin(cluster).remove(task, options.name, session.deadline());
  // A request that is repeated after a lost response finds no group.
  if (!removed && removed.error().code != Errc::kNotFound) return std::unexpected(removed.error());
  TRY(session.out.fields(task, {{"removed", options.name}}));
  // Configs outlive their group, and a later queue of this name would inherit them.
  ConfigChanges changes;
  Result<> cleared = queue.configs ? Result<>() : std::unexpected(queue.configs.error());
  if (queue.configs)
    for (const auto& [name, config] : *queue.configs)
      if (config.is_set) changes[name] = std::nullopt;
  if (!changes.empty())
    cleared = client::ConfigAdmin(cluster).alter(
        task, {protocol::ConfigResourceType::kGroup, options.name}, changes, session.deadline());
  if (!cleared)
    TRY(session.out.note(task, "warning: the group's configs were not removed: " +
                                   printable(cleared.error().text())));
  std::vector<std::string> kept = queue.topics();
  if (const admin::DeadLetters letters{options.name, queue.dead_letter_topic(), {}};
      !letters.topic.empty() && !queue.lacks_dead_letter_topic) {
    kept.push_back(letters.topic);
    if (cluster.topic(task, letters.progress_topic(), session.deadline()))
      kept.push_back(letters.progress_topic());
  }
  if (!kept.empty())
    TRY(session.out.note(
        task, printable(fmt::format("note: these topics are kept: {}", fmt::join(kept, ", ")))));
  return ExitCode::kOk;
}

Result<ExitCode> queue_rm(Task& task, Session& session, const QueueRemove& options) {
  return with_cluster(task, session,
                      needs_on_groups(security::Operation::kDelete, {options.name}) +
                          needs_on_topics(security::Operation::kRead, options.topics),
                      [&](client::Cluster& cluster, Instant) {
                        return with_hint_at_members(session, options.name,
                                                    remove_queue(task, session, cluster, options));
                      });
}

void add_queue_seek(Subcommand queue) {
  const Subcommand c = queue.add("seek", "Start a queue without members again at another position");
  QueueSeek& o = c.runs(&queue_seek);
  add_queue_name(c, o.name);
  c.option("--to", o.to,
           "Records before this position count as finished, and all others as new: " +
               std::string(kPositionHelp))
      .required();
  c.option("-t,--topic", o.topics,
           "Change or add only this topic. May be repeated (default: all topics of the queue)")
      .completes(kTopicNames);
  c.option("-p,--partition", o.partition, "Change only this partition").needs("--topic");
  c.flag("--dry-run", o.dry_run, "Show the new positions without changing them");
}

}  // namespace

void add_queue_name(Subcommand command, std::string& name) {
  command.option("NAME", name, "The queue, which is the id of its share group")
      .required()
      .not_empty("a queue needs a name")
      .completes(kGroupNames);
}

Result<> check_no_stuck_letters(const std::string& name, const admin::QueuePartition& partition) {
  const std::string_view stall = admin::stall_name_in(partition.state);
  const int64_t dying = admin::totals_of({&partition, 1}).dying.value_or(0);
  const bool is_stuck = stall == "dead_letters" || stall == "unreadable" || stall == "deleting" ||
                        stall == "resetting";
  if (dying == 0 || !is_stuck) return {};
  return fail(Errc::kInvalid, fmt::format("the queue cannot write {} of {}, so nothing was "
                                          "changed; {} says why, and {} gives them up",
                                          count_of(static_cast<uint64_t>(dying), "dead letter"),
                                          partition.at.text(), queue_command("show", name),
                                          queue_command("alter", name, "--no-dead-letters")));
}

Value shown_bytes(const std::optional<std::string>& bytes) {
  constexpr size_t kShownBytes = 60;
  if (!bytes) return {};
  return bytes->size() <= kShownBytes ? *bytes : bytes->substr(0, kShownBytes) + "...";
}

void add_key_and_value(const client::Record& record, Fields& fields) {
  for (const auto& [name, bytes] :
       {std::pair("key", &record.key), std::pair("value", &record.value)}) {
    fields.emplace_back(name, *bytes ? Value(**bytes) : Value());
    if (*bytes && !is_utf8(**bytes))
      fields.emplace_back(std::string(name) + " base64", to_base64(**bytes));
  }
}

std::string queue_command(std::string_view verb, const std::string& name, std::string_view rest) {
  return printable(fmt::format("`taffrail queue {} {}{}{}`", verb, shell_word(name),
                               rest.empty() ? "" : " ", rest));
}

Result<std::map<client::TopicPartition, Offset>> open_missed_partitions(
    Task& task, Session& session, client::Cluster& cluster, const std::string& name,
    const std::vector<std::string>& topics,
    const std::map<client::TopicPartition, Offset>& opened) {
  std::map<client::TopicPartition, Offset> missed;
  const auto open = [&]() -> Result<> {
    for (const std::string& topic : topics) {
      const int64_t reported = admin::most_partitions(task, cluster, topic, session.deadline());
      // This waits longer, and fails if no broker responds.
      TRY(cluster.refresh(task, {topic}, session.deadline()));
      const int64_t refreshed = TRY(cluster.partition_count(task, topic, session.deadline()));
      for (int32_t index = 0; index < std::max(reported, refreshed); ++index)
        if (!opened.contains({topic, index})) missed[{topic, index}] = Offset(0);
    }
    if (missed.empty()) return {};
    return client::QueueAdmin(cluster).set_offsets(task, name, missed, session.deadline());
  };
  const Result<> done = open();
  if (done) return missed;
  session.out.suggest("stop the workers, and run " +
                      queue_command("seek", name, "--topic TOPIC --partition N --to start") +
                      " for each new partition");
  return fail(done.error(), "the queue is open, but may skip records of newly added partitions");
}

Result<> note_unsafe_topics(Task& task, Session& session, client::Cluster& cluster,
                            const std::vector<std::string>& topics) {
  for (const std::string& topic : topics) {
    const auto configs = client::Admin(cluster).describe_topic(task, topic, session.deadline());
    if (!configs) continue;
    // Brokers list the configs taffrail.* only where they are set.
    std::map<std::string, std::string> values;
    for (const client::ConfigEntry& config : *configs)
      values[config.name] = lower_case(config.value.value_or(""));
    const auto note = [&](const std::string& risk) {
      return session.out.note(task, printable(fmt::format("note: topic {} {}", topic, risk)));
    };
    for (const auto& [name, risk] :
         {std::pair("taffrail.share.retain", "lets retention.ms delete unfinished records"),
          std::pair("taffrail.share.headers",
                    "ignores the headers taffrail-deliver-at and taffrail-group")})
      if (values[name] != "true")
        TRY(note(fmt::format("{}; `taffrail topic alter {} -C {}=true` changes that", risk, topic,
                             name)));
    if (values["cleanup.policy"].contains("compact"))
      TRY(note("is compacted, so a newer record of a key can delete an unfinished one"));
    // A limit that is set on the topic itself was chosen for it.
    for (const client::ConfigEntry& config : *configs)
      if (config.name == "retention.bytes" && !config.value.value_or("-1").starts_with('-') &&
          config.source != protocol::ConfigSource::kTopicConfig)
        TRY(
            note(fmt::format("inherits retention.bytes={}, which can delete unfinished records; "
                             "`taffrail topic alter {} -C retention.bytes=-1` changes that",
                             *config.value, topic)));
  }
  return {};
}

void suggest_for_queue(Session& session, const Error& error) {
  if (error.code == Errc::kNotFound)
    session.out.suggest(
        "`taffrail queue ls` lists the queues, and `taffrail queue create NAME` creates a queue");
  if (error.code == Errc::kInvalid)
    session.out.suggest("`taffrail group show NAME` shows that group; a queue needs another name");
  if (error.code == Errc::kUnsupported)
    session.out.suggest("queues need share groups on all brokers; finish the cluster's upgrade");
}

Result<admin::QueueReport> find_queue(Task& task, Session& session, client::Cluster& cluster,
                                      const std::string& name) {
  auto queue = admin::read_queue(task, cluster, name, session.deadline());
  if (!queue) suggest_for_queue(session, queue.error());
  return queue;
}

Result<std::vector<std::string>> lasting_topics(Session& session, const admin::QueueReport& queue) {
  auto topics = admin::lasting_topics(queue);
  if (!topics)
    session.out.suggest(queue_command("show", queue.listing.group) +
                        " says why the deletion waits");
  return topics;
}

void add_queue(Subcommand root) {
  const Subcommand queue =
      root.add_group("queue", "Create and inspect queues, take records, and redrive dead letters");
  add_queue_create(queue);
  const Subcommand ls = queue.add("ls", "List queues with their lag", {"list"});
  ls.flag("--names", ls.runs(&queue_ls), "Print only the names, one on each line");
  const Subcommand show =
      queue.add("show", "Show a queue's records by state, and why it stands still", {"describe"});
  QueueShow& shown = show.runs(&queue_show);
  add_queue_name(show, shown.name);
  show.flag("--members", shown.members, "List the members instead of the partitions");
  show.flag("--configs", shown.configs, "List the configs instead of the partitions")
      .excludes("--members");
  add_queue_alter(queue);
  add_queue_take(queue);
  add_queue_seek(queue);
  add_queue_scheduled(queue);
  add_queue_dead(queue);
  const Subcommand rm =
      queue.add("rm", "Delete a queue without members, and keep its topics", {"delete", "remove"});
  QueueRemove& removed = rm.runs(&queue_rm);
  add_queue_name(rm, removed.name);
  rm.option("-t,--topic", removed.topics, "Only take this topic out of the queue. May be repeated")
      .completes(kTopicNames);
  rm.confirms("Confirm that the queue's state is deleted permanently",
              [] { return "this permanently deletes which records the queue has finished"; });
}

}  // namespace taffrail::cli
