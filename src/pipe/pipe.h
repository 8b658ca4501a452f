// Filters and reshapes one topic into another, exactly once. Three rules give that guarantee:
//
// 1. The results of records commit in one transaction with the offsets after those records.
// 2. The offsets carry the generation in which their partitions were assigned. The coordinator
//    refuses them from a pipe that has lost its partitions, and its transaction aborts (KIP-447).
// 3. After a join and after any failure, the pipe drops what it has fetched and reads on from the
//    group's offsets, once none is pending. So it never needs to know whether a commit succeeded.
#pragma once

#include "client/consumer/topic_watch.h"
#include "pipe/input.h"
#include "pipe/membership.h"
#include "pipe/output.h"
#include "pipe/retention.h"
#include "pipe/transform.h"

namespace taffrail::pipe {

/// Numbers of input records.
struct Counts {
  int64_t read = 0;
  int64_t written = 0;
  int64_t failed = 0;  ///< These went to the topic for errors.
};

/// Errors: kInvalid.
Result<> check_distinct_topics(const Options& options);
/// Errors: as check_distinct_topics() and Cluster::topic(); kInvalid if the output has too few
/// partitions to keep them.
Result<> check_topics(Task& task, client::Cluster& cluster, const Options& options);

/// Call close() before it is destroyed.
class Pipe {
 public:
  /// `cluster` outlives the pipe, and no other client fetches through it.
  Pipe(client::Cluster& cluster, Options options, Transform transform);
  void close(Task& task);

  /// Runs until `stop` is set and the open transaction is committed, or until the group has reached
  /// the ends. Once it has found its topics, it waits for brokers that are unavailable. Errors:
  /// kInvalid for a failed record, after everything before it in its partition is committed;
  /// kOutOfRange for deleted input; kNotFound; kRefused; kFenced if another process has its
  /// instance id; kCancelled.
  Result<> run(Task& task, const Event& stop);

  // Other fibers may call these during run().

  /// What this pipe knows that it has committed.
  const Counts& counts() const { return counts_; }
  const std::vector<int32_t>& partitions() const { return membership_.partitions(); }
  std::optional<int64_t> lag() const { return input_.lag(); }
  /// Why the pipe makes no progress; empty if nothing has failed.
  std::string trouble() const;
  /// The partition and the offset of the record that has stopped the pipe, if a record has.
  const std::optional<std::pair<int32_t, Offset>>& failed_record() const { return failed_record_; }

 private:
  /// A commit that may have succeeded.
  struct Doubt {
    Positions positions;
    Counts counts;
  };

  Result<> take_turn(Task& task, const Event& stop);
  Result<> join(Task& task);
  Result<> watch_topics(Task& task);
  Result<GroupOffsets> group_offsets(Task& task);
  Result<> check_that_group_is_own(Task& task);
  Result<> rewind(Task& task);
  Result<> begin_group(Task& task);
  Result<> fill(Task& task, const Event& stop);
  Result<> process(Task& task);
  Result<> process_record(Task& task);
  Result<> commit(Task& task);
  Result<> await_other_pipes(Task& task);
  Result<> recover(Task& task, Error error);
  Result<> check_that_topics_exist(Task& task);
  std::unexpected<Error> halt(Error error);

  client::Cluster& cluster_;
  Runtime& runtime_;
  const Options options_;
  const Transform transform_;
  Input input_;
  Output output_;
  RetentionCheck retention_;
  client::CoordinatorLink coordinator_;
  client::TopicWatch watch_;
  client::Backoff pause_;

  bool must_rewind_ = true;
  bool has_seen_offsets_ = false;
  Positions committed_;  ///< For the assigned partitions.
  Counts counts_;
  Counts uncommitted_;
  std::optional<Doubt> doubt_;
  /// The most records of a transaction. It shrinks after failures, so that a part can succeed.
  int64_t records_max_ = INT32_MAX;
  /// Why the input cannot be taken further. It stops the pipe only after a commit has proved that
  /// the pipe still owns its partitions: a former owner may lag behind retention without harm.
  std::optional<Error> obstacle_;
  std::optional<std::pair<int32_t, Offset>> failed_record_;
  std::optional<Result<>> outcome_;  ///< Set when run() is to return.
  std::set<int32_t> finished_;       ///< The partitions in which the group has reached the end.
  std::string trouble_;
  Membership membership_;
};

}  // namespace taffrail::pipe
