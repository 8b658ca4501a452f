// What a request handler may use of the node it runs on. Handlers keep no state of their own.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "api/routing/leaders.h"
#include "controller/cluster_view.h"
#include "partition/partition.h"
#include "runtime/runtime.h"
#include "settings/node_config.h"

namespace taffrail {

namespace coordinator {
class Registry;
}

namespace protocol {
struct BalancingStatus;
}

namespace security {
struct Credentials;
}

class Admission;
class Audit;
class Connections;
class FetchSessions;
class Jobs;
class Logins;
class MemoryBudget;
class Mirrors;
class PeerChannel;
class ProducerIds;
class Quotas;
class RaftDriver;
class RequestMeter;
class SessionWatches;
class ShareSessions;
class Store;
class Tiers;
class TopicChecks;
class Trash;

/// A finding of `cluster health` that only the broker itself can make.
struct Notice {
  std::string why;  ///< The cause, and what to do.
  bool is_problem = true;
};
/// By the name of the finding.
using Notices = std::map<std::string, Notice, std::less<>>;

/// One shard of a broker.
class BrokerContext {
 public:
  virtual ~BrokerContext() = default;

  virtual Runtime& runtime() = 0;
  virtual const NodeConfig& config() const = 0;
  /// The newest keys and secrets (security/credentials.h); never null. Copy the pointer to keep
  /// them across a wait.
  virtual const std::shared_ptr<const security::Credentials>& credentials() const = 0;
  /// Whether SecurityConfig::allow_without_rules is set but has no effect, because the metadata may
  /// have lost rules (controller/image/rewinds.h).
  virtual bool is_open_access_suspended() const = 0;
  /// This shard's connections that have not logged in yet, and its counts of TLS handshakes.
  virtual const Admission& admission() const = 0;
  /// The brokers to which or from which a link without TLS is up. Only shard 0 has any.
  virtual std::vector<BrokerId> plain_links() const = 0;
  /// This shard's way to other brokers.
  virtual PeerChannel& channel() const = 0;
  virtual BrokerId id() const = 0;
  virtual const ClusterId& cluster() const = 0;
  /// The cluster's id as clients know it: the one that it was founded with, or else cluster().
  virtual std::string cluster_for_clients() const = 0;
  virtual ClusterView& controller() = 0;
  virtual const Leaders& leaders() const = 0;
  /// The memory for this shard's requests and responses.
  virtual MemoryBudget& memory() = 0;
  /// The keys by which this shard verifies tokens (api/access/logins.h).
  virtual Logins& logins() = 0;
  /// This shard's request metrics.
  virtual RequestMeter& requests() = 0;
  /// The replica on this shard; null if it has none. Look it up again after every wait.
  virtual Partition* find_partition(const PartitionKey& key) = 0;
  /// All replicas on this shard.
  virtual std::vector<Partition*> partitions() const = 0;
  /// The coordinators of all kinds on this shard (coordinator/kinds.h).
  virtual const coordinator::Registry& coordinators() const = 0;
  /// The registered brokers that this broker hears from, itself included; sorted.
  virtual std::vector<BrokerId> alive_brokers() = 0;
  /// alive_brokers(), and the brokers that were alive a few seconds ago.
  virtual std::vector<BrokerId> recent_brokers() = 0;
  virtual ProducerIds& producer_ids() = 0;
  /// Asks the broker that leads a partition to hand it to its replica on `to`, and waits until it
  /// has. `urgency` is not kForced. Errors: as RaftDriver::transfer_question and PeerChannel::call.
  virtual Result<> hand_over(Task& task, const PartitionKey& key, BrokerId leader, BrokerId to,
                             Urgency urgency, Instant deadline) = 0;
  /// Operator override: tells the replica on a broker to accept the loss of entries that are in
  /// doubt or unreadable. Returns what was lost, if that is known. Errors: as
  /// RaftDriver::give_up_question and PeerChannel::call.
  virtual Result<std::string> give_up_doubts(Task& task, const PartitionKey& key, BrokerId on,
                                             Instant deadline) = 0;
  /// Asks the balancer, which runs on the leader of group 0. Errors: kUnavailable, kNotLeader, and
  /// as PeerChannel::call.
  virtual Result<protocol::BalancingStatus> describe_balancing(Task& task, Instant deadline) = 0;

  /// The logs of this shard; null while it has none.
  virtual Store* store() = 0;
  virtual Trash& trash() = 0;
  virtual Mirrors& mirrors() = 0;
  virtual Tiers& tiers() = 0;
  virtual Clearances& shard_clearances() = 0;
  virtual RaftDriver* driver() = 0;
  /// The error with which this shard's data directory failed; empty if it has not failed.
  virtual const std::string& directory_failure() const = 0;

  /// Runs `what` on another of this node's shards, or on this one, later and outside any fiber; not
  /// at all if that shard is gone by then. Where a partition lives is shard_of(key,
  /// runtime().shape()).
  virtual void post(ShardId to, std::move_only_function<void(BrokerContext&)> what) = 0;
  /// Runs another shard's request in a fiber here. Does nothing while this shard stops.
  virtual void run(std::string name, std::function<void(Task&)> body) = 0;
  /// The jobs that other shards have sent here.
  virtual Jobs& jobs() = 0;
  /// Fetch sessions of this shard's connections.
  virtual FetchSessions& fetch_sessions() = 0;
  virtual SessionWatches& session_watches() = 0;
  /// The share sessions that live on this shard (api/share/sessions.h).
  virtual ShareSessions& share_sessions() = 0;
  /// The quota buckets that live on this shard (api/access/quotas.h).
  virtual Quotas& quotas() = 0;
  /// The limits of connections (api/access/connections.h).
  virtual Connections& connections() = 0;
  /// This shard's audit log (api/access/audit.h).
  virtual Audit& audit() = 0;
  virtual TopicChecks& topic_checks() = 0;
  /// The topics that this shard is auto-creating.
  virtual std::set<std::string>& topics_underway() = 0;
  /// How many more fibers this shard's requests may spawn, to work on several partitions at once.
  virtual size_t& spare_fibers() = 0;
  /// This shard's findings. The code that adds one also erases it when its cause has ended.
  virtual Notices& notices() = 0;
};

}  // namespace taffrail
