#include "sim/kafka/queues/queue_redrives.h"

#include "client/producer/transactional_producer.h"
#include "sim/kafka/queues/queue_options.h"

namespace taffrail::sim {
namespace {

admin::DeadLetters steady_letters(Duration timeout) {
  return {kSteadyGroup, kDeadJobsTopic, timeout};
}

/// A job and its copies. A copy that is given up has a letter of its own.
struct RedrivenJob {
  QueuePlace first;
  int64_t letters = 0;
  int64_t letters_owed = 0;  ///< The last redrive had to send these back.
  int64_t copies = 0;        ///< Their transactions are committed.
  int64_t open_copies = 0;   ///< Their markers may still be on their way.
};

}  // namespace

void redrive_roughly(Task& task, client::Cluster& like, Stream& draws,
                     std::map<std::string, uint64_t>& reached) {
  Runtime& runtime = like.runtime();
  Event stop;
  admin::RedriveOptions options{.sources = {kJobsTopic}, .stop = &stop};
  if (draws.hits(1, 4, "only a few letters")) options.count_max = 1 + draws.draw(3, "how many");
  options.skips_refused = draws.hits(1, 2, "refused letters are skipped");
  const Duration timeout = draws.hits(1, 2, "it is interrupted")
                               ? 1_ms * draws.draw_between(1, 400, "after how long")
                               : 5_s;
  const bool is_killed = draws.hits(3, 4, "by a kill");
  client::Cluster view(runtime, like.options());
  admin::RedriveCounts counts;
  Result<> outcome;
  Event ended;
  Scope process;
  runtime.spawn(process, "queues/redrive", [&](Task& own) {
    outcome = admin::redrive(own, view, steady_letters(2_s), options, counts);
    ended.set();
  });
  if (!ended.wait(task, runtime.now() + timeout)) {
    ++reached["redrives interrupted"];
    stop.set();
    if (is_killed || !ended.wait(task, runtime.now() + 2_s)) process.cancel();
  }
  process.join(task);
  view.close(task);
  reached["letters redriven"] += static_cast<uint64_t>(counts.redriven);
  if (!outcome && outcome.error().code == Errc::kFenced) ++reached["redrives taken over"];
}

Result<> redrive_calmly(Task& task, client::Cluster& like) {
  client::Cluster view(like.runtime(), like.options());
  admin::RedriveCounts counts;
  const Result<> done = admin::redrive(task, view, steady_letters(10_s),
                                       {.sources = {kJobsTopic}, .skips_refused = true}, counts);
  view.close(task);
  return done;
}

Result<> end_redrives(Task& task, client::Cluster& like) {
  client::Cluster view(like.runtime(), like.options());
  client::TransactionalProducer producer(view, {.id = steady_letters({}).transactional_id()});
  const Result<> done = producer.init(task, like.runtime().now() + 3_s);
  producer.close(task);
  view.close(task);
  return done;
}

std::string redrive_progress_topic() { return steady_letters({}).progress_topic(); }

// A letter without a value may be refused, because its record is gone or seems newer than it.
std::optional<Violation> check_redrives(const QueueHistory& history) {
  using Kind = QueueRecord::Kind;
  const auto wrong = [&](const QueuePlace& at, const std::string& what) {
    const std::string log = fmt::format("{}-{}", history.topic, at.partition);
    return violated("I-Q9 redriven once", "in group {}, offset {} of {} {}", history.group,
                    at.offset.value, log, what)
        .about(subject::offsets(log, at.offset.value, at.offset.value))
        .about(subject::log(log))
        .about(subject::group(history.group))
        .seen(log, fmt::format("has \"{}\" at offset {}", history.records.at(at).value,
                               at.offset.value));
  };
  std::map<std::string, RedrivenJob> jobs;
  for (const auto& [at, record] : history.records) {
    if (record.kind == Kind::kMarker) continue;
    const auto [known, is_first] = jobs.try_emplace(record.value, at);
    RedrivenJob& job = known->second;
    if (record.value.empty() || at.partition != job.first.partition ||
        record.key != history.records.at(job.first).key)
      return wrong(at, "is neither a job nor a true copy of a job of its partition");
    if (!is_first && record.kind == Kind::kCommitted) ++job.copies;
    if (!is_first && record.kind == Kind::kOpen) ++job.open_copies;
    if (const auto story = history.stories.find(at); story != history.stories.end())
      for (const QueueHistory::DeadLetter& letter : story->second.dead_letters) {
        ++job.letters;
        if (letter.value && letter.written_by < history.last_redrive) ++job.letters_owed;
      }
  }
  for (const auto& [value, job] : jobs) {
    if (job.copies > job.letters)
      return wrong(job.first, fmt::format("is sent back {} times for {} dead letters", job.copies,
                                          job.letters));
    if (job.copies + job.open_copies < job.letters_owed)
      return wrong(
          job.first,
          fmt::format("is sent back {} times, although the last redrive met {} dead letters",
                      job.copies, job.letters_owed));
  }
  return std::nullopt;
}

}  // namespace taffrail::sim
