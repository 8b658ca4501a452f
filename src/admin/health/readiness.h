// Finds the replicas that cannot be relied on at this moment.
//
// The in-sync set is not enough for that, because it keeps a replica that has lagged for less than
// replica.lag.time.max.ms. So each broker is asked about its own replicas. A replica is ready if it
// follows a leader, has on disk everything that was committed when the check began, and is not
// damaged. A replica of a coordinator must also understand its log. Replicas under load get a
// second to reach that point. Brokers of versions before 0.3 report only damage.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/admin/cluster_admin.h"

namespace taffrail::admin {

struct Readiness {
  struct Unready {
    enum Kind : uint8_t { kBehind, kDamaged, kCoordinator };
    Kind kind;
    std::string why;
    bool open = true;  ///< False if its broker has not opened it, as on a failed disk.
  };
  /// Only replicas on brokers that are alive. Group 0 is partition 0 of kMetadataTopic.
  std::map<std::pair<client::TopicPartition, BrokerId>, Unready> unready;
  /// Brokers that count as alive but did not answer, so nothing is known about their replicas.
  std::set<BrokerId> silent;
  /// The error for each silent broker with which the TLS handshake or the login failed.
  std::map<BrokerId, std::string> refusals;

  /// Null if nothing is known against the replica.
  const Unready* find(const client::TopicPartition& of, BrokerId on) const;
};

/// Whether a member of group 0 has caught up and is still heard of.
bool is_well(const client::MetadataQuorum::Member& member, const std::set<BrokerId>& alive);

/// Takes at most half of the time until `deadline`. Errors: kCancelled.
Result<Readiness> check_readiness(Task& task, client::Cluster& cluster,
                                  const std::vector<client::BrokerHealth>& brokers,
                                  const std::vector<client::TopicView>& topics, Instant deadline);

}  // namespace taffrail::admin
