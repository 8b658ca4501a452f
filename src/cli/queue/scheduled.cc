// taffrail queue scheduled | cancel | purge.
#include <fmt/core.h>

#include "admin/scan.h"
#include "admin/scheduled_records.h"
#include "cli/access/refusals.h"
#include "cli/completion.h"
#include "cli/queue/queue.h"

namespace taffrail::cli {
namespace {

struct QueueScheduled {
  std::string name;
  int32_t count = 100;
};

struct QueueCancel {
  std::string name;
  std::optional<std::string> topic;
  std::optional<int32_t> partition;
  int64_t offset = 0;
};

/// Runs `body(Cluster&, const QueueReport&)`, which needs the rights of a worker.
Result<ExitCode> as_queue_worker(Task& task, Session& session, const std::string& name,
                                 const auto& body) {
  Needs needs = needs_on_groups(security::Operation::kRead, {name});
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant) -> Result<ExitCode> {
        admin::QueueReport queue = TRY(find_queue(task, session, cluster, name));
        const std::vector<std::string> topics = TRY(lasting_topics(session, queue));
        if (topics.empty())
          return fail(Errc::kInvalid, fmt::format("queue {} has no topics that you may see", name));
        std::erase_if(queue.partitions, [&](const admin::QueuePartition& p) {
          return std::ranges::count(topics, p.at.topic) == 0;
        });
        needs = needs + needs_on_topics(security::Operation::kRead, topics);
        TRY(body(cluster, queue));
        return ExitCode::kOk;
      });
}

// A header in nanoseconds gives a time that no calendar has.
std::string due_text(Session& session, int64_t due_ms) {
  constexpr int64_t kYear9000Ms = 221'845'392'000'000;
  if (due_ms >= kYear9000Ms) return fmt::format("{} ms", due_ms);
  return session.host.format_time(WallTime{due_ms}, Zone::kLocal).substr(0, 19);
}

Result<ExitCode> queue_scheduled(Task& task, Session& session, const QueueScheduled& options) {
  const auto print = [&](client::Cluster& cluster, const admin::QueueReport& queue) -> Result<> {
    const admin::Schedule schedule =
        TRY(admin::read_schedule(task, cluster, queue, options.count, session.timeout()));
    Table table{{"DUE", "TOPIC", "PARTITION", "OFFSET", "KEY", "VALUE"}, {}};
    for (const auto& [due_ms, at, offset] : schedule.soonest) {
      const auto record = TRY(admin::record_at(task, cluster, at, offset, session.timeout()));
      if (!record) continue;
      if (session.out.json()) {
        Fields fields{{"due", due_ms},
                      {"topic", at.topic},
                      {"partition", int64_t{at.partition}},
                      {"offset", offset.value}};
        add_key_and_value({record->key, record->value}, fields);
        TRY(session.out.fields(task, fields));
      } else {
        table.rows.push_back({due_text(session, due_ms), at.topic, int64_t{at.partition},
                              offset.value, shown_bytes(record->key), shown_bytes(record->value)});
      }
    }
    if (!table.rows.empty()) TRY(session.out.table(task, table));
    if (schedule.count == 0)
      return session.out.note(task,
                              "no record waits for a time in the header taffrail-deliver-at; "
                              "`queue show` also counts retries");
    if (schedule.count <= options.count) return {};
    return session.out.note(
        task, fmt::format("{} records are scheduled; --count shows more", schedule.count));
  };
  return as_queue_worker(task, session, options.name, print);
}

Result<ExitCode> queue_cancel(Task& task, Session& session, const QueueCancel& options) {
  const auto cancel = [&](client::Cluster& cluster, const admin::QueueReport& queue) -> Result<> {
    std::vector<client::TopicPartition> meant;
    for (const admin::QueuePartition& p : queue.partitions)
      if (options.topic.value_or(p.at.topic) == p.at.topic &&
          options.partition.value_or(p.at.partition) == p.at.partition)
        meant.push_back(p.at);
    if (meant.size() != 1) {
      session.out.suggest(queue_command("scheduled", options.name) + " shows where each record is");
      return fail(
          Errc::kInvalid,
          fmt::format("queue {} has {}", options.name,
                      meant.empty() ? "no such partition"
                                    : "several partitions; name one with --topic and --partition"));
    }
    TRY(client::QueueAdmin(cluster).cancel(task, options.name, meant[0], Offset(options.offset),
                                           session.deadline()));
    return session.out.fields(task, {{"topic", meant[0].topic},
                                     {"partition", int64_t{meant[0].partition}},
                                     {"cancelled", options.offset}});
  };
  return as_queue_worker(task, session, options.name, cancel);
}

Result<ExitCode> queue_purge(Task& task, Session& session, const std::string& name) {
  const auto purge = [&](client::Cluster& cluster, const admin::QueueReport& queue) -> Result<> {
    std::vector<client::TopicPartition> partitions;
    for (const admin::QueuePartition& partition : queue.partitions) {
      TRY(check_no_stuck_letters(name, partition));
      if (const auto stall = admin::stall_of(partition.state);
          stall && stall->cause == admin::QueueStall::kUnavailable)
        return fail(Errc::kUnavailable,
                    fmt::format("nothing was purged, because the leader of {} does not answer",
                                partition.at.text()));
      partitions.push_back(partition.at);
    }
    const Result<> purged =
        client::QueueAdmin(cluster).purge(task, name, partitions, session.deadline());
    if (!purged &&
        (purged.error().code == Errc::kTimedOut || purged.error().code == Errc::kUnavailable))
      session.out.suggest(
          "the purge may still take effect, but discards no record that is sent from now on");
    TRY(purged);
    const admin::QueueTotals before = admin::totals_of(queue.partitions);
    return session.out.fields(
        task, {{"purged", name},
               {"lag before", before.is_complete ? value_or_null(before.lag) : Value()}});
  };
  return as_queue_worker(task, session, name, purge);
}

}  // namespace

void add_queue_scheduled(Subcommand queue) {
  const Subcommand list =
      queue.add("scheduled", "List the records that are scheduled for later, soonest first");
  QueueScheduled& listed = list.runs(&queue_scheduled);
  add_queue_name(list, listed.name);
  list.option("-n,--count", listed.count, "List at most this many records")
      .range(1, protocol::ScheduleQuestion::kRecordsMax)
      .shows_default();

  const Subcommand c =
      queue.add("cancel", "Finish a record that no worker holds, without a delivery");
  QueueCancel& o = c.runs(&queue_cancel);
  add_queue_name(c, o.name);
  c.option("OFFSET", o.offset, "The record's offset").required();
  c.option("-t,--topic", o.topic, "The record's topic, if the queue has several")
      .completes(kTopicNames);
  c.option("-p,--partition", o.partition, "The record's partition, if its topic has several");

  const Subcommand purge =
      queue.add("purge", "Discard all unfinished records, also while workers run");
  add_queue_name(purge, purge.runs(&queue_purge));
  purge.confirms("Confirm that the records are discarded", [] {
    return "this discards all unfinished records of the queue, including scheduled ones";
  });
}

}  // namespace taffrail::cli
