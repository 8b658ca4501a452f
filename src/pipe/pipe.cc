#include "pipe/pipe.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "client/admin/group_admin.h"
#include "client/consumer/group_offsets.h"
#include "client/retry.h"
#include "pipe/errors.h"

namespace taffrail::pipe {
namespace {

const NoteKind kNotePipeBegin("pipe.begin");
const NoteKind kNotePipeRewind("pipe.rewind");
const NoteKind kNotePipeCommit("pipe.commit");
const NoteKind kNotePipeRetry("pipe.retry");

/// The longest wait before the pipe looks again for a rebalance or a request to stop.
constexpr Duration kIdleWait = 200_ms;
/// How long records are processed before heartbeats, fetches and batches get their turn.
constexpr Duration kWorkSlice = 2_ms;
/// A broker that lags may not know a topic, so a topic counts as deleted after this many responses.
constexpr int kReportsOfDeletion = 5;

std::vector<std::string> topics_of_pipe(const Options& options) {
  std::vector<std::string> topics = {options.input, options.output};
  if (!options.errors.empty()) topics.push_back(options.errors);
  return topics;
}

void add_counts(Counts& sum, const Counts& more) {
  sum.read += more.read;
  sum.written += more.written;
  sum.failed += more.failed;
}

}  // namespace

Result<> check_distinct_topics(const Options& options) {
  if (options.input == options.output || options.input == options.errors)
    return fail(Errc::kInvalid, fmt::format("a pipe cannot write to its input {}, because it would "
                                            "read its own results again",
                                            options.input));
  if (options.output == options.errors)
    return fail(Errc::kInvalid, "the topic for errors must differ from the output");
  return {};
}

Result<> check_topics(Task& task, client::Cluster& cluster, const Options& options) {
  TRY(check_distinct_topics(options));
  const Instant deadline = cluster.runtime().now() + options.request_timeout;
  std::vector<int32_t> counts;
  for (const std::string& topic : topics_of_pipe(options))
    counts.push_back(TRY(cluster.partition_count(task, topic, deadline)));
  if (options.keep_partitions && counts[1] < counts[0])
    return fail(Errc::kInvalid, fmt::format("--keep-partitions needs {} partitions in topic {}, "
                                            "which has {}; add them with `taffrail topic grow`",
                                            counts[0], options.output, counts[1]));
  return {};
}

Pipe::Pipe(client::Cluster& cluster, Options options, Transform transform)
    : cluster_(cluster),
      runtime_(cluster.runtime()),
      options_(std::move(options)),
      transform_(std::move(transform)),
      input_(cluster, options_),
      output_(cluster, options_),
      retention_(cluster, options_),
      coordinator_(cluster, options_.group),
      watch_(cluster),
      pause_(cluster.backoff()),
      membership_(cluster, options_) {}

void Pipe::close(Task& task) {
  output_.close(task);
  membership_.close(task);
  coordinator_.close(task);
  input_.close(task);
}

std::string Pipe::trouble() const {
  const std::string joining = membership_.trouble();
  return joining.empty() ? trouble_ : joining;
}

std::unexpected<Error> Pipe::halt(Error error) {
  outcome_ = std::unexpected(error);
  return std::unexpected(std::move(error));
}

Result<> Pipe::run(Task& task, const Event& stop) {
  TRY(check_topics(task, cluster_, options_));
  TRY(input_.open(task));
  retention_.open(task);
  watch_.watch(topics_of_pipe(options_));
  while (!outcome_ && !stop.is_set()) {
    const Result<> done = take_turn(task, stop);
    if (!done && !outcome_) TRY(recover(task, done.error()));
  }
  return outcome_.value_or(Result<>());
}

// At most one transaction. Joins happen only here, while no progress is uncommitted.
Result<> Pipe::take_turn(Task& task, const Event& stop) {
  TRY(join(task));
  TRY(watch_topics(task));
  if (must_rewind_) return rewind(task);
  if (!partitions().empty()) {
    TRY(fill(task, stop));
    TRY(commit(task));
  }
  trouble_.clear();
  if (obstacle_) return halt(*obstacle_);
  if (input_.is_at_end()) return await_other_pipes(task);
  if (partitions().empty()) return runtime_.sleep_for(task, kIdleWait);
  return {};
}

Result<> Pipe::join(Task& task) {
  const Result<bool> joined = membership_.stay_joined(task);
  if (!joined) {
    const Errc code = joined.error().code;
    if (code == Errc::kFenced || code == Errc::kInvalid) return halt(joined.error());
    return std::unexpected(joined.error());
  }
  if (!*joined) return {};
  must_rewind_ = true;
  (void)output_.abandon(task);
  output_.forget_refusals();
  return {};
}

Result<> Pipe::watch_topics(Task& task) {
  for (const client::TopicWatch::Change& change : watch_.poll(task))
    if (change.is_another_topic() && change.topic != options_.input)
      options_.report(task, fmt::format("topic {} was deleted and created again; what was written "
                                        "to the old topic is not written again",
                                        change.topic));
  if (const Result<> same = input_.check_topic_id(); !same) return halt(same.error());
  // A pipe without partitions would not notice a deletion otherwise.
  if (input_.partition_count() == 0) return check_that_topics_exist(task);
  return {};
}

Result<GroupOffsets> Pipe::group_offsets(Task& task) {
  int32_t count = std::max(input_.partition_count(), static_cast<int32_t>(input_.ends().size()));
  if (!partitions().empty()) count = std::max(count, partitions().back() + 1);
  Result<GroupOffsets> found = read_offsets(task, coordinator_, options_, input_.topic_id(), count,
                                            runtime_.now() + options_.request_timeout);
  if (!found && found.error().code == Errc::kInvalid) return halt(found.error());
  return found;
}

// While a group reads one topic, its offsets for another topic expire one by one. The pipe would
// take a quiet partition for an added one, and repeat its records.
Result<> Pipe::check_that_group_is_own(Task& task) {
  const client::GroupOffsetMap offsets = TRY(client::GroupAdmin(cluster_).committed(
      task, options_.group, runtime_.now() + options_.request_timeout));
  for (const auto& [at, offset] : offsets)
    if (at.topic != options_.input)
      return halt({Errc::kInvalid,
                   fmt::format("group {} has offsets for topic {}, but a pipe needs a group that "
                               "reads only its input; use another group, or delete those offsets",
                               options_.group, at.topic)});
  return {};
}

// Moves the input to the group's offsets. It leaves `must_rewind_` set if they are not known yet.
Result<> Pipe::rewind(Task& task) {
  Positions from;
  TRY(check_that_group_is_own(task));
  if (!partitions().empty()) {
    if (!output_.is_open()) TRY(output_.open(task, TRY(membership_.transactional_id(task))));
    GroupOffsets group = TRY(group_offsets(task));
    if (group.committed.empty() && group.pending.empty()) return begin_group(task);
    const auto is_pending = [&](int32_t p) { return group.pending.contains(p); };
    if (group.committed.empty() || std::ranges::any_of(partitions(), is_pending)) {
      trouble_ = "an open transaction has offsets of group " + options_.group;
      return runtime_.sleep_for(task, kIdleWait / 4);
    }
    if (!std::exchange(has_seen_offsets_, true))
      options_.report(task, "resuming from the offsets of group " + options_.group);
    // The group began with an offset for every partition. A partition without an offset was
    // therefore added later, and all its records are new.
    for (const int32_t p : partitions()) from[p] = group.committed.try_emplace(p, 0).first->second;
  }
  runtime_.note(kNotePipeRewind, [&](Note& note) {
    note.says("reads {} partitions of {} from the group's offsets", from.size(), options_.input)
        .about(subject::group(options_.group));
  });
  if (doubt_ && doubt_->positions == from) add_counts(counts_, doubt_->counts);
  doubt_.reset();
  committed_ = from;
  TRY(input_.assign(task, from));
  must_rewind_ = false;
  return {};
}

// The owner of partition 0 commits the first offsets of all partitions, and the other pipes wait
// for them. If two pipes did that, the slower one would undo the progress of the other.
Result<> Pipe::begin_group(Task& task) {
  if (has_seen_offsets_ || options_.resume_only) {
    TRY(check_that_topics_exist(task));
    return halt(
        {Errc::kNotFound,
         fmt::format("group {} has no offsets for topic {}{}", options_.group, options_.input,
                     has_seen_offsets_ ? " any more; they have expired or were deleted"
                                       : ", and --resume-only is set")});
  }
  if (partitions().front() != 0) {
    trouble_ = "the pipe that owns partition 0 has not committed the group's first offsets";
    return runtime_.sleep_for(task, kIdleWait / 4);
  }
  const Result<Positions> first = input_.first_positions(task);
  if (!first && first.error().code == Errc::kOutOfRange) return halt(first.error());
  if (!first) return std::unexpected(first.error());
  runtime_.note(kNotePipeBegin, [&](Note& note) {
    note.says("commits the first offsets of {}", options_.input)
        .about(subject::group(options_.group));
  });
  TRY(output_.commit(task, membership_.place(), input_.topic_id(), *first));
  has_seen_offsets_ = true;
  options_.report(task, fmt::format("this is the first run of group {} on topic {}, or its offsets "
                                    "have expired; it starts at --from (by default the start)",
                                    options_.group, options_.input));
  return {};
}

// Processes records until the transaction is due.
Result<> Pipe::fill(Task& task, const Event& stop) {
  Instant due = runtime_.now() + kIdleWait;
  do {
    if (!input_.has_record()) {
      if (input_.is_at_end()) break;
      const Result<> fetched = input_.fetch(task, std::min(due, runtime_.now() + kIdleWait));
      if (const Result<> same = input_.check_topic_id(); !same) return halt(same.error());
      if (!fetched) {
        const Errc code = fetched.error().code;
        if (code != Errc::kOutOfRange && code != Errc::kCorrupt && code != Errc::kTooLarge)
          return fetched;
        obstacle_ = fetched.error();
      }
      if (!input_.has_record()) continue;
    }
    if (uncommitted_.read == 0) due = runtime_.now() + options_.commit_interval;
    TRY(process(task));
    give_way(task);
    TRY(output_.check(task));
  } while (runtime_.now() < due && !obstacle_ && uncommitted_.read < records_max_ &&
           !output_.is_full() && !membership_.must_join() && !stop.is_set());
  return {};
}

Result<> Pipe::process(Task& task) {
  const Instant until = runtime_.fine_now() + kWorkSlice;
  retention_.advance();
  do {
    TRY(process_record(task));
    if (obstacle_) break;
    input_.pop();
    ++uncommitted_.read;
  } while (input_.has_record() && uncommitted_.read < records_max_ && runtime_.fine_now() < until);
  return {};
}

Result<> Pipe::process_record(Task& task) {
  const int32_t partition = input_.partition();
  client::ConsumedRecord& record = input_.record();
  const Refusal* refusal = output_.refusal_of(partition, record.offset);
  Result<Outcome> made = input_.is_oversized()
                             ? Outcome{.kind = Outcome::kFailed, .reason = kOversizedReason}
                         : refusal != nullptr && !refusal->by_output.empty()
                             ? Outcome{.kind = Outcome::kFailed, .reason = refusal->by_output}
                             : transform_(task, partition, record);
  if (!made) {
    const auto error =
        fail(made.error(), "the schema of " + place_of_record(options_, partition, record.offset));
    if (client::is_temporary(made.error(), client::Repeat::kInSession) || task.cancelled())
      return error;
    obstacle_ = error.error();
    return {};
  }
  Outcome& outcome = *made;
  if (outcome.kind == Outcome::kDropped) return {};
  if (outcome.kind == Outcome::kOutput) {
    retention_.check(task, outcome.record);
    ++uncommitted_.written;
    return output_.send(task, partition, record.offset, std::move(outcome.record));
  }
  const bool is_refused_as_error = refusal != nullptr && !refusal->by_errors.empty();
  if (!options_.errors.empty() && !is_refused_as_error) {
    ++uncommitted_.failed;
    return output_.send_error(task, partition, std::move(record), outcome.reason);
  }
  obstacle_ = Error{Errc::kInvalid, fmt::format("{} failed: {}",
                                                place_of_record(options_, partition, record.offset),
                                                outcome.reason)};
  if (is_refused_as_error) obstacle_->message += "; and " + refusal->by_errors;
  failed_record_ = {partition, record.offset};
  return {};
}

Result<> Pipe::commit(Task& task) {
  const Positions positions = input_.positions();
  Positions moved;
  for (const auto& [partition, position] : positions)
    if (obstacle_ || position != committed_[partition]) moved[partition] = position;
  if (moved.empty()) return {};
  runtime_.note(kNotePipeCommit, [&](Note& note) {
    note.says("commits the results of {} records of {}", uncommitted_.read, options_.input)
        .about(subject::group(options_.group));
  });
  const client::GroupPlace place = membership_.place();
  doubt_ = {positions, uncommitted_};
  TRY(output_.commit(task, place, input_.topic_id(), moved));
  doubt_.reset();
  committed_ = positions;
  add_counts(counts_, std::exchange(uncommitted_, {}));
  records_max_ = std::min<int64_t>(records_max_ * 4, INT32_MAX);
  pause_.reset();
  return {};
}

// The pipe stays in the group until all partitions have reached their ends, so that it takes over
// from a pipe that dies before that.
Result<> Pipe::await_other_pipes(Task& task) {
  const auto is_finished = [&](Positions known) {
    for (const auto& [partition, end] : input_.ends())
      if (known.try_emplace(partition, 0).first->second >= end) finished_.insert(partition);
    return finished_.size() == input_.ends().size();
  };
  if (!is_finished(committed_) && !is_finished(TRY(group_offsets(task)).committed))
    return runtime_.sleep_for(task, kIdleWait);
  outcome_ = Result<>();
  return {};
}

// Prepares another attempt, or returns the error that stops the pipe.
Result<> Pipe::recover(Task& task, Error error) {
  const Output::Abandoned abandoned = output_.abandon(task);
  if (!is_final(error) && abandoned.error) error = *abandoned.error;
  if (is_final(error)) return std::unexpected(error);
  runtime_.note(kNotePipeRetry, [&](Note& note) {
    note.says("gives up the results of {} records: {}", uncommitted_.read, error.text())
        .about(subject::group(options_.group));
  });
  if (uncommitted_.read > 0) records_max_ = std::max<int64_t>(uncommitted_.read / 2, 1);
  uncommitted_ = {};
  obstacle_.reset();
  failed_record_.reset();
  must_rewind_ = true;
  if (abandoned.has_learned) return {};
  trouble_ = explain_wait(error, "the pipe's group or transactions");
  // Without a join, a pipe that has lost its partitions would take its id back from their owner.
  if (is_fenced(error)) membership_.rejoin();
  TRY(runtime_.sleep_for(task, pause_.next()));
  if (error.code != Errc::kNotFound && error.code != Errc::kInvalid) return {};
  const Result<> checked = check_that_topics_exist(task);
  return outcome_ || (!checked && is_final(checked.error())) ? checked : Result<>();
}

Result<> Pipe::check_that_topics_exist(Task& task) {
  for (int reports = 1;; ++reports) {
    TRY(cluster_.refresh(task, topics_of_pipe(options_),
                         runtime_.now() + options_.request_timeout));
    if (const Result<> same = input_.check_topic_id(); !same) return halt(same.error());
    const Result<> found = check_topics(task, cluster_, options_);
    if (found || (found.error().code != Errc::kNotFound && found.error().code != Errc::kInvalid))
      return found;
    if (reports == kReportsOfDeletion) return halt(found.error());
    TRY(runtime_.sleep_for(task, 500_ms));
  }
}

}  // namespace taffrail::pipe
