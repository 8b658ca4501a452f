// A table that many fibers read and change: the connections, the turns at the follower, and the
// protocol by which a decision is committed.
//
// A decision is made on the table at some position, and appended on the condition that the log ends
// there. So it commits directly after the records that it was made on, or not at all (I-H1, I-H3).
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "registry/access.h"
#include "registry/follower.h"
#include "runtime/fair_turns.h"

namespace taffrail::registry {

class Store {
 public:
  /// It does not wait. It may be called several times, and its last result counts.
  using Decide = std::function<Outcome<Batch>(const Table&)>;

  Store(Runtime& runtime, std::function<client::ClusterOptions()> connect, std::string topic);
  /// Begins to read new records in the background.
  void start();
  void stop(Task& task);

  /// It may be stale. The reference is valid until the next wait.
  const Table& table() const { return follower_.table(); }
  const Follower& follower() const { return follower_; }
  const std::string& topic() const { return topic_; }
  /// The least id for a new schema. commit() decides again if it has changed.
  int32_t least_id() const { return least_id_; }
  /// Empty until a broker has responded.
  std::string cluster_id() const { return cluster_ ? cluster_->cluster_id() : ""; }
  /// The address of the topic's leader. Nothing if the topic is missing or the last read failed.
  std::optional<Endpoint> leader() const;

  /// Returns when the table has every change that was acknowledged before the call. Concurrent
  /// callers share their requests. Errors: 50001.
  Outcome<> catch_up(Task& task, Instant deadline);
  /// Audits and commits the batch of `decide` exactly once, and creates the topic if it is missing.
  /// The caller has called catch_up(), on which a refusal or an empty batch rests. Errors: those of
  /// `decide`; 42205 if the topic is not ours to write; 42209; 50001; 50002 if the change may still
  /// commit.
  Outcome<> commit(Task& task, const Access& access, const Decide& decide);
  /// Why the topic is read-only; empty if it is not. Errors: 50001.
  Outcome<std::string> obstacle(Task& task, Instant deadline);

 private:
  using ClusterPtr = std::shared_ptr<client::Cluster>;
  struct Write;

  void run_reader(Task& task);
  ClusterPtr cluster(Task& task);
  /// One turn at the follower. `ticket` is set for a catching up.
  Result<> read(Task& task, std::optional<uint64_t> ticket, Duration wait, Instant deadline);
  void recover(Task& task, client::Cluster& cluster, const Error& error, Instant deadline);
  /// Calls `attempt` until it succeeds. Errors: the last one that is not merely the deadline.
  Result<> retry(Task& task, Instant deadline, const std::function<Result<>()>& attempt);
  Result<> try_write(Task& task, Write& write);
  Result<> send(Task& task, client::Cluster& cluster, Write& write);
  Result<> append(Task& task, const TopicLeader& leader, Write& write);
  Outcome<> admit(Write& write) const;
  std::string obstacle_of(const TopicLeader::Settings& settings) const;

  Runtime& runtime_;
  std::function<client::ClusterOptions()> connect_;
  std::string topic_;
  Follower follower_;
  ClusterPtr cluster_;
  bool needs_new_cluster_ = false;
  uint32_t failed_reads_ = 0;  ///< In a row.
  int32_t least_id_ = 0;
  bool is_reading_ = false;
  uint64_t catch_ups_begun_ = 0;
  uint64_t last_catch_up_done_ = 0;
  WaitQueue readers_;
  /// Held across a commit, since two batches for one offset would only conflict.
  FairTurns writing_{1, 1};
  Scope scope_;
};

}  // namespace taffrail::registry
