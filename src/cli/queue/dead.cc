// taffrail queue dead | redrive.
#include <fmt/core.h>

#include "admin/redrive_checks.h"
#include "cli/access/refusals.h"
#include "cli/node/until_stopped.h"
#include "cli/queue/queue.h"

namespace taffrail::cli {
namespace {

struct QueueDead {
  std::string name;
  uint64_t count = 100;
  bool all = false;
};

struct QueueRedrive {
  std::string name;
  uint64_t count = 0;  ///< 0: no limit.
  bool skips_refused = false;
  bool allows_duplicates = false;
  bool allows_compacted = false;
};

Result<admin::DeadLetters> letters_of_queue(Session& session, const admin::QueueReport& queue,
                                            Needs& needs) {
  const std::string& name = queue.listing.group;
  if (queue.configs && queue.dead_letter_topic().empty())
    session.out.suggest(queue_command("alter", name, "--dead-letters dlq." + name) +
                        " turns them on");
  for (const admin::QueueStall& stall : admin::stalls_of(queue))
    if (stall.cause == admin::QueueStall::kNoDeadLetterTopic)
      session.out.suggest(printable(stall.advice));
  const admin::DeadLetters letters = TRY(admin::dead_letters_of(queue, session.timeout()));
  needs = needs +
          needs_on_topics(security::Operation::kRead, {letters.topic, letters.progress_topic()});
  return letters;
}

// In JSON each letter is a line, as the records of `consume` are.
Fields letter_fields(const admin::DeadLetter& letter) {
  Fields fields{{"letter partition", int64_t{letter.at.partition}},
                {"letter offset", letter.offset.value},
                {"timestamp", letter.timestamp_ms},
                {"topic", letter.source.topic},
                {"partition", int64_t{letter.source.partition}},
                {"offset", letter.source_offset.value},
                {"deliveries", value_or_null(letter.deliveries)},
                {"reason", letter.reason},
                {"copied", letter.is_complete},
                {"pending", letter.is_pending}};
  add_key_and_value(letter.copy, fields);
  return fields;
}

Result<> print_dead_letters(Task& task, Session& session, client::Cluster& cluster,
                            const admin::DeadLetters& letters, const QueueDead& options) {
  // No real name is longer. A forged one would widen every row.
  constexpr size_t kTopicNameBytesShown = 249;
  Table table{{"TIME", "TOPIC", "PARTITION", "OFFSET", "DELIVERIES", "REASON", "KEY", "VALUE"}, {}};
  if (options.all) table.columns.emplace_back("PENDING");
  uint64_t seen = 0;
  const auto visit = [&](Task& t, const admin::DeadLetter& letter) -> Result<bool> {
    if (++seen > options.count) return false;
    if (session.out.json()) {
      TRY(session.out.fields(t, letter_fields(letter)));
      return true;
    }
    table.rows.push_back(
        {session.host.format_time(WallTime{letter.timestamp_ms}, Zone::kLocal).substr(0, 19),
         letter.source.topic.substr(0, kTopicNameBytesShown), int64_t{letter.source.partition},
         letter.source_offset.value, value_or_null(letter.deliveries), shown_bytes(letter.reason),
         shown_bytes(letter.copy.key),
         letter.is_complete ? shown_bytes(letter.copy.value) : Value(std::string("(not copied)"))});
    if (options.all) table.rows.back().emplace_back(letter.is_pending);
    return true;
  };
  TRY(admin::list_dead_letters(task, cluster, letters, options.all, visit));
  if (!table.rows.empty()) TRY(session.out.table(task, table));
  if (seen == 0) return session.out.note(task, "no dead letters");
  if (seen <= options.count) return {};
  return session.out.note(task, "there are more dead letters; --count shows more");
}

Result<ExitCode> queue_dead(Task& task, Session& session, const QueueDead& options) {
  Needs needs = needs_on_groups(security::Operation::kDescribe, {options.name}) +
                needs_on_groups(security::Operation::kDescribeConfigs, {options.name});
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant) -> Result<ExitCode> {
        const admin::QueueReport queue = TRY(find_queue(task, session, cluster, options.name));
        const admin::DeadLetters letters = TRY(letters_of_queue(session, queue, needs));
        TRY(print_dead_letters(task, session, cluster, letters, options));
        return ExitCode::kOk;
      });
}

