// Transactions in a scenario. Programs commit, abort, pause past their timeouts, die, and are
// fenced by rivals with the same transactional id. Old requests arrive late, and a consumer follows
// what is committed.
#pragma once

#include <functional>
#include <vector>

#include "client/admin/admin.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/workloads/activity.h"
#include "sim/kafka/workloads/txn_program.h"

namespace taffrail::sim {

struct TxnWorkloadOptions {
  uint32_t programs = 2;
  client::NewTopic topic;  ///< kTxnOutputTopic.
  Duration length = 10_s;  ///< Programs begin transactions until then.
  /// Brokers may be gone for good before the topics are created.
  bool may_lack_brokers = false;
};

class TxnWorkload final : public Activity {
 public:
  TxnWorkload(SimCluster& cluster, TxnWorkloadOptions options);

  void start() override;
  /// Whatever is open has to end by itself. Then each program has to commit once more, and the
  /// whole output is read.
  std::optional<Violation> finish() override;
  void stop() override { stop_ = true; }
  bool stopped() const override { return running_ == 0; }
  std::vector<Violation> judge() override;
  void count(std::map<std::string, uint64_t>& reached) const override;

 private:
  using Client = std::function<void(Task&, client::Cluster&)>;
  void spawn(std::string name, Client client);
  Stream& draws(uint32_t which);
  bool is_working(const Task& task) const;
  /// Sleeps for up to `most` in a run of ten seconds, and as much longer as the run is.
  void pause(Task& task, client::Cluster& view, Stream& from, Duration most);

  void create_topics(Task& task, client::Cluster& view);
  void start_clients();
  void run_program(Task& task, client::Cluster& view, TxnProgram& program, bool is_rival);
  void run_late_requests(Task& task, client::Cluster& view);
  /// Reads committed records from the start, until `done` says so.
  void read_output(Task& task, client::Cluster& view,
                   const std::function<bool(const client::Consumer&)>& done,
                   const std::function<void(int32_t, const TxnHistory::Output&)>& take);
  Result<int64_t> commit_once_more(Task& task, client::Cluster& view, TxnProgram& program);
  Result<> conclude(Task& task, client::Cluster& view);

  SimCluster& cluster_;
  const TxnWorkloadOptions options_;
  std::vector<TxnProgram> programs_;
  TxnHistory history_;
  uint32_t running_ = 0;
  uint64_t late_requests_ = 0;
  bool created_ = false;
  bool stop_ = false;
  Result<> concluded_ = fail(Errc::kTimedOut, "no answer");
  std::string concluding_;  ///< The last program that was to commit once more.
};

}  // namespace taffrail::sim
