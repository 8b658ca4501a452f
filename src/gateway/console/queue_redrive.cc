// Sends a queue's dead letters back, over the caller's own connections.
#include <fmt/core.h>

#include "admin/redrive_checks.h"
#include "gateway/console/group_handlers.h"

namespace taffrail::gateway::console::group_api {
namespace {

/// A longer redrive commits and returns, and the next request continues it.
constexpr Duration kRedriveTime = 15_s;

bool is_chosen(const Call& call, std::string_view name) {
  const json::Value* value = call.body.find(name);
  return value != nullptr && *value == json::Value(true);
}

// Returns whether the time has run out.
Result<bool> redrive_for_a_while(Task& task, client::Cluster& cluster,
                                 const admin::DeadLetters& letters, admin::RedriveOptions options,
                                 admin::RedriveCounts& counts) {
  Runtime& runtime = cluster.runtime();
  Event stop;
  options.stop = &stop;
  Scope timer;
  runtime.spawn(timer, "gateway/redrive", [&](Task& t) {
    if (runtime.sleep_for(t, kRedriveTime)) stop.set();
  });
  const Result<> done = admin::redrive(task, cluster, letters, options, counts);
  timer.cancel();
  timer.join(task);
  TRY(done);
  return stop.is_set();
}

Refusal refusal_of_redrive(const Error& error, const admin::DeadLetters& letters,
                           int64_t redriven) {
  const std::string rights = fmt::format(
      "Read on topic {}, Write on the queue's topics and on transactional id {}, and Create, Read, "
      "Write and DescribeConfigs on topic {}",
      letters.topic, letters.transactional_id(), letters.progress_topic());
  Refusal refusal =
      error.code == Errc::kFenced ? Refusal{409, error.message} : refusal_needing(error, rights);
  if (redriven > 0)
    refusal.message =
        fmt::format("The redrive stopped after {} letters, and a later one continues there: {}",
                    redriven, refusal.message);
  return refusal;
}

}  // namespace

Outcome<http::Response> redrive_queue(Task& task, Call& call) {
  client::Cluster& cluster = call.caller->cluster();
  const std::string& name = call.part("queue");
  admin::RedriveOptions options;
  options.skips_refused = is_chosen(call, "skip_refused");
  if (const json::Value* count = call.body.find("count")) {
    if (*count->integer() < 1) return refuse(400, "count must be at least 1");
    options.count_max = static_cast<uint64_t>(*count->integer());
  }
  const std::string rights = "Describe and DescribeConfigs on group " + name + " and on its topics";
  const auto queue = TRY(needing(rights, admin::read_queue(task, cluster, name, call.deadline)));
  const auto letters =
      TRY(needing(rights, admin::dead_letters_of(queue, admin::kQueueRequestTime)));
  options.sources = TRY(needing(rights, admin::lasting_topics(queue)));
  if (!is_chosen(call, "allow_duplicates"))
    TRY(needing(rights, admin::check_reads_committed(queue)));
  if (!is_chosen(call, "allow_compacted"))
    for (const std::string& topic : options.sources)
      TRY(needing(rights, admin::check_not_compacted(task, cluster, topic, call.deadline)));

  admin::RedriveCounts counts;
  const Result<bool> more = redrive_for_a_while(task, cluster, letters, options, counts);
  if (!more) return std::unexpected(refusal_of_redrive(more.error(), letters, counts.redriven));
  std::vector<std::string> notes;
  if (counts.redriven > 0) notes = admin::notes_on_copies(task, cluster, queue, call.deadline);
  return call.reply(
      json::Object{{"redriven", counts.redriven},
                   {"skipped", counts.skipped},
                   {"more", *more},
                   {"refusals", json::Array(counts.refusals.begin(), counts.refusals.end())},
                   {"notes", json::Array(notes.begin(), notes.end())}});
}

}  // namespace taffrail::gateway::console::group_api