Result<> redrive_queue(Task& task, Session& session, client::Cluster& cluster,
                       const QueueRedrive& options, Needs& needs,
                       std::optional<admin::RedriveCounts>& counts) {
  using security::Operation;
  const admin::QueueReport queue = TRY(find_queue(task, session, cluster, options.name));
  const std::vector<std::string> topics = TRY(lasting_topics(session, queue));
  const admin::DeadLetters letters = TRY(letters_of_queue(session, queue, needs));
  if (const Result<> is_safe = admin::check_reads_committed(queue);
      !is_safe && !options.allows_duplicates) {
    session.out.suggest(
        "run " + queue_command("alter", options.name, "-C share.isolation.level=read_committed") +
        ", or give --allow-duplicates");
    return is_safe;
  }
  if (!options.allows_compacted) {
    needs = needs + needs_on_topics(Operation::kDescribeConfigs, topics);
    for (const std::string& topic : topics) {
      const Result<> is_safe = admin::check_not_compacted(task, cluster, topic, session.deadline());
      if (!is_safe && is_safe.error().code == Errc::kInvalid)
        session.out.suggest("--allow-compacted sends the letters back nevertheless");
      TRY(is_safe);
    }
  }
  needs = needs + needs_on_txn(Operation::kWrite, letters.transactional_id()) +
          needs_on_topics(Operation::kWrite, topics);
  for (const Operation operation :
       {Operation::kCreate, Operation::kWrite, Operation::kDescribeConfigs})
    needs = needs + needs_on_topics(operation, {letters.progress_topic()});
  const admin::RedriveOptions redrive{topics, options.count == 0 ? UINT64_MAX : options.count,
                                      options.skips_refused, &session.stop};
  TRY(admin::redrive(task, cluster, letters, redrive, counts.emplace()));
  if (counts->redriven == 0) return {};
  for (const std::string& note : admin::notes_on_copies(task, cluster, queue, session.deadline()))
    TRY(session.out.note(task, "note: " + printable(note)));
  return {};
}

Result<ExitCode> queue_redrive(Task& task, Session& session, const QueueRedrive& options) {
  Needs needs = needs_on_groups(security::Operation::kDescribe, {options.name}) +
                needs_on_groups(security::Operation::kDescribeConfigs, {options.name});
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant) -> Result<ExitCode> {
        std::optional<admin::RedriveCounts> counts;
        const Result<> done = until_stopped(
            task, session,
            [&](Task& t) { return redrive_queue(t, session, cluster, options, needs, counts); },
            [] { return std::string(); });
        if (counts)
          TRY(session.out.fields(task,
                                 {{"redriven", counts->redriven}, {"skipped", counts->skipped}}));
        if (counts && (!done || session.stop.is_set()))
          TRY(session.out.note(task, "a later redrive goes on where this one has stopped"));
        TRY(done);
        if (session.stop.is_set()) return fail(Errc::kCancelled, "interrupted");
        if (counts->refusals.empty()) return ExitCode::kOk;
        for (size_t i = 1; i < counts->refusals.size(); ++i)
          TRY(session.out.note(task, printable(counts->refusals[i])));
        std::string advice =
            "--skip-refused passes over such letters for good, and sends the later ones back";
        if (counts->refusals.front().ends_with("in which the group has no queue"))
          advice = "if the queue should read that topic, " +
                   queue_command("seek", options.name, "--topic TOPIC --to start") +
                   " adds it. Otherwise " + advice;
        if (counts->refusals.front().ends_with("which does not exist"))
          advice =
              "`taffrail topic alter TOPIC --partitions N` adds partitions. Otherwise " + advice;
        if (counts->refusals.front().contains("MESSAGE_TOO_LARGE"))
          advice =
              "raise the limit with `taffrail topic alter TOPIC -C max.message.bytes=N`, and "
              "redrive again. Otherwise " +
              advice;
        session.out.suggest(advice);
        return fail(Errc::kInvalid, counts->refusals.front());
      });
}

}  // namespace

void add_queue_dead(Subcommand queue) {
  const Subcommand dead = queue.add("dead", "List the dead letters that have not been redriven");
  QueueDead& listed = dead.runs(&queue_dead);
  add_queue_name(dead, listed.name);
  dead.option("-n,--count", listed.count, "List at most this many letters")
      .range(1, 1'000'000)
      .shows_default();
  dead.flag("--all", listed.all, "Also list the letters that were redriven or skipped");

  const Subcommand c = queue.add("redrive", "Send dead letters back to their topics, each once");
  QueueRedrive& o = c.runs(&queue_redrive);
  add_queue_name(c, o.name);
  c.option("-n,--count", o.count, "Stop after this many letters; 0 means no limit").shows_default();
  c.flag("--skip-refused", o.skips_refused,
         "Pass over letters that cannot be sent back, because their record is gone or their "
         "topic refuses it");
  c.flag("--allow-duplicates", o.allows_duplicates,
         "Redrive although the queue delivers the records of aborted transactions");
  c.flag("--allow-compacted", o.allows_compacted,
         "Redrive into compacted topics, where a copy replaces the newer records of its key");
  c.after_parsing([](Parsed& parsed) -> Result<> {
    // After Ctrl-C the open transaction still has to end.
    parsed.invocation.winds_down = true;
    return {};
  });
}

}  // namespace taffrail::cli
