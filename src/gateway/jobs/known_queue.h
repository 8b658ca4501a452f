// What one caller knows of a queue. All its takes share it, so that few of them ask the
// coordinator.
#pragma once

#include <string>
#include <vector>

#include "base/units.h"
#include "client/metadata.h"
#include "client/record.h"
#include "gateway/caller.h"

namespace taffrail::gateway {

class KnownQueue {
 public:
  /// New partitions, and the removal of the queue, are noticed after about this time.
  static constexpr Duration kAgeMax = 5_s;

  KnownQueue(const Caller& caller, std::string name)
      : caller_(std::make_shared<Caller>(caller)),
        name_(std::move(name)),
        cluster_(caller_->cluster().runtime(), caller_->lasting_options()) {}

  /// Counts the holders. The last one that leaves closes the connections.
  void enter() { ++holders_; }
  void leave(Task& task) {
    if (--holders_ == 0) cluster_.close(task);
  }

  const CallerPtr& caller() const { return caller_; }
  const std::string& name() const { return name_; }
  /// Held jobs may outlast a token, and their holders still need metadata.
  void continue_as(const Caller& later) {
    has_changed_login_ |= !caller_->has_credentials_of(later);
    caller_->continue_as(later);
  }
  /// It then serves no more takes, because the logins of one user may differ in their rights.
  bool has_changed_login() const { return has_changed_login_; }
  /// Its logins follow continue_as().
  client::Cluster& cluster() { return cluster_; }
  /// The cluster has cached their topics. While the coordinator does not respond, the last
  /// list is returned. Errors: 40401 without such a queue; 409 without topics; as refusal_of().
  Outcome<std::vector<client::TopicPartition>> partitions(Task& task);

 private:
  Outcome<std::vector<client::TopicPartition>> look_up(Task& task, Instant deadline);

  const CallerPtr caller_;
  const std::string name_;
  client::Cluster cluster_;
  std::vector<client::TopicPartition> partitions_;  ///< Empty while they are unknown.
  Instant stale_at_;
  size_t holders_ = 0;
  bool has_changed_login_ = false;
};

}  // namespace taffrail::gateway
