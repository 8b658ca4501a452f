// The members of one share group, on Taffrail's own client, with an account of every record.
// They use only Kafka's requests, so the same workers measure Apache Kafka.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/share/consumer.h"
#include "wire.h"

namespace taffrail::bench {

/// Sets configs of a group, or deletes them. It waits for a new cluster to allow share groups.
void alter_group(uint16_t port, const std::string& group, const Configs& configs,
                 protocol::AlterConfigOp operation);

/// Every member function ends the program if it makes no progress for a minute.
class QueueWorkers {
 public:
  struct Options {
    size_t count = 16;
    int32_t records_max = 500;  ///< For each fetch.
    client::ShareLimit limit = client::ShareLimit::kWholeBatches;
    /// Called with each delivery. The record is accepted, or released if this returns false.
    std::function<bool(int32_t partition, const client::ConsumedRecord&)> handle = nullptr;
  };

  /// The group has the name of the topic. `cluster` outlives the workers.
  QueueWorkers(client::Cluster& cluster, std::string topic, int32_t partitions, Options options);

  /// Starts the workers, and waits until each has an assignment and each partition has a worker.
  void join(Task& task);
  /// Returns when no fetch is in flight, so that new records stay in the queue until resume().
  void pause(Task& task);
  void resume();
  /// Asks `is_done` every few milliseconds. `what` names the event for the error message.
  void await(Task& task, const std::string& what, const std::function<bool()>& is_done);
  void await_records(Task& task, int64_t records);
  /// Checks that exactly `records` were delivered, and that the brokers count all as finished.
  void finish(Task& task, int64_t records);
  /// Waits until the brokers report this number of unfinished records.
  void await_lag(Task& task, int64_t records);
  /// Sends the last acknowledgements, and leaves the group. Only await_lag() may follow.
  void leave(Task& task);

  struct Counts {
    int64_t records = 0;  ///< Each counts once, however often it was delivered.
    int64_t deliveries = 0;
    int64_t accepted = 0;       ///< A broker has confirmed the acceptance.
    int64_t unconfirmed = 0;    ///< The acceptance failed, or its effect is unknown.
    double last_record_at = 0;  ///< The time of the latest first delivery.
  };
  const Counts& counts() const { return counts_; }

 private:
  void work(Task& task, client::ShareConsumer& member);
  void take(client::ShareConsumer& member, const client::SharedRecords& part);
  void count(const client::Acknowledged& outcome);
  void stop(Task& task);

  client::Cluster& cluster_;
  std::string topic_;
  Options options_;
  std::vector<std::unique_ptr<client::ShareConsumer>> members_;
  std::vector<std::vector<bool>> delivered_;  ///< By partition and offset.
  Counts counts_;
  std::string last_error_ = "none";
  bool is_running_ = false;
  Scope scope_;
};

}  // namespace taffrail::bench
