// Announces the leaderships of a shard to all other shards and brokers, and learns theirs. It is
// the only writer of the shard's table of leaders (api/routing/leaders.h), and numbers the
// announcements of the partitions that live on this shard. Only run() waits.
#pragma once

#include <set>

#include "api/routing/leaders.h"
#include "controller/cluster_view.h"
#include "net/peer_channel.h"
#include "partition/partition.h"

namespace taffrail {

class LeaderAnnouncer {
 public:
  using ToShard = std::function<void(ShardId, std::move_only_function<void(LeaderAnnouncer&)>)>;
  /// The references outlive it. `on_change` is called whenever the table may change.
  LeaderAnnouncer(Runtime& runtime, BrokerId self, PeerChannel& peers, ToShard to_shard,
                  std::function<void()> on_change)
      : runtime_(runtime),
        self_(self),
        peers_(peers),
        to_shard_(std::move(to_shard)),
        on_change_(std::move(on_change)) {}

  void join(const ClusterView& cluster);
  void set_registered() { registered_ = true; }
  /// Sends the announcements in batches, until it is cancelled. Call it after join().
  void run(Task& task);

  const Leaders& leaders() const { return leaders_; }
  /// Whether this shard has ever announced or retracted a leadership of the partition.
  bool has_led(const PartitionKey& key) const { return versions_.contains(key); }

  /// Announces that the replica leads, or no longer does. Returns false if neither is the case.
  bool report(const Partition& partition);
  void announce(const PartitionKey& key, Leadership leadership);
  /// Drops the unsent announcement of a replica that was closed.
  void on_closed(const PartitionKey& key) { unsent_.erase(key); }
  /// Removes a topic from the table. forget_topic() also forgets what others believe of it.
  void forget_leaders(const TopicId& topic) { leaders_.forget_topic(topic); }
  void forget_topic(const TopicId& topic);

  void learn_leaders(std::span<const Leaders::Update> updates);
  /// On shard 0: takes a kLeaders message, and returns its updates. Errors: as Leaders::decode.
  Result<std::vector<Leaders::Update>> receive_leaders(BrokerId from, ByteView body);
  /// On shard 0: sends the leaderships with which a new link to `to` begins.
  void send_first_leaders(BrokerId to);
  void send_leaders_to_new_brokers();

  /// The work since the start, for tests that assert how it grows with the cluster.
  struct Counts {
    uint64_t leader_messages_sent = 0;
    uint64_t leader_bytes_sent = 0;
    uint64_t leader_bytes_received = 0;
  };
  const Counts& counts() const { return counts_; }

 private:
  bool is_mine(const PartitionKey& key) const {
    return shard_of(key, runtime_.shape()) == runtime_.shard();
  }
  bool must_report(const PartitionKey& key, const Leadership& known, BrokerId to) const;
  void send_leaders(BrokerId to, const Slice& body);

  Runtime& runtime_;
  const BrokerId self_;
  PeerChannel& peers_;
  const ToShard to_shard_;
  const std::function<void()> on_change_;
  const ClusterView* cluster_ = nullptr;
  bool registered_ = false;
  Leaders leaders_;  ///< Leaders of all partitions, wherever they live.
  std::map<PartitionKey, uint64_t> versions_;
  /// The partitions of which any broker may believe that this broker leads them.
  std::set<PartitionKey> named_leader_;
  std::set<PartitionKey> unsent_;
  std::set<BrokerId> brokers_seen_;  ///< Registered brokers that were sent our leaderships.
  WaitQueue wake_;
  Counts counts_;
};

}  // namespace taffrail
